//! The heads of values that have entries.

use super::HEAD;
use crate::{
    codec::{Reader, put_varint},
    id::Dot,
    kind::Kind,
    row::read_number,
    rows::{ApplyError, Rows, RowsMut, damaged, shared},
};

/// How many entries a value has.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Count {
    /// The last batch that touched the value: the origin's number, and its own.
    pub last: (u32, u64),
    pub live: u64,
    /// Of a list: the elements that were moved.
    pub moved: u64,
}

impl Count {
    /// What a head says.
    pub(super) fn read(kind: Kind, head: &[u8]) -> Result<Self, ApplyError> {
        let mut reader = Reader::borrowing(head);
        let mut read = || {
            let last = (read_number(&mut reader)?, reader.varint("sequence number")?);
            Ok(Self { last, live: reader.varint("count")?, moved: reader.varint("count")? })
        };
        let count = read().map_err(damaged(kind))?;
        reader.finish().map_err(damaged(kind))?;
        Ok(count)
    }

    /// That of a value.
    pub(super) fn of(kind: Kind, rows: &dyn Rows) -> Result<Self, ApplyError> {
        rows.get(HEAD)?.map_or(Ok(Self::default()), |head| Self::read(kind, &head))
    }

    /// Updates the head after a change by a batch. Without entries there is no head.
    pub(super) fn follow(
        kind: Kind,
        rows: &mut dyn RowsMut,
        last: Dot,
        change: impl FnOnce(&mut Self),
    ) -> Result<(), ApplyError> {
        let mut count = Self::of(kind, rows)?;
        change(&mut count);
        if (count.live, count.moved) == (0, 0) {
            return Ok(rows.delete(HEAD)?);
        }
        count.last = (rows.intern(&last.origin), last.seq);
        let mut head = Vec::with_capacity(12);
        put_varint(&mut head, count.last.0.into());
        for number in [count.last.1, count.live, count.moved] {
            put_varint(&mut head, number);
        }
        Ok(rows.put(HEAD, shared(head))?)
    }
}

/// A count after a row came (`true`) or went.
pub(super) fn counted(count: u64, was: bool, is: bool) -> u64 {
    match (was, is) {
        (false, true) => count.saturating_add(1),
        (true, false) => count.saturating_sub(1),
        _ => count,
    }
}
