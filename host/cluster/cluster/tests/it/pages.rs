//! Pages of the log: served to peers, and asked for.

use crate::node::{Node, answers, batch, closed, page, pulled, sent, vector};
use numax_cluster::{Config, Effect, Event, LinkId, Millis};
use numax_crdt::{Ask, LogPage, Read, Told};
use numax_wire::{Answer, End, Message, WireError};

/// The read that a node begins: its number and where it begins.
fn read(effects: &[Effect]) -> (u64, Option<u64>) {
    match effects.iter().filter(|effect| matches!(effect, Effect::Read { .. })).collect::<Vec<_>>()[..] {
        [Effect::Read { request, read: Read::Log { cursor, .. } }] => (*request, *cursor),
        _ => panic!("{effects:?}"),
    }
}

fn small_pages() -> Node {
    let mut node = Node::new(1, Config { page_bytes: 250, ..Config::default() });
    let batches: Vec<_> = (1..=5).map(|seq| batch(1, seq, 30)).collect();
    node.apply(&batches);
    node
}

/// Lets a node read what it begins to, and gives its answer: how many batches, and what comes after them.
fn served(node: &mut Node, effects: Vec<Effect>) -> (usize, End) {
    let [read] = effects.try_into().unwrap();
    let effects = node.carry_out(read).unwrap();
    match &answers(&effects)[..] {
        [(_, _, Answer::Batches { batches, end })] => (batches.len(), *end),
        _ => panic!("{effects:?}"),
    }
}

#[test]
fn pages_follow_each_other_until_somebody_asks_from_elsewhere_on() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let ask = |node: &mut Node, id, from: Option<u64>| {
        let from = from.map(|from| vector(&[(1, from)]));
        let effects = node.frame(2, Message::Pull { id, from });
        served(node, effects)
    };
    assert_eq!(ask(&mut node, 1, Some(1)), (2, End::More));
    assert_eq!(ask(&mut node, 2, None), (2, End::More));
    assert_eq!(ask(&mut node, 3, None), (1, End::Done));
    assert_eq!(ask(&mut node, 4, Some(3)), (2, End::More), "a page was lost");
    // Who lacks nothing of the others gets nothing of them.
    node.apply(&[batch(3, 1, 30)]);
    assert_eq!(ask(&mut node, 5, Some(5)), (1, End::Done));
}

#[test]
fn one_read_a_link_and_the_newest_request_waits() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let ask = |id, from| Message::Pull { id, from: Some(vector(&[(1, from)])) };
    let [first] = node.frame(2, ask(1, 1)).try_into().unwrap();
    assert_eq!(node.frame(2, ask(2, 1)), []);
    assert_eq!(node.frame(2, ask(3, 5)), []);
    let effects = node.carry_out(first).unwrap();
    assert_eq!(answers(&effects)[0].1, 1);
    let [_, second] = effects.try_into().unwrap();
    let effects = node.carry_out(second).unwrap();
    assert_eq!(answers(&effects)[0].1, 3);
}

#[test]
fn few_reads_at_once_and_the_others_take_their_turn() {
    let mut node = Node::new(1, Config { reads_at_once: 1, ..Config::default() });
    node.apply(&[batch(1, 1, 5)]);
    for peer in 2..5 {
        node.ready(u64::from(peer), peer, &[]);
    }
    let pull = || Message::Pull { id: 1, from: Some(vector(&[(1, 1)])) };
    let [first] = node.frame(2, pull()).try_into().unwrap();
    assert_eq!(node.frame(3, pull()), []);
    assert_eq!(node.frame(4, pull()), []);
    // The one being read for goes away, and so does one that waits.
    node.step(Event::LinkDown { link: LinkId(3) });
    node.step(Event::LinkDown { link: LinkId(2) });
    let effects = node.carry_out(first).unwrap();
    assert!(answers(&effects).is_empty());
    let (count, _) = served(&mut node, effects);
    assert_eq!(count, 1);
}

#[test]
fn a_stretch_without_anything_new_is_read_on() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let (request, _) = read(&node.frame(2, Message::Pull { id: 1, from: Some(vector(&[(1, 5)])) }));
    let effects = node.told(request, Told::Log(Some(LogPage { next: Some(3), ..Default::default() })));
    assert_eq!((read(&effects).1, sent(&effects).len()), (Some(3), 0));
    assert_eq!(served(&mut node, effects), (1, End::Done));
}

#[test]
fn who_asks_for_what_cannot_be_read_is_not_kept_waiting() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let (request, _) = read(&node.frame(2, Message::Pull { id: 1, from: Some(vector(&[(1, 1)])) }));
    let effects = node.failed(request, "bad block");
    assert!(matches!(effects[0], Effect::Report(_)));
    assert_eq!(answers(&effects), [(2, 1, Answer::Batches { batches: vec![], end: End::Done })]);
    // Its log does not reach back so far.
    node.trim(2);
    let [read] = node.frame(2, Message::Pull { id: 2, from: Some(vector(&[(1, 1)])) }).try_into().unwrap();
    let effects = node.carry_out(read).unwrap();
    assert_eq!(answers(&effects), [(2, 2, Answer::Batches { batches: vec![], end: End::Behind })]);
}

#[test]
fn a_large_answer_goes_as_the_transport_has_room() {
    let config = Config { piece_bytes: 1_000, backlog_bytes: 16_000, ..Config::default() };
    let mut node = Node::new(1, config);
    node.apply(&[batch(1, 1, 9_500)]);
    node.ready(2, 2, &[]);
    let [read] = node.frame(2, Message::Pull { id: 1, from: Some(vector(&[(1, 1)])) }).try_into().unwrap();
    let mut pieces = sent(&node.carry_out(read).unwrap()).len();
    assert_eq!(pieces, 3);
    assert_eq!(node.step(Event::Backlog(vec![(LinkId(2), 2_001)])), []);
    assert!(node.core.lagging_peer().is_some(), "or writers would keep the link as full as it is");
    while pieces < 10 {
        let more = node.step(Event::Backlog(vec![(LinkId(2), 0)]));
        assert!((1..=3).contains(&more.len()));
        pieces += more.len();
    }
    assert_eq!(node.step(Event::Backlog(vec![(LinkId(2), 0)])), []);
}

/// A node that has asked peer 2 for what it has, and the number of the request.
fn asking(config: Config) -> (Node, u64) {
    let mut node = Node::new(1, config);
    let (link, id, from) = pulled(&node.ready(2, 2, &[(2, 9)])).unwrap();
    assert_eq!((link, from), (2, Some(vector(&[(2, 1)]))));
    (node, id)
}

fn batches(seqs: std::ops::RangeInclusive<u64>) -> Vec<bytes::Bytes> {
    seqs.map(|seq| batch(2, seq, 5).1).collect()
}

#[test]
fn the_next_page_is_asked_for_when_the_last_one_is_applied() {
    let (mut node, id) = asking(Config::default());
    let [ingest] = node.frame(2, page(id, batches(1..=3), End::More)).try_into().unwrap();
    let effects = node.carry_out(ingest).unwrap();
    let (_, id, from) = pulled(&effects).unwrap();
    assert_eq!(from, None, "what follows");
    // A page that brings nothing new does not make it ask again and again.
    let [ingest] = node.frame(2, page(id, batches(1..=3), End::More)).try_into().unwrap();
    assert_eq!(node.carry_out(ingest).unwrap(), []);
}

#[test]
fn behind_a_page_that_has_to_wait_comes_what_it_waits_for() {
    let (mut node, mut id) = asking(Config::default());
    // A log may have batches before what they build on, which were kept for a transfer, and once more behind it.
    for _ in 0..2 {
        let [ingest] = node.frame(2, page(id, batches(5..=9), End::More)).try_into().unwrap();
        let effects = node.carry_out(ingest).unwrap();
        let next = pulled(&effects).unwrap();
        assert_eq!(next.2, None, "what follows");
        id = next.1;
    }
    let [ingest] = node.frame(2, page(id, batches(1..=4), End::Done)).try_into().unwrap();
    assert_eq!(node.carry_out(ingest).unwrap(), []);
    assert_eq!(node.vector, vector(&[(2, 9)]));
}

#[test]
fn four_peers_are_asked_at_once_each_for_other_origins() {
    let (mut node, _) = asking(Config::default());
    for peer in 3..7 {
        let from = pulled(&node.ready(peer.into(), peer, &[(2, 9), (peer, 9)])).and_then(|(.., from)| from);
        assert_eq!(from, (peer < 6).then(|| vector(&[(peer, 1)])));
    }
}

#[test]
fn one_page_of_an_origin_at_a_time_and_others_are_asked_when_it_takes_long() {
    let (mut node, id) = asking(Config::default());
    assert_eq!(node.ready(3, 3, &[(2, 9)]), [], "one is under way");
    let mut other = None;
    while other.is_none() {
        assert!(node.now < Millis(7_000));
        other = pulled(&node.round());
    }
    assert!(node.now >= Millis(5_000));
    assert_eq!(other.unwrap().0, 3);
    // The first answer still counts.
    assert!(matches!(
        node.frame(2, page(id, batches(1..=1), End::More))[..],
        [Effect::Ask { ask: Ask::Ingest(_), .. }]
    ));
}

#[test]
fn a_page_that_takes_a_minute_is_waited_for_and_one_that_is_lost_is_not() {
    let (mut node, id) = asking(Config::default());
    let answer = Answer::Batches { batches: batches(1..=9), end: End::Done }.encode();
    let size = answer.len().div_ceil(6);
    let mut effects = vec![];
    for part in 0..6 {
        assert_eq!(effects, []);
        for _ in 0..10 {
            assert_eq!(pulled(&node.round()), None, "it is on its way");
        }
        effects = node.frame(2, Answer::piece(id, &answer, part * size, size));
    }
    assert!(matches!(effects[..], [Effect::Ask { ask: Ask::Ingest(_), .. }]));

    let (mut node, first) = asking(Config::default());
    while node.now < Millis(28_000) {
        assert_eq!(pulled(&node.round()), None);
    }
    let again = (0..5).find_map(|_| pulled(&node.round())).unwrap();
    assert!(again.1 > first && again.2 == Some(vector(&[(2, 1)])));
}

#[test]
fn an_answer_nobody_asked_for_ends_the_link() {
    for id in [0, 1_000, u64::MAX] {
        let mut node = Node::new(1, Config::default());
        node.ready(2, 2, &[]);
        let effects = node.frame(2, page(id, vec![], End::Done));
        assert!(matches!(closed(&effects), Some(WireError::Malformed { .. })), "{effects:?}");
    }
}

#[test]
fn a_peer_lags_while_it_reads_on_or_much_waits_for_its_link() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let pull = |node: &mut Node, id, from| {
        let effects = node.frame(2, Message::Pull { id, from });
        let (_, end) = served(node, effects);
        (end, node.core.lagging_peer().is_some())
    };
    assert_eq!(pull(&mut node, 1, Some(vector(&[(1, 1)]))), (End::More, false), "one page mends a loss");
    assert_eq!(pull(&mut node, 2, None), (End::More, true));
    assert_eq!(pull(&mut node, 3, None), (End::Done, false));
    pull(&mut node, 4, Some(vector(&[(1, 1)])));
    assert_eq!(pull(&mut node, 5, None), (End::More, true));
    node.pass(1_000);
    node.step(Event::Timer);
    assert_eq!(node.core.lagging_peer(), None, "it has got the rest elsewhere");
    for (bytes, lags) in [(3 << 20, true), (1 << 20, false)] {
        node.step(Event::Backlog(vec![(LinkId(2), bytes)]));
        assert_eq!(node.core.lagging_peer().is_some(), lags);
    }
}

#[test]
fn a_suspect_lags_for_as_long_as_its_frames_come() {
    let mut node = small_pages();
    node.ready(2, 2, &[]);
    let peer = crate::node::origin(2).node;
    let mut other = Node::new(2, Config::default());
    other.step(Event::Addresses(vec!["127.0.0.2:9000".parse().unwrap()]));
    other.ready(2, 1, &[]);
    let tell = |from: &mut Node, to: &mut Node| {
        from.pass(100);
        for (link, message) in sent(&std::mem::take(&mut from.aside)) {
            to.frame(link, message.clone());
        }
    };
    for _ in 0..20 {
        tell(&mut other, &mut node);
        tell(&mut node, &mut other);
    }
    while node.core.membership().member(peer).unwrap().state() == numax_swim::State::Alive {
        assert!(node.now.0 < 60_000, "it has answered no probe");
        node.pass(100);
    }
    node.frame(2, Message::Vector(vector(&[])));
    node.step(Event::Backlog(vec![(LinkId(2), 3 << 20)]));
    assert_eq!(node.core.lagging_peer(), Some(peer));
    node.pass(5_000);
    node.step(Event::Timer);
    assert_eq!(node.core.lagging_peer(), None);
}
