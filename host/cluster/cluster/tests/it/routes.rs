//! Trees: pruned by duplicates, mended by news and pulls.

use crate::node::{Node, batch, closed, origin, page, pulled, sent, vector};
use crate::pushes::pushed_to;
use numax_cluster::{Config, Effect, Event, LinkId};
use numax_swim::{Life, Profile, Says, Update};
use numax_wire::{End, Message, News, WireError};

/// A node with links 2, 3 and 4. Node 9 writes.
fn linked() -> Node {
    let mut node = Node::new(1, Config::default());
    (2..5).for_each(|peer| drop(node.ready(peer.into(), peer, &[])));
    node
}

fn take(node: &mut Node, link: u64, message: Message) -> Vec<Effect> {
    let [ingest] = node.frame(link, message).try_into().unwrap();
    node.carry_out(ingest).unwrap()
}

fn push(node: &mut Node, link: u64, seq: u64) -> Vec<Effect> {
    take(node, link, Message::Push(vec![batch(9, seq, 5).1]))
}

fn news(seq: u64) -> Message {
    Message::News(News { aliased: vec![], others: vector(&[(9, seq)]) })
}

fn prune() -> Message {
    Message::Prune(vec![origin(9).node])
}

fn graft() -> Message {
    Message::Graft(vec![origin(9).node])
}

/// The links that were sent a message since this was asked last.
fn told(node: &mut Node, wanted: &Message) -> Vec<u64> {
    let aside = std::mem::take(&mut node.aside);
    sent(&aside).into_iter().filter(|(_, message)| *message == wanted).map(|(link, _)| link).collect()
}

#[test]
fn the_later_link_is_pruned_and_never_both() {
    let mut node = linked();
    for (link, seq) in [(2, 1), (3, 1), (3, 2), (2, 2)] {
        push(&mut node, link, seq);
    }
    assert_eq!(told(&mut node, &prune()), [3]);
    node.ready(9, 9, &[]);
    for (link, seq) in [(2, 3), (9, 3), (2, 4)] {
        push(&mut node, link, seq);
    }
    assert_eq!(told(&mut node, &prune()), [2], "the writer itself is the best parent");
}

#[test]
fn a_pruned_link_gets_news_instead_until_it_is_grafted() {
    let mut node = linked();
    (2..5).for_each(|link| drop(node.frame(link, Message::Digest(vec![0]))));
    node.frame(3, prune());
    assert_eq!(pushed_to(&push(&mut node, 2, 1)), [4]);
    assert_eq!(pushed_to(&node.apply(&[batch(1, 1, 5)])), [2, 3, 4], "each writer has its tree");
    node.pass(5_000);
    assert_eq!(told(&mut node, &news(1)), [3]);
    node.frame(3, graft());
    assert_eq!(pushed_to(&push(&mut node, 2, 2)), [3, 4]);
}

#[test]
fn what_is_overdue_is_pulled_and_a_parent_that_is_late_twice_is_replaced() {
    let mut node = linked();
    push(&mut node, 2, 1);
    push(&mut node, 3, 1);
    assert_eq!(node.frame(3, news(2)), []);
    push(&mut node, 2, 2);
    assert_eq!(node.pass(5_000), [], "it came by itself");
    for (seq, grafted) in [(3, vec![]), (4, vec![3])] {
        assert_eq!(node.frame(3, news(seq)), []);
        let (link, id, from) = pulled(&node.pass(1_000)).unwrap();
        assert_eq!((link, from, told(&mut node, &graft())), (3, Some(vector(&[(9, seq)])), grafted));
        take(&mut node, 3, page(id, vec![batch(9, seq, 5).1], End::Done));
    }
}

#[test]
fn a_new_link_gets_what_is_written_here_and_the_rest_when_it_asks() {
    let mut node = linked();
    push(&mut node, 2, 1);
    node.apply(&[batch(1, 1, 5)]);
    node.step(Event::LinkDown { link: LinkId(4) });
    node.ready(5, 5, &[]);
    assert_eq!(pushed_to(&node.apply(&[batch(1, 2, 5)])), [2, 3, 5]);
    assert_eq!(pushed_to(&push(&mut node, 2, 2)), [3]);
    node.frame(5, graft());
    assert_eq!(pushed_to(&push(&mut node, 2, 3)), [3, 5]);

    let mut newcomer = linked();
    assert!(pulled(&newcomer.frame(3, news(2))).is_some());
    assert_eq!(told(&mut newcomer, &graft()), [3]);
}

#[test]
fn an_orphan_does_not_wait() {
    let mut node = linked();
    push(&mut node, 2, 1);
    push(&mut node, 3, 1);
    node.step(Event::LinkDown { link: LinkId(2) });
    assert!(pulled(&node.frame(3, news(2))).is_some());
    assert_eq!(told(&mut node, &graft()), [3]);
}

#[test]
fn aliases_are_used_once_confirmed_and_must_have_been_told() {
    let mut sender = linked();
    let mut receiver = linked();
    let aliases = Message::Aliases { first: 0, origins: vec![origin(9)] };
    let first = sent(&sender.apply(&[batch(9, 1, 5)]))[0].1.clone();
    sender.round();
    assert_eq!(told(&mut sender, &aliases), [2, 3, 4]);
    take(&mut receiver, 2, first);
    receiver.frame(2, aliases);
    assert_eq!(told(&mut receiver, &Message::AliasesKnown(1)), [2]);
    sender.frame(2, Message::AliasesKnown(1));
    let second = sent(&sender.apply(&[batch(9, 2, 5)]))[0].1.clone();
    take(&mut receiver, 2, second.clone());
    assert_eq!(receiver.log, sender.log);
    assert!(matches!(closed(&receiver.frame(3, second)), Some(WireError::Malformed { .. })));
}

#[test]
fn peers_that_do_not_listen_are_pushed_to_beyond_the_fanout() {
    let mut node = Node::new(1, Config { fanout: Some(1), ..Config::default() });
    for peer in 2..7 {
        node.ready(peer.into(), peer, &[]);
        let addresses = if peer < 4 { vec![format!("n{peer}:1")] } else { vec![] };
        let profile = Profile::new(String::new(), addresses, Default::default()).unwrap();
        let alive =
            Update { node: origin(peer).node, life: Life::default(), says: Says::Alive(profile.into()) };
        node.frame(peer.into(), Message::Members(numax_swim::Message::Updates(vec![alive])));
    }
    assert!(matches!(pushed_to(&node.apply(&[batch(1, 1, 5)]))[..], [2 | 3, 4, 5, 6]));
}

#[test]
fn a_tree_in_use_outlasts_any_number_of_writers_that_are_gone() {
    let mut node = linked();
    node.frame(3, prune());
    for thousand in 0..30_u32 {
        let writer = |number: u32| {
            let mut id = [0; 32];
            id[1..5].copy_from_slice(&(thousand * 1_000 + number).to_be_bytes());
            numax_crdt::NodeId(id)
        };
        node.frame(4, Message::Graft((0..1_000).map(writer).collect()));
        assert_eq!(pushed_to(&push(&mut node, 2, u64::from(thousand) + 1)), [4]);
    }
}

#[test]
fn pushes_that_a_goodbye_has_overtaken_are_taken() {
    let mut node = linked();
    node.frame(2, Message::Error(WireError::Shutdown));
    push(&mut node, 2, 1);
    assert_eq!(node.vector, vector(&[(9, 1)]));
}
