//! Pages: parts of a collection in order, committed entries with the turn's own laid over them.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::Range;
use numax_store::{directed, overlaid};

use super::DraftError;
use crate::rows::overlay::bounds;

/// Bytes of a page's entries, unless it has only one.
pub(super) const MAX_PAGE_BYTES: usize = 1 << 20;

/// A part of a collection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Page<T> {
    /// The entries, in the order of the range.
    pub items: Vec<T>,
    /// The name of the last one: the rest of the range lies [behind](Range::behind) it. None at the end.
    pub next: Option<Bytes>,
}

impl<T> Page<T> {
    /// The same page with other items.
    pub(super) fn map<U>(self, f: impl FnMut(T) -> U) -> Page<U> {
        Page { items: self.items.into_iter().map(f).collect(), next: self.next }
    }
}

/// Up to `limit` entries of a range, of which at most `step` are read at once.
///
/// `committed` reads so many entries of a range, fewer at its end. `own` are the turn's writes by name, of which `shows` says
/// what is seen of them; none for a removal. `size` is what an entry counts for the page's bytes, besides its name.
pub(super) fn merged<V: Clone, W>(
    range: &Range,
    limit: usize,
    step: usize,
    own: &BTreeMap<Bytes, W>,
    shows: impl Fn(&W) -> Option<V>,
    mut committed: impl FnMut(&Range, usize) -> Result<Vec<(Bytes, V)>, DraftError>,
    size: impl Fn(&V) -> usize,
) -> Result<Page<(Bytes, V)>, DraftError> {
    let limit = limit.max(1);
    let step = limit.saturating_add(1).min(step);
    let mut items: Vec<(Bytes, V)> = Vec::new();
    let mut bytes: usize = 0;
    let mut rest = range.clone();
    loop {
        let rows = committed(&rest, step)?;
        let last = rows.last().filter(|_| rows.len() >= step).map(|(name, _)| name.clone());
        let seen = last.as_ref().map_or_else(|| rest.clone(), |last| rest.up_to(last));
        let own =
            directed(own.range(bounds(&seen)), range.back).map(|(name, write)| (name.clone(), shows(write)));
        let rows = rows.into_iter().map(|(name, value)| (name, Some(value)));
        for (name, value) in overlaid(own, rows, range.back) {
            let Some(value) = value else { continue };
            bytes = bytes.saturating_add(name.len() + size(&value));
            if items.len() == limit || (bytes > MAX_PAGE_BYTES && !items.is_empty()) {
                let next = items.last().map(|(name, _)| name.clone());
                return Ok(Page { items, next });
            }
            items.push((name, value));
        }
        match last {
            Some(last) => rest = rest.behind(&last),
            None => return Ok(Page { items, next: None }),
        }
    }
}
