//! Carries the messages of the locks.
//!
//! A message takes the link with its receiver. In a large cluster there may be none, and the message is flooded instead.

use std::collections::{BTreeSet, VecDeque};

use numax_claims::Effect as VoteEffect;
use numax_crdt::{NodeId, Origin};

use super::Locks;
use crate::event::Effect;
use crate::message::{Body, Message};

/// The most links that a message crosses. Membership keeps even 10,000 nodes within about five.
const MAX_HOPS: u8 = 16;

/// How many messages are remembered, so that their copies are dropped.
const REMEMBERED: usize = 8_192;

#[derive(Debug, Default)]
pub(super) struct Links {
    pub(super) peers: BTreeSet<NodeId>,
    seen: BTreeSet<(Origin, u64)>,
    /// The same, oldest first.
    order: VecDeque<(Origin, u64)>,
}

impl Locks {
    /// Sends a message to one other node, or to all.
    pub(super) fn send(&mut self, to: Option<NodeId>, body: Body) {
        let from = Origin { node: self.node, start: self.run };
        let message = Message { from, number: self.next_number(), hops: 0, to, body };
        self.forward(&message, self.node);
    }

    /// Forwards a new message. Returns it if it is for this node.
    pub(super) fn receive(&mut self, peer: NodeId, mut message: Message) -> Option<Message> {
        let id = (message.from, message.number);
        let links = &mut self.links;
        if message.from.node == self.node || !links.seen.insert(id) {
            return None;
        }
        links.order.push_back(id);
        if links.order.len() > REMEMBERED
            && let Some(oldest) = links.order.pop_front()
        {
            links.seen.remove(&oldest);
        }
        if message.to != Some(self.node) && message.hops < MAX_HOPS {
            message.hops += 1;
            self.forward(&message, peer);
        }
        message.to.is_none_or(|to| to == self.node).then_some(message)
    }

    fn forward(&mut self, message: &Message, came_from: NodeId) {
        let body = message.encode();
        let linked = message.to.filter(|to| self.links.peers.contains(to));
        let peers = self.links.peers.iter().copied().filter(|peer| match linked {
            Some(to) => *peer == to,
            None => *peer != came_from && *peer != message.from.node,
        });
        self.fx.extend(peers.map(|peer| Effect::Vote(VoteEffect::Send { peer, body: body.clone() })));
    }
}
