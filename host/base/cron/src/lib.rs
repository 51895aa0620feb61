//! Cron expressions, and schedules in a time zone. The time always comes from the caller.

#![forbid(unsafe_code)]

mod expression;
mod schedule;

pub use expression::Cron;
pub use schedule::{Schedule, Zone};
