//! What follows an error: the peer is left alone, each time for longer.

use crate::node::{Node, closed, origin};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_swim::{Life, Profile, Says, Update};
use numax_wire::{Message, ProtocolRange, SUPPORTED, WireError};

#[test]
fn the_dialler_heeds_each_errors_back_off_and_doubles_it() {
    let detail = String::new;
    for (error, fatal, seconds) in [
        (
            WireError::ProtocolMismatch { ours: SUPPORTED, theirs: ProtocolRange { min: 8, max: 9 } },
            true,
            [30, 60, 120, 240, 300],
        ),
        (WireError::NotAuthorized { detail: detail() }, true, [10, 20, 40, 80, 160]),
        (WireError::OpRejected { detail: detail() }, false, [2, 4, 8, 16, 32]),
        (WireError::RateLimited { retry_after_ms: 7_000 }, false, [7, 14, 28, 56, 60]),
        (WireError::RateLimited { retry_after_ms: u64::MAX }, false, [60; 5]),
        (WireError::Internal { detail: detail() }, false, [1, 2, 4, 8, 16]),
    ] {
        assert_eq!(error.is_fatal(), fatal, "{error}");
        let mut node = Node::new(1, Config::default());
        let peer = origin(2).node;
        node.step(Event::Contacts(vec!["there:1".into()]));
        for (link, seconds) in (1..).zip(seconds) {
            node.step(Event::Found { address: "there:1".into(), peer });
            node.step(Event::LinkUp { link: LinkId(link), peer, dialed: true });
            node.aside.clear();
            node.frame(link, Message::Error(error.clone()));
            let dialled = |node: &Node| node.aside.iter().any(|effect| matches!(effect, Effect::Dial { .. }));
            node.pass(seconds * 1_000 - 1);
            assert!(!dialled(&node), "{error}: before {seconds} s");
            // Half as long again at most, and a node that is alone dials about once a second.
            let mut waits = 0..seconds * 5 + 13;
            while !dialled(&node) {
                assert!(waits.next().is_some(), "{error}: long after {seconds} s");
                node.pass(100);
            }
        }
    }
}

#[test]
fn who_floods_with_requests_is_told_when_to_come_back_and_others_are_served() {
    let requests: [fn(u64) -> Message; 4] = [
        |_| Message::Vector(Default::default()),
        |id| Message::Digest(vec![id]),
        |id| Message::Members(numax_swim::Message::Ping(id)),
        |id| Message::Pull { id, from: None },
    ];
    for request in requests {
        let mut node = Node::new(1, Config::default());
        node.ready(2, 2, &[]);
        node.ready(3, 3, &[]);
        for id in 1..3_000 {
            assert_eq!(closed(&node.frame(2, request(id))), None, "a hundred a second");
            node.pass(10);
        }
        let error = (3_000..4_001).find_map(|id| closed(&node.frame(2, request(id)))).unwrap();
        assert_eq!(error.to_string(), "too many requests; retry in 5000 ms");
        assert!(matches!(node.frame(3, Message::Digest(vec![7]))[..], [Effect::Send { .. }]));
    }
}

#[test]
fn who_has_to_give_way_to_a_twin_leaves_it_the_link_for_a_second() {
    let mut node = Node::new(1, Config::default());
    let peer = origin(2).node;
    node.ready(2, 2, &[]);
    let profile = Profile::new("two".into(), vec!["there:1".into()], Default::default()).unwrap();
    let alive = Update { node: peer, life: Life::default(), says: Says::Alive(profile.into()) };
    node.frame(2, Message::Members(numax_swim::Message::Updates(vec![alive])));
    node.pass(1_500);
    node.aside.clear();
    node.step(Event::LinkRefused { link: LinkId(2) });
    let dialled = |node: &Node| node.aside.iter().any(|effect| matches!(effect, Effect::Dial { .. }));
    node.pass(999);
    assert!(!dialled(&node));
    node.pass(10_000);
    assert!(dialled(&node));
}
