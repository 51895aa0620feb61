//! The handshake of a link: is the peer of this cluster, and is there a common protocol version?

use super::Cluster;
use crate::event::{Effect, LinkId};
use crate::link::Link;
use numax_crdt::NodeId;
use numax_wire::{Hello, Message, WireError, negotiate};

impl Cluster {
    pub(super) fn link_up(&mut self, link: LinkId, peer: NodeId, dialed: bool, fx: &mut Vec<Effect>) {
        if self.links.contains_key(&link) {
            return;
        }
        self.links.insert(link, Link::new(peer, dialed, self.now));
        let hello = Hello {
            protocol: self.config.protocol,
            cluster_id: self.identity.cluster_id,
            node: self.identity.node,
            name: self.identity.name.clone(),
        };
        fx.push(Effect::Send { link, message: Message::Hello(hello) });
    }

    pub(super) fn hello(&mut self, link: LinkId, hello: Hello, fx: &mut Vec<Effect>) {
        let Some(&Link { peer, dialed, .. }) = self.links.get(&link) else { return };
        match self.admit(&hello, peer) {
            Ok(protocol) => {
                if let Some(state) = self.links.get_mut(&link) {
                    state.protocol = protocol;
                    state.hello = Some(hello.clone());
                }
                fx.push(Effect::PeerReady { link, hello });
                self.routes.link_up(link, self.identity.node);
                self.tell_aliases(link, fx);
                self.send_digest(link, fx);
                self.probe_copies(fx);
                self.tell_members(numax_swim::Event::LinkUp { peer, dialed }, fx);
            }
            Err(error) => self.refuse(link, error, fx),
        }
    }

    /// The order matters: without a common version the other fields mean nothing, and who is of another cluster learns
    /// nothing about our nodes.
    fn admit(&self, hello: &Hello, authenticated: NodeId) -> Result<u32, WireError> {
        let protocol = negotiate(self.config.protocol, hello.protocol)?;
        if hello.cluster_id != self.identity.cluster_id {
            return Err(WireError::ClusterMismatch);
        }
        if hello.node != authenticated {
            return Err(WireError::NotAuthorized {
                detail: format!(
                    "the peer's hello names node {}, but its certificate names {}",
                    hello.node.short(),
                    authenticated.short()
                ),
            });
        }
        if hello.node == self.identity.node {
            return Err(WireError::SameNode);
        }
        Ok(protocol)
    }
}
