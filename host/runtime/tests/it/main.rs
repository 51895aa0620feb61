//! The runtime with real guests over a real replica.
#![allow(clippy::unwrap_used, clippy::expect_used, clippy::panic, reason = "a test fails by panicking")]

mod built;
mod bursts;
mod client;
mod commands;
mod compat;
mod crdts;
mod denials;
mod deterministic;
mod docs;
mod engines;
mod events;
mod eviction;
mod failures;
mod families;
mod files;
mod folders;
mod guests;
mod handlers;
mod held;
mod http;
mod internet;
mod legacy;
mod limits;
mod live;
mod loading;
mod logs;
mod neighbours;
mod node;
mod outbound;
mod passwords;
mod protocols;
mod proxies;
mod quotas;
mod server;
mod turns;
