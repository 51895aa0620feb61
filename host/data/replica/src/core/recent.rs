//! Hashes of the batches applied last, to notice two different ones under one dot.

use std::{
    collections::{BTreeMap, VecDeque},
    hash::BuildHasher,
};

use foldhash::quality::FixedState;
use numax_crdt::{Dot, Origin};

/// Batches that are remembered: 3 MiB. Older differences are found when nodes compare their rows.
const KEPT: usize = 65_536;

/// An origin's batches come in the order of their numbers, so each origin has a queue, and finding one is a subtraction.
#[derive(Debug, Default)]
pub(super) struct Recent {
    queues: BTreeMap<Origin, Queue>,
    /// Whose batches came: the first is the first to go.
    order: VecDeque<Origin>,
}

/// Batches of one origin with numbers from `first` on.
#[derive(Debug, Default)]
struct Queue {
    first: u64,
    hashes: VecDeque<u64>,
}

fn hash(batch: &[u8]) -> u64 {
    FixedState::default().hash_one(batch)
}

impl Recent {
    /// Whether another batch is remembered under this dot.
    pub(super) fn differs(&self, dot: Dot, batch: &[u8]) -> bool {
        let known = self
            .queues
            .get(&dot.origin)
            .and_then(|queue| queue.hashes.get(usize::try_from(dot.seq.checked_sub(queue.first)?).ok()?));
        known.is_some_and(|known| *known != hash(batch))
    }

    /// Remembers a batch. After a gap, which a state transfer leaves, earlier ones of the origin are dropped.
    pub(super) fn put(&mut self, dot: Dot, batch: &[u8]) {
        if self.order.len() == KEPT
            && let Some(oldest) = self.order.pop_front()
            && let Some(queue) = self.queues.get_mut(&oldest)
        {
            queue.first += 1;
            queue.hashes.pop_front();
            if queue.hashes.is_empty() {
                self.queues.remove(&oldest);
            }
        }
        let queue = self.queues.entry(dot.origin).or_default();
        if queue.first + queue.hashes.len() as u64 != dot.seq {
            *queue = Queue { first: dot.seq, hashes: VecDeque::new() };
        }
        queue.hashes.push_back(hash(batch));
        self.order.push_back(dot.origin);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_batches_are_known_and_nothing_stays_of_older_ones() {
        let dot = |start, seq| Dot { origin: Origin { start, ..Origin::default() }, seq };
        let mut recent = Recent::default();
        recent.put(dot(1, 1), b"before a gap");
        recent.put(dot(1, 5), b"one");
        assert!(recent.differs(dot(1, 5), b"other") && !recent.differs(dot(1, 5), b"one"));
        assert!(!recent.differs(dot(1, 2), b"other") && !recent.differs(dot(1, 6), b"other"));
        (1..=KEPT as u64 + 1).for_each(|seq| recent.put(dot(2, seq), &seq.to_be_bytes()));
        assert!(!recent.differs(dot(2, 1), b"other") && recent.differs(dot(2, 2), b"other"));
        assert!(!recent.differs(dot(2, 2), &2_u64.to_be_bytes()));
        assert_eq!(recent.queues.len(), 1);
    }
}
