//! Replacements for SQLite's `lower`, `upper`, `instr`, `replace` and two-argument `trim`.
//!
//! SQLite's `lower` and `upper` convert only ASCII. Its versions of the others take time in proportion to the product of their
//! arguments' lengths: minutes for a few megabytes, and SQLite cannot interrupt a function call. These take linear time.

use std::{borrow::Cow, collections::HashSet};

use rusqlite::{
    Connection, ffi,
    functions::{Context, FunctionFlags},
    types::ValueRef,
};

use crate::query::MAX_BYTES;

pub(crate) fn register(connection: &Connection) -> rusqlite::Result<()> {
    let flags = FunctionFlags::SQLITE_UTF8 | FunctionFlags::SQLITE_DETERMINISTIC;
    connection
        .create_scalar_function("lower", 1, flags, |call| Ok(text(call, 0).map(|it| it.to_lowercase())))?;
    connection
        .create_scalar_function("upper", 1, flags, |call| Ok(text(call, 0).map(|it| it.to_uppercase())))?;
    connection.create_scalar_function("instr", 2, flags, |call| Ok(instr(call)))?;
    connection.create_scalar_function("replace", 3, flags, |call| replace(call))?;
    for (name, start, end) in [("trim", true, true), ("ltrim", true, false), ("rtrim", false, true)] {
        connection.create_scalar_function(name, 2, flags, move |call| Ok(trim(call, start, end)))?;
    }
    Ok(())
}

/// An argument as text, or `None` if it is NULL.
fn text<'a>(call: &'a Context<'_>, index: usize) -> Option<Cow<'a, str>> {
    match call.get_raw(index) {
        ValueRef::Null => None,
        ValueRef::Integer(number) => Some(number.to_string().into()),
        ValueRef::Real(number) => Some(format!("{number:?}").into()),
        ValueRef::Text(bytes) | ValueRef::Blob(bytes) => Some(String::from_utf8_lossy(bytes)),
    }
}

fn instr(call: &Context<'_>) -> Option<i64> {
    let offset = match (call.get_raw(0), call.get_raw(1)) {
        (ValueRef::Blob(haystack), ValueRef::Blob(needle)) => memchr::memmem::find(haystack, needle),
        _ => {
            let haystack = text(call, 0)?;
            let needle = text(call, 1)?;
            haystack.find(&*needle).map(|at| haystack[..at].chars().count())
        }
    };
    i64::try_from(offset.map_or(0, |offset| offset + 1)).ok()
}

fn replace(call: &Context<'_>) -> rusqlite::Result<Option<String>> {
    let (Some(subject), Some(from)) = (text(call, 0), text(call, 1)) else { return Ok(None) };
    if from.is_empty() {
        return Ok(Some(subject.into_owned()));
    }
    let Some(to) = text(call, 2) else { return Ok(None) };
    let matches = subject.matches(&*from).count();
    if matches.saturating_mul(to.len()) > MAX_BYTES {
        return Err(rusqlite::Error::SqliteFailure(ffi::Error::new(ffi::SQLITE_TOOBIG), None));
    }
    Ok(Some(subject.replace(&*from, &to)))
}

fn trim(call: &Context<'_>, start: bool, end: bool) -> Option<String> {
    let subject = text(call, 0)?;
    let characters = text(call, 1)?;
    let characters: HashSet<char> = characters.chars().collect();
    let rest = subject.trim_start_matches(|c| start && characters.contains(&c));
    Some(rest.trim_end_matches(|c| end && characters.contains(&c)).to_string())
}
