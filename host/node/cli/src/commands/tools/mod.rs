//! Tools for datastores: `inspect`, `keys`, `get`, `history`, `set`, `remove`, `export`, `import`, `diff`, `log export`, `replay`. What they do is in [`numax_store_tools`]; here
//! it is asked for and printed.

pub(crate) mod args;
mod diff;
mod history;
mod import;
mod input;
mod interrupt;
mod log;
mod look;
mod plain;
mod replay;
mod source;
mod sqlite;
mod write;

pub(crate) use diff::run as diff;
pub(crate) use history::run as history;
pub(crate) use import::run as import;
pub(crate) use log::run as log;
pub(crate) use look::{export, get, inspect, keys};
pub(crate) use replay::run as replay;
pub(crate) use write::{remove, set};

use numax_store_tools::DatastoreError;

use crate::exit::Failure;

/// An error of a tool, with the code that it ends the command with.
fn failure(error: DatastoreError) -> Failure {
    match error {
        DatastoreError::Usage(text) => Failure::usage(text),
        other => Failure::failed(other),
    }
}
