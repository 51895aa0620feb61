//! Key-value stores: replicated maps under reserved keys, which no pattern of a policy reaches.
//!
//! | value | key | holds |
//! |---|---|---|
//! | map | `__nx/kv/<store>/` | for each key: the id of the write (8 random bytes), then the value |
//! | pn-counter | `__nx/kv/<store>/<key>/<id in hex>` | what was added to the value of that write |
//!
//! An increment leaves the field alone and adds to the counter of the write that it follows. So increments of all nodes add
//! up, and `set` begins a new count. An absent key has no write, and a deletion leaves no trace to name one after: there all
//! nodes use the id 0, and write a default value that cancels what its counter has reached before.

mod atomics;
mod bucket;
mod linker;
#[cfg(feature = "wasi-03")]
pub(super) mod spin_async;
mod watcher;

pub(super) use linker::{add_to_linker, resource};
pub(crate) use watcher::{Watcher, WatcherIndices, by_key, is_granted, page, watches};

use crate::error::RunError;
use crate::grant::{STORES as PREFIX, SessionError};
use wasmtime::component::ResourceTableError;

/// Why a call has no result.
enum Failure {
    /// The guest is told.
    Guest(SessionError),
    /// The guest must not run on.
    Fatal(wasmtime::Error),
}

type Answer<T> = Result<T, Failure>;

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Failure {
        Failure::Guest(error)
    }
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Failure {
        Failure::Fatal(error.into())
    }
}

impl From<ResourceTableError> for Failure {
    fn from(error: ResourceTableError) -> Failure {
        Failure::Fatal(error.into())
    }
}
