//! Acknowledgements, and whose pace writers keep to.

use crate::node::{Node, batch, origin, page, pulled, sent, vector};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_crdt::{Dot, Origin};
use numax_swim::{Claim, Life, Profile, Says};
use numax_wire::{End, Message};

fn dot(seq: u64) -> Dot {
    Dot { origin: origin(1), seq }
}

fn ack(seq: u64, is_hindered: bool) -> Message {
    Message::Ack { last: dot(seq), is_hindered }
}

/// Node 1, which waits for its ninth batch to be on node 2.
fn writer() -> Node {
    let mut node = Node::new(1, Config::default());
    assert_eq!(node.core.slowest_peer(), None);
    node.ready(2, 2, &[]);
    assert_eq!(sent(&node.step(Event::WantAck(dot(9)))), [(2, &Message::WantAck(dot(9)))]);
    node
}

/// What the slowest peer has, and whether nobody has to crawl.
fn slowest(node: &mut Node) -> Option<(u64, bool)> {
    node.step(Event::Timer);
    node.core.slowest_peer().map(|peer| (peer.last.unwrap().seq, peer.unhindered.is_none()))
}

#[test]
fn a_node_acknowledges_only_while_it_is_asked_and_says_when_it_cannot_take_batches() {
    let mut node = Node::new(2, Config::default());
    node.ready(1, 1, &[]);
    assert_eq!(node.apply(&[batch(1, 1, 5)]), []);
    assert_eq!(sent(&node.frame(1, Message::WantAck(dot(1)))), [(1, &ack(1, false))]);
    node.frame(1, Message::WantAck(dot(3)));
    assert_eq!(sent(&node.apply(&[batch(1, 2, 5)])), [(1, &ack(2, false))]);
    let [Effect::Ask { request, .. }] = node.frame(1, Message::Push(vec![batch(1, 3, 5).1]))[..] else {
        panic!()
    };
    node.failed(request, "the disk is full");
    assert_eq!(sent(&node.pass(400)), [(1, &ack(2, true)); 2]);
    assert_eq!(sent(&node.apply(&[batch(1, 3, 5)])), [(1, &ack(3, true))]);
    assert_eq!(node.apply(&[batch(1, 4, 5)]), []);
}

#[test]
fn the_peer_that_has_least_of_the_present_origin_sets_the_pace() {
    let mut node = writer();
    node.ready(3, 3, &[]);
    node.step(Event::WantAck(dot(12)));
    for (link, seq, least) in [(2, 7, 0), (3, 4, 4), (3, 2, 4), (3, u64::MAX, 7), (2, 13, 12)] {
        node.frame(link, ack(seq, false));
        assert_eq!(slowest(&mut node), Some((least, least == 12)));
    }
    node.step(Event::WantAck(Dot { origin: Origin { start: 77, ..origin(1) }, seq: 2 }));
    (2..=3).for_each(|link| drop(node.frame(link, ack(14, false))));
    assert_eq!(slowest(&mut node), Some((0, false)));
}

#[test]
fn a_silent_peer_is_asked_again_and_neither_it_nor_a_stuck_one_is_waited_for() {
    let mut node = writer();
    assert!(sent(&node.round()).contains(&(2, &Message::WantAck(dot(9)))));
    assert_eq!(slowest(&mut node), Some((0, true)));
    node.pass(4_300);
    assert_eq!(slowest(&mut node), None);
    for (seq, is_hindered, patience) in [(1, false, 120), (2, true, 30)] {
        for second in 0..=patience {
            node.frame(2, ack(seq, is_hindered));
            node.step(Event::Backlog(vec![(LinkId(2), 50_000)]));
            assert_eq!(slowest(&mut node), (second < patience).then_some((seq, is_hindered)), "{second}");
            node.pass(1_000);
        }
    }
}

#[test]
fn a_hindered_peer_does_not_hide_a_slow_one() {
    let mut node = writer();
    node.ready(3, 3, &[]);
    node.step(Event::WantAck(dot(12)));
    node.frame(2, ack(1, true));
    node.frame(3, ack(7, false));
    assert_eq!(
        node.core.slowest_peer().map(|peer| (peer.last, peer.unhindered)),
        Some((Some(dot(1)), Some(7)))
    );
}

#[test]
fn a_catch_up_excuses_only_what_was_written_before_it() {
    let mut node = writer();
    node.frame(2, ack(1, true));
    node.step(Event::WantAck(dot(20)));
    for (seq, says, counts) in
        [(5, false, true), (9, true, false), (10, true, false), (11, false, false), (11, true, true)]
    {
        node.frame(2, ack(seq, says));
        assert_eq!(slowest(&mut node), Some((seq, counts)));
    }
}

#[test]
fn what_waits_in_a_full_link_is_pulled_only_behind_a_gap_or_after_long() {
    for (last_pushed, later, is_pulled) in [(2, 9_000, false), (2, 11_000, true), (3, 1_000, true)] {
        let mut node = Node::new(2, Config::default());
        node.ready(1, 1, &[]);
        node.frame(1, Message::WantAck(dot(9)));
        for seq in [1, last_pushed] {
            let [ingest] = node.frame(1, Message::Push(vec![batch(1, seq, 5).1])).try_into().unwrap();
            node.carry_out(ingest).unwrap();
        }
        node.frame(1, Message::Vector(vector(&[(1, 9)])));
        // In steps, since the peer has to stay a member.
        let step = |_| {
            node.frame(1, Message::WantAck(dot(9)));
            pulled(&node.pass(500)).is_some()
        };
        assert_eq!((0..later / 500).any(step), is_pulled, "{last_pushed}, {later}");
    }
}

#[test]
fn pages_are_a_hindrance_only_while_they_bring_what_was_written_before_the_link() {
    for (had, is_hindered) in [(&[(1, 9)][..], true), (&[], false)] {
        let mut node = Node::new(2, Config::default());
        let mut effects = node.ready(1, 1, had);
        effects.extend(node.frame(1, Message::Vector(vector(&[(1, 9)]))));
        effects.extend(node.pass(400));
        let (_, id, _) = pulled(&effects).unwrap();
        node.frame(1, page(id, vec![batch(1, 1, 5).1], End::More));
        node.frame(1, Message::WantAck(dot(9)));
        assert!(sent(&node.pass(200)).contains(&(1, &ack(0, is_hindered))), "{had:?}");
    }
}

#[test]
fn between_peers_that_do_not_listen_a_full_link_to_one_holds_back_the_other() {
    for (addresses, meanwhile) in [(vec![], 0), (vec!["n:1".to_owned()], 1)] {
        let mut hub = Node::new(2, Config::default());
        for peer in [1, 3] {
            hub.ready(peer.into(), peer, &[]);
            let profile = Profile::new(String::new(), addresses.clone(), Default::default()).unwrap();
            let alive =
                Claim { node: origin(peer).node, life: Life::default(), says: Says::Alive(profile.into()) };
            hub.frame(peer.into(), Message::Members(numax_swim::Message::Claims(vec![alive])));
        }
        hub.apply(&[batch(1, 1, 5)]);
        hub.frame(1, Message::WantAck(dot(2)));
        for (bytes, seq) in [(3 << 20, meanwhile), (0, 1)] {
            hub.step(Event::Backlog(vec![(LinkId(3), bytes)]));
            assert_eq!(sent(&hub.pass(200)), [(1, &ack(seq, false))]);
        }
    }
}

#[test]
fn pushes_that_keep_a_link_a_quarter_full_give_way_to_a_page() {
    let mut node = writer();
    node.step(Event::Backlog(vec![(LinkId(2), 3 << 20)]));
    assert_eq!(sent(&node.apply(&[batch(1, 1, 5)])).len(), 1);
    let [read] = node.frame(2, Message::Pull { id: 1, from: Some(vector(&[(1, 1)])) }).try_into().unwrap();
    node.carry_out(read).unwrap();
    assert_eq!(sent(&node.apply(&[batch(1, 2, 5)])), []);
}
