//! A node that begins empty among peers.

use crate::node::{Node, batch, page, pulled, vector};
use numax_cluster::{Config, Effect, Event, LinkId, Millis, digest};
use numax_wire::{End, Message};

fn new() -> Node {
    let mut node = Node::new(1, Config::default());
    let effects = node.step(Event::Start { vector: vector(&[]), transfer: None, has_peers: true });
    assert_eq!(effects, []);
    node
}

#[test]
fn it_has_caught_up_when_it_has_what_its_first_peer_had() {
    let mut node = new();
    let (_, id, _) = pulled(&node.ready(2, 2, &[(2, 2)])).unwrap();
    node.ready(3, 3, &[(3, 500)]);
    let [ingest] = node.frame(2, page(id, vec![batch(2, 1, 5).1], End::More)).try_into().unwrap();
    let effects = node.carry_out(ingest).unwrap();
    assert!(!effects.contains(&Effect::CaughtUp));
    let (_, id, _) = pulled(&effects).unwrap();
    let [ingest] = node.frame(2, page(id, vec![batch(2, 2, 5).1], End::Done)).try_into().unwrap();
    assert!(node.carry_out(ingest).unwrap().contains(&Effect::CaughtUp));
}

#[test]
fn it_has_caught_up_with_others_that_are_empty_and_when_there_is_nobody() {
    let mut node = new();
    node.step(Event::LinkUp { link: LinkId(2), peer: crate::node::origin(2).node, dialed: true });
    node.frame(2, Message::Hello(crate::node::hello(2)));
    assert_eq!(node.frame(2, Message::Digest(digest(&vector(&[])))), []);
    assert!((0..3).any(|_| node.round().contains(&Effect::CaughtUp)));

    let mut node = new();
    assert_eq!(node.next_effects(), [Effect::CaughtUp]);
    assert!((Millis(10_000)..Millis(11_200)).contains(&node.now));
    assert_eq!(node.round(), []);

    // The first peer may take what only it had with it.
    let mut node = new();
    node.ready(2, 2, &[(2, 2)]);
    while node.now < Millis(20_000) {
        assert!(!node.round().contains(&Effect::CaughtUp));
    }
    node.step(Event::LinkDown { link: LinkId(2) });
    let mut effects = vec![];
    while effects.is_empty() {
        effects = node.round();
    }
    assert!(effects == [Effect::CaughtUp] && node.now >= Millis(29_000));
}

#[test]
fn two_new_nodes_that_meet_first_still_wait_for_the_data_of_an_old_one() {
    let mut node = new();
    let mut effects = node.ready(2, 2, &[]);
    effects.extend(node.ready(3, 3, &[(3, 5)]));
    effects.extend((0..15).flat_map(|_| node.round()));
    assert!(!effects.contains(&Effect::CaughtUp));
}
