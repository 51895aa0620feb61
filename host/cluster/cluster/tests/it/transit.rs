//! Frames that take long on a slow link.

use crate::node::{Node, after, batch, origin, pulled, sent, vector};
use crate::pushes::pushed_to;
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_wire::{Answer, Class, End, Message};

const LARGE: usize = 900_000;

/// A node with links to the nodes 1, 2 and 3, except itself. Each link has the number of its peer.
fn linked(own: u8) -> Node {
    let mut node = Node::new(own, Config::default());
    for peer in (1..=3).filter(|peer| *peer != own) {
        node.ready(peer.into(), peer, &[]);
    }
    node
}

fn announcement(seq: u64, others: &[u8]) -> Message {
    let others = others.iter().map(|node| origin(*node).node).collect();
    Message::Pushing { last: batch(1, seq, 0).0, others }
}

fn take_push(node: &mut Node, link: u64, batch: bytes::Bytes) -> Vec<Effect> {
    let [ingest] = node.frame(link, Message::Push(vec![batch])).try_into().unwrap();
    node.carry_out(ingest).unwrap()
}

/// Whether the node pulls anything while parts of a frame arrive from node 1 for so many rounds of a second.
fn pulls_while_receiving(node: &mut Node, class: Class, rounds: u64) -> bool {
    (0..rounds).any(|_| {
        let mut effects = node.step(Event::Receiving { link: LinkId(1), class });
        effects.extend(node.round());
        pulled(&effects).is_some()
    })
}

#[test]
fn large_pushes_are_announced_and_many_small_ones_too() {
    let mut node = linked(1);
    let mut announced = |seq, size| {
        node.aside.clear();
        node.apply(&[batch(1, seq, size)]);
        sent(&node.aside).into_iter().find(|(link, _)| *link == 2).map(|(_, message)| message.clone())
    };
    assert_eq!(announced(1, LARGE), Some(announcement(1, &[3])));
    assert_eq!(announced(2, 10_000), None);
    assert_eq!(announced(3, 10_000), Some(announcement(3, &[])));
}

#[test]
fn a_push_that_is_arriving_is_pulled_from_nobody() {
    for has_parent in [false, true] {
        let mut node = linked(2);
        if has_parent {
            take_push(&mut node, 1, batch(1, 1, 5).1);
        }
        let seq = 1 + u64::from(has_parent);
        node.frame(1, announcement(seq, &[3]));
        for link in [1, 3] {
            assert_eq!(node.frame(link, Message::Vector(vector(&[(1, seq)]))), []);
        }
        assert!(!pulls_while_receiving(&mut node, Class::Ops, 60));
        let [ingest] = node.frame(1, Message::Push(vec![batch(1, seq, LARGE).1])).try_into().unwrap();
        assert_eq!(pulled(&node.pass(1_000)), None, "the datastore is taking it");
        assert_eq!(pulled(&node.carry_out(ingest).unwrap()), None);
    }
}

#[test]
fn a_batch_that_waits_for_an_arriving_push_is_not_pulled_again() {
    let mut node = linked(2);
    node.frame(1, announcement(1, &[3]));
    let later = after(vec![batch(1, 1, 0).0], 3, 1, 5);
    assert_eq!(pulled(&take_push(&mut node, 3, later.1)), None);
    node.frame(3, Message::Vector(vector(&[(1, 1), (3, 1)])));
    assert!(!pulls_while_receiving(&mut node, Class::Ops, 20));
}

#[test]
fn an_announced_batch_is_pulled_if_its_push_is_lost() {
    let waiting = || {
        let mut node = linked(2);
        node.frame(1, announcement(2, &[]));
        node.frame(3, Message::Vector(vector(&[(1, 2)])));
        node
    };
    assert!(pulled(&waiting().pass(11_000)).is_some(), "nothing arrives");
    assert!(pulled(&waiting().step(Event::LinkDown { link: LinkId(1) })).is_some(), "the link ends");
    assert!(pulled(&take_push(&mut waiting(), 1, batch(1, 2, 5).1)).is_some(), "a later batch arrives");
}

#[test]
fn a_large_batch_is_not_passed_on_to_a_node_that_gets_it_from_its_sender() {
    for (others, passed_to) in [(&[3][..], vec![]), (&[], vec![3])] {
        let mut node = linked(2);
        node.frame(1, announcement(1, others));
        assert_eq!(pushed_to(&take_push(&mut node, 1, batch(1, 1, LARGE).1)), passed_to);
        assert_eq!(pushed_to(&take_push(&mut node, 1, batch(1, 2, 5).1)), [3]);
    }
}

#[test]
fn a_page_that_is_arriving_is_asked_of_no_other_peer() {
    let mut node = linked(2);
    let (_, id, _) = pulled(&node.frame(1, Message::Vector(vector(&[(1, 1)])))).unwrap();
    node.frame(3, Message::Vector(vector(&[(1, 1)])));
    let answer = Answer::Batches { batches: vec![batch(1, 1, LARGE).1], end: End::Done }.encode();
    for piece in 0..20 {
        node.frame(1, Answer::piece(id, &answer, piece * 1_000, 1_000));
        assert_eq!(pulled(&node.round()), None);
    }
    assert!(!pulls_while_receiving(&mut node, Class::Bulk, 40));
    assert_eq!((0..7).find_map(|_| pulled(&node.round())).unwrap().0, 3);
}

#[test]
fn the_sender_of_a_long_frame_gets_signs_of_life() {
    let mut node = linked(2);
    node.aside.clear();
    for _ in 0..8 {
        node.step(Event::Receiving { link: LinkId(1), class: Class::Ops });
        node.pass(250);
    }
    let pong = Message::Members(numax_swim::Message::Pong(0));
    assert_eq!(sent(&node.aside).into_iter().filter(|sent| *sent == (1, &pong)).count(), 4);
}
