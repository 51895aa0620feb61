//! What the tests of several crates share.
//!
//! - [`S3Server`]: a real S3-compatible object store, installed on first use.
//! - [`skip`] and [`has_tool`]: how a test reports that this machine cannot run it.
//! - [`code_cache`]: the shared cache of compiled guests.
//! - [`SmallDisk`]: a file system that a test can fill.
//!
//! Only tests and `xtask` depend on this crate.

#![forbid(unsafe_code)]
#![allow(clippy::expect_used, clippy::panic, reason = "a test that cannot be prepared fails by panicking")]

mod cache;
mod install;
mod s3;
mod skip;
mod small_disk;

pub use cache::{cache_home, code_cache};
pub use s3::{S3Server, Tls};
pub use skip::{SKIP_PREFIX, has_tool, is_ci, skip};
pub use small_disk::SmallDisk;
