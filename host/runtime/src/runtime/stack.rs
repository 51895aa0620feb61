//! Where a guest was when it trapped, in the names of its source.

use wasmtime::{FrameInfo, WasmBacktrace};

/// Stands before each frame.
pub(crate) const FRAME: &str = "; at ";

/// Characters that are taken of a name. The guest chooses them, and they go to the log.
const MAX_NAME: usize = 120;

/// Bytes of a symbol beyond which it is not demangled.
const MAX_SYMBOL: usize = 1024;

/// A trap in one line: its cause first, then the guest's stack from the inside out.
pub(super) fn describe(error: &wasmtime::Error) -> String {
    let frames = error.downcast_ref::<WasmBacktrace>().map(WasmBacktrace::frames).unwrap_or_default();
    let own = frames.iter().map(frame).skip_while(|name| is_of_panic(name));
    let parts: Vec<_> = [error.root_cause().to_string()].into_iter().chain(own).collect();
    parts.join(FRAME)
}

/// Whether a frame is one of the ten between a panic of Rust and its trap, which are always the same.
fn is_of_panic(name: &str) -> bool {
    let within = ["__rustc::", "std::sys::", "std::process::abort", "std::panicking::", "core::panicking::"];
    name == "abort" || within.iter().any(|path| name.starts_with(path))
}

/// Its function's name, or in a module without names the offset, by which tools find it in a copy that has them. That is
/// near and not exact: code is changed a little before it is compiled.
fn frame(frame: &FrameInfo) -> String {
    let name = match frame.func_name() {
        Some(name) if name.len() <= MAX_SYMBOL => &format!("{:#}", rustc_demangle::demangle(name)),
        Some(name) => name,
        None => return format!("{:#x}", frame.module_offset().unwrap_or_default()),
    };
    name.chars().take(MAX_NAME).filter(|c| !c.is_control()).collect()
}
