//! A row: the writes that were not removed. All families have this form but texts.
//!
//! ```text
//! row   = write | write ...                                                   the greatest (time, dot) first
//! write = origin number | seq | time | value length | value                  integers are varints
//! ```
//! Readers decode only the first, the visible one. There are several only after concurrent writes, until a later
//! write or removal. A row without writes does not exist.

use std::cmp::{Ordering, Reverse};

use bytes::Bytes;

use crate::{
    codec::{CodecError, Reader, put_bytes, put_varint},
    hlc::Hlc,
    id::Dot,
    kind::Kind,
    op::Op,
    rows::{ApplyError, Rows, RowsMut, damaged},
    vector::VersionVector,
};

/// A write as stored: its origin is a number that is local to the datastore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Stored {
    /// The origin's number.
    pub number: u32,
    /// The batch's number.
    pub seq: u64,
    /// See [`Put::hlc`](crate::Put).
    pub hlc: Hlc,
    /// What was written.
    pub value: Bytes,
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

impl Stored {
    fn read(reader: &mut Reader) -> Result<Self, CodecError> {
        Ok(Self {
            number: read_number(reader)?,
            seq: reader.varint("sequence number")?,
            hlc: Hlc::from_u64(reader.varint("time")?),
            value: reader.bytes("value", usize::MAX)?,
        })
    }

    fn is(&self, number: u32, seq: u64) -> bool {
        (self.number, self.seq) == (number, seq)
    }

    fn dot(&self, rows: &dyn Rows) -> Result<Dot, ApplyError> {
        Ok(Dot { origin: rows.origin(self.number)?, seq: self.seq })
    }
}

/// An origin's number in a row.
pub(crate) fn read_number(reader: &mut Reader) -> Result<u32, CodecError> {
    const WHAT: &str = "origin number";
    u32::try_from(reader.varint(WHAT)?).map_err(|_| CodecError::Malformed { what: WHAT })
}

/// The write that a reader sees.
///
/// # Errors
/// When the row is damaged, as for every read here.
pub fn first(kind: Kind, row: &Bytes) -> Result<Stored, ApplyError> {
    Stored::read(&mut Reader::new(row.clone())).map_err(damaged(kind))
}

/// All writes, as they are stored.
///
/// # Errors
/// See [`first`].
pub fn stored(kind: Kind, row: &Bytes) -> Result<Vec<Stored>, ApplyError> {
    let mut reader = Reader::new(row.clone());
    // Nearly always there is one.
    let mut writes = Vec::with_capacity(1);
    while reader.remaining() > 0 {
        writes.push(Stored::read(&mut reader).map_err(damaged(kind))?);
    }
    Ok(writes)
}

/// All writes with the names of their batches.
///
/// # Errors
/// Also when a row names an unknown origin.
pub fn writes(kind: Kind, rows: &dyn Rows, row: &Bytes) -> Result<Vec<Write>, ApplyError> {
    let named = |write: Stored| Ok(Write { dot: write.dot(rows)?, hlc: write.hlc, value: write.value });
    stored(kind, row)?.into_iter().map(named).collect()
}

/// The row that holds these writes; none when there are none.
pub fn encode(rows: &mut dyn RowsMut, mut writes: Vec<Write>) -> Option<Bytes> {
    writes.sort_unstable_by_key(|write| Reverse(write.rank()));
    let mut stored = Vec::with_capacity(writes.len());
    for Write { dot, hlc, value } in writes {
        stored.push(Stored { number: rows.intern(&dot.origin), seq: dot.seq, hlc, value });
    }
    put_all(&stored)
}

fn put_all(writes: &[Stored]) -> Option<Bytes> {
    let size = writes.iter().map(|write| 24 + write.value.len()).sum();
    let mut out = Vec::with_capacity(size);
    for write in writes {
        put_varint(&mut out, write.number.into());
        put_varint(&mut out, write.seq);
        put_varint(&mut out, write.hlc.as_u64());
        put_bytes(&mut out, &write.value);
    }
    (!writes.is_empty()).then(|| out.into())
}

/// A row after an operation of the batch `dot`.
pub(crate) fn changed(
    rows: &mut dyn RowsMut,
    old: Option<&Bytes>,
    dot: Dot,
    op: &Op,
) -> Result<Option<Bytes>, ApplyError> {
    let mut writes = old.map_or(Ok(Vec::new()), |row| stored(op.kind, row))?;
    for taken in &op.takes {
        if !writes.is_empty()
            && let Some(number) = rows.lookup(&taken.origin)
        {
            writes.retain(|write| !write.is(number, taken.seq));
        }
    }
    if let Some(put) = &op.put {
        let number = rows.intern(&dot.origin);
        // A batch that is applied again adds no second write.
        writes.retain(|write| !write.is(number, dot.seq));
        let mut at = 0;
        for write in &writes {
            let is_greater = match write.hlc.cmp(&put.hlc) {
                Ordering::Equal => write.dot(&*rows)? > dot,
                order => order == Ordering::Greater,
            };
            if !is_greater {
                break;
            }
            at += 1;
        }
        writes.insert(at, Stored { number, seq: dot.seq, hlc: put.hlc, value: put.value.clone() });
    }
    Ok(put_all(&writes))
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
