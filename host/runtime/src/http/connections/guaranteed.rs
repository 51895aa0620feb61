//! The connections that a module's guarantee keeps open: its requests, the sockets that carry them, and those that it has just answered.
//!
//! A proxy's socket is idle for a moment between two requests, and the second is lost if it is closed then.

use super::Connections;
use super::state::State;
use crate::grant::ModuleGrant;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;

/// They as they stand for one search.
pub(super) struct Guaranteed<'a> {
    all: &'a Connections,
    now: u64,
    /// How many sockets [pause](State::pauses), by the identity of the module that has answered them.
    pausing: BTreeMap<usize, u64>,
    /// The sockets of all that were covered when the search began. One that takes a stream meanwhile must not fall through.
    sockets: BTreeSet<*const State>,
}

impl<'a> Guaranteed<'a> {
    pub(super) fn among(all: &'a Connections) -> Self {
        let now = all.now();
        let mut found = Guaranteed { all, now, pausing: BTreeMap::new(), sockets: BTreeSet::new() };
        if all.places.supply.has_guarantees() {
            let open = all.open();
            for state in open.values().filter(|it| it.pauses(now) && !it.closing.load(Relaxed)) {
                if let Some(of) = state.last().as_deref() {
                    *found.pausing.entry(of.identity()).or_default() += 1;
                }
            }
            let covered = open.values().filter(|it| found.covers(it));
            found.sockets = covered.map(|it| std::ptr::from_ref(it.kind.carrier().unwrap_or(it))).collect();
        }
        found
    }

    pub(super) fn has(&self, state: &State) -> bool {
        self.sockets.contains(&std::ptr::from_ref(state)) || self.covers(state)
    }

    fn covers(&self, state: &State) -> bool {
        let places = &self.all.places;
        let fits = |of: &ModuleGrant| {
            let pausing = self.pausing.get(&of.identity()).unwrap_or(&1);
            of.held().connections.load(Relaxed) + pausing <= places.supply.guaranteed(of)
        };
        state.is_claimed() && state.module(|of| places.excess(of)) == Some(0)
            || state.pauses(self.now) && state.last().as_deref().is_some_and(fits)
    }
}
