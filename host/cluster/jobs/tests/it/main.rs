//! The scheduler on real replicas, with clocks that the tests set. `host/test/sim` runs it on a cluster under faults.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod attempts;
mod homes;
mod keys;
mod node;
mod schedules;
