//! The test host, as a client sees it: through lines of JSON on a pipe.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod calls;
mod client;
mod cluster;
mod jobs;
mod policies;
mod tasks;
