//! The lag of peers.

use crate::node::{Node, batch, sent, vector};
use numax_cluster::{Config, Event, Lag};
use numax_wire::Message;

fn lag_after_a_second(node: &mut Node) -> Lag {
    node.now = node.now.plus(1_000);
    node.step(Event::MeasureLag);
    node.core.lags().next().unwrap().1
}

#[test]
fn lag_is_the_age_of_the_oldest_unconfirmed_batch() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    for seq in 1..=200 {
        node.apply(&[batch(1, seq, 5)]);
        assert_eq!(lag_after_a_second(&mut node), Lag { ms: (seq - 1) * 1_000, batches: seq - 1 });
    }
    node.frame(2, Message::Vector(vector(&[(1, 199)])));
    assert_eq!(lag_after_a_second(&mut node), Lag { ms: 1_000, batches: 1 });
    node.frame(2, Message::Vector(vector(&[(1, 200)])));
    assert_eq!(lag_after_a_second(&mut node), Lag::default());
}

#[test]
fn a_peer_is_asked_only_about_what_it_has_not_confirmed() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5), batch(4, 1, 5)]);
    node.ready(2, 2, &[(4, 1)]);
    node.ready(3, 3, &[(1, 1), (4, 1)]);
    assert_eq!(sent(&node.step(Event::MeasureLag)), [(2, &Message::WantVector(vector(&[(1, 1)])))]);
    let response = node.frame(3, Message::WantVector(vector(&[(4, 7), (5, 1)])));
    assert_eq!(sent(&response), [(3, &Message::Vector(vector(&[(4, 1)])))]);
}
