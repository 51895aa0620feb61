//! A sparse index of batches in the log, so that a peer that lacks the last few costs only reading those.

use std::collections::{BTreeMap, VecDeque};

use numax_crdt::{Dot, Origin};

/// Bytes of log for which one place of an origin is enough.
const STEP: u64 = 1 << 20;

/// Of an origin's last batches so many have a place each: most pulls are for one that a push has just missed.
const EXACT: usize = 16;

/// For each origin its last batches, and the first in each step of the log in which it has any: number and position,
/// ascending. Only of what was written since the log was opened.
#[derive(Debug, Default)]
pub(super) struct Index(BTreeMap<Origin, VecDeque<(u64, u64)>>);

impl Index {
    /// A batch stands behind this position.
    pub(super) fn add(&mut self, dot: Dot, at: u64) {
        let places = self.0.entry(dot.origin).or_default();
        // A batch may be logged twice, if the first record was for a state transfer that was abandoned.
        while places.pop_back_if(|(seq, _)| *seq >= dot.seq).is_some() {}
        places.push_back((dot.seq, at));
        let step = |place: usize| places.get(place).map(|(_, at)| at / STEP);
        if let Some(old) = places.len().checked_sub(EXACT + 2)
            && step(old) == step(old + 1)
        {
            places.remove(old + 1);
        }
    }

    /// A position after which a batch and all later ones of its origin stand; none when that is not known.
    pub(super) fn find(&self, dot: Dot) -> Option<u64> {
        let places = self.0.get(&dot.origin)?;
        let next = places.partition_point(|(seq, _)| *seq <= dot.seq);
        places.get(next.checked_sub(1)?).map(|(_, at)| *at)
    }

    /// Forgets what lies before a position.
    pub(super) fn trim(&mut self, start: u64) {
        self.0.retain(|_, places| {
            while places.pop_front_if(|(_, at)| *at < start).is_some() {}
            !places.is_empty()
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn it_leads_to_a_place_before_the_batch_and_not_far_before() {
        let dot = |seq| Dot { origin: Origin::default(), seq };
        let mut index = Index::default();
        for seq in 1..=100 {
            index.add(dot(seq), seq * STEP / 10);
        }
        assert_eq!(index.0.values().map(VecDeque::len).sum::<usize>(), 9 + EXACT);
        assert_eq!(index.find(dot(99)), Some(99 * STEP / 10));
        for seq in 1..=100 {
            let at = index.find(dot(seq)).unwrap();
            assert!(at <= seq * STEP / 10 && at + STEP > seq * STEP / 10, "{seq}");
        }
        index.trim(5 * STEP);
        assert_eq!(index.find(dot(7)), None);
        index.add(dot(3), 20 * STEP);
        assert_eq!((index.find(dot(90)), index.find(dot(2))), (Some(20 * STEP), None));
    }
}
