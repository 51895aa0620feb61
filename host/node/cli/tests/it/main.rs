//! The program as its users meet it: exit codes, stdout for data, stderr for the rest.

#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod advisory;
mod api;
mod archive;
mod build;
mod ca;
mod chaos;
mod cluster;
mod command_input;
mod commit;
mod compatibility;
mod config;
mod datastore;
mod deterministic;
mod deterministic_jobs;
mod dev;
mod door;
mod files;
mod foreign_files;
mod guests;
mod legacy;
mod log_age;
mod machine;
mod new;
mod node_keys;
mod other_hosts;
mod policy;
mod presigned;
mod program;
mod queues;
#[cfg(feature = "oci")]
mod registry;
mod run;
#[cfg(feature = "object-store")]
mod shared_bucket;
mod signing;
mod snapshot;
#[cfg(feature = "object-store")]
mod snapshot_bucket;
mod snapshot_metrics;
mod telemetry;
mod tools;
#[cfg(feature = "traces")]
mod traces;
mod usage;
