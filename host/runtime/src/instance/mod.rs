//! An instance: one component in one store, with its session, its limits and its empty WASI context.

mod data;
mod handles;
mod memory;
mod preempt;
mod resident;

pub(crate) use data::{Data, Direct, Outputs};
pub(crate) use handles::{FREE_HANDLES, Handles, MAX_HANDLES};
pub(crate) use memory::{Caller, DEFAULT_MEMORY, MemoryLimit};
pub(crate) use preempt::Preempt;
pub(crate) use resident::Resident;
