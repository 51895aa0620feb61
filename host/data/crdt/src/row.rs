//! A row: the writes that were not removed. All families have this form but texts.
//!
//! ```text
//! row   = write | write ...                                                   the greatest (time, dot) first
//! write = origin number | seq | time | value length | value                  integers are varints
//! ```
//! Readers decode only the first, the visible one. There are several only after concurrent writes, until a later
//! write or removal. A row without writes does not exist.

use std::cmp::Reverse;

use bytes::Bytes;

use crate::{
    codec::{CodecError, Input, Reader, put_bytes, put_varint},
    hlc::Hlc,
    id::Dot,
    kind::Kind,
    op::Op,
    rows::{ApplyError, Rows, RowsMut, damaged, shared},
    vector::VersionVector,
};

/// Bytes that are enough for the integers of nearly every write.
const USUAL_NUMBERS: usize = 20;

/// A write as stored: its origin is a number that is local to the datastore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Stored<'a> {
    /// The origin's number.
    pub number: u32,
    /// The batch's number.
    pub seq: u64,
    /// See [`Put::hlc`](crate::Put).
    pub hlc: Hlc,
    /// What was written.
    pub value: &'a [u8],
}

/// A write with its batch's name, which means the same on every node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    /// The batch that wrote it.
    pub dot: Dot,
    /// See [`Put::hlc`](crate::Put).
    pub hlc: Hlc,
    /// What was written.
    pub value: Bytes,
}

impl Write {
    /// Decides which of concurrent writes is visible. Dots compare by origin, not by local number, so that all
    /// replicas agree.
    fn rank(&self) -> (Hlc, Dot) {
        (self.hlc, self.dot)
    }
}

impl<'a> Stored<'a> {
    fn read(reader: &mut Reader<&'a [u8]>) -> Result<Self, CodecError> {
        Ok(Self {
            number: read_number(reader)?,
            seq: reader.varint("sequence number")?,
            hlc: Hlc::from_u64(reader.varint("time")?),
            value: reader.bytes("value", usize::MAX)?,
        })
    }

    fn put(&self, out: &mut Vec<u8>) {
        out.reserve(USUAL_NUMBERS + self.value.len());
        put_varint(out, self.number.into());
        put_varint(out, self.seq);
        put_varint(out, self.hlc.as_u64());
        put_bytes(out, self.value);
    }

    fn dot(&self, rows: &dyn Rows) -> Result<Dot, ApplyError> {
        Ok(Dot { origin: rows.origin(self.number)?, seq: self.seq })
    }
}

/// An origin's number in a row.
pub(crate) fn read_number(reader: &mut Reader<impl Input>) -> Result<u32, CodecError> {
    const WHAT: &str = "origin number";
    u32::try_from(reader.varint(WHAT)?).map_err(|_| CodecError::Malformed { what: WHAT })
}

/// The write that a reader sees.
pub(crate) fn first(kind: Kind, row: &[u8]) -> Result<Stored<'_>, ApplyError> {
    Stored::read(&mut Reader::borrowing(row)).map_err(damaged(kind))
}

/// The value that a reader sees. It shares the row's memory.
pub(crate) fn value(kind: Kind, row: &Bytes) -> Result<Bytes, ApplyError> {
    Ok(row.slice_ref(first(kind, row)?.value))
}

/// All writes, as they are stored.
fn stored(kind: Kind, row: &[u8]) -> impl Iterator<Item = Result<Stored<'_>, ApplyError>> {
    let mut reader = Reader::borrowing(row);
    std::iter::from_fn(move || {
        (reader.remaining() > 0).then(|| Stored::read(&mut reader).map_err(damaged(kind)))
    })
}

/// All writes with the names of their batches.
///
/// # Errors
/// When the row is damaged, or names an unknown origin.
pub fn writes(kind: Kind, rows: &dyn Rows, row: &Bytes) -> Result<Vec<Write>, ApplyError> {
    let named = |write: Stored<'_>| {
        Ok(Write { dot: write.dot(rows)?, hlc: write.hlc, value: row.slice_ref(write.value) })
    };
    stored(kind, row).map(|write| named(write?)).collect()
}

/// The row that holds these writes; none when there are none.
pub fn encode(rows: &mut dyn RowsMut, mut writes: Vec<Write>) -> Option<Bytes> {
    writes.sort_unstable_by_key(|write| Reverse(write.rank()));
    let mut out = Vec::new();
    for Write { dot, hlc, value } in writes {
        Stored { number: rows.intern(&dot.origin), seq: dot.seq, hlc, value: &value }.put(&mut out);
    }
    (!out.is_empty()).then(|| shared(out))
}

/// A row after an operation of the batch `dot`.
pub(crate) fn changed(
    rows: &mut dyn RowsMut,
    old: &[u8],
    dot: Dot,
    op: &Op,
) -> Result<Option<Bytes>, ApplyError> {
    let mut new = op.put.as_ref().map(|put| Stored {
        number: rows.intern(&dot.origin),
        seq: dot.seq,
        hlc: put.hlc,
        value: &put.value,
    });
    let mut out = Vec::new();
    for write in stored(op.kind, old) {
        let write = write?;
        let is = |dot: &Dot| dot.seq == write.seq && rows.lookup(&dot.origin) == Some(write.number);
        // A batch that is applied again adds no second write.
        if op.takes.iter().any(is) || op.put.is_some() && is(&dot) {
            continue;
        }
        let rank = (write.hlc, write.dot(rows)?);
        if let Some(new) = new.take_if(|new| (new.hlc, dot) > rank) {
            new.put(&mut out);
        }
        write.put(&mut out);
    }
    if let Some(new) = new {
        new.put(&mut out);
    }
    Ok((!out.is_empty()).then(|| shared(out)))
}

/// A write in a page of state: without content where the receiver has it.
pub type RemoteWrite = (Dot, Option<(Hlc, Bytes)>);

/// **The rule by which two replicas merge a row.** A write that both have stays. One that only one of them has stays
/// if the other does not cover its dot. If the other does, the write was removed there, and goes.
///
/// `we_know` and `they_know` are the exact version vectors of both. None when the other left out a value that is not
/// here.
pub fn merged(
    ours: &[Write],
    we_know: &VersionVector,
    theirs: Vec<RemoteWrite>,
    they_know: &VersionVector,
) -> Option<Vec<Write>> {
    let kept =
        |write: &&Write| theirs.iter().any(|(dot, _)| *dot == write.dot) || !they_know.covers(write.dot);
    let mut out: Vec<Write> = ours.iter().filter(kept).cloned().collect();
    for (dot, content) in theirs {
        if !we_know.covers(dot) && ours.iter().all(|write| write.dot != dot) {
            let (hlc, value) = content?;
            out.push(Write { dot, hlc, value });
        }
    }
    out.sort_unstable_by_key(|write| Reverse(write.rank()));
    Some(out)
}

/// The rule for replicas that differ although they cover the same batches, because two batches had one dot: every write of
/// either stays, and of two under one dot the greater. None when the other left out a value.
pub fn united(ours: &[Write], theirs: Vec<RemoteWrite>) -> Option<Vec<Write>> {
    let mut out = ours.to_vec();
    for (dot, content) in theirs {
        let (hlc, value) = content?;
        out.push(Write { dot, hlc, value });
    }
    out.sort_unstable_by(|a, b| (b.dot, b.hlc, &b.value).cmp(&(a.dot, a.hlc, &a.value)));
    out.dedup_by_key(|write| write.dot);
    out.sort_unstable_by_key(|write| Reverse(write.rank()));
    Some(out)
}
