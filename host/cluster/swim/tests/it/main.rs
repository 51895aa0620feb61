//! The crate's promises: messages keep their bytes and no input makes the decoder panic; members find, watch and remember
//! each other.

#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a test fails by panicking"
)]

mod golden;
mod properties;
mod reconnect;
mod slow_links;
mod together;
mod world;
