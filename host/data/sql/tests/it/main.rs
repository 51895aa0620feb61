//! What the derived database promises, on real replicas and real SQLite files.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod columns;
mod common;
mod database;
mod following;
mod property;
mod queries;
mod recovery;
mod search;
mod turns;
mod wal;
