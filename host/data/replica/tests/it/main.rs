//! What the replica promises, on simulated hardware where it can be, on real files where it must.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod basics;
mod child;
mod common;
mod copies;
mod cost;
mod crash;
mod draft;
mod faults;
mod full_disk;
mod ingest;
mod limits;
mod lists;
mod logs;
mod lost;
mod misses;
mod open_files;
mod proposals;
mod reclaim;
mod rich;
mod text;
mod text_ids;
mod threads;
mod transfer;
mod trim;
