//! Messages to all nodes that are reachable now: at most once, in the order in which a module has published them on a node, never stored.
//!
//! A publisher that has a link with every member sends to each, and that is all. Otherwise every node passes a message on
//! to its other links, once. The trees of batches would be cheaper, but they are repaired by pulling what they lost, and
//! here there is nothing to pull.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use bytes::Bytes;
use numax_crdt::Origin;
use numax_swim::MAX_MEMBERS;
use numax_wire::{Fleeting, MAX_LABEL, MAX_PAYLOAD, Message};
use std::collections::BTreeMap;
use std::iter::from_fn;

/// For how long a silent publisher is remembered, in milliseconds: far longer than a link holds a copy back.
const REMEMBER_MS: u64 = 60 * 60 * 1_000;

/// How many are remembered: each module of each node is one.
const MAX_PUBLISHERS: usize = 10 * MAX_MEMBERS;

/// A module on a node.
type Publisher = (Origin, u64);

/// What was published here and heard of others.
#[derive(Debug)]
pub(super) struct Publishers {
    own: Origin,
    published: u64,
    /// The last number of each, and when it came. Links keep a module's order, so a smaller one is a copy, or too late.
    heard: BTreeMap<Publisher, (u64, Millis)>,
}

impl Publishers {
    pub(super) fn new(own: Origin) -> Self {
        Self { own, published: 0, heard: BTreeMap::new() }
    }

    pub(super) fn forget_silent(&mut self, now: Millis) {
        self.heard.retain(|_, (_, at)| now.since(*at) < REMEMBER_MS);
    }

    fn is_new(&mut self, message: &Fleeting, now: Millis) -> bool {
        let publisher = (message.publisher, message.module);
        let new = match self.heard.get(&publisher) {
            Some((last, _)) => *last < message.number,
            None => message.publisher != self.own && self.heard.len() < MAX_PUBLISHERS,
        };
        if new {
            self.heard.insert(publisher, (message.number, now));
        }
        new
    }
}

impl Cluster {
    pub(super) fn publish(&mut self, module: u64, topic: String, payload: Bytes, fx: &mut Vec<Effect>) {
        if topic.len() > MAX_LABEL || payload.len() > MAX_PAYLOAD {
            return;
        }
        self.publishers.published += 1;
        let Publishers { own: publisher, published: number, .. } = self.publishers;
        let relay = !self.swim.is_linked_with_all();
        self.pass_on(&Fleeting { publisher, module, number, relay, topic, payload }, None, fx);
    }

    pub(super) fn fleeting(&mut self, link: LinkId, message: Fleeting, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        // One that has overtaken the hello counts too, or the peer's window would never get it back.
        fx.extend(state.fleeting_received.count(&message).map(|bytes| ack(link, bytes)));
        if !state.ready() || !self.publishers.is_new(&message, self.now) {
            return;
        }
        if message.relay {
            self.pass_on(&message, Some(link), fx);
        }
        let Fleeting { publisher, module, topic, payload, .. } = message;
        fx.push(Effect::Deliver { node: publisher.node, module, topic, payload });
    }

    pub(super) fn fleeting_ack(&mut self, link: LinkId, bytes: u64, fx: &mut Vec<Effect>) {
        let Some(state) = self.links.get_mut(&link) else { return };
        state.fleeting.acknowledge(bytes);
        send(link, from_fn(|| state.fleeting.pop()), fx);
    }

    /// Once a round.
    pub(super) fn repeat_fleeting_acks(&mut self, fx: &mut Vec<Effect>) {
        for (&link, state) in &mut self.links {
            fx.extend(state.fleeting_received.repeat().map(|bytes| ack(link, bytes)));
        }
    }

    /// Gives the transport all that was published here: a node that stops hears no more acknowledgements.
    pub(super) fn flush_fleeting(&mut self, fx: &mut Vec<Effect>) {
        for (&link, state) in &mut self.links {
            let all = from_fn(|| state.fleeting.pop_beyond_window());
            send(link, all.filter(|message| message.publisher == self.publishers.own), fx);
        }
    }

    fn pass_on(&mut self, message: &Fleeting, from: Option<LinkId>, fx: &mut Vec<Effect>) {
        for (&link, state) in &mut self.links {
            let has_it = Some(link) == from || state.peer == message.publisher.node;
            if state.ready() && !has_it {
                self.totals.messages_dropped += state.fleeting.push(message.clone());
                send(link, from_fn(|| state.fleeting.pop()), fx);
            }
        }
    }
}

fn ack(link: LinkId, bytes: u64) -> Effect {
    Effect::Send { link, message: Message::FleetingAck(bytes) }
}

fn send(link: LinkId, messages: impl Iterator<Item = Fleeting>, fx: &mut Vec<Effect>) {
    fx.extend(messages.map(|message| Effect::Send { link, message: Message::Fleeting(message) }));
}
