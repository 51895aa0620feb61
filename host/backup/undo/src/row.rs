//! The rule for one row in which the last writer wins.

use bytes::Bytes;
use numax_api_types::UndoOutcome;
use numax_blobs::Manifest;
use numax_crdt::{Hlc, Key, Kind, Put, Write};

use crate::{
    UndoError,
    later::LaterWrites,
    period::{Period, writes},
    writer::Writer,
};

/// A row before the period, at its end, and now. The visible write comes first.
pub(crate) struct Row {
    pub kind: Kind,
    pub name: Bytes,
    before: Vec<Write>,
    after: Vec<Write>,
    pub current: Vec<Write>,
    /// Whether a write after the period has been removed again.
    was_rewritten: bool,
    now_ms: u64,
}

impl Row {
    pub(crate) fn read(
        (period, later): (Period<'_>, &LaterWrites),
        writer: &mut Writer<'_>,
        kind: Kind,
        key: &Key,
        name: Bytes,
    ) -> Result<Self, UndoError> {
        Ok(Self {
            before: writes(period.before, kind, key, &name)?,
            after: writes(period.after, kind, key, &name)?,
            current: writer.step(|draft| draft.committed_writes(kind, key, &name))?,
            was_rewritten: later.contains(kind, key, &name),
            now_ms: writer.replica().now_ms(),
            kind,
            name,
        })
    }

    /// What a reader gets from a write. An expired value is absent, and two uploads of one file are equal.
    fn meaning(&self, write: Option<&Write>) -> Option<Bytes> {
        let value = &write?.value;
        match self.kind {
            Kind::EXPIRING => match numax_expiry::Row::decode(&self.name, value) {
                Some(numax_expiry::Row::Value(timed)) if timed.deadline_ms <= self.now_ms => None,
                _ => Some(value.clone()),
            },
            Kind::BLOBS => Some(Manifest::decode(value).map_or_else(
                |_| value.clone(),
                |file| format!("{} bytes of {}, etag {}", file.size, file.content_type, file.etag()).into(),
            )),
            _ => Some(value.clone()),
        }
    }

    /// The value before the period.
    pub(crate) fn earlier(&self) -> Option<Bytes> {
        self.meaning(self.before.first())
    }

    /// The value now.
    pub(crate) fn value(&self) -> Option<Bytes> {
        self.meaning(self.current.first())
    }

    fn changed_in_period(&self) -> bool {
        self.earlier() != self.meaning(self.after.first())
    }

    fn changed_again(&self) -> bool {
        let is_new = |write: &&Write| self.after.iter().all(|old| old.dot != write.dot);
        // The clean-up removes expired writes, which is no change.
        let last = self.after.first().filter(|write| self.meaning(Some(write)).is_some());
        let is_replaced = match (last, self.current.first()) {
            (Some(last), current) => current.is_none_or(|current| current.dot != last.dot),
            (None, current) => current.as_ref().is_some_and(is_new),
        };
        // An earlier undo's write can be hidden by a write of the period that arrived late.
        let hides_new_value =
            self.current.iter().filter(is_new).any(|write| self.meaning(Some(write)) != self.earlier());
        is_replaced || hides_new_value || self.was_rewritten
    }

    /// The write that restores the row, or `None` to remove it.
    ///
    /// Its time is the lowest that beats the writes it reverts. A removal has no time, so there it beats the removed write.
    /// Any later write that this node has not seen is then concurrent with it, and wins.
    pub(crate) fn put(&self) -> Option<Put> {
        let earlier = self.before.first().filter(|_| self.earlier().is_some())?;
        let reverted = self.after.first().map_or(earlier.hlc, |write| write.hlc.max(earlier.hlc));
        // The elements of a set carry no time.
        let hlc = if self.kind == Kind::Set { Hlc::ZERO } else { reverted.next() };
        Some(Put { hlc, value: earlier.value.clone() })
    }
}

/// What happens to an entry that consists of these rows. `None` if the period did not change it.
pub(crate) fn outcome(rows: &[Row]) -> Option<UndoOutcome> {
    if !rows.iter().any(Row::changed_in_period) {
        None
    } else if rows.iter().all(|row| row.value() == row.earlier()) {
        Some(UndoOutcome::AlreadyRestored)
    } else if rows.iter().any(Row::changed_again) {
        Some(UndoOutcome::ChangedAgain)
    } else {
        Some(UndoOutcome::Restored)
    }
}
