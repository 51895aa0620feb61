//! What a stopping node knows about its own batches.

use crate::node::{Node, batch, sent, vector};
use bytes::Bytes;
use numax_cluster::{Config, Event, Handover, LinkId, digest};
use numax_wire::Message;

/// Whether the batches are confirmed, and whether a peer lags.
fn handover(node: &Node) -> (bool, bool) {
    let Handover { is_confirmed, has_lagging_peer } = node.core.handover(&vector(&[]));
    (is_confirmed, has_lagging_peer)
}

#[test]
fn one_peer_confirms_the_batches_even_after_it_has_left() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(4, 1, 5)]);
    assert_eq!(handover(&node), (true, false), "the node has written nothing");
    node.apply(&[batch(1, 1, 5)]);
    assert_eq!(handover(&node), (false, false));
    node.ready(2, 2, &[]);
    node.ready(3, 3, &[]);
    assert_eq!(handover(&node), (false, true));
    node.frame(2, Message::Vector(vector(&[(1, 1)])));
    assert_eq!(handover(&node), (true, true));
    node.step(Event::LinkDown { link: LinkId(2) });
    node.step(Event::LinkDown { link: LinkId(3) });
    assert_eq!(handover(&node), (true, false));
    assert!(!node.core.handover(&vector(&[(1, 2)])).is_confirmed);
}

#[test]
fn a_peer_is_asked_for_its_vector_and_learns_that_its_own_batches_are_here() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5), batch(2, 1, 5), batch(4, 1, 5)]);
    node.ready(2, 2, &[(2, 1)]);
    assert_eq!(node.step(Event::HandOver), [], "the peer has not had the whole vector");
    node.frame(2, Message::Digest(digest(&vector(&[(2, 1)]))));
    assert_eq!(
        sent(&node.step(Event::HandOver)),
        [(2, &Message::Vector(vector(&[(1, 1), (2, 1)]))), (2, &Message::WantVector(vector(&[(1, 1)])))]
    );
}

#[test]
fn a_peer_in_a_state_transfer_confirms_nothing() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5)]);
    node.ready(2, 2, &[]);
    node.frame(2, Message::PullState { id: 1, from: Bytes::new(), vectors: None, abridged: false });
    node.frame(2, Message::Vector(vector(&[(1, 1)])));
    node.frame(2, Message::Receipt { stored: vector(&[]), available: false });
    assert_eq!(handover(&node), (false, true));
    node.frame(2, Message::Receipt { stored: vector(&[]), available: true });
    assert_eq!(handover(&node), (true, false));
}
