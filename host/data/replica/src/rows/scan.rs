//! Reading rows in order: pages of the engine's rows with the overlays laid over them.

use std::ops::Bound;

use bytes::Bytes;
use numax_crdt::Range;
use numax_store::{KvError, KvRead, overlaid, scan_goes_on};

use super::{
    name::{self, table_and_key},
    overlay::{Cell, Overlay},
    ranges::WHOLE_ROWS,
    state::State,
};

/// Something that a reader needs from the engine.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) enum Want {
    /// One row.
    Row(Bytes),
    /// Up to `limit` rows of a range of names, in its direction; with `heads` only heads of values.
    Rows { range: Range, limit: usize, heads: bool },
}

/// Rows in the order in which they were read, and what is left of the range; none at its end.
pub(crate) type Part = (Vec<(Bytes, Bytes)>, Option<Range>);

/// What was found. Rows in order; for one row either that row or nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct Page {
    pub rows: Vec<(Bytes, Bytes)>,
    /// What of the range was not looked at.
    pub rest: Option<Range>,
    /// The value of which all rows are here, also those outside of the range.
    pub whole: Option<Bytes>,
}

impl Page {
    /// About how much memory it takes.
    pub(crate) fn bytes(&self) -> usize {
        /// What a page takes beside its rows, and a row beside its bytes.
        const OVERHEAD: usize = 128;
        let rows = self.rows.iter().map(|(key, value)| OVERHEAD + key.len() + value.len());
        OVERHEAD + rows.sum::<usize>() + self.rest.as_ref().map_or(0, names_bytes)
    }
}

fn names_bytes(range: &Range) -> usize {
    range.from.len() + range.to.as_ref().map_or(0, Bytes::len)
}

/// The value that is read from its beginning, or from its first entry.
fn value_begun(range: &Range) -> Option<Bytes> {
    let len = name::value_prefix_len(&range.from)?;
    let value = range.from.slice(..len);
    let is_within = range.to.as_ref().is_some_and(|to| *to <= name::past_value(&value));
    // Nothing but the head comes before the first entry.
    let is_begun = range.from.get(len..).is_some_and(|sub| sub.is_empty() || sub == [1]);
    (!range.back && is_within && is_begun).then_some(value)
}

impl Want {
    /// Bytes of its names. A set's element is one, and may have a megabyte though nothing is found.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Row(row) => row.len(),
            Self::Rows { range, .. } => names_bytes(range),
        }
    }

    /// Whether some of these rows are among what it wants.
    pub(crate) fn meets(&self, rows: &Overlay) -> bool {
        match self {
            Self::Row(row) => rows.get(row).is_some(),
            Self::Rows { range, .. } => rows.range(range).next().is_some(),
        }
    }

    /// Reads it, but no further rows when it has `enough` bytes; blocks.
    pub(crate) fn read(&self, engine: &dyn KvRead, enough: usize) -> Result<Page, KvError> {
        match self {
            Self::Row(row) => {
                let value = engine_get(engine, row)?;
                let rows = value.map(|value| (row.clone(), value)).into_iter().collect();
                Ok(Page { rows, ..Page::default() })
            }
            Self::Rows { range, limit, heads: true } => scan_heads(engine, range, *limit),
            Self::Rows { range, limit, .. } => {
                let Some(value) = value_begun(range) else {
                    return fill(engine, engine_step(engine, range, *limit)?, *limit, enough);
                };
                // It is read as a whole if it is small, to be kept.
                let whole = Range { to: Some(name::past_value(&value)), from: value.clone(), back: false };
                let page = engine_step(engine, &whole, limit.saturating_add(1).max(WHOLE_ROWS + 1))?;
                let mut page = fill(engine, page, limit.saturating_add(1), enough)?;
                page.whole = page.rest.is_none().then_some(value);
                page.rest = page.rest.map(|rest| Range { to: range.to.clone(), ..rest });
                Ok(page)
            }
        }
    }

    /// Keeps in the caches what is worth it.
    pub(crate) fn keep(&self, page: &Page, state: &mut State) {
        match self {
            Self::Row(row) => {
                if state.get(row).is_none() {
                    state.keep(row, &page.rows.first().map(|(_, value)| value.clone()));
                }
            }
            Self::Rows { .. } => {
                if let Some(value) = &page.whole {
                    state.ranges.put(value, &page.rows);
                }
            }
        }
    }
}

/// Up to `limit` rows of the engine in a range of names, which lies within one table, with their whole names.
pub(crate) fn engine_scan(engine: &dyn KvRead, range: &Range, limit: usize) -> Result<Page, KvError> {
    fill(engine, engine_step(engine, range, limit)?, limit, usize::MAX)
}

/// Reads on until a page has `limit` rows, or `enough` bytes, or all that there are.
fn fill(engine: &dyn KvRead, mut page: Page, limit: usize, enough: usize) -> Result<Page, KvError> {
    while page.rows.len() < limit
        && page.rest.is_some()
        && page.bytes() < enough
        && let Some(rest) = page.rest.take()
    {
        let more = engine_step(engine, &rest, limit - page.rows.len())?;
        page.rows.extend(more.rows);
        page.rest = more.rest;
    }
    Ok(page)
}

/// As [`engine_scan`], with fewer rows where they are large.
pub(crate) fn engine_step(engine: &dyn KvRead, range: &Range, limit: usize) -> Result<Page, KvError> {
    let Some((table, from)) = table_and_key(&range.from) else { return Ok(Page::default()) };
    let to = range.to.as_ref().and_then(|to| table_and_key(to)).filter(|(end, _)| *end == table);
    let to = to.map_or(Bound::Unbounded, |(_, to)| Bound::Excluded(to));
    let found = engine.scan(table, (Bound::Included(from), to), range.back, limit)?;
    let named = found.into_iter().map(|(key, value)| {
        let mut row = Vec::with_capacity(key.len() + 1);
        row.push(table as u8);
        row.extend_from_slice(&key);
        (Bytes::from(row), value)
    });
    let rows: Vec<(Bytes, Bytes)> = named.collect();
    let rest = rows.last().filter(|_| scan_goes_on(&rows, limit)).map(|(last, _)| range.behind(last));
    Ok(Page { rows, rest, whole: None })
}

/// Heads only: goes on behind a value as soon as it was seen, so that large values cost one step. They are read for whether their
/// values [exist](numax_crdt::family::exists), so the long ones, which are registers with their contents, are left empty.
fn scan_heads(engine: &dyn KvRead, range: &Range, limit: usize) -> Result<Page, KvError> {
    const STEP: usize = 32;
    const LONG: usize = 256;
    let short = |head: Bytes| if head.len() > LONG { Bytes::new() } else { head };
    let mut page = Page { rest: Some(range.clone()), ..Page::default() };
    while page.rows.len() < limit
        && let Some(rest) = page.rest.take()
    {
        let step = engine_step(engine, &rest, if range.back { 1 } else { STEP })?;
        page.rest = step.rest;
        for (row, value) in step.rows {
            let Some(len) = name::value_prefix_len(&row) else { continue };
            let prefix = row.slice(..len);
            if range.back {
                // The last of its rows was met; the head is the first.
                page.rows.extend(engine_get(engine, &prefix)?.map(|head| (prefix.clone(), short(head))));
                page.rest = page.rest.map(|rest| Range { to: Some(prefix), ..rest });
                continue;
            }
            let past = name::past_value(&prefix);
            if len == row.len() {
                page.rows.push((row, short(value)));
            }
            page.rest = page.rest.map(|rest| Range { from: rest.from.max(past), ..rest });
        }
    }
    if page.rows.len() > limit {
        page.rows.truncate(limit);
        page.rest = page.rows.last().map(|(row, _)| range.behind(row));
    }
    Ok(page)
}

/// Rows that one [`merge`] passes over: the committer waits for the state meanwhile.
const PASSED: usize = 1024;

/// The engine's page with the overlays over it: up to `limit` rows, and what is left of the range. `keep` chooses rows by
/// name (heads).
pub(crate) fn merge(
    state: &State,
    layer: Option<&Overlay>,
    range: &Range,
    page: &Page,
    limit: usize,
    keep: impl Fn(&[u8]) -> bool,
) -> Part {
    let empty = Overlay::default();
    let frozen = state.frozen.as_deref().unwrap_or(&empty);
    // Behind what was looked at of the engine there may be rows that are not known here.
    let known = |row: &Bytes| page.rest.as_ref().is_none_or(|rest| !rest.contains(row));
    let committed = overlaid(state.active.range(range), frozen.range(range), range.back);
    let newer = overlaid(layer.into_iter().flat_map(|layer| layer.range(range)), committed, range.back)
        .map(|(row, cell)| (row, cell.as_ref()));
    let engine =
        page.rows.iter().filter(|(row, _)| range.contains(row)).map(|(row, value)| (row, Some(value)));
    let mut out: Vec<(Bytes, Bytes)> = Vec::new();
    for (seen, (row, value)) in
        overlaid(newer, engine, range.back).take_while(|(row, _)| known(row)).enumerate()
    {
        let Some(value) = value.filter(|_| keep(row)) else {
            if seen - out.len() == PASSED {
                return (out, Some(range.behind(row)));
            }
            continue;
        };
        if out.len() == limit {
            let rest = out.last().map(|(row, _)| range.behind(row));
            return (out, rest);
        }
        out.push((row.clone(), value.clone()));
    }
    (out, page.rest.clone())
}

/// A row from the engine.
pub(crate) fn engine_get(engine: &dyn KvRead, row: &[u8]) -> Result<Cell, KvError> {
    match table_and_key(row) {
        Some((table, key)) => engine.get(table, key),
        None => Ok(None),
    }
}
