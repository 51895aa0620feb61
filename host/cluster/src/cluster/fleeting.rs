//! Messages to all nodes that are reachable now: at most once, in their publisher's order, never stored.
//!
//! A publisher that has a link with every member sends to each, and that is all. Otherwise every node passes a message on
//! to its other links, once. The trees of batches would be cheaper, but they are repaired by pulling what they lost, and
//! here there is nothing to pull.

use super::Cluster;
use crate::event::{Effect, LinkId, Millis};
use crate::link::Link;
use bytes::Bytes;
use numax_crdt::Origin;
use numax_swim::MAX_MEMBERS;
use numax_wire::{Fleeting, MAX_LABEL, MAX_PAYLOAD, Message};
use std::collections::BTreeMap;

/// For how long a silent publisher is remembered, in milliseconds: far longer than a link holds a copy back.
const REMEMBER_MS: u64 = 60 * 60 * 1_000;

/// What a message takes of a link's queue beside its topic and payload.
const OVERHEAD: usize = 128;

/// Kinds of topics that are told apart on a full link.
const MAX_KINDS: usize = 1024;

/// What was published here and heard of others.
#[derive(Debug)]
pub(super) struct Publishers {
    own: Origin,
    published: u64,
    /// The last number of each, and when it came. Links keep their order, so a smaller one is a copy, or too late.
    heard: BTreeMap<Origin, (u64, Millis)>,
}

impl Publishers {
    pub(super) fn new(own: Origin) -> Self {
        Self { own, published: 0, heard: BTreeMap::new() }
    }

    pub(super) fn forget_silent(&mut self, now: Millis) {
        self.heard.retain(|_, (_, at)| now.since(*at) < REMEMBER_MS);
    }

    fn is_new(&mut self, message: &Fleeting, now: Millis) -> bool {
        let new = match self.heard.get(&message.publisher) {
            Some((last, _)) => *last < message.number,
            None => message.publisher != self.own && self.heard.len() < MAX_MEMBERS,
        };
        if new {
            self.heard.insert(message.publisher, (message.number, now));
        }
        new
    }
}

impl Cluster {
    pub(super) fn publish(&mut self, topic: String, payload: Bytes, fx: &mut Vec<Effect>) {
        if topic.len() > MAX_LABEL || payload.len() > MAX_PAYLOAD {
            return;
        }
        self.publishers.published += 1;
        let Publishers { own: publisher, published: number, .. } = self.publishers;
        let relay = !self.swim.is_linked_with_all();
        self.pass_on(&Fleeting { publisher, number, relay, topic, payload }, None, fx);
    }

    pub(super) fn fleeting(&mut self, link: LinkId, message: Fleeting, fx: &mut Vec<Effect>) {
        if !self.publishers.is_new(&message, self.now) {
            return;
        }
        if message.relay {
            self.pass_on(&message, Some(link), fx);
        }
        let Fleeting { publisher, topic, payload, .. } = message;
        fx.push(Effect::Deliver { node: publisher.node, topic, payload });
    }

    /// Fleeting messages are dropped where too many of their own kind wait, and sooner before an answer or between two pages. Otherwise only after the peer
    /// [lags](Cluster::lagging_peer), which slows a flood before anybody's messages are lost.
    fn pass_on(&mut self, message: &Fleeting, from: Option<LinkId>, fx: &mut Vec<Effect>) {
        for (&link, state) in &mut self.links {
            let has_it = Some(link) == from || state.peer == message.publisher.node;
            if state.ready() && !has_it && takes(state, message, self.config.backlog_bytes, self.now) {
                fx.push(Effect::Send { link, message: Message::Fleeting(message.clone()) });
            }
        }
    }
}

/// Counts a message for a link, if that has room. Beyond its limit each kind of topic has a little more: nothing slows a flood that is
/// only relayed here, and it must not push out the messages of other modules.
fn takes(link: &mut Link, message: &Fleeting, backlog_bytes: u64, now: Millis) -> bool {
    let limit = backlog_bytes / if link.serving.needs_the_link(now) { 16 } else { 2 };
    let bytes = (OVERHEAD + message.topic.len() + message.payload.len()) as u64;
    // Not by the backlog as last reported: a burst since then would fill the room of the other kinds too.
    let waiting = link.fleeting;
    if waiting <= limit {
        link.overflow.clear();
    } else if waiting > backlog_bytes / 4 * 3 || link.overflow.len() >= MAX_KINDS {
        return false;
    } else {
        let kind = message.topic.split('.').next().unwrap_or_default();
        let sent = link.overflow.entry((message.publisher.node, kind.to_owned())).or_default();
        if *sent >= backlog_bytes / 64 {
            return false;
        }
        *sent += bytes;
    }
    link.fleeting += bytes;
    true
}
