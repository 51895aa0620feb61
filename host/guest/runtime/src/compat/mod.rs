//! What components of other hosts import: wasi:keyvalue, wasi:config, wasi:logging, and Spin's key-value, SQLite and variables.
//!
//! The same few functions go by many names, one for each draft. So they are linked by hand, in loops, instead of through
//! generated bindings for each name. A test runs a guest whose bindings are generated from `wit/compat/`.

mod config;
pub(crate) mod keyvalue;
mod logging;
mod sqlite;
#[cfg(feature = "wasi-03")]
mod stream;

use crate::import_table::{COMPAT, Interface};
use crate::instance::Data;
use wasmtime::component::Linker;

pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    keyvalue::add_to_linker(linker)?;
    config::add_to_linker(linker)?;
    sqlite::add_to_linker(linker)?;
    logging::add_to_linker(linker)
}

/// Links the interfaces with asynchronous functions, which need the engine of WASI 0.3.
#[cfg(feature = "wasi-03")]
pub(crate) fn add_async_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    keyvalue::spin_async::add_to_linker(linker)?;
    sqlite::spin_async::add_to_linker(linker)?;
    config::add_async_to_linker(linker)
}

/// The full names of a package's interfaces, in all drafts.
fn interfaces_of(package: &str) -> impl Iterator<Item = String> {
    COMPAT.iter().filter(move |interface| interface.name.starts_with(package)).map(Interface::import)
}
