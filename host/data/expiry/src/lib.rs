//! Values and counters that expire.
//!
//! They are rows of [`Kind::EXPIRING`](numax_crdt::Kind::EXPIRING) that carry a deadline. A read ignores what is past its deadline.
//! The [`Cleaner`] later removes such rows with ordinary batches. The time always comes from the caller.
//! docs/guides/expiry.md gives the reasons.

#![forbid(unsafe_code)]

mod calls;
mod cleaner;
mod clock;
mod open;
mod row;
mod schedule;
mod timer;

pub use calls::{
    MAX_DURATION_MS, MAX_VALUE_BYTES, count, entry, get, increment, remove, replace, set, set_with_timer,
    start_window_timer,
};
pub use cleaner::{Cleaner, FINISHED_JOBS, Family, GRACE_MS, Now, RECEIPTS, WRITER, WRITER_DELAY_MS};
pub use clock::{CLOCK_TOLERANCE_MS, ClusterTime, Trust};
pub use open::{OpenIncrements, TurnIncrements};
pub use row::{Entry, Row, Timed, Window};
pub use timer::{Timer, Uptime};
