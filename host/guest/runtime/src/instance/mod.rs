//! An instance: one component in one store, with its session, its limits and its empty WASI context.

mod arguments;
#[cfg(feature = "wasi-03")]
pub(crate) mod concurrent;
mod data;
mod handles;
mod legacy;
mod preempt;

pub(crate) use arguments::bytes_of;
#[cfg(feature = "experimental-crdts")]
pub(crate) use data::Merger;
pub(crate) use data::{Data, Direct, Outputs};
pub(crate) use handles::{FREE_HANDLES, Handles, MAX_HANDLES};
pub(crate) use legacy::{LegacySettings, LegacyState};
pub(crate) use preempt::Preempt;
