//! `expiring` on a node in memory.
//!
//! The entry "" of a key holds the deadline and the value. Every other entry is one task's share of one window's counter.

use super::limits::require;
use super::node::{HERE, here};
use super::values::{Of, each};
use super::{Result, grants};
use crate::duration::millis;
use std::collections::BTreeMap;
use std::time::UNIX_EPOCH;

const MAX_DURATION_MS: u64 = 3650 * 24 * 3_600_000;

pub(super) fn now_ms() -> u64 {
    millis(here(|node| node.time()).duration_since(UNIX_EPOCH).unwrap_or_default())
}

/// The duration, if the host accepts it.
pub(super) fn duration(what: &str, ms: u64) -> Result<u64> {
    let why = format!("the {what} is {ms} ms; use a duration from 1 ms to {MAX_DURATION_MS} ms (3,650 days)");
    require((1..=MAX_DURATION_MS).contains(&ms), why).map(|()| ms)
}

/// The number at the start of an entry; 0 if the entry is missing.
pub(super) fn number(bytes: &[u8]) -> u64 {
    bytes.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

pub fn get(key: &str) -> Result<Option<Vec<u8>>> {
    grants::read("expiring", key)?;
    let stored = Of("expiring", key).get("")?;
    Ok(stored.filter(|bytes| number(bytes) > now_ms()).map(|mut bytes| bytes.split_off(size_of::<u64>())))
}

pub fn set(key: &str, value: &[u8], ttl_ms: u64) -> Result {
    grants::write("expiring", key)?;
    let deadline = now_ms().saturating_add(duration("ttl", ttl_ms)?);
    Of("expiring", key).set("", &[&deadline.to_be_bytes(), value].concat())
}

pub fn remove(key: &str) -> Result {
    grants::write("expiring", key)?;
    let entries = Of("expiring", key);
    entries.names()?.iter().try_for_each(|name| entries.remove(name))
}

/// How the entries of the current window begin.
fn window(window_ms: u64) -> Result<String> {
    Ok(format!("{window_ms} {} ", now_ms() / duration("window", window_ms)?))
}

fn total(entries: Of<'_>, window: &str) -> Result<u64> {
    let names = Vec::from_iter(entries.names()?.into_iter().filter(|name| name.starts_with(window)));
    let stored = each(&names, |name| entries.bytes(name))?;
    let mut shares = BTreeMap::from_iter(names.into_iter().zip(stored.iter().map(|share| number(share))));
    // A total includes the increments of other open turns.
    here(|node| {
        let others = node.queue.iter().flat_map(|task| &task.writes);
        let others = others.filter(|write| {
            write.row.0 == entries.0 && write.row.1 == entries.1 && write.entry.starts_with(window)
        });
        shares.extend(others.filter_map(|write| Some((write.entry.clone(), number(write.value.as_ref()?)))));
    });
    Ok(shares.into_values().fold(0, u64::saturating_add))
}

pub fn increment(key: &str, by: u64, window_ms: u64) -> Result<u64> {
    grants::write("expiring", key)?;
    grants::read("expiring", key)?;
    let entries = Of("expiring", key);
    let window = window(window_ms)?;
    if by > 0 {
        let own = format!("{window}{} {}", HERE.get(), here(|node| node.task.number));
        entries.set(&own, &number(&entries.bytes(&own)?).saturating_add(by).to_be_bytes())?;
    }
    total(entries, &window)
}

pub fn count(key: &str, window_ms: u64) -> Result<u64> {
    grants::read("expiring", key)?;
    total(Of("expiring", key), &window(window_ms)?)
}
