//! Undo on real replicas, whose clock the tests control.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod claims;
mod counters;
mod documents;
mod entries;
mod files;
mod model;
mod node;
