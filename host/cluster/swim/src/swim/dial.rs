//! Which links there should be: whom to dial, and whom to let go.

use super::Swim;
use crate::rings::neighbours;
use crate::{Effect, Millis};
use numax_crdt::NodeId;
use rand::RngExt;
use rand::seq::IteratorRandom;

/// The mean time between two attempts to reach somebody who is gone or not known yet.
const SEEK_MS: u64 = 3_000;

/// The same for a node without links.
const SEEK_ALONE_MS: u64 = 1_000;

/// How long a link is kept that is with no neighbour: two nodes may learn of a member at different times.
const NEEDLESS_MS: u64 = 60_000;

/// How long the other side has to dial, when it is its turn.
const TURN_MS: u64 = 2_000;

/// New contacts that are dialled at once. One that answers is enough, and discovery may name a whole cluster.
const AT_ONCE: usize = 8;

/// Members that are gone, from which on one of the latest is dialled as well.
const MANY_LOST: usize = 8;

/// Exponential back-off for the attempts to reach dead members and unreached contacts. It restarts when a link ends.
#[derive(Clone, Copy, Debug)]
pub struct ReconnectDelays {
    /// The first delay in milliseconds, at least 1.
    pub initial_ms: u64,
    /// The longest delay in milliseconds, at least `initial_ms`.
    pub max_ms: u64,
}

impl Swim {
    /// Replaces the default delays, which depend on the size of the cluster.
    #[must_use]
    pub fn with_reconnect_delays(self, reconnect: Option<ReconnectDelays>) -> Self {
        Self { reconnect, ..self }
    }

    pub(super) fn reset_reconnect_delay(&mut self) {
        if let Some(delays) = self.reconnect {
            self.reconnect_delay_ms = delays.initial_ms;
            self.next_seek = self.about(delays.initial_ms).min(self.next_seek);
            self.wake = self.wake.min(self.next_seek);
        }
    }

    pub(super) fn take_contacts(&mut self, contacts: Vec<String>, fx: &mut Vec<Effect>) {
        let before = std::mem::take(&mut self.contacts);
        for address in contacts {
            let found = before.get(&address).copied().flatten();
            self.contacts.insert(address, found);
        }
        let new = self.unexplored().into_iter().filter(|address| !before.contains_key(address));
        let new = new.sample(&mut self.rng, AT_ONCE);
        if !new.is_empty() {
            self.next_seek = self.about(SEEK_ALONE_MS);
            self.reset_reconnect_delay();
        }
        fx.extend(new.into_iter().map(|address| Effect::Dial { peer: None, addresses: vec![address] }));
        self.wake = self.now;
    }

    /// The contacts at which no living member is known to be.
    fn unexplored(&self) -> Vec<String> {
        let needless = |node: NodeId| {
            let lives = self.table.get(node).is_some_and(|member| member.state().lives());
            node == self.node || self.backs_off(node) || (lives && !self.links.is_empty())
        };
        let open = self.contacts.iter().filter(|(_, found)| !found.is_some_and(needless));
        open.map(|(address, _)| address.clone()).collect()
    }

    fn backs_off(&self, peer: NodeId) -> bool {
        self.backed_off.get(&peer).is_some_and(|until| *until > self.now)
    }

    /// Dials a member where it says it is, and where it was found: behind address translation only that may work.
    pub(super) fn dial(&self, peer: NodeId, fx: &mut Vec<Effect>) {
        let said = self.table.get(peer).map(|member| member.profile().addresses()).unwrap_or_default();
        let found = self.contacts.iter().filter(|(at, found)| **found == Some(peer) && !said.contains(at));
        let addresses: Vec<String> = said.iter().chain(found.map(|(at, _)| at)).cloned().collect();
        if !addresses.is_empty() && !self.backs_off(peer) {
            fx.push(Effect::Dial { peer: Some(peer), addresses });
        }
    }

    pub(super) fn choose_neighbours(&mut self) {
        let others = self.table.living().map(|(node, member)| (node, member.profile().listens()));
        let chosen = neighbours((self.node, self.profile.listens()), &others.collect::<Vec<_>>());
        let since = |peer| self.neighbours.get(&peer).copied().unwrap_or(self.now);
        self.neighbours = chosen.into_iter().map(|peer| (peer, since(peer))).collect();
    }

    /// Dials neighbours without a link. The one with the smaller id begins, and whoever cannot be dialled.
    pub(super) fn link_neighbours(&mut self, fx: &mut Vec<Effect>) {
        let turn = |peer: NodeId, since: Millis| {
            !self.profile.listens() || self.node < peer || self.now.since(since) >= TURN_MS
        };
        let missing = self.neighbours.iter().filter(|(peer, _)| !self.links.contains_key(*peer));
        let missing: Vec<NodeId> =
            missing.filter(|(peer, since)| turn(**peer, **since)).map(|(peer, _)| *peer).collect();
        missing.into_iter().for_each(|peer| self.ask(peer, fx));
    }

    /// Ends links that we dialled and that were with no neighbour for long. Not while a neighbour is out of reach: behind
    /// a firewall such a link may be the only way to the others.
    pub(super) fn let_go(&mut self, fx: &mut Vec<Effect>) {
        let all_linked =
            !self.neighbours.is_empty() && self.neighbours.keys().all(|peer| self.links.contains_key(peer));
        for (peer, link) in self.links.iter_mut().filter(|(_, link)| link.dialed) {
            if self.neighbours.contains_key(peer) {
                link.needless = None;
            } else if self.now.since(*link.needless.get_or_insert(self.now)) >= NEEDLESS_MS && all_linked {
                link.needless = None;
                fx.push(Effect::LetGo { peer: *peer });
            }
        }
    }

    /// Dials somebody who is gone, or an address where nobody was found who lives: this joins what fell apart.
    pub(super) fn seek(&mut self, fx: &mut Vec<Effect>) {
        self.backed_off.retain(|_, until| *until > self.now);
        fx.extend(self.table.forget(self.now).map(|node| Effect::Forgot { node }));
        let lost = self.table.lost(&self.profile);
        let unexplored = self.unexplored();
        self.next_seek = if let Some(ReconnectDelays { initial_ms, max_ms }) = self.reconnect {
            let is_idle = lost.is_empty() && unexplored.is_empty();
            let doubled = if is_idle { 0 } else { self.reconnect_delay_ms.saturating_mul(2) };
            self.reconnect_delay_ms = doubled.max(initial_ms).min(max_ms);
            self.about(self.reconnect_delay_ms)
        } else if self.links.is_empty() {
            self.about(SEEK_ALONE_MS)
        } else {
            // Those who live share the work: nobody is dialled by a thousand at once when it comes back.
            let shared = self.table.count_living() / (8 * (lost.len() + unexplored.len()).max(1));
            self.about(SEEK_MS * shared.max(1) as u64)
        };
        // One of each, so that many dead members do not keep a contact waiting.
        if let Some(peer) = lost.get(self.rng.random_range(0..lost.len().max(1))) {
            self.dial(*peer, fx);
        }
        // Who has just gone comes back soonest, and must not wait for its turn among the jobs of a whole day.
        if lost.len() > MANY_LOST {
            let latest = lost.len() >> self.rng.random_range(1..=lost.len().ilog2());
            lost.get(self.rng.random_range(0..latest)).into_iter().for_each(|peer| self.dial(*peer, fx));
        }
        if let Some(address) = unexplored.into_iter().choose(&mut self.rng) {
            fx.push(Effect::Dial { peer: None, addresses: vec![address] });
        }
    }
}
