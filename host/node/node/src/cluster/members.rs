//! The members as guests and operators see them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Instant;

use numax_cluster::LinkId;
use numax_crdt::NodeId;
use numax_net::NetHandle;
use numax_peer_reports::KnownNodes;
use numax_runtime::{Bus, PeerState, PeerView};
use numax_swim::{Message, State, Swim};

/// Keeps the list of members up to date, and times membership's pings: the protocol's clock is too coarse for a LAN.
pub(super) struct Members {
    bus: Bus,
    net: NetHandle,
    known: Arc<KnownNodes>,
    links: BTreeMap<LinkId, Link>,
}

struct Link {
    peer: NodeId,
    /// The ping that has no answer yet, and when it was sent.
    ping: Option<(u64, Instant)>,
}

impl Members {
    pub(super) fn new(bus: Bus, net: NetHandle, known: Arc<KnownNodes>) -> Self {
        Self { bus, net, known, links: BTreeMap::new() }
    }

    pub(super) fn linked(&mut self, link: LinkId, peer: NodeId) {
        self.links.insert(link, Link { peer, ping: None });
    }

    pub(super) fn peer(&self, link: LinkId) -> Option<NodeId> {
        self.links.get(&link).map(|link| link.peer)
    }

    pub(super) fn linked_peers(&self) -> BTreeSet<NodeId> {
        self.links.values().map(|link| link.peer).collect()
    }

    pub(super) fn has_links(&self) -> bool {
        !self.links.is_empty()
    }

    /// The newest link with a peer.
    pub(super) fn link_with(&self, peer: NodeId) -> Option<LinkId> {
        self.links.iter().rev().find(|(_, link)| link.peer == peer).map(|(id, _)| *id)
    }

    pub(super) fn unlinked(&mut self, link: LinkId) {
        if let Some(Link { peer, .. }) = self.links.remove(&link) {
            self.bus.set_round_trip(peer, None);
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
            self.bus.set_round_trip(link.peer, Some(sent.elapsed()));
        }
    }

    /// Removes the members that are retired by now, and returns them.
    pub(super) fn remove_retired(&self) -> Vec<NodeId> {
        let members = self.bus.peers().into_iter().map(|peer| peer.id);
        let retired: Vec<_> = members.filter(|id| self.net.is_retired(*id)).collect();
        retired.iter().for_each(|id| self.bus.remove_peer(*id));
        retired
    }

    /// Membership has news of a member, or has forgotten it. It keeps a retired member for a day, like any lost one, so
    /// its news of that member is ignored.
    pub(super) fn changed(&self, id: NodeId, swim: &Swim) {
        let Some(member) = swim.member(id) else { return self.bus.remove_peer(id) };
        if self.net.is_retired(id) {
            return;
        }
        let node = id.short();
        match member.state() {
            State::Alive => tracing::debug!(%node, "a member is there"),
            State::Suspect => tracing::debug!(%node, "a member does not answer"),
            State::Dead => {
                tracing::info!(%node, "a member is unreachable; the node keeps trying to reconnect")
            }
            State::Left => tracing::info!(%node, "a member has left"),
        }
        let profile = member.profile();
        let view = PeerView {
            id,
            name: printable(profile.name()),
            addresses: profile.addresses().iter().map(|address| printable(address)).collect(),
            facts: profile.facts().clone(),
            state: match member.state() {
                State::Alive => PeerState::Alive,
                State::Suspect => PeerState::Suspect,
                State::Dead => PeerState::Dead,
                State::Left => PeerState::Left,
            },
            rtt: None,
        };
        self.known.note(id, &view.name, &view.addresses, view.state == PeerState::Left);
        self.bus.set_peer(view);
    }
}

/// What a peer says, without what would forge lines in a log or on a terminal.
pub(super) fn printable(text: &str) -> String {
    text.replace(char::is_control, "\u{fffd}")
}
