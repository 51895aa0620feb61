//! Searches for somebody who gives way. Each walks all connections several times under their lock, and clients choose how often:
//! so one that has found nobody answers for those like it for a moment.

use crate::grant::ModuleGrant;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};

/// For how long, in milliseconds.
const REST: u64 = 20;

/// What lacks.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Need {
    Stream,
    Connection,
    Instance { memory: bool },
    Relief { urgent: bool },
}

/// All that the outcome depends on beside the connections.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Search {
    need: Need,
    module: Option<usize>,
    /// The size of the client who asks.
    size: u32,
}

impl Search {
    pub(super) fn new(need: Need, grant: Option<&ModuleGrant>, size: u32) -> Search {
        Search { need, module: grant.map(ModuleGrant::identity), size }
    }
}

/// Those that have found nobody, and until when they count.
#[derive(Default)]
pub(super) struct Fruitless(Mutex<HashMap<Search, u64>>);

impl Fruitless {
    /// Whether `find` finds somebody; false without asking it if it has just not.
    pub(super) fn run(&self, search: Search, now: impl Fn() -> u64, find: impl FnOnce() -> bool) -> bool {
        let all = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if all().get(&search).is_some_and(|until| now() < *until) {
            return false;
        }
        let found = find();
        if !found {
            let (mut all, now) = (all(), now());
            all.retain(|_, until| now < *until);
            all.insert(search, now + REST);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_client_s_failure_answers_neither_for_a_small_one_nor_for_long() {
        let (fruitless, [large, small]) =
            (Fruitless::default(), [5, 0].map(|size| Search::new(Need::Stream, None, size)));
        assert!(!fruitless.run(large, || 0, || false));
        assert!(!fruitless.run(large, || 1, || unreachable!()));
        assert!(fruitless.run(small, || 1, || true) && fruitless.run(large, || REST, || true));
    }
}
