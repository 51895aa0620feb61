//! Who is let in.

use crate::node::{Node, closed, hello, sent};
use numax_cluster::{Config, Effect, Event, LinkId, Millis, Report};
use numax_crdt::NodeId;
use numax_wire::{Hello, Message, ProtocolRange, WireError};

fn greeted(config: Config, hello: Hello, authenticated: u8) -> (Node, Vec<Effect>) {
    let mut node = Node::new(1, config);
    let up = Event::LinkUp { link: LinkId(7), peer: NodeId([authenticated; 32]), dialed: false };
    let effects = node.step(up);
    assert!(matches!(sent(&effects)[..], [(7, Message::Hello(_))]), "hello comes first: {effects:?}");
    let effects = node.frame(7, Message::Hello(hello));
    (node, effects)
}

fn refused(hello: Hello, authenticated: u8) -> WireError {
    let (node, effects) = greeted(Config::default(), hello, authenticated);
    let error = closed(&effects).expect("the link is closed");
    assert!(sent(&effects).contains(&(7, &Message::Error(error.clone()))), "the peer is told: {effects:?}");
    assert!(node.core.peers().is_empty());
    error
}

#[test]
fn a_peer_of_the_cluster_becomes_ready_and_is_synced_with_at_once() {
    let (node, effects) = greeted(Config::default(), hello(2), 2);
    assert!(matches!(effects[0], Effect::PeerReady { link: LinkId(7), .. }));
    assert!(matches!(sent(&effects)[..], [(7, Message::Digest(_))]));
    let peers = node.core.peers();
    assert!(peers[0].name == "n2" && peers[0].protocol == 1 && !peers[0].dialed);
}

#[test]
fn disjoint_protocol_versions_are_refused_on_both_sides_with_both_named() {
    let old = ProtocolRange { min: 1, max: 1 };
    let new = ProtocolRange { min: 2, max: 4 };
    for (ours, theirs) in [(old, new), (new, old)] {
        let config = Config { protocol: ours, ..Config::default() };
        let (_, effects) = greeted(config, Hello { protocol: theirs, ..hello(2) }, 2);
        assert_eq!(closed(&effects), Some(WireError::ProtocolMismatch { ours, theirs }));
    }
    let config = Config { protocol: ProtocolRange { min: 1, max: 3 }, ..Config::default() };
    let (node, _) = greeted(config, Hello { protocol: new, ..hello(2) }, 2);
    assert_eq!(node.core.peers()[0].protocol, 3);
}

/// The table of docs/design/wire-versioning.md: release N speaks N-1 and N.
#[test]
fn a_release_talks_with_the_one_before_and_the_one_after() {
    let release = |max| ProtocolRange { min: max - 1, max };
    for (theirs, spoken) in [(3, None), (4, Some(4)), (5, Some(5)), (6, Some(5)), (7, None)] {
        let config = Config { protocol: release(5), ..Config::default() };
        let (node, _) = greeted(config, Hello { protocol: release(theirs), ..hello(2) }, 2);
        assert_eq!(node.core.peers().first().map(|peer| peer.protocol), spoken, "5 with {theirs}");
    }
}

#[test]
fn strangers_and_impostors_are_refused() {
    assert_eq!(refused(Hello { cluster_id: [1; 32], ..hello(2) }, 2), WireError::ClusterMismatch);
    assert!(matches!(refused(hello(2), 3), WireError::NotAuthorized { .. }));
    // Two processes with one key pair: both may write, and they do not talk to each other.
    assert_eq!(refused(hello(1), 1), WireError::SameNode);
}

#[test]
fn an_operator_is_told_once_a_minute_of_a_peer_that_is_refused_again_and_again() {
    let mut node = Node::new(1, Config::default());
    let mut told = vec![];
    for link in 1..=20 {
        // A configured peer is dialled again, here a copy of this node.
        node.now = node.now.plus(7_000);
        node.step(Event::LinkUp { link: LinkId(link), peer: NodeId([1; 32]), dialed: true });
        let effects = node.frame(link, Message::Hello(hello(1)));
        assert_eq!(closed(&effects), Some(WireError::SameNode));
        if effects.iter().any(|effect| matches!(effect, Effect::Report(_))) {
            told.push(node.now.0 / 1_000);
        }
    }
    assert_eq!(told, [7, 70, 133]);
    // Another reason is news.
    node.step(Event::LinkUp { link: LinkId(21), peer: NodeId([1; 32]), dialed: true });
    let effects = node.frame(21, Message::Error(WireError::SameNode));
    let error = WireError::SameNode;
    assert!(effects.contains(&Effect::Report(Report::RefusedBy { peer: NodeId([1; 32]), error })));
}

#[test]
fn a_silent_link_is_closed() {
    let mut node = Node::new(1, Config::default());
    node.step(Event::LinkUp { link: LinkId(7), peer: NodeId([2; 32]), dialed: true });
    assert_eq!(node.step(Event::Timer), [], "an early one changes nothing");
    assert_eq!(closed(&node.next_effects()), Some(WireError::NoHello));
    assert!((Millis(20_000)..Millis(21_200)).contains(&node.now));
}

#[test]
fn messages_before_and_after_the_hello_keep_their_place() {
    let unready = || {
        let mut node = Node::new(1, Config::default());
        node.step(Event::LinkUp { link: LinkId(7), peer: NodeId([2; 32]), dialed: true });
        node
    };
    let effects = unready().frame(7, Message::Digest(vec![7]));
    assert_eq!(closed(&effects), Some(WireError::NoHello));
    // Other streams may be faster than the hello.
    assert!(unready().frame(7, Message::Push(vec![])).is_empty());
    assert!(unready().frame(7, Message::Skipped { kind: 0x8000 }).is_empty());

    let (mut node, _) = greeted(Config::default(), hello(2), 2);
    assert!(node.frame(7, Message::Hello(hello(2))).is_empty(), "the same again does no harm");
    let effects = node.frame(7, Message::Hello(Hello { name: "another".into(), ..hello(2) }));
    assert!(matches!(closed(&effects), Some(WireError::Malformed { .. })));
    assert!(node.frame(7, Message::Digest(vec![7])).is_empty(), "a closed link is silent");
}

#[test]
fn garbage_closes_the_link_with_its_reason() {
    let (mut node, _) = greeted(Config::default(), hello(2), 2);
    let error = WireError::Malformed { detail: "a frame is shorter than its header".into() };
    let effects = node.step(Event::BadFrame { link: LinkId(7), error: error.clone() });
    assert_eq!(closed(&effects), Some(error));
}

#[test]
fn a_peers_error_ends_the_link() {
    let (mut node, _) = greeted(Config::default(), hello(2), 2);
    let effects = node.frame(7, Message::Error(WireError::NoHello));
    assert!(effects.contains(&Effect::Close { link: LinkId(7), error: None }));
    assert!(node.core.peers().is_empty());
}

#[test]
fn stopping_says_goodbye() {
    let (mut node, _) = greeted(Config::default(), hello(2), 2);
    let effects = node.step(Event::Stop(WireError::Shutdown));
    assert_eq!(closed(&effects), Some(WireError::Shutdown));
    assert!(node.core.peers().is_empty());
}

#[test]
fn a_goodbye_right_after_new_facts_is_heard() {
    let mut leaving = Node::new(1, Config::default());
    let mut staying = Node::new(2, Config::default());
    leaving.ready(7, 2, &[]);
    staying.ready(7, 1, &[]);
    leaving.step(Event::Facts("a module".into()));
    leaving.pass(500);
    leaving.step(Event::Facts("none".into()));
    leaving.step(Event::Stop(WireError::Shutdown));
    for (link, message) in sent(&leaving.aside) {
        staying.frame(link, message.clone());
    }
    assert_eq!(staying.core.membership().member(NodeId([1; 32])).unwrap().state(), numax_swim::State::Left);
}
