//! Receipts, and which peers count as copies.

use crate::node::{Node, batch, sent, vector};
use numax_cluster::{Config, CopyRequest, Effect, Event, LinkId};
use numax_crdt::{CopyCount, Read, Told};
use numax_wire::Message;

fn receipt(seq: u64, available: bool) -> Message {
    Message::Receipt { stored: vector(&[(1, seq)]), available }
}

fn request(seq: u64) -> Message {
    Message::WantReceipt { batches: vector(&[(1, seq)]), synced: false }
}

fn wait(seq: u64, nodes: usize) -> Event {
    wait_for(seq, CopyCount::Nodes(nodes))
}

fn copied(request: u64, copies: usize) -> Effect {
    Effect::Copied { request, copies }
}

fn wait_for(seq: u64, copies: CopyCount) -> Event {
    Event::AwaitCopies(vec![CopyRequest { id: seq, batches: vector(&[(1, seq)]), copies, timeout_ms: 1_000 }])
}

/// A node with two batches. Peer 2 is healthy, peer 3 is full, and peer 4 never responds.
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

/// A node with one batch, and one healthy peer on link 2.
fn pair() -> Node {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    node.step(Event::EnableCopies);
    node.frame(2, receipt(0, true));
    node.write(1, 5);
    node
}

#[test]
fn auto_waits_for_a_new_link_and_not_for_a_full_or_lost_peer() {
    let mut node = Node::new(1, Config::default());
    node.write(1, 5);
    assert_eq!(node.step(wait_for(1, CopyCount::Auto)), [copied(1, 1)]);

    node.step(Event::LinkUp { link: LinkId(2), peer: crate::node::origin(2).node, dialed: true });
    node.frame(2, Message::Hello(crate::node::hello(2)));
    assert!(!node.step(wait_for(1, CopyCount::Auto)).contains(&copied(1, 1)));
    assert_eq!(node.frame(2, receipt(1, true)), [copied(1, 2)]);

    node.write(1, 5);
    node.step(wait_for(2, CopyCount::Auto));
    assert_eq!(node.frame(2, receipt(1, false)), [copied(2, 1)]);

    node.frame(2, receipt(1, true));
    node.step(wait_for(2, CopyCount::Auto));
    node.step(Event::LinkDown { link: LinkId(2) });
    assert!(node.pass(200).contains(&copied(2, 1)));
}

#[test]
fn a_batch_is_pushed_once_and_its_receipt_is_requested_when_its_sync_begins() {
    let mut node = pair();
    assert_eq!(sent(&node.step(wait_for(2, CopyCount::Auto))), [(2, &request(1))]);
    let second = [batch(1, 2, 5)];
    let pushes =
        |effects: &[Effect]| sent(effects).iter().filter(|(_, it)| matches!(it, Message::Push(_))).count();
    let effects = node.step(Event::Syncing(second.to_vec()));
    assert_eq!(pushes(&effects), 1);
    assert!(sent(&effects).contains(&(2, &request(2))));
    assert_eq!(node.frame(2, receipt(2, true)), [copied(2, 2)]);
    assert_eq!(pushes(&node.apply(&second)), 0);
    assert_eq!(pushes(&node.step(Event::Syncing(second.to_vec()))), 0);
}

#[test]
fn a_slow_local_sync_does_not_use_up_the_time_of_the_peers() {
    let mut node = pair();
    node.step(wait_for(2, CopyCount::Auto));
    assert!(!node.pass(1_500).contains(&copied(2, 1)));
    node.write(1, 5);
    assert_eq!(node.frame(2, receipt(2, true)), [copied(2, 2)]);
}

#[test]
fn auto_skips_a_peer_from_its_missed_deadline_until_it_has_caught_up() {
    let mut node = pair();
    node.pass(70);
    node.step(wait_for(1, CopyCount::Auto));
    assert!(!node.pass(999).contains(&copied(1, 1)));
    node.write(1, 5);
    node.step(wait_for(2, CopyCount::Auto));
    let effects = node.pass(1);
    assert!(effects.contains(&copied(1, 1)) && effects.contains(&copied(2, 1)), "{effects:?}");

    // The peer still responds, so it counts for a number of nodes.
    node.frame(2, receipt(0, true));
    assert_eq!(node.core.available_copies(), 2);
    assert_eq!(node.step(wait_for(2, CopyCount::Auto)), [copied(2, 1)]);
    assert!(sent(&node.pass(1_200)).contains(&(2, &request(1))));

    node.frame(2, receipt(2, true));
    assert_eq!(node.core.available_auto_copies(), 2);
}

#[test]
fn auto_skips_a_peer_that_stays_behind_while_writes_go_on() {
    let mut node = pair();
    node.step(wait_for(1, CopyCount::Auto));
    for seq in 1..4 {
        node.pass(1_500);
        node.write(1, 5);
        assert_eq!(sent(&node.frame(2, receipt(seq, true))), [(2, &request(seq + 1))]);
        assert_eq!(node.core.available_auto_copies(), 1);
    }
    node.pass(500);
    node.write(1, 5);
    node.frame(2, receipt(4, true));
    assert_eq!(node.core.available_auto_copies(), 2);
}
