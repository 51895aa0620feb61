//! The requests that end for no new connection or stream.
//!
//! On a slow line a transfer looks silent for seconds, and a page looks like a large client: both would go before sockets that are idle. A deaf
//! client looks the same, but modules' shares leave room beside those, and a module that lacks places takes them.

use super::Connections;
use super::client::PAGE;
use super::guaranteed::Guaranteed;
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
    guaranteed: Guaranteed<'a>,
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
        Spared {
            all,
            now,
            is_short,
            slowest: most.and_then(|(module, _)| module),
            guaranteed: Guaranteed::among(all),
        }
    }

    /// Whether it is one of them, or carries one.
    pub(super) fn has(&self, state: &State) -> bool {
        if self.guaranteed.has(state) {
            return true;
        }
        let is_spared_in = |of: &ModuleGrant, requests| match state.idle_since(self.now) {
            _ if requests >= PAGE || state.is_mute(self.now) => false,
            _ if !self.is_short => true,
            BUSY => self.all.places.part_of_all(of.held().connections.load(Relaxed)) <= WHOLE / 2,
            _ => requests <= PAGE / 4 && self.slowest != Some(of.identity()),
        };
        match state.carried.load(Relaxed) {
            0 => {
                let is_spared = |of: &ModuleGrant| is_spared_in(of, state.client.requests_up_to(of));
                state.is_claimed() && state.module(is_spared) == Some(true)
            }
            _ => state.last().as_deref().is_some_and(|of| is_spared_in(of, state.client.requests())),
        }
    }
}
