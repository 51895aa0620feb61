//! A guest that is made from a list of calls, and prints what each returns and leaves in its output buffer.

use super::languages::{LANGUAGE, Lowered};
use super::{load, run};
use crate::node::Node;

/// Bytes of the guest's memory.
pub const MEMORY: u32 = 4 << 20;
/// Where the memory holds nothing but zeroes.
pub const ZEROES: u32 = 1 << 20;
/// Where a call's result is stored. Its output buffer follows.
pub const RESULT: u32 = 16;
/// Bytes that are printed for each call.
pub const RECORD: usize = 1024;
/// Where the bytes of arguments are.
pub const INPUTS: usize = 2 * RECORD;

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

fn guest(calls: &[Call<'_>]) -> Vec<u8> {
    let mut lowered = Vec::new();
    let mut data = Vec::<u8>::new();
    for (name, args) in calls {
        let span = |ptr: u32, len: u32| vec![(32, u64::from(ptr)), (32, len.into())];
        let numbers = args.iter().flat_map(|arg| match *arg {
            Arg::In(bytes) => {
                data.extend(bytes);
                span((INPUTS + data.len() - bytes.len()) as u32, bytes.len() as u32)
            }
            Arg::Out(capacity) => span(RESULT + 8, capacity),
            Arg::Raw(ptr, len) => span(ptr, len),
            Arg::U32(number) => vec![(32, number.into())],
            Arg::U64(number) => vec![(64, number)],
        });
        let result = if name.starts_with("time_") { 64 } else { 32 };
        lowered.push(Lowered { name, numbers: numbers.collect(), result });
    }
    LANGUAGE.get()(&lowered, &data)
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
