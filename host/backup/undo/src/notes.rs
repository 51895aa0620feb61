//! What an undo records for later undos, in the reserved map `__nx/undo`.
//!
//! ```text
//! field   = subject | writer
//! subject = family u8 | key length u32 | key                       format 1
//!         | 0 | 2 | hash of the subject in format 1 (32 bytes)     format 2
//! writer  = node id (32 bytes) | number u64
//!         | node id (32 bytes) | start u64 | seq u64 | time u64    converted: the batch that wrote it in format 1
//! ```
//! Numbers are big-endian. A note is committed in the batch that it describes, and never changes. The family defines its value.
//!
//! Earlier releases wrote format 1. Its notes still count, and the clean-up converts them.

use std::collections::BTreeMap;

use bytes::{Buf, Bytes};
use numax_crdt::{Dot, Key, Kind, NodeId, Origin, Range, VersionVector, Write};
use numax_replica::{Draft, DraftError};

const MAP: &str = "__nx/undo";
const PAGE: usize = 64;

/// The start of a field in format 2. No family has the number 0.
const HASHED: [u8; 2] = [0, 2];
const HASH_CONTEXT: &str = "numax undo note subject";

/// The length of a writer that was not converted.
const WRITER_BYTES: usize = 40;

pub(crate) fn map() -> Result<Key, DraftError> {
    Key::new(MAP).map_err(|error| DraftError::Invalid(error.to_string()))
}

fn hashed(plain_subject: &[u8]) -> Vec<u8> {
    [&HASHED[..], &blake3::derive_key(HASH_CONTEXT, plain_subject)].concat()
}

/// A field of the map.
pub(crate) struct Field<'a> {
    subject: &'a [u8],
    writer: &'a [u8],
}

impl<'a> Field<'a> {
    /// `None` for the format of a later release.
    pub(crate) fn parse(field: &'a [u8]) -> Option<Self> {
        let length = match field.split_first()? {
            _ if field.starts_with(&HASHED) => HASHED.len() + blake3::OUT_LEN,
            (0, _) => return None,
            (_, mut rest) => usize::try_from(rest.try_get_u32().ok()?).ok()?.checked_add(5)?,
        };
        field.split_at_checked(length).map(|(subject, writer)| Self { subject, writer })
    }

    /// The family, if the field is in format 1 and so holds a key.
    pub(crate) fn plain_family(&self) -> Option<Kind> {
        self.subject.first().filter(|number| **number != 0).map(|number| Kind::from_number(*number))
    }

    /// The batch that first wrote the note, and its time in Unix milliseconds.
    pub(crate) fn source(&self, write: &Write) -> (Dot, u64) {
        let converted = || {
            let (node, mut rest) = self.writer.split_first_chunk()?;
            let origin = Origin { node: NodeId(*node), start: rest.try_get_u64().ok()? };
            Some((Dot { origin, seq: rest.try_get_u64().ok()? }, rest.try_get_u64().ok()?))
        };
        converted().unwrap_or((write.dot, write.hlc.ms()))
    }

    /// The field in format 2 for a write in format 1. Every node chooses the same.
    pub(crate) fn converted(&self, write: &Write) -> Vec<u8> {
        let Dot { origin, seq } = write.dot;
        let numbers = [origin.start, seq, write.hlc.ms()].map(u64::to_be_bytes).concat();
        [&hashed(self.subject)[..], &origin.node.0, &numbers].concat()
    }

    fn number(&self) -> Option<u64> {
        let number = self.writer.last_chunk().filter(|_| self.writer.len() == WRITER_BYTES)?;
        Some(u64::from_be_bytes(*number))
    }
}

/// The notes about one value.
pub(crate) struct Notes {
    /// The values of those that were written after the period.
    pub later: Vec<Bytes>,
    /// The subject in format 2.
    subject: Vec<u8>,
    /// A number that no note has.
    unused: u64,
}

impl Notes {
    /// `period_end` holds the batches up to the end of the period.
    pub(crate) fn read(
        draft: &mut Draft,
        kind: Kind,
        key: &Key,
        period_end: &VersionVector,
    ) -> Result<Self, DraftError> {
        let length = u32::try_from(key.as_bytes().len()).unwrap_or(u32::MAX).to_be_bytes();
        let map = map()?;
        let plain = [&[kind.number()][..], &length, key.as_bytes()].concat();
        let subject = hashed(&plain);
        let mut unused = 0;
        // Several nodes may have converted one note. It counts once.
        let mut by_source = BTreeMap::new();
        // Format 1 comes first, so that a note that is converted meanwhile is not missed.
        for prefix in [&plain, &subject] {
            let mut rest = Some(Range::default().within(prefix));
            while let Some(range) = rest {
                let page = draft.map_entries(&map, &range, PAGE)?;
                for (name, _) in &page.items {
                    let Some(field) = Field::parse(name) else { continue };
                    for write in draft.committed_writes(Kind::Map, &map, name)? {
                        by_source.insert(field.source(&write).0, write.value);
                    }
                    unused = field.number().map_or(0, |number| number.saturating_add(1)).max(unused);
                }
                rest = page.next.map(|last| range.behind(&last));
            }
        }
        by_source.retain(|batch, _| !period_end.covers(*batch));
        Ok(Self { later: by_source.into_values().collect(), subject, unused })
    }

    /// The field for the next note of `node`.
    pub(crate) fn next_field(&self, node: NodeId) -> Vec<u8> {
        [&self.subject[..], &node.0, &self.unused.to_be_bytes()].concat()
    }
}

#[cfg(test)]
mod tests {
    use numax_crdt::Hlc;

    use super::*;

    /// Notes are stored, so every later release must read these bytes.
    #[test]
    fn the_stored_form_of_a_field_never_changes() {
        let plain = [&b"\x02\0\0\0\x03key"[..], &[7; 32], &5_u64.to_be_bytes()].concat();
        let dot = Dot { origin: Origin { node: NodeId([7; 32]), start: 1 }, seq: 2 };
        let field = Field::parse(&plain).unwrap();
        let write = Write { dot, hlc: Hlc::ZERO, value: Bytes::new() };
        let hash = blake3::derive_key("numax undo note subject", b"\x02\0\0\0\x03key");
        let converted = [&[0, 2][..], &hash, &[7; 32], &[1, 2, 0].map(u64::to_be_bytes).concat()].concat();
        assert_eq!((field.number(), &field.converted(&write)), (Some(5), &converted));
        let conversion = Write { dot: Dot { seq: 9, ..dot }, ..write };
        assert_eq!(Field::parse(&converted).unwrap().source(&conversion), (dot, 0));
        assert!(Field::parse(&[0, 3]).is_none());
    }
}
