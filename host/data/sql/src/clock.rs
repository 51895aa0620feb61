//! Tells a query that asks for the current time from one that meets the word "now" in a row.
//!
//! SQLite has no clock here, so its date functions return NULL in both cases. That is right for a row. For a query it would hide
//! the author's mistake, so the query fails instead.

use rusqlite::{Connection, functions::FunctionFlags};

use crate::query::Value;

pub(crate) const REFUSAL: &str = "a query cannot read the clock; pass the current time as a parameter";

/// The time values that mean the current time.
const WORDS: [&str; 3] = ["now", "subsec", "subsecond"];

/// The date functions, and which of their arguments are time values.
const FUNCTIONS: [(&str, &[i32]); 7] = [
    ("date", &[0]),
    ("datetime", &[0]),
    ("julianday", &[0]),
    ("strftime", &[1]),
    ("time", &[0]),
    ("timediff", &[0, 1]),
    ("unixepoch", &[0]),
];

/// Makes calls without a time value fail, such as `date()` and `strftime('%s')`. Other calls still reach SQLite's functions.
pub(crate) fn refuse_omitted_times(connection: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    for (name, times) in FUNCTIONS {
        if let [arguments_before] = times {
            connection.create_scalar_function(name, *arguments_before, flags, |_| {
                Err::<bool, _>(rusqlite::Error::UserFunctionError(REFUSAL.into()))
            })?;
        }
    }
    Ok(())
}

/// One step of a compiled statement. See sqlite.org/opcode.html.
struct Instruction {
    opcode: String,
    p1: i32,
    p2: i32,
    p4: String,
}

/// Whether the statement passes a literal or a parameter that means the current time to a date function.
pub(crate) fn is_requested_by(
    connection: &Connection,
    sql: &str,
    parameters: &[Value],
) -> rusqlite::Result<bool> {
    let mut explain = connection.prepare(&format!("EXPLAIN {sql}"))?;
    let program = explain.raw_query().mapped(|row| {
        let p4 = row.get("p4").unwrap_or_default();
        Ok(Instruction { opcode: row.get("opcode")?, p1: row.get("p1")?, p2: row.get("p2")?, p4 })
    });
    let program = program.collect::<rusqlite::Result<Vec<_>>>()?;
    // A call's P1 marks its constant arguments. Only a call that has some keeps its registers to itself.
    let calls_with_constants =
        Vec::from_iter(program.iter().filter(|it| it.opcode == "Function" && it.p1 != 0));
    let mut loads = program.iter().enumerate().filter(|(_, load)| loads_current_time(load, parameters));
    Ok(loads.any(|(address, load)| {
        let mut calls = calls_with_constants.iter().copied().chain(successor(&program, address));
        calls.any(|call| takes_time_from(call, load.p2))
    }))
}

/// The instruction that runs after the one at `address`. A branch of `CASE` ends with a jump.
fn successor(program: &[Instruction], address: usize) -> Option<&Instruction> {
    let next = program.get(address + 1)?;
    if next.opcode == "Goto" { program.get(usize::try_from(next.p2).ok()?) } else { Some(next) }
}

/// Whether the instruction puts one of the [`WORDS`] into its register P2.
fn loads_current_time(load: &Instruction, parameters: &[Value]) -> bool {
    let parameter = usize::try_from(load.p1 - 1).ok().and_then(|index| parameters.get(index));
    match (&*load.opcode, &load.p4, parameter) {
        ("String8", text, _) | ("Variable", _, Some(Value::Text(text))) => {
            WORDS.iter().any(|word| word.eq_ignore_ascii_case(text))
        }
        _ => false,
    }
}

/// Whether the instruction calls a date function with a time value in this register. The arguments start at register P2.
fn takes_time_from(call: &Instruction, register: i32) -> bool {
    let called = call.p4.split('(').next().filter(|_| call.opcode == "Function");
    FUNCTIONS.iter().any(|(name, times)| called == Some(name) && times.contains(&(register - call.p2)))
}
