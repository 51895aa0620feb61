//! Messages that are never stored.

use crate::node::{Node, origin, sent};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_swim::{Claim, Life, Says};
use numax_wire::{Fleeting, Message};

/// A node with links 2, 3 and 4 that knows of these members.
fn among(own: u8, members: &[u8]) -> Node {
    let mut node = Node::new(own, Config::default());
    (2..5).for_each(|peer| drop(node.ready(peer.into(), peer, &[])));
    let alive = |member: &u8| Claim {
        node: origin(*member).node,
        life: Life::default(),
        says: Says::Alive(Default::default()),
    };
    node.frame(2, Message::Members(numax_swim::Message::Claims(members.iter().map(alive).collect())));
    node
}

fn publish(node: &mut Node) -> Message {
    let effects = node.step(Event::Publish { topic: "a.b".into(), payload: "x".into() });
    assert_eq!(sent(&effects).len(), 3);
    sent(&effects)[0].1.clone()
}

fn delivery() -> Effect {
    Effect::Deliver { node: origin(1).node, topic: "a.b".into(), payload: "x".into() }
}

#[test]
fn who_reaches_everybody_needs_no_relay() {
    let message = publish(&mut among(1, &[2, 3, 4]));
    assert_eq!(among(5, &[]).frame(2, message), [delivery()]);
}

#[test]
fn a_message_is_delivered_and_passed_on_once_and_not_into_a_full_link() {
    let (mut publisher, mut relay) = (among(1, &[2, 3, 4, 5]), among(5, &[]));
    let message = publish(&mut publisher);
    assert!(matches!(message, Message::Fleeting(Fleeting { relay: true, .. })));
    // Messages wait for one link, and batches for the other.
    for kind in 0..120 {
        relay.step(Event::Publish { topic: format!("flood{kind}"), payload: vec![0; 60_000].into() });
    }
    relay.step(Event::Backlog(vec![(LinkId(3), 0), (LinkId(4), 7 << 20)]));
    relay.step(Event::Backlog(vec![(LinkId(3), 9 << 20)]));
    let passed = Effect::Send { link: LinkId(3), message: message.clone() };
    assert_eq!(relay.frame(2, message.clone()), [passed, delivery()]);
    assert_eq!(relay.frame(3, message.clone()), []);
    assert_eq!(publisher.frame(3, message), []);
    assert!(relay.frame(3, publish(&mut publisher)).contains(&delivery()));
}

#[test]
fn a_flood_leaves_room_for_the_messages_of_others() {
    let mut node = among(1, &[2, 3, 4]);
    node.step(Event::Backlog(vec![(LinkId(2), 100 << 20)]));
    let mut copies = |topic: &str| {
        node.step(Event::Backlog(vec![(LinkId(3), 0), (LinkId(4), 0)]));
        sent(&node.step(Event::Publish { topic: topic.into(), payload: vec![0; 60_000].into() })).len()
    };
    assert!((0..100).any(|n| copies(&format!("flood.{n}")) == 2));
    assert_eq!(["flood.on", "chat.room"].map(copies), [2, 3]);
    // They have left, and only batches wait.
    node.step(Event::BulkBacklog(vec![(LinkId(2), 0)]));
    assert_eq!(sent(&node.step(Event::Publish { topic: "flood".into(), payload: "x".into() })).len(), 3);
}

#[test]
fn a_burst_between_two_reports_of_the_backlog_leaves_that_room_too() {
    let mut node = among(1, &[2, 3, 4]);
    let mut waiting = 0;
    for _ in 0..120 {
        let effects = node.step(Event::Publish { topic: "flood".into(), payload: vec![0; 60_000].into() });
        waiting += 60_000 * u64::from(!sent(&effects).is_empty());
    }
    node.step(Event::Backlog(vec![(LinkId(2), waiting)]));
    assert_eq!(sent(&node.step(Event::Publish { topic: "chat".into(), payload: "x".into() })).len(), 3);
}

#[test]
fn little_of_a_flood_gets_before_the_next_page_of_a_peer_that_catches_up() {
    let mut node = among(1, &[2, 3, 4]);
    node.frame(2, Message::PullState { id: 1, from: "k".into(), vectors: None, abridged: false });
    let mut copies = |topic: &str| {
        sent(&node.step(Event::Publish { topic: topic.into(), payload: vec![0; 60_000].into() })).len()
    };
    assert!((0..20).any(|_| copies("flood") == 2));
    assert_eq!(copies("chat"), 3);
}
