//! The size of the arguments that the host copies out of a guest.

use std::any::Any;
use wasmtime::component::Resource;
use wasmtime_wasi::p2::DynPollable;

/// Bytes that the host has copied for an argument.
pub(crate) fn bytes_of(argument: &dyn Any) -> usize {
    let text = || argument.downcast_ref::<String>().map_or(0, String::len);
    let pollables = || argument.downcast_ref::<Vec<Resource<DynPollable>>>().map(|all| size_of_val(&all[..]));
    argument.downcast_ref::<Vec<u8>>().map(Vec::len).or_else(pollables).unwrap_or_else(text)
}
