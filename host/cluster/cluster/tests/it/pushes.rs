//! New batches, out and in.

use crate::node::{Node, after, batch, closed, origin, page, pulled, sent, vector};
use numax_cluster::{Config, Effect, Event, LinkId, Report};
use numax_crdt::{Ask, Dot, Ingested, NodeId, Origin, Told};
use numax_wire::{End, Message, WireError};

pub fn pushed_to(effects: &[Effect]) -> Vec<u64> {
    let mut links: Vec<u64> = sent(effects)
        .into_iter()
        .filter(|(_, message)| matches!(message, Message::Push(_)))
        .map(|(link, _)| link)
        .collect();
    links.sort_unstable();
    links
}

#[test]
fn a_new_batch_goes_to_all_of_few_peers_and_to_k_of_many() {
    let mut node = Node::new(1, Config::default());
    for peer in 2..5 {
        node.ready(u64::from(peer), peer, &[]);
    }
    assert_eq!(pushed_to(&node.apply(&[batch(1, 1, 5)])), [2, 3, 4]);
    for peer in 5..33 {
        node.ready(u64::from(peer), peer, &[]);
    }
    assert_eq!(pushed_to(&node.apply(&[batch(1, 2, 5)])).len(), 6, "ceil(log2 32) + 1");

    let mut node = Node::new(1, Config { fanout: Some(2), ..Config::default() });
    (2..9).for_each(|peer| drop(node.ready(peer.into(), peer, &[])));
    assert_eq!(pushed_to(&node.apply(&[batch(1, 1, 5)])).len(), 2);
}

#[test]
fn nobody_gets_what_he_is_known_to_have() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]); // wrote it
    node.ready(3, 3, &[(2, 1)]); // said so
    node.ready(4, 4, &[]); // sent it to us
    node.ready(5, 5, &[]);
    let one = batch(2, 1, 5);
    let [ingest] = node.frame(4, Message::Push(vec![one.1.clone()])).try_into().unwrap();
    assert_eq!(pushed_to(&node.carry_out(ingest).unwrap()), [5]);
    // The second time it is no news, so it goes no further.
    let [ingest] = node.frame(5, Message::Push(vec![one.1])).try_into().unwrap();
    assert_eq!(node.carry_out(ingest).unwrap(), []);
}

#[test]
fn nothing_is_pushed_to_a_peer_that_has_not_told_its_vector() {
    let mut node = Node::new(1, Config::default());
    node.step(Event::LinkUp { link: LinkId(2), peer: origin(2).node, dialed: true });
    node.frame(2, Message::Hello(crate::node::hello(2)));
    assert!(pushed_to(&node.apply(&[batch(1, 1, 5)])).is_empty());
    node.frame(2, Message::Vector(vector(&[])));
    assert_eq!(pushed_to(&node.apply(&[batch(1, 2, 5)])), [2]);
}

#[test]
fn a_peer_that_found_our_digest_equal_and_said_nothing_gets_pushes() {
    let mut node = Node::new(1, Config::default());
    node.step(Event::LinkUp { link: LinkId(2), peer: origin(2).node, dialed: true });
    node.frame(2, Message::Hello(crate::node::hello(2)));
    node.apply(&[batch(1, 1, 5)]);
    node.frame(2, Message::Digest(numax_cluster::digest(&vector(&[]))));
    assert_eq!(pushed_to(&node.apply(&[batch(1, 2, 5)])), [2]);
}

#[test]
fn a_long_queue_drops_pushes_in_both_directions() {
    let config = Config { backlog_bytes: 100, ingest_bytes: 1_000, ..Config::default() };
    let mut node = Node::new(1, config);
    node.ready(2, 2, &[]);
    let dropped = || Effect::Report(Report::PushDropped { peer: NodeId([2; 32]), batches: 1 });
    node.step(Event::Backlog(vec![(LinkId(2), 101)]));
    let effects = node.apply(&[batch(1, 1, 5)]);
    assert_eq!(effects, [dropped()]);
    node.step(Event::Backlog(vec![(LinkId(2), 99)]));
    assert_eq!(node.apply(&[batch(1, 2, 5)]), [dropped()], "the line is left to what fills the gap");
    node.step(Event::Backlog(vec![(LinkId(2), 0)]));
    assert!(node.core.lagging_peer().is_some(), "what is dropped fills no link");
    assert_eq!(pushed_to(&node.apply(&[batch(1, 3, 5)])), [2]);

    // One may always be under way, however large; a second one waits for the first.
    let [ingest] = node.frame(2, Message::Push(vec![batch(2, 1, 2_000).1])).try_into().unwrap();
    let full = node.frame(2, Message::Push(vec![batch(2, 2, 5).1]));
    assert_eq!(full, [dropped()]);
    node.carry_out(ingest).unwrap();
    assert!(matches!(
        node.frame(2, Message::Push(vec![batch(2, 2, 5).1]))[..],
        [Effect::Ask { ask: Ask::Ingest(_), .. }]
    ));
}

#[test]
fn large_pushes_are_split() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    let batches: Vec<_> = (1..=5).map(|seq| batch(1, seq, 400_000)).collect();
    let effects = node.apply(&batches);
    let sizes: Vec<usize> = sent(&effects)
        .iter()
        .map(|(_, message)| match message {
            Message::Push(batches) => batches.len(),
            other => panic!("{other:?}"),
        })
        .collect();
    assert_eq!(sizes, [2, 2, 1]);
}

#[test]
fn bad_batches_end_the_link() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    let effects = node.frame(2, Message::Push(vec!["garbage".into()]));
    assert!(matches!(closed(&effects), Some(WireError::Malformed { .. })));

    node.ready(3, 3, &[]);
    let effects = node.frame(3, Message::Push(vec![batch(3, 1, 5).1]));
    let [Effect::Ask { request, .. }] = effects[..] else { panic!("{effects:?}") };
    let done = Ingested { malformed: 1, ..Ingested::default() };
    let effects = node.told(request, Told::Ingested(done));
    assert!(matches!(closed(&effects), Some(WireError::OpRejected { .. })));
}

#[test]
fn a_replica_that_cannot_take_batches_does_not_end_the_link() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    let effects = node.frame(2, Message::Push(vec![batch(2, 1, 5).1]));
    let [Effect::Ask { request, .. }] = effects[..] else { panic!("{effects:?}") };
    let effects = node.failed(request, "disk full");
    assert!(matches!(effects[..], [Effect::Report(Report::IngestFailed { .. })]), "{effects:?}");
    assert_eq!(node.core.peers().len(), 1);
}

#[test]
fn what_a_batch_waits_for_and_no_link_will_push_is_asked_of_its_sender_at_once() {
    let mut node = Node::new(1, Config::default());
    for peer in 2..9 {
        node.ready(peer.into(), peer, &[]);
    }
    let heads = vec![batch(3, 4, 5).0, batch(4, 1, 5).0];
    node.apply(&[batch(4, 1, 5)]);
    let [ingest] = node.frame(5, Message::Push(vec![after(heads, 2, 1, 5).1])).try_into().unwrap();
    let (link, id, from) = pulled(&node.carry_out(ingest).unwrap()).unwrap();
    assert_eq!((link, from), (5, Some(vector(&[(3, 1)]))));
    // It does not have it after all: then the next round helps.
    assert_eq!(node.frame(5, page(id, vec![], End::Done)), []);
    // So it is with what found no room.
    let effects = node.frame(6, Message::Push(vec![after(vec![batch(6, 3, 5).0], 7, 1, 5).1]));
    let [Effect::Ask { request, .. }] = effects[..] else { panic!("{effects:?}") };
    let done = Ingested { rejected: 1, ..Ingested::default() };
    let effects = node.told(request, Told::Ingested(done));
    assert_eq!(pulled(&effects).map(|(link, _, from)| (link, from)), Some((6, Some(vector(&[(6, 1)])))));
}

#[test]
fn the_cost_of_a_push_does_not_grow_with_the_processes_that_have_written() {
    let least = |origins: u64| {
        let mut node = Node::new(1, Config::default());
        let known =
            (1..=origins).map(|start| (Dot { origin: Origin { start, ..origin(7) }, seq: 3 }, [][..].into()));
        node.step(Event::Applied(known.collect()));
        node.ready(2, 2, &[]);
        node.ready(3, 3, &[]);
        let cost = |seq| {
            let new = batch(2, seq, 5);
            let info = allocation_counter::measure(|| {
                let effects = node.frame(2, Message::Push(vec![new.1.clone()]));
                let [Effect::Ask { request, .. }] = effects[..] else { panic!("{effects:?}") };
                assert_eq!(pushed_to(&node.step(Event::Applied(vec![new]))), [3]);
                let done = Ingested { applied: 1, ..Ingested::default() };
                assert_eq!(node.told(request, Told::Ingested(done)), []);
            });
            info.bytes_total
        };
        (1..20).map(cost).min().unwrap()
    };
    let few = least(5);
    let many = least(400);
    assert!(many <= few + few / 10, "{few} and {many} bytes of memory");
}
