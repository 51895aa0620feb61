//! The members as guests and operators see them.

use std::collections::BTreeMap;
use std::sync::PoisonError;
use std::time::{Duration, Instant};

use numax_cluster::LinkId;
use numax_crdt::NodeId;
use numax_runtime::{PeerState, PeerView};
use numax_swim::{Message, State, Swim};

use super::Peers;

/// Keeps the list of members up to date, and times membership's pings: the protocol's clock is too coarse for a LAN.
pub(super) struct Members {
    peers: Peers,
    links: BTreeMap<LinkId, Link>,
}

struct Link {
    peer: NodeId,
    /// The ping that has no answer yet, and when it was sent.
    ping: Option<(u64, Instant)>,
}

impl Members {
    pub(super) fn new(peers: Peers) -> Self {
        Self { peers, links: BTreeMap::new() }
    }

    pub(super) fn linked(&mut self, link: LinkId, peer: NodeId) {
        self.links.insert(link, Link { peer, ping: None });
    }

    pub(super) fn unlinked(&mut self, link: LinkId) {
        if let Some(Link { peer, .. }) = self.links.remove(&link) {
            self.set_round_trip(peer, None);
        }
    }

    pub(super) fn sent(&mut self, link: LinkId, message: &Message) {
        if let (Message::Ping(id), Some(link)) = (message, self.links.get_mut(&link)) {
            link.ping = Some((*id, Instant::now()));
        }
    }

    pub(super) fn received(&mut self, link: LinkId, message: &Message) {
        if let (Message::Pong(id), Some(link)) = (message, self.links.get_mut(&link))
            && let Some((_, sent)) = link.ping.take_if(|(asked, _)| asked == id)
        {
            let peer = link.peer;
            self.set_round_trip(peer, Some(sent.elapsed()));
        }
    }

    fn set_round_trip(&self, peer: NodeId, rtt: Option<Duration>) {
        let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        peers.entry(peer).and_modify(|view| view.rtt = rtt);
    }

    /// Membership has news of a member, or has forgotten it.
    pub(super) fn changed(&self, id: NodeId, swim: &Swim) {
        let mut peers = self.peers.lock().unwrap_or_else(PoisonError::into_inner);
        let rtt = peers.remove(&id).and_then(|before| before.rtt);
        let Some(member) = swim.member(id) else { return };
        let node = id.short();
        match member.state() {
            State::Alive => tracing::debug!(%node, "a member is there"),
            State::Suspect => tracing::debug!(%node, "a member does not answer"),
            State::Dead => tracing::info!(%node, "a member is gone; it is dialled now and then"),
            State::Left => tracing::info!(%node, "a member has left"),
        }
        let profile = member.profile();
        let view = PeerView {
            id,
            name: profile.name().to_owned(),
            address: profile.addresses().first().cloned().unwrap_or_default(),
            state: match member.state() {
                State::Alive => PeerState::Alive,
                State::Suspect => PeerState::Suspect,
                State::Dead => PeerState::Dead,
                State::Left => PeerState::Left,
            },
            rtt,
        };
        peers.insert(id, view);
    }
}
