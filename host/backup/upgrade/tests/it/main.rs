//! Migrations that are interrupted, refused or chained. The tests of `host/node/cli` check the migrated values.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test that fails may panic, also in its helpers")]

mod chain;
mod damage;
mod interrupted;
mod support;
