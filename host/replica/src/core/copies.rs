//! When batches of peers cost more than a state transfer would.
//!
//! A small write copies the large concurrent value that stays in its row. Behind a partition thousands can follow each other, and all
//! later batches wait for them. A state transfer merges each row once.

/// Bytes a millisecond that may be copied for good: about an eighth of the committer's time.
const BYTES_PER_MS: u64 = 128 << 10;

/// How many bytes are copied in the time that a transfer takes for one of the engine's files, at least.
const TRANSFER_COST: u64 = 8;

/// Bytes of a row that an operation has copied, if they are far more than the value that it has brought.
pub(super) fn wasted(row: usize, value: usize) -> u64 {
    row.saturating_sub(16 * (value + 1024)) as u64
}

/// A leaky bucket of such bytes.
#[derive(Debug, Default)]
pub(super) struct Copies {
    bytes: u64,
    at_ms: u64,
    /// The size of the engine's files, once it was needed: asking walks their folder.
    stored: Option<u64>,
}

impl Copies {
    /// Counts more. True once they are beyond `least` and the cost of transferring what is `stored`; the count then starts again.
    pub(super) fn overflow(
        &mut self,
        bytes: u64,
        now_ms: u64,
        least: u64,
        stored: impl FnOnce() -> u64,
    ) -> bool {
        let leaked = now_ms.saturating_sub(self.at_ms).saturating_mul(BYTES_PER_MS);
        let left = self.bytes.saturating_sub(leaked);
        *self = Self { bytes: left + bytes, at_ms: now_ms, stored: self.stored.filter(|_| left > 0) };
        let is_over =
            self.bytes > least && self.bytes / TRANSFER_COST > *self.stored.get_or_insert_with(stored);
        if is_over {
            self.bytes = 0;
        }
        is_over
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_run_that_is_dearer_than_a_transfer_overflows() {
        let overflows = |pause_ms: u64, stored: u64| {
            let mut copies = Copies::default();
            (0..3000).any(|n| copies.overflow(1 << 20, n * pause_ms, 1 << 30, || stored))
        };
        assert_eq!(
            [overflows(1, 1 << 20), overflows(10, 1 << 20), overflows(1, 1 << 30)],
            [true, false, false]
        );
    }
}
