//! Runs the [scheduler of jobs](numax_jobs) on a node: it supplies the time and the facts, and carries out the effects.
//!
//! [`Jobs`] is the node's handle, and [`ModuleJobs`] is a module's. The scheduler's task starts with the first module that has a
//! queue, or when an operator's question finds stored jobs. Until then the node only announces whether it was restored.

#![forbid(unsafe_code)]

mod effects;
mod handle;
mod host;
mod module;
mod restore;
mod scope;
mod shared;
mod task;
mod version;

pub use handle::Jobs;
pub use host::Host;
pub use module::ModuleJobs;
pub use restore::pause_after_restore;
