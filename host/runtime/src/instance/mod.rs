//! An instance: one component in one store, with its session, its limits and its empty WASI context.

mod cpu;
mod data;
mod memory;
mod preempt;
mod stack;
mod store;

pub(crate) use cpu::{CpuMeter, Processors, metered};
pub(crate) use data::Data;
pub(crate) use memory::{DEFAULT_MEMORY, Lent};
pub(crate) use stack::FRAME;
pub(crate) use store::{MAX_HANDLES, Stdio, begin_call, classify, new_store};
