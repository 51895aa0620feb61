//! The connections that a module's guarantee keeps open: its requests, the sockets that carry them, and those that it has just answered.
//!
//! A proxy's socket is idle for a moment between two requests, and the second is lost if it is closed then.

use super::Connections;
use super::state::{SILENCE, State};
use crate::grant::ModuleGrant;
use crate::guarantee::Guarantee;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, PoisonError, Weak};

/// The modules with a guarantee that have lately answered a socket, and when. A proxy asks several over one.
#[derive(Default)]
pub(super) struct Answers(Mutex<Vec<(Weak<ModuleGrant>, u64)>>);

impl Answers {
    pub(super) fn note(&self, by: &Arc<ModuleGrant>, now: u64) {
        if by.guarantee() != Guarantee::NONE {
            let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
            all.retain(|(other, at)| now < at + SILENCE && other.as_ptr() != Arc::as_ptr(by));
            all.push((Arc::downgrade(by), now));
        }
    }

    fn for_each(&self, now: u64, each: impl FnMut(Arc<ModuleGrant>)) {
        let all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        all.iter().filter(|(_, at)| now < at + SILENCE).filter_map(|(by, _)| by.upgrade()).for_each(each);
    }
}

/// Those connections as they stand for one search.
pub(super) struct Guaranteed<'a> {
    all: &'a Connections,
    now: u64,
    /// How many sockets [pause](State::pauses), by the identity of each module that has answered them.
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
            for state in open.values().filter(|it| it.pauses() && !it.closing.load(Relaxed)) {
                state.answers.for_each(now, |by| *found.pausing.entry(by.identity()).or_default() += 1);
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
        let mut is_covered = state.is_claimed() && state.module(|of| self.all.places.excess(of)) == Some(0);
        if state.pauses() {
            state.answers.for_each(self.now, |by| is_covered |= self.has_room_for_pauses(&by));
        }
        is_covered
    }

    /// They get half of what requests leave. New connections need the rest, and a socket costs its client next to nothing.
    fn has_room_for_pauses(&self, module: &ModuleGrant) -> bool {
        let (supply, pausing) = (&self.all.places.supply, self.pausing.get(&module.identity()).unwrap_or(&1));
        let has = module.held().connections.load(Relaxed) + 2 * pausing;
        has <= supply.guaranteed(module) && supply.allows(module, has)
    }
}
