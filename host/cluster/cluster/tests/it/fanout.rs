//! Congestion lowers the fanout.

use crate::node::{Node, origin, sent};
use crate::pushes::pushed_to;
use numax_cluster::{Config, Event, LinkId};
use numax_swim::Message::{Ping, Pong};
use numax_wire::Message;

/// More bytes than the default `congestion_bytes`.
const LARGE: usize = 40_000;
const PEERS: [u64; 8] = [2, 3, 4, 5, 6, 7, 8, 9];
/// A node that is no peer.
const WRITER: u8 = 20;

/// Node 1 with eight peers. Under congestion it tries three of them.
fn linked(fanout: usize) -> Node {
    let mut node = Node::new(1, Config { fanout: Some(fanout), congested_fanout: 3, ..Config::default() });
    (2..10).for_each(|peer| drop(node.ready(peer.into(), peer, &[])));
    node
}

fn fill_queues(node: &mut Node, bytes: usize) {
    node.step(Event::Backlog(PEERS.map(|link| (LinkId(link), bytes as u64)).into()));
}

/// Applies the next batch of `writer`, and returns the links on which it is pushed.
fn push(node: &mut Node, writer: u8) -> Vec<u64> {
    pushed_to(&node.write(writer, 5))
}

#[test]
fn deep_queues_lower_the_fanout_but_not_for_grafts_or_own_batches() {
    let mut node = linked(8);
    fill_queues(&mut node, LARGE);
    assert_eq!((push(&mut node, WRITER).len(), node.core.totals().children_shed), (3, 5));
    assert_eq!(push(&mut node, 1), PEERS);
    for link in PEERS {
        node.frame(link, Message::Graft(vec![origin(WRITER).node]));
    }
    assert_eq!(push(&mut node, WRITER), PEERS);
    fill_queues(&mut node, 0);
    assert_eq!(push(&mut node, WRITER + 1), PEERS);
}

#[test]
fn under_congestion_served_children_stay_and_pruned_ones_are_not_replaced() {
    for (queued, expected) in [(0, 5), (LARGE, 4)] {
        let mut node = linked(5);
        let first = push(&mut node, WRITER);
        fill_queues(&mut node, queued);
        node.frame(first[0], Message::Prune(vec![origin(WRITER).node]));
        let second = push(&mut node, WRITER);
        assert!(
            second.len() == expected && first[1..].iter().all(|link| second.contains(link)),
            "{second:?}"
        );
    }
}

#[test]
fn long_round_trips_lower_the_fanout_while_links_are_busy() {
    for (round_trip_ms, expected) in [(50, 8), (400, 3)] {
        let mut node = linked(8);
        node.aside.clear();
        node.write(1, LARGE);
        let probes = std::mem::take(&mut node.aside);
        node.now = node.now.plus(round_trip_ms);
        for (link, message) in sent(&probes) {
            if let Message::Members(Ping(id)) = message {
                node.frame(link, Message::Members(Pong(*id)));
            }
        }
        assert_eq!(push(&mut node, WRITER).len(), expected);
        (0..2).for_each(|_| drop(node.round()));
        assert_eq!(push(&mut node, WRITER + 1), PEERS);
    }
}
