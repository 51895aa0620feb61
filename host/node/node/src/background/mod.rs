//! Tasks that run beside the modules. Most of them clean up; replication and claims depend on none.

pub(crate) mod expiry;
pub(crate) mod leftovers;
pub(crate) mod log_age;
pub(crate) mod store_sizes;
pub(crate) mod telemetry;
pub(crate) mod undo_notes;
