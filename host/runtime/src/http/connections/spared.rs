//! The requests that end for no new connection or stream.
//!
//! On a slow line a transfer looks silent for seconds, and a page looks like a large client: both would go before sockets that are idle. A deaf
//! client looks the same, but modules' shares leave room beside those, and a module that lacks places takes them.

use super::Connections;
use super::client::PAGE;
use super::state::State;
use crate::grant::ModuleGrant;
use crate::shares::WHOLE;
use std::sync::atomic::Ordering::Relaxed;

/// The rule as it stands for one search.
pub(super) struct Spared<'a> {
    all: &'a Connections,
    now: u64,
    /// The part of the places from which on a module's requests are not spared.
    largest: u64,
}

impl<'a> Spared<'a> {
    /// While three quarters of the places are taken, that leaves out the module that has most.
    pub(super) fn among(all: &'a Connections) -> Self {
        let mut spared = Spared { all, now: all.now(), largest: u64::MAX };
        if all.quiet.free_part() < WHOLE / 4 {
            let mut most = 0;
            for state in all.open().values().filter(|state| state.is_claimed()) {
                most = most.max(state.module(|of| spared.part(of)).unwrap_or(0));
                if most > WHOLE / 2 {
                    break;
                }
            }
            // It can lose some during the search.
            spared.largest = most - most / 8;
        }
        spared
    }

    fn part(&self, of: &ModuleGrant) -> u64 {
        self.all.quiet.part(&of.held().connections)
    }

    /// Whether it has a place or carries a stream that has, for a client with no more requests than a page.
    pub(super) fn has(&self, state: &State) -> bool {
        let part = || match state.carried.load(Relaxed) {
            0 if !state.is_claimed() => None,
            0 => state.module(|of| self.part(of)),
            _ => state.last().as_deref().map(|of| self.part(of)),
        };
        state.client.requests() < PAGE
            && !state.is_mute(self.now)
            && part().is_some_and(|part| part < self.largest)
    }
}
