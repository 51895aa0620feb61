//! A guest that is made from a list of calls, and prints what each returns and leaves in its output buffer.

use super::{load, run};
use crate::node::Node;
use std::collections::BTreeSet;
use std::fmt::Write;

/// Bytes of the guest's memory.
pub const MEMORY: u32 = 4 << 20;
/// Where the memory holds nothing but zeroes.
pub const ZEROES: u32 = 1 << 20;
/// Where a call's result is stored. Its output buffer follows.
const RESULT: u32 = 16;
/// Bytes that are printed for each call.
const RECORD: usize = 1024;

/// One argument, or a pointer with its length.
#[derive(Clone, Copy, Debug)]
pub enum Arg<'a> {
    In(&'a [u8]),
    /// An output buffer of this capacity.
    Out(u32),
    /// A pointer and a length as they are.
    Raw(u32, u32),
    U32(u32),
    U64(u64),
}

pub type Call<'a> = (&'a str, &'a [Arg<'a>]);

/// A call with what it must return and write.
pub type Case<'a> = (&'a str, &'a [Arg<'a>], i64, &'a [u8]);

fn guest(calls: &[Call<'_>]) -> String {
    let (mut imports, mut body, mut data) = (BTreeSet::new(), String::new(), Vec::<u8>::new());
    for (name, args) in calls {
        let span = |ptr: u32, len: u32| vec![("i32", u64::from(ptr)), ("i32", len.into())];
        let numbers = args.iter().flat_map(|arg| match *arg {
            Arg::In(bytes) => {
                data.extend(bytes);
                span((2 * RECORD + data.len() - bytes.len()) as u32, bytes.len() as u32)
            }
            Arg::Out(capacity) => span(RESULT + 8, capacity),
            Arg::Raw(ptr, len) => span(ptr, len),
            Arg::U32(number) => vec![("i32", number.into())],
            Arg::U64(number) => vec![("i64", number)],
        });
        let (types, values): (String, String) =
            numbers.map(|(ty, number)| (format!("{ty} "), format!("({ty}.const {number}) "))).unzip();
        let (result, widen) =
            if name.starts_with("time_") { ("i64", "") } else { ("i32", "i64.extend_i32_s") };
        imports.insert(format!(r#"(import "nx" "{name}" (func ${name} (param {types}) (result {result})))"#));
        writeln!(body, "(call ${name} {values}) {widen} call $print").unwrap();
    }
    let data: String = data.iter().map(|byte| format!("\\{byte:02x}")).collect();
    format!(
        r#"(module {imports}
            (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
            (memory (export "memory") {pages})
            (data (i32.const {inputs}) "{data}")
            (func $print (param i64)
                (i64.store (i32.const {RESULT}) (local.get 0))
                (i32.store (i32.const 0) (i32.const {RESULT}))
                (i32.store (i32.const 4) (i32.const {RECORD}))
                (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))
                (memory.fill (i32.const {RESULT}) (i32.const 0) (i32.const {RECORD})))
            (func (export "run") {body}))"#,
        imports = String::from_iter(imports),
        pages = MEMORY >> 16,
        inputs = 2 * RECORD,
    )
}

/// What each call returns, and the beginning of its output buffer.
pub async fn answers(node: &Node, name: &str, policy: &str, calls: &[Call<'_>]) -> Vec<(i64, Vec<u8>)> {
    let (ended, out, _) = run(node, &load(name, policy, &guest(calls)).unwrap()).await;
    assert_eq!((ended.unwrap(), out.len()), (0, calls.len() * RECORD));
    let answer = |record: &[u8]| (i64::from_le_bytes(record[..8].try_into().unwrap()), record[8..].to_vec());
    out.chunks(RECORD).map(answer).collect()
}

/// Makes the calls in one run, and compares.
pub async fn check(node: &Node, policy: &str, cases: &[Case<'_>]) {
    let calls: Vec<_> = cases.iter().map(|case| (case.0, case.1)).collect();
    for (case, (code, out)) in cases.iter().zip(answers(node, "scripted", policy, &calls).await) {
        let (written, rest) = out.split_at(case.3.len());
        assert_eq!((code, written), (case.2, case.3), "{} {:?}", case.0, case.1);
        assert!(rest.iter().all(|byte| *byte == 0), "{} {:?} wrote more", case.0, case.1);
    }
}
