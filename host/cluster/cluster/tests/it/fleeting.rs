//! Messages that are never stored.

use crate::node::{Node, origin, sent};
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_swim::{Life, Says, Update};
use numax_wire::{Fleeting, Message, WireError};
use std::collections::VecDeque;

const FLOOD: u64 = 1;
const CHAT: u64 = 2;

/// A node with links 2, 3 and 4 that knows of these members.
fn among(own: u8, members: &[u8]) -> Node {
    let mut node = Node::new(own, Config::default());
    (2..5).for_each(|peer| drop(node.ready(peer.into(), peer, &[])));
    let alive = |member: &u8| Update {
        node: origin(*member).node,
        life: Life::default(),
        says: Says::Alive(Default::default()),
    };
    node.frame(2, Message::Members(numax_swim::Message::Updates(members.iter().map(alive).collect())));
    node
}

fn publish(node: &mut Node) -> Message {
    let effects = node.step(Event::Publish { module: CHAT, topic: "a.b".into(), payload: "x".into() });
    assert_eq!(sent(&effects).len(), 3);
    sent(&effects)[0].1.clone()
}

fn delivery() -> Effect {
    Effect::Deliver { node: origin(1).node, module: CHAT, topic: "a.b".into(), payload: "x".into() }
}

#[test]
fn who_reaches_everybody_needs_no_relay() {
    let message = publish(&mut among(1, &[2, 3, 4]));
    assert_eq!(among(5, &[]).frame(2, message), [delivery()]);
}

#[test]
fn a_message_is_delivered_and_passed_on_once() {
    let mut publisher = among(1, &[2, 3, 4, 5]);
    let mut relay = among(5, &[]);
    let message = publish(&mut publisher);
    assert!(matches!(message, Message::Fleeting(Fleeting { relay: true, .. })));
    let passed = |link| Effect::Send { link: LinkId(link), message: message.clone() };
    assert_eq!(relay.frame(2, message.clone()), [passed(3), passed(4), delivery()]);
    assert_eq!(relay.frame(3, message.clone()), []);
    assert_eq!(publisher.frame(3, message), []);
    assert!(relay.frame(3, publish(&mut publisher)).contains(&delivery()));
}

/// A message of node 9 that is to be passed on, with a topic of its own.
fn relayed(module: u64, number: u64, bytes: usize) -> Message {
    let topic = format!("t{number}");
    let payload = vec![0; bytes].into();
    Message::Fleeting(Fleeting { publisher: origin(9), module, number, relay: true, topic, payload })
}

fn sent_on(link: u64, effects: &[Effect]) -> Vec<Message> {
    sent(effects).into_iter().filter(|(on, _)| *on == link).map(|(_, message)| message.clone()).collect()
}

#[test]
fn a_flood_on_a_slow_link_costs_a_neighbour_no_message_and_one_window_of_time() {
    let mut relay = among(1, &[]);
    let mut far = among(5, &[]);
    let mut line = VecDeque::new();
    let mut chat = Vec::new();
    let mut flood = 0;
    // In each step ten messages come, and three cross the link.
    for step in 0..500 {
        for n in 1..=10 {
            let module = if n == 10 { CHAT } else { FLOOD };
            line.extend(sent_on(3, &relay.frame(2, relayed(module, step * 10 + n, 30_000))));
        }
        for _ in 0..3 {
            let effects = far.frame(2, line.pop_front().unwrap());
            match effects.last().unwrap() {
                Effect::Deliver { module: CHAT, topic, .. } => chat.push(topic.clone()),
                Effect::Deliver { .. } => flood += 1,
                other => panic!("a message was taken for a copy: {other:?}"),
            }
            sent_on(2, &effects).into_iter().for_each(|ack| line.extend(sent_on(3, &relay.frame(3, ack))));
        }
    }
    assert!(chat.len() > 490 && flood > 990, "{} and {flood}", chat.len());
    assert!(chat.iter().zip(1..).all(|(topic, n)| *topic == format!("t{n}0")));
    let next = |_| sent_on(3, &relay.frame(3, Message::FleetingAck(u64::MAX))).len();
    let rest: usize = (0..100).map(next).sum();
    assert!((200..220).contains(&rest), "6 MiB wait, not {rest} messages");
}

#[test]
fn the_last_acknowledgement_is_repeated_but_not_for_ever() {
    let mut node = among(1, &[]);
    node.frame(2, relayed(FLOOD, 1, 60_000));
    let repeats = |_: &u32| sent_on(2, &node.round()).contains(&Message::FleetingAck(60_130));
    let rounds = (0..100).take_while(repeats).count();
    assert!((10..100).contains(&rounds), "{rounds}");
}

#[test]
fn only_the_flood_is_slowed_and_all_of_it_leaves_before_a_stop() {
    let mut node = among(1, &[2, 3, 4]);
    let mut left = 0;
    for _ in 0..60 {
        let topic = "a".into();
        let payload = vec![0; 60_000].into();
        left += sent(&node.step(Event::Publish { module: FLOOD, topic, payload })).len();
    }
    node.step(Event::Publish { module: CHAT, topic: "a".into(), payload: "x".into() });
    assert_eq!((node.core.backed_up_modules(), node.core.lagging_peer()), ([FLOOD].into(), None));
    let last = node.step(Event::Stop(WireError::Shutdown));
    left += sent(&last).iter().filter(|(_, message)| matches!(message, Message::Fleeting(_))).count();
    assert_eq!(left, 3 * 61);
}

#[test]
fn a_message_that_overtakes_the_hello_is_only_acknowledged() {
    let mut node = among(1, &[]);
    node.step(Event::LinkUp { link: LinkId(7), peer: origin(7).node, dialed: false });
    let ack = Effect::Send { link: LinkId(7), message: Message::FleetingAck(60_130) };
    assert_eq!(node.frame(7, relayed(FLOOD, 1, 60_000)), [ack]);
}
