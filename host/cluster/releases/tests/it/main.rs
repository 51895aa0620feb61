//! What this crate promises.

#![allow(clippy::unwrap_used, clippy::panic, reason = "a test fails by panicking")]

mod choice;
mod pieces;
mod records;
mod signer;
mod storage;
