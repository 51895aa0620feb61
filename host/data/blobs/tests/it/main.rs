//! Files on real replicas, with disks in memory. The tests carry batches between the replicas.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod files;
mod leftovers;
mod node;
