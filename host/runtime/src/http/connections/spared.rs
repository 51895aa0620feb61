//! The requests and sockets that end for no new connection or stream.
//!
//! On a slow line a transfer looks silent for seconds, and a page looks like a large client: both would go before sockets that are idle. A deaf
//! client looks the same, but modules' shares leave room beside those, and a module that lacks places takes them.
//!
//! A proxy's socket is idle for a moment between two requests, and the second is lost if it is closed then. So for that moment it counts
//! for the module that has answered it, and is safe while all of those fit into that module's guarantee.

use super::Connections;
use super::client::PAGE;
use super::state::{BUSY, State};
use crate::grant::ModuleGrant;
use crate::supply::WHOLE;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering::Relaxed;

/// The rule as it stands for one search.
pub(super) struct Spared<'a> {
    all: &'a Connections,
    now: u64,
    /// Three quarters of the places are taken.
    is_short: bool,
    /// The module with most slow requests then, if they have an eighth. To end fewer would gain nothing.
    slowest: Option<usize>,
    /// How many sockets [pause](State::pauses), by the identity of the module that has answered them.
    pausing: BTreeMap<usize, u64>,
}

impl<'a> Spared<'a> {
    pub(super) fn among(all: &'a Connections) -> Self {
        let (now, is_short, mut slow) =
            (all.now(), all.places.part_of_all(all.places.unused()) < WHOLE / 4, BTreeMap::new());
        if is_short {
            for state in all.open().values().filter(|it| it.is_claimed() && it.idle_since(now) != BUSY) {
                *slow.entry(state.module(ModuleGrant::identity)).or_default() += state.kind.weight();
            }
        }
        let most = slow.into_iter().max_by_key(|(_, places)| *places);
        let most = most.filter(|(_, places)| all.places.part_of_all(*places) >= WHOLE / 8);
        let mut pausing = BTreeMap::new();
        if all.places.supply.has_guarantees() {
            for state in all.open().values().filter(|it| it.pauses(now)) {
                if let Some(of) = state.last().as_deref() {
                    *pausing.entry(of.identity()).or_default() += 1;
                }
            }
        }
        Spared { all, now, is_short, slowest: most.and_then(|(module, _)| module), pausing }
    }

    /// Whether a module's guarantee has room for its requests and for the sockets that it has just answered.
    fn covers_sockets(&self, of: &ModuleGrant) -> bool {
        let has = of.held().connections.load(Relaxed) + self.pausing.get(&of.identity()).unwrap_or(&0);
        has.max(1) <= self.all.places.supply.guaranteed(of)
    }

    /// Whether it is one of them, or carries one.
    pub(super) fn has(&self, state: &State) -> bool {
        let is_spared_in = |of: &ModuleGrant, requests| match state.idle_since(self.now) {
            _ if requests >= PAGE || state.is_mute(self.now) => false,
            _ if !self.is_short => true,
            BUSY => self.all.places.part_of_all(of.held().connections.load(Relaxed)) <= WHOLE / 2,
            _ => requests <= PAGE / 4 && self.slowest != Some(of.identity()),
        };
        match state.carried.load(Relaxed) {
            0 if state.pauses(self.now) => state.last().as_deref().is_some_and(|of| self.covers_sockets(of)),
            0 => {
                let is_spared = |of: &ModuleGrant| {
                    self.all.places.excess(of) == 0 || is_spared_in(of, state.client.requests_up_to(of))
                };
                state.is_claimed() && state.module(is_spared) == Some(true)
            }
            _ => state.last().as_deref().is_some_and(|of| {
                self.all.places.excess(of) == 0 && of.held().connections.load(Relaxed) > 0
                    || is_spared_in(of, state.client.requests())
            }),
        }
    }
}
