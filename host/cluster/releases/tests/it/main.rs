//! What this crate promises.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod choice;
mod records;
mod signer;
mod storage;
