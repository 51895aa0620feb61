//! Starts nodes and other servers as processes, and sends them HTTP load. `xtask` and the benchmarks share it,
//! and the [`criteria`] that fail a benchmark.
//!
//! Every `cargo xtask` command compiles this crate first, so it uses no other numax crate and no async runtime.

#![forbid(unsafe_code)]

mod address;
pub mod criteria;
pub mod load;
mod process;
mod server;

pub use address::{free_address, reserve_address};
pub use process::{Process, cpu_micros, log_tail, memory};
pub use server::{Server, node_command, wrapped_node_command};
