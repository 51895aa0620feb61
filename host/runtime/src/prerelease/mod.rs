//! Runs components that were built for the pre-release guest API of commit 57b55d5, which `api.wit` declares.
//!
//! That API has the same package name and version as the released one, but other types. So these components get their own
//! linker. Each call goes through the instance's [`Session`](crate::session::Session), where policies and quotas apply.

mod bindings;
mod collections;
mod handle;
mod handlers;
mod kv;
mod lists;
mod node;
mod page;
mod scalars;
mod text;

pub(crate) use handlers::{HandlerIndices, Handlers};

use crate::instance::Data;
use bindings::old;
use wasmtime::component::{HasSelf, Linker};

/// The pre-release guest API as WIT source. It depends on `wasi:io`.
pub const WIT: &str = include_str!("api.wit");

/// Returns a copy of the node's linker in which the pre-release functions replace those with the same names.
pub(crate) fn linker(current: &Linker<Data>) -> wasmtime::Result<Linker<Data>> {
    let mut linker = current.clone();
    linker.allow_shadowing(true);
    old::crdt::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::kv::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::cluster::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::messaging::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::changes::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::events::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    old::module_info::add_to_linker::<_, HasSelf<Data>>(&mut linker, |data| data)?;
    Ok(linker)
}
