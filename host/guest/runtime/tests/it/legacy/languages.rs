//! The guest of a [script](super::script) in the text format, in C and in Rust. All three lay out their memory alike.

use super::script::{INPUTS, MEMORY, RECORD, RESULT, ZEROES};
use super::{functions, hostile};
use std::cell::Cell;
use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::process::Command;

/// A call as WebAssembly sees it.
pub struct Lowered<'a> {
    pub name: &'a str,
    /// The bits of each argument, and its value.
    pub numbers: Vec<(u32, u64)>,
    /// The bits of its result.
    pub result: u32,
}

impl Lowered<'_> {
    fn list(&self, between: &str, each: impl Fn(u32, u64) -> String) -> String {
        Vec::from_iter(self.numbers.iter().map(|(bits, number)| each(*bits, *number))).join(between)
    }
}

/// Makes a guest of calls and the bytes of their arguments.
type Language = fn(&[Lowered<'_>], &[u8]) -> Vec<u8>;

thread_local! {
    /// That of the test which runs.
    pub static LANGUAGE: Cell<Language> = const { Cell::new(wat) };
}

fn escaped(data: &[u8], sign: &str) -> String {
    data.iter().map(|byte| format!("{sign}{byte:02x}")).collect()
}

fn wat(calls: &[Lowered<'_>], data: &[u8]) -> Vec<u8> {
    let mut imports = BTreeSet::new();
    let mut body = String::new();
    let data = escaped(data, "\\");
    for call @ Lowered { name, result, .. } in calls {
        let types = call.list(" ", |bits, _| format!("i{bits}"));
        imports
            .insert(format!(r#"(import "nx" "{name}" (func ${name} (param {types}) (result i{result})))"#));
        let values = call.list(" ", |bits, number| format!("(i{bits}.const {number})"));
        let widen = if *result == 32 { "i64.extend_i32_s" } else { "" };
        writeln!(body, "(call ${name} {values}) {widen} call $print").unwrap();
    }
    format!(
        r#"(module {imports}
            (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
            (memory (export "memory") {pages})
            (data (i32.const {INPUTS}) "{data}")
            (func $print (param i64)
                (i64.store (i32.const {RESULT}) (local.get 0))
                (i32.store (i32.const 0) (i32.const {RESULT}))
                (i32.store (i32.const 4) (i32.const {RECORD}))
                (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
                (memory.fill (i32.const {RESULT}) (i32.const 0) (i32.const {RECORD})))
            (func (export "run") {body}))"#,
        imports = String::from_iter(imports),
        pages = MEMORY >> 16,
    )
    .into()
}

fn c(calls: &[Lowered<'_>], data: &[u8]) -> Vec<u8> {
    let mut imports = BTreeSet::new();
    let mut body = String::new();
    let length = data.len();
    let data = escaped(data, "\\x");
    for call @ Lowered { name, result, .. } in calls {
        let types = call.list(", ", |bits, _| format!("uint{bits}_t"));
        imports.insert(format!(
            "int{result}_t IMPORT(nx, {name})({});",
            if types.is_empty() { "void" } else { &types }
        ));
        writeln!(body, "print({name}({}));", call.list(", ", |_, number| format!("{number}u"))).unwrap();
    }
    let imports = String::from_iter(imports);
    let source = format!(
        r#"#include <stdint.h>
        #define IMPORT(from, name) __attribute__((import_module(#from), import_name(#name))) name
        {imports}
        int IMPORT(wasi_snapshot_preview1, fd_write)(int, int *, int, int);
        static void print(int64_t result) {{
            *(int64_t *){RESULT} = result;
            fd_write(1, (int[]){{ {RESULT}, {RECORD} }}, 1, 8);
            __builtin_memset((void *){RESULT}, 0, {RECORD});
        }}
        __attribute__((export_name("run"))) void run(void) {{ __builtin_memcpy((void *){INPUTS}, "{data}", {length}); {body} }}"#
    );
    compiled(
        "clang --target=wasm32 -ffreestanding -nostdlib -mbulk-memory -Wl,--no-entry -xc",
        "-Wl,",
        &source,
    )
}

fn rust(calls: &[Lowered<'_>], data: &[u8]) -> Vec<u8> {
    let mut imports = BTreeSet::new();
    let mut body = String::new();
    let length = data.len();
    let data = escaped(data, "\\x");
    for call @ Lowered { name, result, .. } in calls {
        imports
            .insert(format!("fn {name}({}) -> i{result};", call.list(", ", |bits, _| format!("_: u{bits}"))));
        writeln!(body, "print({name}({}).into());", call.list(", ", |_, number| number.to_string())).unwrap();
    }
    let imports = String::from_iter(imports);
    let source = format!(
        r#"#![no_std]
        #[panic_handler] fn trap(_: &core::panic::PanicInfo) -> ! {{ core::arch::wasm32::unreachable() }}
        #[link(wasm_import_module = "nx")] extern "C" {{ {imports} }}
        #[link(wasm_import_module = "wasi_snapshot_preview1")] extern "C" {{ fn fd_write(_: u32, _: &[u32; 2], _: u32, _: u32) -> u32; }}
        #[inline(never)] unsafe fn print(result: i64) {{
            *({RESULT} as *mut i64) = result;
            fd_write(1, &[{RESULT}, {RECORD}], 1, 8);
            ({RESULT} as *mut u8).write_bytes(0, {RECORD});
        }}
        #[no_mangle] unsafe extern "C" fn run() {{ ({INPUTS} as *mut u8).copy_from(b"{data}".as_ptr(), {length}); {body} }}"#
    );
    compiled(
        "rustc --edition=2021 --target=wasm32-wasip1 --crate-type=cdylib -Copt-level=1",
        "-Clink-arg=",
        &source,
    )
}

/// The compiler's own data and the top of its stack lie between the arguments and the zeroes.
fn compiled(line: &str, to_linker: &str, source: &str) -> Vec<u8> {
    let folder = tempfile::tempdir().unwrap();
    let (compiler, flags) = line.split_once(' ').unwrap();
    let [input, output] = ["guest", "guest.wasm"].map(|name| folder.path().join(name));
    fs::write(&input, source).unwrap();
    let layout = format!("--stack-first -zstack-size={} --initial-memory={MEMORY}", ZEROES / 2);
    let mut command = Command::new(compiler);
    command.args(flags.split(' ')).args(layout.split(' ').map(|flag| format!("{to_linker}{flag}")));
    assert!(command.arg(input).arg("-o").arg(&output).status().unwrap().success());
    fs::read(output).unwrap()
}

fn all_scripts(language: Language) {
    LANGUAGE.set(language);
    functions::SCRIPTS.iter().chain(hostile::SCRIPTS).for_each(|test| test());
}

#[test]
fn a_guest_in_rust_gets_the_same_answers() {
    all_scripts(rust);
}

#[test]
fn a_guest_in_c_gets_the_same_answers() {
    match ["clang", "wasm-ld"].map(|program| Command::new(program).arg("--version").output()) {
        [Ok(_), Ok(_)] => all_scripts(c),
        _ => numax_testing::skip("it needs clang and wasm-ld"),
    }
}
