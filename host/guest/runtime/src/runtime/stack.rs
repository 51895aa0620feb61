//! Where a guest was when it trapped, in the names of its source.

use std::fmt::{self, Write};
use wasmtime::{FrameInfo, WasmBacktrace};

/// Stands before each frame.
pub(crate) const FRAME: &str = "; at ";

/// Characters that are taken of a name. The guest chooses them, and they go to the log.
const MAX_NAME: usize = 120;

/// Bytes of a symbol beyond which it is not demangled.
const MAX_SYMBOL: usize = 1024;

/// A trap in one line: its cause first, then the guest's stack from the inside out.
pub(super) fn describe(error: &wasmtime::Error) -> String {
    format!("{}{}", error.root_cause(), stack(error))
}

/// The guest's stack at a trap, innermost frame first, with [`FRAME`] before each frame.
pub(super) fn stack(error: &wasmtime::Error) -> String {
    let frames = error.downcast_ref::<WasmBacktrace>().map(WasmBacktrace::frames).unwrap_or_default();
    let own = frames.iter().map(frame).skip_while(|name| is_of_panic(name));
    own.flat_map(|name| [FRAME.to_owned(), name]).collect()
}

/// Whether a frame is one of the ten between a panic of Rust and its trap, which are always the same.
fn is_of_panic(name: &str) -> bool {
    let within = ["__rustc::", "std::sys::", "std::process::abort", "std::panicking::", "core::panicking::"];
    name == "abort" || within.iter().any(|path| name.starts_with(path))
}

/// Its function's name, or in a module without names the offset, by which tools find it in a copy that has them. That is
/// near and not exact: code is changed a little before it is compiled.
fn frame(frame: &FrameInfo) -> String {
    frame.func_name().map_or_else(|| format!("{:#x}", frame.module_offset().unwrap_or_default()), name)
}

fn name(symbol: &str) -> String {
    let mut name = Name { text: String::new(), room: MAX_NAME };
    // An error says that it is full.
    let _ = match symbol.len() {
        ..=MAX_SYMBOL => write!(name, "{:#}", rustc_demangle::demangle(symbol)),
        _ => name.write_str(symbol),
    };
    name.text
}

/// Stops whoever writes into it when it is full: a symbol with back-references takes seconds to write out.
struct Name {
    text: String,
    room: usize,
}

impl Write for Name {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        for character in text.chars() {
            self.room = self.room.checked_sub(1).ok_or(fmt::Error)?;
            self.text.extend(Some(character).filter(|it| !it.is_control()));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_cut_while_it_is_written() {
        assert_eq!(name("_RNvCs1234_3app4main"), "app::main");
        assert_eq!(name("a\nb"), "ab");
        assert_eq!(name(&format!("_RNvC3app500{}", "x".repeat(500))).len(), MAX_NAME);
        assert!(Name { text: String::new(), room: 1 }.write_str("ab").is_err());
    }
}
