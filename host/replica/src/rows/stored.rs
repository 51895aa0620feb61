//! How much is stored under some keys.

use bytes::Bytes;
use numax_crdt::{
    Kind, Range,
    limits::RESERVED_PREFIX,
    rows::{next, past},
};
use numax_store::{KvError, footprint};

use super::{
    name,
    scan::{engine_step, merge},
    shared::Shared,
};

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
        let name = |key: &str| {
            let key = key.as_bytes();
            Bytes::from(self.kind.map_or_else(|| name::local(key), |kind| name::key_prefix(kind, key)))
        };
        let range = |from, to| Range { from, to, back: false };
        let (from, reserved) = (name(&self.start), name(RESERVED_PREFIX));
        match self.kind {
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
    let mut bytes = 0;
    while let Some(range) = ranges.pop().filter(|_| bytes < enough) {
        let epoch = shared.state().epoch;
        let page = engine_step(&*shared.engine(), &range, PAGE)?;
        let state = shared.state();
        if state.epoch != epoch {
            // Rows have gone from memory to the engine meanwhile, and would be missed.
            ranges.push(range);
            continue;
        }
        let (rows, rest) = merge(&state, &range, &page, PAGE, |_| true);
        bytes += rows.iter().map(|(name, row)| footprint(name.len(), row.len()) as u64).sum::<u64>();
        ranges.extend(rest);
    }
    Ok(bytes)
}
