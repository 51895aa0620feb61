//! The test harness: starts nodes and other servers as processes, waits for conditions, and makes requests.
//! `xtask`, the benchmarks and the crates' tests share it. It also has the [`criteria`] that fail a benchmark.
//!
//! Every `cargo xtask` command compiles this crate first, so it uses no other numax crate.

#![forbid(unsafe_code)]

mod address;
mod cluster;
pub mod criteria;
pub mod http;
pub mod load;
mod node;
#[cfg(feature = "async")]
pub mod nonblocking;
mod process;
mod server;
mod wait;

pub use address::{free_address, reserve_address};
pub use cluster::{State, agree, connect, launch_all};
pub use http::Reply;
pub use node::Node;
pub use process::{Process, cpu_micros, log_tail, memory};
pub use server::{Server, node_command, wrapped_node_command};
pub use wait::{AGREE, PATIENCE, retry, until, wait_for, wait_until};
