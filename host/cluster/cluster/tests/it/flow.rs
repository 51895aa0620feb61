//! Acknowledgements, and whose pace writers keep to.

use crate::node::{Node, batch, origin, page, pulled, sent, vector};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_crdt::{Dot, Origin};
use numax_wire::Intake::{self, CatchingUp, Stalled, Steady};
use numax_wire::{End, Message};

fn dot(seq: u64) -> Dot {
    Dot { origin: origin(1), seq }
}

fn ack(seq: u64, intake: Intake) -> Message {
    Message::Ack { last: dot(seq), intake }
}

/// Node 1, which waits for its ninth batch to be on node 2.
fn writer() -> Node {
    let mut node = Node::new(1, Config::default());
    assert_eq!(node.core.slowest_peer(), None);
    node.apply(&Vec::from_iter((1..=12).map(|seq| batch(1, seq, 5))));
    node.ready(2, 2, &[]);
    assert_eq!(sent(&node.step(Event::WantAck(dot(9)))), [(2, &Message::WantAck(dot(9)))]);
    node
}

/// What the slowest peer has, and whether nobody has to crawl.
fn slowest(node: &mut Node) -> Option<(u64, bool)> {
    node.step(Event::Timer);
    node.core.slowest_peer().map(|peer| (peer.last.unwrap().seq, peer.allowances.is_empty()))
}

#[test]
fn a_node_acknowledges_only_while_it_is_asked_and_says_when_it_cannot_take_batches() {
    let mut node = Node::new(2, Config::default());
    node.ready(1, 1, &[]);
    assert_eq!(node.apply(&[batch(1, 1, 5)]), []);
    assert_eq!(sent(&node.frame(1, Message::WantAck(dot(1)))), [(1, &ack(1, Steady))]);
    node.frame(1, Message::WantAck(dot(3)));
    assert_eq!(sent(&node.apply(&[batch(1, 2, 5)])), [(1, &ack(2, Steady))]);
    let [Effect::Ask { request, .. }] = node.frame(1, Message::Push(vec![batch(1, 3, 5).1]))[..] else {
        panic!()
    };
    node.failed(request, "the disk is full");
    assert_eq!(sent(&node.pass(400)), [(1, &ack(2, Stalled)); 2]);
    assert_eq!(sent(&node.apply(&[batch(1, 3, 5)])), [(1, &ack(3, Steady))]);
    assert_eq!(node.apply(&[batch(1, 4, 5)]), []);
}

#[test]
fn a_log_that_gets_on_is_not_stalled_however_long_its_queue() {
    let mut node = Node::new(2, Config::default());
    node.ready(1, 1, &[]);
    node.frame(1, Message::Push((1..=99).map(|seq| batch(1, seq, 5).1).collect()));
    for second in 1..=50 {
        node.frame(1, Message::WantAck(dot(99)));
        if second <= 30 {
            node.apply(&[batch(1, second, 5)]);
        }
        let expected = ack(second.min(30), if second < 45 { Steady } else { Stalled });
        assert!(sent(&node.pass(1_000)).contains(&(1, &expected)), "{second}");
    }
}

#[test]
fn the_peer_that_has_least_of_the_present_origin_sets_the_pace() {
    let mut node = writer();
    node.ready(3, 3, &[]);
    node.step(Event::WantAck(dot(12)));
    for (link, seq, least) in [(2, 7, 0), (3, 4, 4), (3, 2, 4), (3, u64::MAX, 7), (2, 13, 12)] {
        node.frame(link, ack(seq, Steady));
        assert_eq!(slowest(&mut node), Some((least, least == 12)));
    }
    node.step(Event::WantAck(Dot { origin: Origin { start: 77, ..origin(1) }, seq: 2 }));
    (2..=3).for_each(|link| drop(node.frame(link, ack(14, Steady))));
    assert_eq!(slowest(&mut node), Some((0, true)), "nobody crawls for what has not left");
}

#[test]
fn a_silent_peer_is_asked_again_and_neither_it_nor_a_stuck_one_is_waited_for() {
    let mut node = writer();
    assert!(sent(&node.round()).contains(&(2, &Message::WantAck(dot(9)))));
    assert_eq!(slowest(&mut node), Some((0, true)));
    node.pass(4_300);
    assert_eq!(slowest(&mut node), Some((9, true)));
    for (seq, intake, patience) in [(1, Steady, 120), (2, Stalled, 30)] {
        for second in 0..=patience {
            node.frame(2, ack(seq, intake));
            node.step(Event::Backlog(vec![(LinkId(2), 50_000)]));
            let expected = if second < patience { (seq, intake == Stalled) } else { (9, true) };
            assert_eq!(slowest(&mut node), Some(expected), "{second}");
            node.pass(1_000);
        }
    }
}

#[test]
fn a_stalled_peer_does_not_hide_a_slow_one() {
    let mut node = writer();
    node.ready(3, 3, &[]);
    node.step(Event::WantAck(dot(12)));
    node.frame(2, ack(1, Stalled));
    node.frame(3, ack(7, Steady));
    assert_eq!(
        node.core.slowest_peer().map(|peer| (peer.last, peer.allowances)),
        Some((Some(dot(1)), vec![(7, 0)]))
    );
}

#[test]
fn a_peer_that_catches_up_sets_the_pace_however_long_it_takes() {
    let mut node = writer();
    for _ in 0..200 {
        node.pass(1_000);
        node.frame(2, ack(1, CatchingUp { allowance: 500 }));
        assert_eq!(node.core.slowest_peer().unwrap().allowances, [(1, 500)]);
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
fn a_node_that_has_taken_a_page_divides_its_allowance_among_writers() {
    let mut node = Node::new(2, Config::default());
    let (_, id, _) = pulled(&node.ready(1, 1, &[(1, 9)])).unwrap();
    let effects = node.frame(1, page(id, vec![batch(1, 1, 16_000).1], End::More));
    node.carry_out(effects.into_iter().next().unwrap()).unwrap();
    assert!(node.core.lagging_peer().is_some(), "or its next page would wait behind its own writers");
    for (writer, about) in [(1, 900..1_100), (3, 450..550)] {
        node.frame(1, Message::WantAck(Dot { origin: origin(writer), seq: 9 }));
        let effects = node.pass(200);
        let allows = |message: &Message| matches!(message, Message::Ack { intake: CatchingUp { allowance }, .. } if about.contains(allowance));
        assert!(sent(&effects).iter().any(|(_, message)| allows(message)), "{effects:?}");
    }
}

/// Node 2, which has three batches of node 1 and links with 3 and 4, and was asked for them by 3.
fn relay() -> Node {
    let mut node = Node::new(2, Config::default());
    (3..=4).for_each(|peer: u8| drop(node.ready(peer.into(), peer, &[])));
    node.apply(&[1, 2, 3].map(|seq| batch(1, seq, 5)));
    assert_eq!(sent(&node.frame(3, Message::WantAck(dot(3)))), [(4, &Message::WantAck(dot(3)))]);
    node
}

#[test]
fn a_node_answers_for_its_children_but_only_to_the_first_who_has_asked() {
    let mut node = relay();
    assert_eq!(sent(&node.frame(4, Message::WantAck(dot(3)))), [(4, &ack(3, Steady))]);
    for answer in [ack(1, CatchingUp { allowance: 7 }), ack(2, Stalled), ack(3, Steady)] {
        assert_eq!(sent(&node.frame(4, answer.clone())), [(3, &answer)]);
    }
    assert_eq!(sent(&node.frame(3, Message::WantAck(dot(3)))), [(3, &ack(3, Steady))]);
}

#[test]
fn another_who_asks_sooner_does_not_hide_a_slow_child() {
    let mut node = relay();
    node.ready(5, 5, &[]);
    node.apply(&[batch(1, 4, 5)]);
    assert_eq!(sent(&node.frame(5, Message::WantAck(dot(4)))), [(5, &ack(4, Steady))]);
    assert_eq!(sent(&node.frame(3, Message::WantAck(dot(4)))), [(4, &Message::WantAck(dot(4)))]);
}

#[test]
fn a_child_that_is_silent_or_gone_holds_up_nobody() {
    for (gone, later) in [(9, 5_400), (4, 200)] {
        let mut node = relay();
        node.step(Event::LinkDown { link: LinkId(gone) });
        assert!(sent(&node.pass(later)).contains(&(3, &ack(3, Steady))));
    }
}

#[test]
fn pushes_that_keep_a_link_a_quarter_full_give_way_to_a_page() {
    let mut node = writer();
    node.step(Event::Backlog(vec![(LinkId(2), 3 << 20)]));
    assert_eq!(sent(&node.apply(&[batch(1, 13, 5)])).len(), 1);
    let [read] = node.frame(2, Message::Pull { id: 1, from: Some(vector(&[(1, 1)])) }).try_into().unwrap();
    node.carry_out(read).unwrap();
    assert_eq!(sent(&node.apply(&[batch(1, 14, 5)])), []);
}
