//! Expiry on real replicas, whose clocks the tests set.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod calls;
mod cleaner;
mod node;
mod open;
mod timers;
