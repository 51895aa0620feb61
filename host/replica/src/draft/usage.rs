//! How much of a batch's limits is used.

use numax_crdt::{
    Op,
    limits::{MAX_BATCH_BYTES, MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_FIELD, MAX_KEY, MAX_VALUE},
};

use super::{DraftError, RowWrite, Takes};

/// What one operation takes of a batch's limits.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Cost {
    ops: usize,
    bytes: usize,
    dots: usize,
}

/// What a counter's totals take.
const TOTALS: usize = 20;

impl Cost {
    fn op(key: &[u8], row: usize, dots: usize, value: usize) -> Self {
        Self { ops: 1, bytes: Op::bound(key.len(), row, dots, value), dots }
    }

    /// A counter's operation.
    pub(super) fn counter(key: &[u8]) -> Self {
        Self::op(key, 0, 1, TOTALS)
    }

    /// What is done to a row.
    pub(super) fn row(key: &[u8], name: &[u8], write: &RowWrite) -> Self {
        let dots = match &write.takes {
            Takes::Seen(dots) => dots.len(),
            // There is one nearly always; the committer counts again.
            Takes::All => 1,
            Takes::Default => 0,
        };
        Self::op(key, name.len(), dots, write.put.as_ref().map_or(0, bytes::Bytes::len))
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
        Self { ops: 0, ..self }
    }

    /// A write to the node-local store.
    pub(super) fn local(key: &[u8], value: Option<&[u8]>) -> Self {
        Self::op(key, 0, 0, value.map_or(0, <[u8]>::len))
    }

    /// The cost of both.
    pub(super) fn plus(self, other: Self) -> Self {
        Self {
            ops: self.ops.saturating_add(other.ops),
            bytes: self.bytes.saturating_add(other.bytes),
            dots: self.dots.saturating_add(other.dots),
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
        let sum = Cost {
            ops: self.0.ops.saturating_sub(old.ops),
            bytes: self.0.bytes.saturating_sub(old.bytes),
            dots: self.0.dots.saturating_sub(old.dots),
        }
        .plus(new);
        let limits = [
            (sum.ops, MAX_BATCH_OPS, "operations"),
            (sum.bytes, MAX_BATCH_BYTES, "bytes"),
            (sum.dots, MAX_BATCH_DOTS, "writes that its removals take out"),
        ];
        // What shrinks a batch is always allowed.
        if let Some((size, limit, what)) = limits.into_iter().find(|(size, limit, _)| size > limit)
            && new != Cost::default()
        {
            return Err(DraftError::Invalid(format!(
                "batch too large: with this call the turn has {size} {what}, the limit is {limit}; write the rest in another turn"
            )));
        }
        self.0 = sum;
        Ok(())
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.ops == 0
    }

    pub(super) fn is_nearly_full(&self) -> bool {
        let two_writes = MAX_VALUE + 2 * Op::bound(MAX_KEY, MAX_FIELD, 1, 0);
        self.0.ops + 2 > MAX_BATCH_OPS
            || self.0.bytes + two_writes > MAX_BATCH_BYTES
            || self.0.dots > MAX_BATCH_DOTS / 2
    }

    pub(super) fn ops(&self) -> usize {
        self.0.ops
    }

    pub(super) fn bytes(&self) -> usize {
        self.0.bytes
    }
}
