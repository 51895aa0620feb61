//! Reads of the past from real datastores.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod changes;
mod clocks;
mod model;
mod moments;
mod node;
mod states;
