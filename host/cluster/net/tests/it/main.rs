//! The crate's promises, kept with real files and real sockets.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    reason = "a test fails by panicking, in its helpers as well"
)]

mod discovery;
mod figures;
mod identity;
mod join;
mod legacy;
mod manager;
mod refusals;
mod rogue;
mod slow_links;
mod support;
mod tcp;
mod trust;
