//! How much of a batch's limits is used.

use numax_crdt::{
    Dot, Op,
    limits::{CROWDED_ROW, MAX_BATCH_BYTES, MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_FIELD, MAX_KEY, MAX_VALUE},
};
use numax_store::footprint;

use super::{DraftError, RowWrite, Takes};

/// What one operation takes of a batch's limits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cost {
    ops: usize,
    bytes: usize,
    dots: usize,
    /// Bytes of the committed rows that the committer reads for it.
    replaces: usize,
    /// The part of those that is there only if a text is folded, which few commits do.
    folds: usize,
    /// What its rows may take in the engine beyond their bytes, with long names above all.
    names: usize,
}

/// How many bytes of rows count as one of a batch: a removal takes few, and all writers wait while its row is read.
const REPLACED_PER_BYTE: usize = 16;

/// How many bytes of rows count as one of a text: to fold it takes far longer than to read it.
const REPLACED_PER_TEXT_BYTE: usize = 16;

/// Bytes of rows that a turn may overwrite or remove.
const MAX_REPLACED: usize = REPLACED_PER_BYTE * MAX_BATCH_BYTES;

/// Bytes of memory for an operation beside its own: its place in a tree that may be half empty, and what allocations are rounded up by.
const OP_MEMORY: usize = 256;

/// Bytes of a segment's row for its name and headers.
const SEGMENT_ROW: usize = 32;

/// What a counter's totals take.
const TOTALS: usize = 20;

/// Bytes of a key in the name of a row, where zeros are escaped.
fn escaped(key: &[u8]) -> usize {
    key.iter().map(|byte| 1 + usize::from(*byte == 0)).sum()
}

/// What a key takes in the engine with each of its rows.
pub(super) fn stored_name(key: &[u8]) -> usize {
    footprint(escaped(key), 0) - footprint(0, 0)
}

impl Cost {
    fn op(key: &[u8], row: usize, dots: usize, value: usize) -> Self {
        // The key stands in its value's head too.
        let name = escaped(key) + row;
        let names = 2 * (footprint(name, 0) - name);
        Self { ops: 1, bytes: Op::bound(key.len(), row, dots, value), dots, replaces: 0, folds: 0, names }
    }

    /// A counter's operation.
    pub(super) fn counter(key: &[u8]) -> Self {
        Self::op(key, 0, 1, TOTALS)
    }

    /// What is done to a row.
    pub(super) fn row(key: &[u8], name: &[u8], write: &RowWrite) -> Self {
        let dots = match &write.takes {
            Takes::Seen(dots) | Takes::Exactly(dots, _) => dots.len(),
            // There is one nearly always; the committer counts again.
            Takes::All | Takes::AllEarly => 1,
            Takes::Default => 0,
            Takes::Adding(dots) => dots.len() + 1,
        };
        Self::op(key, name.len(), dots, write.put.as_ref().map_or(0, bytes::Bytes::len))
            .replacing(write.replaces)
    }

    /// The same where so many bytes are stored. The largest row can still be written.
    pub(super) fn replacing(self, bytes: usize) -> Self {
        Self { replaces: bytes.min(CROWDED_ROW), ..self }
    }

    /// The same for a text, all of which the commit may fold, these edits included. The largest can still be edited.
    pub(super) fn folding(self, stored: usize) -> Self {
        let bytes = stored.saturating_add(self.bytes);
        let replaces = bytes.saturating_mul(REPLACED_PER_TEXT_BYTE).min(MAX_REPLACED / 2);
        Self { replaces, folds: replaces - replaces / REPLACED_PER_TEXT_BYTE, ..self }
    }

    /// The edits of a text, of so many bytes.
    pub(super) fn text(key: &[u8], bytes: usize) -> Self {
        Self::op(key, 0, 0, bytes)
    }

    /// The bytes that it counts.
    pub(super) fn bytes(self) -> usize {
        self.bytes
    }

    /// The same within an operation that is counted already.
    pub(super) fn without_op(self) -> Self {
        Self { ops: 0, names: 0, ..self }
    }

    /// A write to the node-local store.
    pub(super) fn local(key: &[u8], value: Option<&[u8]>) -> Self {
        Self::op(key, 0, 0, value.map_or(0, <[u8]>::len))
    }

    /// The rows of a segment of a rich document.
    pub(super) fn segment(key: &[u8], bytes: usize) -> Self {
        let row = |value| Self::op(key, SEGMENT_ROW, 1, value);
        (0..=(bytes + SEGMENT_ROW) / MAX_VALUE).fold(row(bytes), |sum, _| sum.plus(row(0)))
    }

    /// Each limited measure with its limit and its name.
    fn limits(self) -> [(usize, usize, &'static str); 4] {
        [
            (self.ops, MAX_BATCH_OPS, "operations"),
            (self.bytes, MAX_BATCH_BYTES, "bytes"),
            (self.dots, MAX_BATCH_DOTS, "removed writes"),
            (
                self.replaces,
                MAX_REPLACED,
                "bytes of changed or removed stored values (a text counts sixteen times)",
            ),
        ]
    }

    fn minus(self, other: Self) -> Self {
        Self {
            ops: self.ops.saturating_sub(other.ops),
            bytes: self.bytes.saturating_sub(other.bytes),
            dots: self.dots.saturating_sub(other.dots),
            replaces: self.replaces.saturating_sub(other.replaces),
            folds: self.folds.saturating_sub(other.folds),
            names: self.names.saturating_sub(other.names),
        }
    }

    /// The cost of both.
    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            ops: self.ops.saturating_add(other.ops),
            bytes: self.bytes.saturating_add(other.bytes),
            dots: self.dots.saturating_add(other.dots),
            replaces: self.replaces.saturating_add(other.replaces),
            folds: self.folds.saturating_add(other.folds),
            names: self.names.saturating_add(other.names),
        }
    }
}

/// The sum of a draft's operations.
#[derive(Debug, Default)]
pub(super) struct Usage(Cost);

impl Usage {
    /// Counts `new` in place of `old`.
    ///
    /// # Errors
    /// When the batch would be too large; nothing is counted then.
    pub(super) fn replace(&mut self, old: Cost, new: Cost) -> Result<(), DraftError> {
        let sum = self.0.minus(old).plus(new);
        // What shrinks a batch is always allowed.
        if let Some((size, limit, what)) = sum.limits().into_iter().find(|(size, limit, _)| size > limit)
            && new != Cost::default()
        {
            return Err(DraftError::Invalid(format!(
                "batch too large: with this call the turn has {size} {what}, the limit is {limit}; write the rest in another turn"
            )));
        }
        self.0 = sum;
        Ok(())
    }

    /// Counts the bytes that an operation has turned out to take in place of its bound.
    pub(super) fn settle(&mut self, bound: Cost, exact: Cost) {
        self.0.bytes = self.0.bytes.saturating_sub(bound.bytes).saturating_add(exact.bytes);
    }

    /// Counts `new` in place of `old`, where it is known to fit.
    pub(super) fn recount(&mut self, old: Cost, new: Cost) {
        self.0 = self.0.minus(old).plus(new);
    }

    /// What is left of the batch to compact a rich document. A turn that `erases` one may rewrite all of it.
    pub(super) fn compaction_budget(&self, key: &[u8], erases: bool) -> numax_yjs::Budget {
        const ROWS: usize = 128;
        /// A row has a dot for each node that wrote the same segment concurrently.
        const DOTS: usize = 16;
        const READ: usize = 8 << 20;
        let row_bytes = Op::bound(key.len(), SEGMENT_ROW, DOTS, 0);
        let most_rows = if erases { ROWS.max(MAX_BATCH_BYTES / 4 / row_bytes) } else { ROWS };
        let most_read = if erases { MAX_REPLACED } else { READ };
        let rows = most_rows
            .min(MAX_BATCH_OPS.saturating_sub(self.0.ops))
            .min(MAX_BATCH_DOTS.saturating_sub(self.0.dots) / DOTS);
        let taken = self.0.bytes + rows * row_bytes;
        let read = most_read.saturating_sub(self.0.replaces.saturating_sub(self.0.folds));
        numax_yjs::Budget { read, write: MAX_BATCH_BYTES.saturating_sub(taken), rows }
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.ops == 0
    }

    pub(super) fn is_nearly_full(&self) -> bool {
        let two_writes = MAX_VALUE + 2 * Op::bound(MAX_KEY, MAX_FIELD, 1, 0);
        self.0.ops + 2 > MAX_BATCH_OPS
            || self.0.bytes + two_writes > MAX_BATCH_BYTES
            || self.0.dots > MAX_BATCH_DOTS / 2
            || self.0.replaces > MAX_REPLACED / 2
    }

    pub(super) fn percent_used(&self) -> usize {
        let shares = self.0.limits().map(|(size, limit, _)| size.saturating_mul(100) / limit);
        shares.into_iter().max().unwrap_or(0)
    }

    pub(super) fn ops(&self) -> usize {
        self.0.ops
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.bytes
    }

    pub(super) fn memory(&self) -> usize {
        self.0.bytes + self.0.ops * OP_MEMORY + self.0.dots * size_of::<Dot>()
    }

    pub(super) fn replaces(&self) -> usize {
        self.0.replaces
    }

    pub(super) fn stored(&self) -> usize {
        self.0.bytes + self.0.names
    }

    pub(super) fn weight(&self) -> usize {
        self.0.bytes + self.0.replaces.saturating_sub(self.0.folds) / REPLACED_PER_BYTE
    }
}
