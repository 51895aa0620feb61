//! Collaborative text: a Yjs document. What it means, and how it is edited, is in [`text`](crate::text).
//!
//! Rows: the head; `1, 0, number` → a part of the folded state; `1, 1, number` → an update that came after it, in order of
//! arrival. Applying an operation appends a row and reads nothing but the head; from time to time the updates are
//! folded into the state. When that happens is each replica's own affair: what the rows hold together is the union of
//! all updates, and that is what is compared and sent, as one. A fold can take half a second, so it is [made](Fold::of) where nobody
//! waits for it. Applying only notes that one is due, unless those who fold have fallen far behind.
//!
//! A text exists from the first edit on, also while it is empty: nothing tells that without putting it together.

mod fold;
mod union;

use bytes::Bytes;

use super::{ENTRY, HEAD};
pub use crate::folds::{Fold, Folds};
use crate::{
    Key,
    codec::{CodecError, Reader, put_varint},
    folds::Gathered,
    id::Dot,
    kind::{Kind, OpKind},
    limits::MAX_TEXT_UPDATE,
    op::Op,
    row::read_number,
    rows::{ApplyError, RowError, Rows, RowsMut, damaged},
    text::State,
};
pub use fold::{due, folded_rows};
pub use union::Union;

const KIND: Kind = Kind::Doc;

/// Bytes of one part of a stored state.
const PART: usize = 256 << 10;
/// Updates are folded in when there are so many, and one more for each KiB of the state...
const FOLD_ROWS: u64 = 256;
/// ...or when they have so many bytes, and half as many as the state.
const FOLD_BYTES: u64 = 64 << 10;
/// A small text has only so many in place of [`FOLD_ROWS`], and four for each KiB: one turn can make a thousand texts due.
const FEW_ROWS: u64 = 8;
/// Bytes that are folded at once, for each time that a text has as much as makes it due. The others wait for a later edit: a batch of a
/// few letters can make a thousand texts due, which its writer has seen empty.
const AT_ONCE: u64 = 1 << 20;
/// A text that has so many times as much waits no longer.
const OVERDUE: u64 = 16;
/// Beyond so many times it is folded where it is applied, in portions of [`AT_ONCE`].
const LATE: u64 = OVERDUE / 2;
/// Bytes of a text's name beyond which they count as an update's: each row has the name, and a fold removes them all.
const SHORT_NAME: u64 = FOLD_BYTES / FOLD_ROWS;

/// How far a reader has read a text: the number of the next update.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub struct Version(pub u64);

/// The head of a text's rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(super) struct Head {
    /// The last batch that touched the text: the origin's number, and its own.
    pub last: (u32, u64),
    /// The numbers of the first update that is not in the state, and of the next one.
    first: u64,
    next: u64,
    /// Parts and bytes of the state.
    parts: u32,
    state_bytes: u64,
    /// Bytes of the updates, with long names.
    update_bytes: u64,
}

impl Head {
    fn read(rows: &dyn Rows) -> Result<Option<Self>, ApplyError> {
        rows.get(HEAD)?.map(Self::decode).transpose()
    }

    pub(super) fn decode(row: Bytes) -> Result<Self, ApplyError> {
        let mut reader = Reader::new(row);
        let mut read = || {
            Ok(Self {
                last: (read_number(&mut reader)?, reader.varint("sequence number")?),
                first: reader.varint("first update")?,
                next: reader.varint("next update")?,
                parts: read_number(&mut reader)?,
                state_bytes: reader.varint("size")?,
                update_bytes: reader.varint("size")?,
            })
        };
        let head = read().map_err(damaged(KIND))?;
        reader.finish().map_err(damaged(KIND))?;
        if head.is_possible() { Ok(head) } else { Err(damaged(KIND)(CodecError::Malformed { what: "head" })) }
    }

    /// Whether it has no more updates than there can be: a damaged head must not make anybody read for ever.
    fn is_possible(self) -> bool {
        let most = OVERDUE * (FOLD_ROWS + (self.next_state_bytes() >> 10));
        self.next.checked_sub(self.first).is_some_and(|count| count <= most)
    }

    fn encode(self) -> Bytes {
        let mut out = Vec::with_capacity(24);
        let (by, seq) = self.last;
        let by = by.into();
        let parts = self.parts.into();
        let numbers = [by, seq, self.first, self.next, parts, self.state_bytes, self.update_bytes];
        numbers.iter().for_each(|number| put_varint(&mut out, *number));
        out.into()
    }

    /// Bytes of the text in storage.
    pub(super) fn stored(self) -> u64 {
        self.state_bytes + self.update_bytes
    }

    /// The same with one more update.
    fn with(self, key: &Key, update: &[u8]) -> Self {
        let bytes = update.len() as u64 + (key.as_bytes().len() as u64).saturating_sub(SHORT_NAME);
        Self { next: self.next + 1, update_bytes: self.update_bytes + bytes, ..self }
    }

    /// Bytes that its state may have after a fold that takes its time. Its writer has made that already, and edits it as a text of that size.
    fn next_state_bytes(self) -> u64 {
        let more =
            if self.update_bytes < FOLD_BYTES { 0 } else { self.update_bytes.min(MAX_TEXT_UPDATE as u64) };
        self.state_bytes.saturating_add(more)
    }

    /// How many times as many updates it has as make it due, where `least` bytes of them do that to a small text.
    fn times_due(self, least: u64) -> u64 {
        let bytes = self.next_state_bytes();
        let most_rows = FOLD_ROWS.min(FEW_ROWS + (bytes >> 8)) + (bytes >> 10);
        let by_rows = (self.next - self.first) / most_rows;
        by_rows.max(self.update_bytes / least.max(self.state_bytes / 2))
    }

    /// Whether it is worth a fold, after so many bytes of others.
    fn is_due(self, folded: u64) -> bool {
        folded < self.times_due(FOLD_BYTES).saturating_mul(AT_ONCE)
    }

    /// Whether it is worth one for which all writers wait. A few large updates do not make it so.
    fn is_late(self, folded: u64) -> bool {
        let times = self.times_due(MAX_TEXT_UPDATE as u64);
        times >= OVERDUE || folded < times.saturating_sub(LATE) * AT_ONCE
    }
}

fn part_key(number: u32) -> [u8; 6] {
    let [a, b, c, d] = number.to_be_bytes();
    [ENTRY, 0, a, b, c, d]
}

fn update_key(number: u64) -> Vec<u8> {
    let mut sub = vec![ENTRY, 1];
    sub.extend_from_slice(&number.to_be_bytes());
    sub
}

fn missing() -> ApplyError {
    damaged(KIND)(CodecError::Truncated { what: "rows" })
}

fn load_state(bytes: &[u8]) -> Result<State, ApplyError> {
    State::load(bytes).map_err(|_| damaged(KIND)(CodecError::Malformed { what: "state" }))
}

/// Adds an edit.
pub(crate) fn apply(rows: &mut dyn RowsMut, dot: Dot, op: &Op) -> Result<Option<OpKind>, ApplyError> {
    let Some(put) = &op.put else { return Ok(None) };
    let mut head = Head::read(rows)?.unwrap_or_default();
    head.last = (rows.intern(&dot.origin), dot.seq);
    // A copy, so that the row does not keep the whole batch in memory.
    rows.add(&update_key(head.next), Bytes::copy_from_slice(&put.value))?;
    head = head.with(&op.key, &put.value);
    if let Some(fold) = rows.folds().ahead.remove(&op.key) {
        head = fold.replace(rows, head)?;
    }
    if head.is_late(rows.folds().bytes) {
        rows.folds().bytes += head.stored();
        let state = gather(rows, head, head.first)?.union()?;
        head = store(rows, head, &state.store())?;
    } else if head.is_due(0) {
        rows.folds().note(&op.key);
    }
    rows.put(HEAD, head.encode())?;
    Ok(Some(OpKind::Edit))
}

/// Puts a stored state in the place of all rows but the head, which it answers.
fn store(rows: &mut dyn RowsMut, head: Head, bytes: &[u8]) -> Result<Head, ApplyError> {
    let mut parts = 0;
    for part in bytes.chunks(PART) {
        rows.put(&part_key(parts), Bytes::copy_from_slice(part))?;
        parts += 1;
    }
    for part in parts..head.parts {
        rows.delete(&part_key(part))?;
    }
    for update in head.first..head.next {
        rows.delete(&update_key(update))?;
    }
    Ok(Head { first: head.next, parts, state_bytes: bytes.len() as u64, update_bytes: 0, ..head })
}

/// The updates from `from` on, and the state if they begin after it.
fn gather(rows: &dyn Rows, head: Head, from: u64) -> Result<Gathered, ApplyError> {
    // After a miss the reads go on, so that one load brings all of them.
    let mut miss = false;
    let mut get = |sub: &[u8]| match rows.get(sub) {
        Ok(row) => row.ok_or_else(missing).map(Some),
        Err(RowError::Miss) => {
            miss = true;
            Ok(None)
        }
        Err(error) => Err(error.into()),
    };
    let mut state = Vec::new();
    let whole = from <= head.first;
    for part in 0..if whole { head.parts } else { 0 } {
        state.extend_from_slice(&get(&part_key(part))?.unwrap_or_default());
    }
    let mut updates = Vec::new();
    for update in from.max(head.first)..head.next {
        updates.extend(get(&update_key(update))?);
    }
    if miss {
        return Err(RowError::Miss.into());
    }
    Ok(Gathered { state, updates })
}

impl Gathered {
    fn union(&self) -> Result<State, ApplyError> {
        let updates: Result<Vec<State>, _> = self.updates.iter().map(|update| load_state(update)).collect();
        let all = State::union(updates?);
        if self.state.is_empty() {
            return Ok(all);
        }
        let mut state = load_state(&self.state)?;
        state.merge(all);
        Ok(state)
    }
}

/// The whole text, and how far that is.
///
/// # Errors
/// When rows cannot be read or are damaged, as for every read here.
pub fn read(rows: &dyn Rows) -> Result<(State, Version), ApplyError> {
    read_since(rows, Version(0))
}

/// What came since a reader was there: with the whole text in it if the updates in between are folded.
///
/// # Errors
/// See [`read`].
pub fn read_since(rows: &dyn Rows, version: Version) -> Result<(State, Version), ApplyError> {
    loop {
        let Some(head) = Head::read(rows)? else { return Ok(Default::default()) };
        // A version from before the last fold needs the state; one right at it does not.
        let from = if version.0 < head.first || version.0 > head.next { 0 } else { version.0 };
        let parts = if from > 0 { 0 } else { head.parts };
        let gathered = gather(rows, Head { parts, ..head }, from);
        // The rows may have been folded while they were read: then some are gone, and others are of another state.
        if Head::read(rows)?.is_some_and(|now| now.first == head.first) {
            return Ok((gathered?.union()?, Version(head.next)));
        }
    }
}

/// How far a reader is that has read all; none when there is no text.
///
/// # Errors
/// See [`read`].
pub fn version(rows: &dyn Rows) -> Result<Version, ApplyError> {
    Ok(Version(Head::read(rows)?.unwrap_or_default().next))
}

/// The bytes that it takes in storage.
///
/// # Errors
/// See [`read`].
pub fn stored_bytes(rows: &dyn Rows) -> Result<u64, ApplyError> {
    let head = Head::read(rows)?.unwrap_or_default();
    Ok(head.stored())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{id::Origin, text::Document};
    use std::{cell::Cell, collections::BTreeMap};

    /// Rows that become others after so many reads.
    struct Changing([BTreeMap<Vec<u8>, Bytes>; 2], Cell<u32>);

    impl Rows for Changing {
        fn get(&self, sub: &[u8]) -> Result<Option<Bytes>, RowError> {
            let [before, after] = &self.0;
            let left = self.1.replace(self.1.get().saturating_sub(1));
            Ok(if left > 0 { before } else { after }.get(sub).cloned())
        }

        fn origin(&self, _: u32) -> Result<Origin, RowError> {
            Ok(Origin::default())
        }
    }

    #[test]
    fn a_text_that_is_folded_while_it_is_read_is_not_damaged() {
        let mut document = Document::new(1);
        let [one, other] = ["a", "b"].map(|letter| {
            document.insert(0, letter).unwrap();
            Bytes::from(document.take_written().store())
        });
        let head = |first, parts| (HEAD.to_vec(), Head { first, next: 2, parts, ..Head::default() }.encode());
        let before = BTreeMap::from([head(0, 0), (update_key(0), one), (update_key(1), other)]);
        let after = BTreeMap::from([head(2, 1), (part_key(0).to_vec(), document.state().store().into())]);
        for reads in 0..5 {
            let rows = Changing([before.clone(), after.clone()], reads.into());
            assert_eq!(read(&rows).unwrap(), (document.state(), Version(2)), "after {reads} reads");
        }
    }
}
