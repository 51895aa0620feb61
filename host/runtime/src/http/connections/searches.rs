//! Searches for somebody who gives way. Each walks all connections several times under their lock, and clients choose how often.
//! So one that has found nobody answers for those like it for a moment, and those of large clients have a ration of time.

use crate::grant::ModuleGrant;
use std::collections::HashMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

/// For how long a search that has found nobody answers.
const REST: Duration = Duration::from_millis(20);

/// From this size on a client has one part in so many of the time for a kind of search, and so much in advance: a proxy's pages
/// come in bursts.
const LARGE: u32 = 4;
const PARTS: u32 = 10;
const ADVANCE: Duration = Duration::from_millis(500);

/// What lacks.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Need {
    Admission,
    Stream,
    Connection,
    Files,
    /// With the order of magnitude of the memory that the asker would have.
    Displacement {
        memory: Option<u32>,
        starving: bool,
        last_resort: bool,
    },
    Instance {
        memory: bool,
        wants: Option<u32>,
        starving: bool,
    },
    Relief {
        urgent: bool,
    },
}

/// What makes searches alike: their outcome depends on little else beside the connections.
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

/// Those of the last moments.
#[derive(Default)]
pub(super) struct Searches(Mutex<HashMap<Search, Last>>);

struct Last {
    /// Until when nobody is found.
    fruitless: Instant,
    /// Until when the ration is spent.
    spent: Instant,
}

impl Searches {
    /// Whether `find` finds somebody; false without asking it if it has just not, or has taken too long.
    pub(super) fn run(&self, search: Search, now: impl Fn() -> Instant, find: impl FnOnce() -> bool) -> bool {
        let (all, began) = (|| self.0.lock().unwrap_or_else(PoisonError::into_inner), now());
        if all().get(&search).is_some_and(|last| began < last.fruitless || began + ADVANCE < last.spent) {
            return false;
        }
        let (found, mut all, now) = (find(), all(), now());
        all.retain(|_, last| now < last.fruitless.max(last.spent));
        let last = all.entry(search).or_insert(Last { fruitless: now, spent: now });
        if !found {
            last.fruitless = now + REST;
        }
        if search.size >= LARGE {
            // No more than a rest: the system may have run something else meanwhile.
            last.spent = last.spent.max(now) + PARTS * REST.min(now - began);
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::Cell;

    #[test]
    fn a_large_client_searches_neither_again_at_once_nor_all_the_time() {
        let (searches, now) = (Searches::default(), Cell::new(Instant::now()));
        let run = |size, found| {
            searches.run(
                Search::new(Need::Stream, None, size),
                || now.get(),
                || {
                    now.set(now.get() + Duration::from_millis(1));
                    found
                },
            )
        };
        assert_eq!([run(LARGE, false), run(LARGE, true), run(0, true)], [false, false, true]);
        now.set(now.get() + REST);
        let found = [LARGE, 0].map(|size| (0..1000).filter(|_| run(size, true)).count());
        assert!(matches!(found, [50..60, 1000]), "{found:?}");
        assert!(run(LARGE, true));
    }
}
