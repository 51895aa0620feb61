//! Measures how far each peer is behind this node. Replication does not depend on it.
//!
//! Each measurement keeps a copy of this node's version vector for a peer, until the peer confirms all of it. The lag is the
//! age of the oldest copy. Pushes are not acknowledged, so a measurement also asks the peer what it has.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use numax_crdt::{NodeId, VersionVector};
use numax_swim::State;
use numax_wire::Message;
use std::collections::VecDeque;
use std::sync::Arc;

/// Copies kept for one peer. Beyond that, every second copy is dropped, which makes a long lag less precise.
const MAX_COPIES: usize = 64;

/// How far a peer is behind this node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Lag {
    /// How long this node has had the oldest batch that the peer has not confirmed.
    pub ms: u64,
    /// Batches that this node had at the previous measurement and the peer has not confirmed.
    pub batches: u64,
}

/// The measurements of one peer. They outlast its link, so the lag of a lost peer keeps growing.
#[derive(Debug, Default)]
pub(super) struct History {
    confirmed: VersionVector,
    copies: VecDeque<(Millis, Arc<VersionVector>)>,
    lag: Lag,
}

impl History {
    fn measure(&mut self, now: Millis, own: &Arc<VersionVector>) {
        self.copies.retain(|(_, copy)| !self.confirmed.covers_vector(copy));
        let newest = self.copies.back().into_iter().flat_map(|(_, copy)| copy.iter());
        let missing = newest.map(|(origin, seq)| seq.saturating_sub(self.confirmed.get(origin)));
        self.lag = Lag {
            ms: self.copies.front().map_or(0, |(at, _)| now.since(*at)),
            batches: missing.fold(0, u64::saturating_add),
        };
        if self.copies.len() >= MAX_COPIES {
            self.copies = self.copies.drain(..).step_by(2).collect();
        }
        if self.copies.back().is_none_or(|(_, copy)| copy != own) {
            self.copies.push_back((now, own.clone()));
        }
    }
}

impl Cluster {
    /// The lag of linked and of lost peers, as of the last [`Event::MeasureLag`](crate::Event::MeasureLag).
    pub fn lags(&self) -> impl Iterator<Item = (NodeId, Lag)> {
        self.lags.iter().map(|(peer, history)| (*peer, history.lag))
    }

    pub(super) fn measure_lag(&mut self, fx: &mut Vec<Effect>) {
        // A live member without a link gets its batches through other nodes, so its lag is not known here.
        self.lags.retain(|peer, _| {
            let state = self.swim.member(*peer).map(|member| member.state());
            matches!(state, Some(State::Suspect | State::Dead))
                || self.links.values().any(|link| link.peer == *peer)
        });
        for (&link, state) in self.links.iter().filter(|(_, state)| state.compared) {
            self.lags.entry(state.peer).or_default().confirmed.merge(&state.known);
            let unconfirmed = self.own.iter().filter(|(origin, seq)| state.known.get(origin) < *seq);
            let unconfirmed: VersionVector = unconfirmed.map(|(origin, seq)| (*origin, seq)).collect();
            // A joining node takes the first vector that it gets for everything it has to fetch.
            if !unconfirmed.is_empty() && self.joining.is_none() {
                fx.push(Effect::Send { link, message: Message::WantVector(unconfirmed) });
            }
        }
        let own = Arc::new(self.own.clone());
        self.lags.values_mut().for_each(|history| history.measure(self.now, &own));
    }

    pub(super) fn peer_wants_vector(&self, link: LinkId, origins: &VersionVector, fx: &mut Vec<Effect>) {
        let mut vector = VersionVector::default();
        origins.iter().for_each(|(origin, _)| vector.set_max(*origin, self.own.get(origin)));
        fx.push(Effect::Send { link, message: Message::Vector(vector) });
    }
}
