//! Records: what a turn wrote, as the log keeps it.

use bytes::Bytes;
use numax_crdt::codec::{CodecError, Reader, put_bytes, put_varint};

use super::frame::MAX_RECORD;

const HAS_BATCH: u8 = 1;
const REMOTE: u8 = 2;
const HAS_LOCAL: u8 = 4;
const KEPT: u8 = 8;
const SAYS_SYNCED: u8 = 16;

/// A write to the node-local store: key, and value or none to delete.
pub type LocalWrite = (Bytes, Option<Bytes>);

/// Where a batch comes from, and what it was written for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source {
    /// It was written here.
    Own,
    /// A peer sent it.
    Peer,
    /// A peer sent it during a state transfer, and it was applied only to the new generation.
    Transfer,
}

/// A record. It has a batch or local writes, or both.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Record {
    /// The encoded batch.
    pub batch: Option<Bytes>,
    /// Where that comes from.
    pub source: Source,
    /// Writes to the node-local store in the same turn.
    pub local: Vec<LocalWrite>,
}

/// Appends a record. `unsynced` says how many bytes before it were not synced when it was written.
pub(super) fn encode(
    out: &mut Vec<u8>,
    batch: Option<&[u8]>,
    source: Source,
    local: &[LocalWrite],
    unsynced: Option<u64>,
) {
    let mut flags = match source {
        Source::Own => 0,
        Source::Peer => REMOTE,
        Source::Transfer => REMOTE | KEPT,
    };
    flags |= if batch.is_some() { HAS_BATCH } else { 0 };
    flags |= if local.is_empty() { 0 } else { HAS_LOCAL };
    flags |= if unsynced.is_some() { SAYS_SYNCED } else { 0 };
    out.push(flags);
    if let Some(unsynced) = unsynced {
        put_varint(out, unsynced);
    }
    if let Some(batch) = batch {
        put_bytes(out, batch);
    }
    if !local.is_empty() {
        put_varint(out, local.len() as u64);
        for (key, value) in local {
            out.push(u8::from(value.is_some()));
            put_bytes(out, key);
            if let Some(value) = value {
                put_bytes(out, value);
            }
        }
    }
}

/// A record that has only these writes. There must be some.
pub(crate) fn encode_local(local: &[LocalWrite]) -> Bytes {
    let mut out = Vec::new();
    encode(&mut out, None, Source::Own, local, None);
    out.into()
}

/// The reverse of [`encode_local`].
pub(crate) fn decode_local(record: Bytes) -> Result<Vec<LocalWrite>, CodecError> {
    Ok(decode(record)?.local)
}

/// The encoded batch of a record, if it has one. The rest of the record is not checked.
pub(super) fn batch(record: &[u8]) -> Result<Option<&[u8]>, CodecError> {
    let mut reader = Reader::borrowing(record);
    let flags = reader.u8("record flags")?;
    if flags & SAYS_SYNCED != 0 {
        reader.varint("unsynced bytes")?;
    }
    (flags & HAS_BATCH != 0).then(|| reader.bytes("batch", MAX_RECORD)).transpose()
}

/// Reads a record; the parts share its memory.
pub(super) fn decode(bytes: Bytes) -> Result<Record, CodecError> {
    Ok(decode_whole(bytes)?.0)
}

/// The same, and how many bytes before it were not synced when it was written, if it says so.
pub(super) fn decode_whole(bytes: Bytes) -> Result<(Record, Option<u64>), CodecError> {
    let mut reader = Reader::new(bytes);
    let flags = reader.u8("record flags")?;
    let source = match flags & (REMOTE | KEPT) {
        0 => Source::Own,
        REMOTE => Source::Peer,
        KEPT => return Err(CodecError::Tag { what: "record flags", tag: flags }),
        _ => Source::Transfer,
    };
    if flags & !(HAS_BATCH | REMOTE | HAS_LOCAL | KEPT | SAYS_SYNCED) != 0
        || flags & (HAS_BATCH | HAS_LOCAL) == 0
    {
        return Err(CodecError::Tag { what: "record flags", tag: flags });
    }
    let unsynced = (flags & SAYS_SYNCED != 0).then(|| reader.varint("unsynced bytes")).transpose()?;
    let batch = (flags & HAS_BATCH != 0).then(|| reader.bytes("batch", MAX_RECORD)).transpose()?;
    let mut local = Vec::new();
    if flags & HAS_LOCAL != 0 {
        for _ in 0..reader.count("local writes", MAX_RECORD, 2)? {
            let tag = reader.u8("local write")?;
            let key = reader.bytes("local key", MAX_RECORD)?;
            let value = match tag {
                0 => None,
                1 => Some(reader.bytes("local value", MAX_RECORD)?),
                tag => return Err(CodecError::Tag { what: "local write", tag }),
            };
            local.push((key, value));
        }
    }
    reader.finish()?;
    Ok((Record { batch, source, local }, unsynced))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn records_lead_back(
            batch: Option<Vec<u8>>,
            source in 0usize..3,
            local: Vec<(Vec<u8>, Option<Vec<u8>>)>,
            unsynced: Option<u64>,
        ) {
            prop_assume!(batch.is_some() || !local.is_empty());
            let source = [Source::Own, Source::Peer, Source::Transfer][source];
            let local: Vec<LocalWrite> = local.into_iter().map(|(k, v)| (k.into(), v.map(Bytes::from))).collect();
            let mut out = Vec::new();
            encode(&mut out, batch.as_deref(), source, &local, unsynced);
            prop_assert_eq!(super::batch(&out), Ok(batch.as_deref()));
            let want = Record { batch: batch.map(Bytes::from), source, local };
            prop_assert_eq!(decode_whole(out.into()), Ok((want, unsynced)));
        }

        #[test]
        fn any_bytes_decode_without_panic(bytes: Vec<u8>) {
            let _ = decode(bytes.into());
        }
    }
}
