//! When batches of peers cost more than a state transfer would.
//!
//! A small write copies the large concurrent value that stays in its row. Behind a partition thousands can follow each other, and all
//! later batches wait for them. A state transfer merges each row once.

use numax_crdt::Dot;

/// Bytes a millisecond that may be copied without end: about an eighth of the committer's time.
const BYTES_PER_MS: u64 = 128 << 10;

/// How many times faster bytes are copied than transferred, at some 100 Mbit/s.
const TRANSFER_COST: u64 = 64;

/// However little is stored, so many of the largest batches are copied first.
const LEAST_BATCHES: u64 = 8;

/// For how long a batch is refused. There may be no room for a transfer, and slow is better than never.
const PATIENCE_MS: u64 = 15_000;

/// For how long no other is refused then: on a slow link a transfer is the dearer way.
const REST_MS: u64 = 600_000;

/// How many concurrent values of an operation's own size its row may well have, and the bytes that any operation costs anyway.
const USUAL_VALUES: usize = 16;
const OPERATION_BYTES: usize = 1024;

/// Bytes of a row that an operation has copied, if they are far more than the value that it has brought.
pub(super) fn wasted(row: usize, value: usize) -> u64 {
    row.saturating_sub(USUAL_VALUES * (value + OPERATION_BYTES)) as u64
}

/// A leaky bucket of such bytes.
#[derive(Debug, Default)]
pub(super) struct Copies {
    bytes: u64,
    at_ms: u64,
    /// The size of the engine's files, once it was needed: asking walks their folder.
    stored: Option<u64>,
    /// The batch that made it overflow last, and when.
    refused: Option<(Dot, u64)>,
}

impl Copies {
    /// Counts what a batch has wasted. One batch may meet `max_read` bytes of rows, and `stored` tells the size of the engine's files.
    pub(super) fn add(
        &mut self,
        (dot, bytes): (Dot, u64),
        now_ms: u64,
        max_read: u64,
        stored: impl FnOnce() -> u64,
    ) {
        if bytes == 0 || self.refused.is_some_and(|(_, at)| now_ms.abs_diff(at) < REST_MS) {
            return;
        }
        let left = self.bytes.saturating_sub(now_ms.abs_diff(self.at_ms).saturating_mul(BYTES_PER_MS));
        (self.bytes, self.at_ms, self.stored) = (left + bytes, now_ms, self.stored.filter(|_| left > 0));
        if self.bytes / LEAST_BATCHES > max_read
            && self.bytes / TRANSFER_COST > *self.stored.get_or_insert_with(stored)
        {
            tracing::warn!(batch = %dot, "small writes of a peer keep copying large concurrent values; a state transfer is faster");
            *self = Self { refused: Some((dot, now_ms)), ..Self::default() };
        }
    }

    /// Whether a batch is to come by a state transfer.
    pub(super) fn refuses(&self, dot: Dot, now_ms: u64) -> bool {
        self.refused.is_some_and(|(refused, at)| refused == dot && now_ms.abs_diff(at) < PATIENCE_MS)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_is_dearer_than_a_transfer_is_refused_once_and_for_a_while() {
        let refusals = |pause_ms: u64, stored: u64| {
            let mut copies = Copies::default();
            let is_refused = |&seq: &u64| {
                let (dot, now) = (Dot { origin: Default::default(), seq }, seq * pause_ms);
                copies.add((dot, 1 << 20), now, 96 << 20, || stored);
                assert!(!copies.refuses(dot, now + PATIENCE_MS));
                copies.refuses(dot, now)
            };
            (0..5000).filter(is_refused).count()
        };
        assert_eq!([refusals(1, 1 << 20), refusals(10, 1 << 20), refusals(1, 1 << 30)], [1, 0, 0]);
    }
}
