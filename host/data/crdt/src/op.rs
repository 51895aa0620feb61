//! One operation on one row.

use bytes::Bytes;

use crate::{hlc::Hlc, id::Dot, key::Key, kind::Kind};

/// Removes writes from a row, by their dots, and adds one or none. A batch has at most one operation for each row.
///
/// All families work so but texts: an edit adds to a text and removes no write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Op {
    /// The value's family.
    pub kind: Kind,
    /// The value's key.
    pub key: Key,
    /// Which of the value's rows.
    pub row: RowName,
    /// The writes to remove. Concurrent ones are not among them and stay.
    pub takes: Vec<Dot>,
    /// The write to add, under the batch's own dot.
    pub put: Option<Put>,
}

/// Which of a value's rows.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RowName {
    /// A map's field, a set's element, a list's position; empty where a value has only one row.
    Named(Bytes),
    /// The one of the batch's origin: what it has counted.
    Own,
}

/// A write.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Put {
    /// When: of concurrent writes the greatest (time, dot) is visible. [`Hlc::ZERO`] where time does not matter, and
    /// for defaults, which lose to every other write.
    pub hlc: Hlc,
    /// What is written, in the family's own form.
    pub value: Bytes,
}

/// The most bytes that a dot takes in a batch: an origin's index and any number.
const MAX_DOT: usize = 3 + 10;
/// The most that everything else of an operation takes, besides key, row and values: lengths, a time, and what it is.
const MAX_HEAD: usize = 32;

impl Op {
    /// An upper bound of the bytes that an operation takes in a batch, by the bytes of its parts and the dots that it
    /// names. The sum over a batch may be up to [`MAX_BATCH_BYTES`](crate::limits::MAX_BATCH_BYTES).
    pub fn bound(key: usize, row: usize, dots: usize, value: usize) -> usize {
        MAX_HEAD + key + row + dots * MAX_DOT + value
    }

    /// The same of this operation.
    pub fn encoded_bound(&self) -> usize {
        let row = if let RowName::Named(name) = &self.row { name.len() } else { 0 };
        let value = self.put.as_ref().map_or(0, |put| put.value.len());
        Self::bound(self.key.as_bytes().len(), row, self.takes.len(), value)
    }
}
