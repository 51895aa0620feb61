//! Searches for somebody who gives way. Each walks all connections several times under their lock, and clients choose how often.
//! So one that has found nobody answers for a moment for those like it whose clients have no less,
//! and those of large clients have a ration of time.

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
    /// The same from what has long been idle, of which there is only so much. A busy site lives on that.
    StaleForStream,
    Connection,
    /// The same for a client that has none, from one that is not far larger.
    FirstConnection,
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
        has_waited: bool,
        is_upload: bool,
    },
    /// Memory of other modules, for a guest that has begun.
    Growth {
        wants: Option<u32>,
    },
    /// The same for one that has given up.
    Retry {
        wants: Option<u32>,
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

    /// One packet brings a hundred streams, from any address, and each can search for its room and for its place in a module.
    fn is_rationed(self) -> bool {
        self.size >= LARGE || matches!(self.need, Need::Stream | Need::Connection | Need::Growth { .. })
    }
}

/// Those of the last moments.
#[derive(Default)]
pub(super) struct Searches(Mutex<HashMap<Search, Last>>);

struct Last {
    /// Until when nobody is found, and for those who have how much at least.
    fruitless: Instant,
    least: usize,
    /// Until when the ration is spent.
    spent: Instant,
}

impl Searches {
    /// Whether `find` finds somebody for a client who `has` so much; false without asking it if it has just not, or has taken too long.
    pub(super) fn run(
        &self,
        search: Search,
        has: usize,
        now: impl Fn() -> Instant,
        find: impl FnOnce() -> bool,
    ) -> bool {
        let (all, began) = (|| self.0.lock().unwrap_or_else(PoisonError::into_inner), now());
        let is_vain = |last: &Last| began < last.fruitless && has >= last.least;
        if all().get(&search).is_some_and(|last| is_vain(last) || began + ADVANCE < last.spent) {
            return false;
        }
        let (found, mut all, now) = (find(), all(), now());
        all.retain(|_, last| now < last.fruitless.max(last.spent));
        let last = all.entry(search).or_insert(Last { fruitless: now, least: 0, spent: now });
        if !found {
            (last.fruitless, last.least) = (now + REST, has);
        }
        if search.is_rationed() {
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
                Search::new(Need::Files, None, size),
                0,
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

    #[test]
    fn a_search_in_vain_does_not_answer_for_a_client_that_has_less() {
        let (searches, now) = (Searches::default(), Instant::now());
        let run = |has, found| searches.run(Search::new(Need::Connection, None, 0), has, || now, || found);
        assert_eq!([run(6, false), run(7, true), run(0, true), run(6, true)], [false, false, true, false]);
    }

    #[test]
    fn the_streams_of_small_clients_have_a_ration_too() {
        let (searches, now) = (Searches::default(), Cell::new(Instant::now()));
        let find = || {
            now.set(now.get() + Duration::from_millis(1));
            true
        };
        for need in [Need::Stream, Need::Connection] {
            let run = |size| searches.run(Search::new(need, None, size), 0, || now.get(), find);
            let found = [1, 0].map(|size| (0..1000).filter(|_| run(size)).count());
            assert!(matches!(found, [50..60, 50..60]), "{found:?}");
        }
    }
}
