//! Frees the bytes that a Python guest passes to the host.
//!
//! componentize-py 0.25.1 copies each `bytes` argument or result, and never frees the copy. An instance would therefore grow by
//! every value that it stores and every response that it sends. The linker routes the copying through a function that adds the copy
//! to the allocations which are freed after the call.
//! Check this before an upgrade: if componentize-py frees the copy itself, it would be freed twice.

use wasm_encoder::{BlockType, Function, MemArg, ValType};

/// `(call, type, result) -> length`. It stores the address of the copy at `result`, or 0 if the list is not of bytes.
pub(super) const POP_LIST: &str = "wit_dylib_pop_list";

/// `(call, address, size, alignment, after_call)`
pub(super) const DEALLOCATE: &str = "wit_dylib_dealloc_bytes";

/// A replacement for [`POP_LIST`], given the indices of the two functions.
pub(super) fn wrapper(pop_list: u32, deallocate: u32) -> Function {
    let [call, ty, result, length, address] = [0, 1, 2, 3, 4];
    let mut function = Function::new([(2, ValType::I32)]);
    let mut code = function.instructions();
    code.local_get(call).local_get(ty).local_get(result).call(pop_list).local_set(length);
    code.local_get(result).i32_load(MemArg { offset: 0, align: 2, memory_index: 0 }).local_tee(address);
    code.if_(BlockType::Empty);
    code.local_get(call).local_get(address).local_get(length).i32_const(1).i32_const(1).call(deallocate);
    code.end().local_get(length).end();
    function
}
