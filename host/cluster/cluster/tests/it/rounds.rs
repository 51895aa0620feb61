//! Anti-entropy: digests and vectors.

use crate::node::{Node, batch, origin, pulled, sent, vector};
use numax_cluster::{Config, Effect, digest};
use numax_crdt::{Origin, VersionVector};
use numax_wire::Message;

#[test]
fn a_round_a_second_with_jitter_and_with_everybody_in_time() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    node.ready(3, 3, &[]);
    let mut seen = std::collections::BTreeSet::new();
    let mut gaps = std::collections::BTreeSet::new();
    for _ in 0..40 {
        let before = node.now;
        let effects = node.round();
        gaps.insert(node.now.0 - before.0);
        let [(link, Message::Digest(_))] = sent(&effects)[..] else { panic!("{effects:?}") };
        seen.insert(link);
    }
    assert_eq!(seen.len(), 2);
    assert!(gaps.len() > 10 && gaps.iter().all(|gap| (800..=1200).contains(gap)), "{gaps:?}");
}

#[test]
fn a_pause_leaves_rounds_without_a_digest() {
    let mut node = Node::new(1, Config { digest_pause_ms: 4_000, ..Config::default() });
    node.ready(2, 2, &[]);
    let mut times = Vec::new();
    for _ in 0..30 {
        let effects = node.round();
        times.extend(
            sent(&effects).iter().filter(|it| matches!(it.1, Message::Digest(_))).map(|_| node.now.0),
        );
    }
    assert!(times.len() > 4, "{times:?}");
    assert!(times.windows(2).all(|pair| (4_000..=5_200).contains(&(pair[1] - pair[0]))), "{times:?}");
}

#[test]
fn equal_digests_are_silence_and_different_ones_a_vector() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5)]);
    node.ready(2, 2, &[]);
    assert_eq!(node.frame(2, Message::Digest(digest(&vector(&[(1, 1)])))), []);
    node.pass(2_000);
    let effects = node.frame(2, Message::Digest(vec![7]));
    assert_eq!(sent(&effects), [(2, &Message::Vector(vector(&[(1, 1)])))]);
}

#[test]
fn of_many_origins_only_those_are_told_that_may_differ() {
    let openings =
        |count| -> VersionVector { (0..count).map(|start| (Origin { start, ..origin(7) }, 3)).collect() };
    let mut node = Node::new(1, Config::default());
    let entries = openings(10_000);
    let all =
        entries.iter().map(|(origin, seq)| (numax_crdt::Dot { origin: *origin, seq }, bytes::Bytes::new()));
    node.step(numax_cluster::Event::Applied(all.collect()));
    node.ready(2, 2, &[]);
    let mut theirs = openings(10_000);
    theirs.set_max(Origin { start: 77, ..origin(7) }, 4);
    node.aside.clear();
    node.frame(2, Message::Digest(digest(&theirs)));
    let [(2, Message::News(told))] = &sent(&node.aside)[..] else { panic!("{:?}", node.aside) };
    assert!(told.aliased.len() + told.others.len() < 100 && told.aliased.contains(&(77, 3)));
    // The request names nothing but what is lacking.
    let news = [(Origin { start: 77, ..origin(7) }, 4)].into_iter().collect();
    let effects = node.frame(2, Message::Vector(news));
    assert_eq!(
        pulled(&effects).unwrap().2,
        Some([(Origin { start: 77, ..origin(7) }, 4)].into_iter().collect())
    );
}

#[test]
fn who_lacks_something_asks_for_it_and_who_has_more_is_silent() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5)]);
    node.ready(2, 2, &[(1, 1)]);
    let effects = node.frame(2, Message::Vector(vector(&[(1, 1), (2, 3)])));
    assert_eq!(pulled(&effects).map(|(link, _, from)| (link, from)), Some((2, Some(vector(&[(2, 1)])))));
    node.ready(3, 3, &[(1, 1)]);
    assert_eq!(node.frame(3, Message::Vector(vector(&[]))), []);
}

#[test]
fn what_was_missed_or_taken_back_is_made_good_with_the_next_round() {
    let mut node = Node::new(1, Config::default());
    node.apply(&[batch(1, 1, 5), batch(1, 2, 5)]);
    node.ready(2, 2, &[]);
    node.vector = vector(&[(1, 1), (3, 1)]);
    let effects = node.round();
    let [Effect::Send { message, .. }] = &effects[..] else { panic!("{effects:?}") };
    assert_eq!(*message, Message::Digest(digest(&vector(&[(1, 1), (3, 1)]))));
}

#[test]
fn an_idle_node_sends_one_digest_however_many_origins_it_has() {
    let mut node = Node::new(1, Config::default());
    node.vector = (0..5_000).map(|start| (Origin { start, ..origin(3) }, 1)).collect();
    node.ready(2, 2, &[]);
    let effects = node.round();
    assert!(matches!(sent(&effects)[..], [(2, Message::Digest(parts))] if parts.len() == 1));
}
