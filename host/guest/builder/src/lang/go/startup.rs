//! Divides the start of a Go module in two, so that a node can snapshot the first half.
//!
//! `numax-snapshot` starts the runtime and the standard library. `_initialize` calls it, unless the memory shows that a node has
//! done so. It then calls the SDK's package `internal/startup`, which initialises all other packages.

use wasm_encoder::{BlockType, Function, MemArg};
use wasmparser::ValType;

/// The export that a node calls before it takes a snapshot.
pub(super) const SNAPSHOT: &str = "numax-snapshot";

/// The SDK's export for the second half. Its parameter says whether the instance came from a snapshot.
pub(super) const RESUME: &str = "numax-resume";

/// The flag that marks a snapshot. Go reserves 8 KiB here for arguments under JavaScript, and does not use them under WASI.
const STARTED: MemArg = MemArg { offset: 4096, align: 0, memory_index: 0 };

/// Where a global is saved. Go's globals are integers.
fn place(global: u32) -> MemArg {
    MemArg { offset: STARTED.offset + 8 * u64::from(global + 1), ..STARTED }
}

/// The function [`SNAPSHOT`]: calls Go's own `_initialize`, and saves the globals.
pub(super) fn snapshot(start_runtime: u32, globals: &[ValType]) -> Function {
    let mut function = Function::new([]);
    let mut body = function.instructions();
    body.call(start_runtime);
    for (global, ty) in (0..).zip(globals) {
        body.i32_const(0).global_get(global);
        match ty {
            ValType::I32 => body.i32_store(place(global)),
            _ => body.i64_store(place(global)),
        };
    }
    body.i32_const(0).i32_const(1).i32_store(STARTED).end();
    function
}

/// The new `_initialize`.
pub(super) fn initialize(snapshot: u32, resume: u32, globals: &[ValType]) -> Function {
    let mut function = Function::new([]);
    let mut body = function.instructions();
    // The first copy of the flag is the argument of `resume`.
    body.i32_const(0).i32_load(STARTED);
    body.i32_const(0).i32_load(STARTED).if_(BlockType::Empty);
    for (global, ty) in (0..).zip(globals) {
        match ty {
            ValType::I32 => body.i32_const(0).i32_load(place(global)),
            _ => body.i32_const(0).i64_load(place(global)),
        };
        body.global_set(global);
    }
    body.else_().call(snapshot).end();
    body.call(resume).end();
    function
}
