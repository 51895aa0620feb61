//! Receipts, and which peers count as copies.

use crate::node::{Node, batch, sent, vector};
use numax_cluster::{Config, CopyRequest, Effect, Event};
use numax_crdt::{Read, Told};
use numax_wire::Message;

fn receipt(seq: u64, available: bool) -> Message {
    Message::Receipt { stored: vector(&[(1, seq)]), available }
}

fn request(seq: u64) -> Message {
    Message::WantReceipt { batches: vector(&[(1, seq)]), synced: false }
}

fn wait(seq: u64, copies: usize) -> Event {
    Event::AwaitCopies(vec![CopyRequest { id: seq, batches: vector(&[(1, seq)]), copies, timeout_ms: 1_000 }])
}

/// A node with two batches. Peer 2 is healthy, peer 3 is full, and peer 4 runs an older release.
fn writer() -> Node {
    let mut node = Node::new(1, Config::default());
    for peer in 2..=4 {
        node.ready(peer.into(), peer, &[]);
    }
    let mut effects = node.apply(&[batch(1, 1, 5), batch(1, 2, 5)]);
    effects.extend(node.round());
    assert!(!sent(&effects).iter().any(|(_, message)| matches!(message, Message::WantReceipt { .. })));
    node.step(Event::EnableCopies);
    node.frame(2, receipt(0, true));
    node.frame(3, receipt(0, false));
    node
}

#[test]
fn one_request_serves_a_group_and_a_receipt_ends_only_the_waits_it_covers() {
    let mut node = writer();
    assert_eq!(sent(&node.step(wait(1, 2))), [(2, &request(2))]);
    assert_eq!(node.step(wait(2, 2)), []);
    for seq in [1, 2] {
        assert_eq!(node.frame(2, receipt(seq, true)), [Effect::Copied { request: seq, copies: 2 }]);
    }
}

#[test]
fn full_older_and_silent_peers_do_not_count() {
    let mut node = writer();
    assert_eq!(node.core.available_copies(), 2);
    node.step(wait(2, 3));
    for _ in 0..2 {
        assert_eq!(node.frame(2, receipt(2, true)), []);
    }
    let effects = node.pass(4_500);
    assert!(sent(&effects).contains(&(3, &request(2))), "an overdue request goes to all peers");
    assert!(effects.contains(&Effect::Copied { request: 2, copies: 2 }));
    assert_eq!(node.core.available_copies(), 1);
}

#[test]
fn a_receipt_says_only_what_the_datastore_reports() {
    for (stored, expected) in [(Some(vector(&[(1, 1)])), receipt(1, true)), (None, receipt(0, false))] {
        let mut node = Node::new(2, Config::default());
        node.ready(1, 1, &[]);
        assert_eq!(node.frame(1, request(2)), []);
        let effects = node.apply(&[batch(1, 1, 5), batch(1, 2, 5)]);
        let [Effect::Read { request, read: Read::Stored { .. } }] = effects[..] else {
            panic!("{effects:?}")
        };
        assert_eq!(sent(&node.told(request, Told::Stored(stored))), [(1, &expected)]);
    }
}
