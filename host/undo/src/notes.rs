//! What an undo records for later undos, in the reserved map `__nx/undo`.
//!
//! ```text
//! field = family u8 | key length u32 | key | node id (32 bytes) | number u64
//! ```
//! Numbers are big-endian. A note is committed in the batch that it describes, and never changes. The family defines its value.

use bytes::Bytes;
use numax_crdt::{Key, Kind, NodeId, Range, VersionVector};
use numax_replica::{Draft, DraftError};

const MAP: &str = "__nx/undo";
const PAGE: usize = 64;

/// The notes about one value.
pub(crate) struct Notes {
    /// The values of those that were written after the period.
    pub later: Vec<Bytes>,
    /// The field for this node's next note.
    next_field: Vec<u8>,
}

fn map() -> Result<Key, DraftError> {
    Key::new(MAP).map_err(|error| DraftError::Invalid(error.to_string()))
}

impl Notes {
    /// `period_end` holds the batches up to the end of the period.
    pub(crate) fn read(
        draft: &mut Draft,
        node: NodeId,
        kind: Kind,
        key: &Key,
        period_end: &VersionVector,
    ) -> Result<Self, DraftError> {
        let length = u32::try_from(key.as_bytes().len()).unwrap_or(u32::MAX).to_be_bytes();
        let (map, prefix) = (map()?, [&[kind.number()][..], &length, key.as_bytes()].concat());
        let (mut later, mut count, mut rest) = (Vec::new(), 0_u64, Some(Range::default().within(&prefix)));
        while let Some(range) = rest {
            let page = draft.map_entries(&map, &range, PAGE)?;
            for (field, _) in &page.items {
                let writes = draft.committed_writes(Kind::Map, &map, field)?.into_iter();
                later.extend(writes.filter(|write| !period_end.covers(write.dot)).map(|write| write.value));
                count += 1;
            }
            rest = page.next.map(|last| range.behind(&last));
        }
        Ok(Self { later, next_field: [&prefix[..], &node.0, &count.to_be_bytes()].concat() })
    }

    /// Adds a note to the open batch.
    pub(crate) fn add(&self, draft: &mut Draft, value: Bytes) -> Result<(), DraftError> {
        draft.map_set(&map()?, &self.next_field, value)
    }

    /// Takes that note out of the open batch again.
    pub(crate) fn withdraw(&self, draft: &mut Draft) -> Result<(), DraftError> {
        draft.map_remove(&map()?, &self.next_field)
    }
}
