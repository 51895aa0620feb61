//! How much is stored under some keys.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{
    Kind, Range,
    limits::RESERVED_PREFIX,
    rows::{next, past},
};
use numax_store::{KvError, footprint, overlaid};

use super::{name, overlay::Overlay, scan::engine_step, shared::Shared};

/// Rows that are read at once.
const PAGE: usize = 256;

/// Keys of one family, or of the node-local store.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Keys {
    /// None for the node-local store.
    pub kind: Option<Kind>,
    /// The key, or what all begin with.
    pub start: String,
    /// Whether all that begin so are meant. Reserved keys are among them only if the beginning is reserved itself.
    pub below: bool,
}

impl Keys {
    /// The names of their rows.
    pub(crate) fn ranges(&self) -> Vec<Range> {
        match self.kind {
            Some(family) => family.stored().flat_map(|kind| self.ranges_of(Some(kind))).collect(),
            None => self.ranges_of(None),
        }
    }

    fn ranges_of(&self, kind: Option<Kind>) -> Vec<Range> {
        let name = |key: &str| {
            let key = key.as_bytes();
            Bytes::from(kind.map_or_else(|| name::local(key), |kind| name::key_prefix(kind, key)))
        };
        let range = |from, to| Range { from, to, back: false };
        let from = name(&self.start);
        let reserved = name(RESERVED_PREFIX);
        match kind {
            _ if self.below && reserved.len() > from.len() && reserved.starts_with(&from) => {
                let behind = range(past(&reserved).unwrap_or_default(), past(&from));
                vec![range(from, Some(reserved)), behind]
            }
            _ if self.below => vec![range(from.clone(), past(&from))],
            Some(kind) => {
                let value = name::value_prefix(kind, self.start.as_bytes());
                vec![range(value.clone().into(), past(&value))]
            }
            None => vec![range(from.clone(), Some(next(&from)))],
        }
    }
}

/// See [`Reader::stored`](crate::Reader::stored).
pub(crate) fn stored(shared: &Shared, mut ranges: Vec<Range>, enough: u64) -> Result<u64, KvError> {
    let size = |name: &Bytes, row: &Bytes| footprint(name.len(), row.len()) as u64;
    let mut bytes = 0;
    while let Some(mut range) = ranges.pop().filter(|_| bytes < enough) {
        // Those in memory first: then a flush hides none, and nothing has to be read again however much others write.
        let mut newer: BTreeMap<_, _> = {
            let state = shared.state();
            let empty = Overlay::default();
            let frozen = state.frozen.as_deref().unwrap_or(&empty);
            let rows = overlaid(state.active.range(&range), frozen.range(&range), false).take(PAGE + 1);
            rows.map(|(name, row)| (name.clone(), row.as_ref().map_or(0, |row| size(name, row)))).collect()
        };
        if newer.len() > PAGE
            && let Some((from, _)) = newer.pop_last()
        {
            ranges.push(Range { to: range.to.replace(from.clone()), from, back: false });
        }
        bytes += newer.values().sum::<u64>();
        let mut rest = Some(range);
        while let Some(range) = rest.filter(|_| bytes < enough) {
            let page = engine_step(&*shared.engine(), &range, PAGE)?;
            let older = page.rows.iter().filter(|(name, _)| !newer.contains_key(name));
            bytes += older.map(|(name, row)| size(name, row)).sum::<u64>();
            rest = page.rest;
        }
    }
    Ok(bytes)
}
