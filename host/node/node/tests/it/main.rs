//! What this crate promises.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod blobs;
#[path = "../../../../guest/runtime/tests/it/built.rs"]
mod built;
mod claims;
mod cluster;
mod config;
mod duplicate;
mod events;
mod families;
mod locks;
#[path = "../../../../guest/runtime/tests/it/logs.rs"]
mod logs;
mod metrics;
mod modules;
mod releases;
mod snapshot;
mod tables;
mod told;
mod views;
mod world;
