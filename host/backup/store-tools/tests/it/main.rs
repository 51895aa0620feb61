//! What can be done with datastores at rest, on real ones of every engine.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod diff;
mod look;
mod migrate;
mod node;
mod put;
mod repair;
mod summary;
