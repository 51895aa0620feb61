//! A node that restarts with data.

use crate::node::{Node, batch, vector};
use numax_cluster::{Config, Effect, Event, LinkId, Millis, Report};
use numax_wire::Message;

fn restarted() -> Node {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(2, 1, 5)]);
    node.step(Event::TrackCatchUp);
    node
}

/// Lets rounds pass until the wait ends, and says whether it timed out.
fn wait(node: &mut Node) -> bool {
    let mut effects = Vec::new();
    while node.core.is_catching_up() {
        assert!(node.now < Millis(60_000));
        effects = node.round();
    }
    effects.contains(&Effect::Report(Report::CatchUpTimedOut))
}

#[test]
fn it_waits_for_what_each_peer_had_first_and_not_for_later_writes() {
    let mut node = restarted();
    node.ready(2, 2, &[(2, 2)]);
    node.ready(3, 3, &[(3, 1)]);
    node.frame(2, Message::Vector(vector(&[(2, 900)])));
    node.apply(&[batch(2, 2, 5)]);
    node.round();
    assert!(node.core.is_catching_up());
    node.apply(&[batch(3, 1, 5)]);
    node.round();
    assert!(!node.core.is_catching_up());
}

#[test]
fn a_node_that_lacks_nothing_does_not_wait() {
    let mut node = restarted();
    node.ready(2, 2, &[(2, 1)]);
    assert!(!node.core.is_catching_up());
}

#[test]
fn the_wait_ends_without_peers_and_with_one_that_sends_nothing() {
    let mut alone = restarted();
    assert!(!wait(&mut alone) && (Millis(5_000)..Millis(6_300)).contains(&alone.now));

    let mut abandoned = restarted();
    abandoned.ready(2, 2, &[(2, 2)]);
    abandoned.step(Event::LinkDown { link: LinkId(2) });
    assert!(!wait(&mut abandoned) && abandoned.now >= Millis(5_000));

    let mut stalled = restarted();
    stalled.ready(2, 2, &[(2, 2)]);
    assert!(wait(&mut stalled) && (Millis(30_000)..Millis(31_300)).contains(&stalled.now));
}
