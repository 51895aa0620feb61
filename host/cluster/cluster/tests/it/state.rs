//! State transfers.

use crate::node::{Node, answer, answers, origin, page, pulled, sent, vector};
use bytes::Bytes;
use numax_cluster::{Config, Effect, Event, LinkId, Millis, Report};
use numax_crdt::{Ask, Dot, Ingested, Read, Told, TransferState};
use numax_wire::{Answer, End, Intake, Message, RowsDigest, Vectors};

/// The request for a page of state among effects: link, number, where it begins, and whether it tells vectors.
fn asked(effects: &[Effect]) -> Option<(u64, u64, Bytes, Option<Vectors>)> {
    sent(effects).into_iter().find_map(|(link, message)| match message {
        Message::PullState { id, from, vectors, .. } => Some((link, *id, from.clone(), vectors.clone())),
        _ => None,
    })
}

fn taking(effects: &[Effect]) -> Option<u64> {
    effects.iter().find_map(|effect| match effect {
        Effect::Ask { request, ask: Ask::TakePage(_) } => Some(*request),
        _ => None,
    })
}

fn finishing(effects: &[Effect]) -> Option<u64> {
    effects.iter().find_map(|effect| match effect {
        Effect::Ask { request, ask: Ask::FinishTransfer } => Some(*request),
        _ => None,
    })
}

fn state(id: u64, page: Option<&'static str>) -> Message {
    answer(id, &Answer::State(page.map(Bytes::from)))
}

fn place(from: &'static str, finishing: bool) -> TransferState {
    TransferState {
        from: from.into(),
        knows: vector(&[]),
        needs: vector(&[(2, 5)]),
        finishing,
        ..TransferState::default()
    }
}

fn taken(request: u64, state: Option<TransferState>) -> Event {
    Event::Told { request, outcome: Ok(Told::Progress { vector: vector(&[(2, 5)]), transfer: state }) }
}

/// A node that has asked peer 2 by link 1 for the first page of its state, and the number of that.
fn behind() -> (Node, u64) {
    let mut node = Node::new(1, Config::default());
    let (_, id, _) = pulled(&node.ready(1, 2, &[(2, 5)])).unwrap();
    let effects = node.frame(1, page(id, vec![], End::Behind));
    assert!(effects.contains(&Effect::Report(Report::TransferBegins)), "{effects:?}");
    let (link, id, from, vectors) = asked(&effects).unwrap();
    assert_eq!((link, from, vectors), (1, Bytes::new(), Some(Vectors::default())));
    (node, id)
}

/// The same, and the first page was taken; gives the number under which the second is asked for.
fn begun() -> (Node, u64) {
    let (mut node, id) = behind();
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let effects = node.step(taken(request, Some(place("k", false))));
    let (link, id, from, vectors) = asked(&effects).unwrap();
    let needs = Some(Vectors { knows: vector(&[]), needs: vector(&[(2, 5)]) });
    assert_eq!((link, &from[..], vectors), (1, &b"k"[..], needs));
    (node.vector, node.state) = (vector(&[(2, 5)]), Some(place("k", false)));
    (node, id)
}

#[test]
fn pages_are_asked_for_one_by_one_and_batches_meanwhile() {
    let (mut node, id) = begun();
    let effects = node.frame(1, Message::Vector(vector(&[(2, 9)])));
    assert_eq!(pulled(&effects), None, "one thing at a time from one peer");
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    assert_eq!(taking(&node.frame(1, state(id, Some("page")))), None, "the same again");
    let effects = node.step(taken(request, Some(place("m", false))));
    assert_eq!(asked(&effects), None);
    let (_, id, from) = pulled(&effects).unwrap();
    assert_eq!(from, Some(vector(&[(2, 6)])), "not what the transfer brings");
    let effects = node.frame(1, page(id, vec![], End::Done));
    let (_, _, from, vectors) = asked(&effects).unwrap();
    assert_eq!((&from[..], vectors), (&b"m"[..], None), "what was told before");
}

#[test]
fn batches_are_not_acknowledged_while_pages_come_so_that_writers_keep_to_their_allowance() {
    let (mut node, _) = begun();
    node.round();
    let acknowledged = |node: &mut Node| {
        let effects =
            [node.frame(1, Message::WantAck(Dot { origin: origin(2), seq: 5 })), node.pass(200)].concat();
        sent(&effects).into_iter().find_map(|(_, message)| match message {
            Message::Ack { last, intake } => Some((last.seq, *intake)),
            _ => None,
        })
    };
    let first = acknowledged(&mut node);
    assert!(matches!(first, Some((0, Intake::CatchingUp { .. }))), "{first:?}");
    let later = (0..60).map(|_| acknowledged(&mut node)).last();
    assert_eq!(later, Some(Some((5, Intake::Steady))), "a transfer that stands slows nobody");
}

#[test]
fn in_the_end_nobody_is_needed() {
    let (mut node, id) = begun();
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let effects = node.step(taken(request, Some(place("z", true))));
    assert_eq!(asked(&effects), None);
    let request = finishing(&effects).unwrap();
    node.step(Event::LinkDown { link: LinkId(1) });
    // What cannot be done now is tried again with the next round, for ever.
    node.state = Some(place("z", true));
    let effects = node.failed(request, "no space");
    assert_eq!(finishing(&effects), None);
    let request = finishing(&node.round()).unwrap();
    assert_eq!(finishing(&node.step(taken(request, Some(place("z", true))))), None, "it waits for batches");
    let request = finishing(&node.round()).unwrap();
    node.state = None;
    assert_eq!(node.step(taken(request, None)), [Effect::Report(Report::TransferEnds)]);
    assert_eq!(finishing(&node.round()), None);
    // After a restart it goes on by itself.
    let mut node = Node::new(1, Config::default());
    let transfer = Some(place("z", true));
    let effects = node.step(Event::Start { vector: vector(&[]), transfer, has_peers: true });
    assert!(finishing(&effects).is_some());
}

#[test]
fn a_transfer_that_the_replica_has_given_up_is_not_reported_as_done() {
    let (mut node, id) = begun();
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let effects = node.told(request, Told::Progress { vector: vector(&[]), transfer: None });
    assert!(!effects.contains(&Effect::Report(Report::TransferEnds)), "{effects:?}");
}

#[test]
fn another_log_is_tried_before_state_is_transferred() {
    let mut node = Node::new(1, Config::default());
    let (_, id, _) = pulled(&node.ready(1, 2, &[(2, 5)])).unwrap();
    node.ready(2, 3, &[(2, 5)]);
    let effects = node.frame(1, page(id, vec![], End::Behind));
    assert_eq!(asked(&effects), None);
    let (link, id, _) = pulled(&effects).unwrap();
    assert_eq!(link, 2);
    assert!(asked(&node.frame(2, page(id, vec![], End::Behind))).is_some());
}

#[test]
fn a_transfer_goes_on_with_another_sender_and_after_a_restart() {
    let (mut node, _) = begun();
    node.step(Event::LinkDown { link: LinkId(1) });
    assert_eq!(asked(&node.round()), None, "nobody is there");
    let needs = Some(Vectors { knows: vector(&[]), needs: vector(&[(2, 5)]) });
    let (link, _, from, vectors) = asked(&node.ready(2, 3, &[(2, 5)])).unwrap();
    assert_eq!((link, &from[..], &vectors), (2, &b"k"[..], &needs));

    let mut node = Node::new(1, Config::default());
    let own = vector(&[(2, 5)]);
    let transfer = Some(place("m", false));
    node.step(Event::Start { vector: own, transfer, has_peers: true });
    let (link, _, from, vectors) = asked(&node.ready(1, 2, &[(2, 5)])).unwrap();
    assert_eq!((link, &from[..], vectors), (1, &b"m"[..], needs));
}

#[test]
fn who_cannot_give_state_is_left_alone_for_a_while_and_others_are_asked() {
    let (mut node, id) = behind();
    assert_eq!(asked(&node.frame(1, state(id, None))), None);
    assert_eq!(asked(&node.ready(2, 3, &[])), None, "it has nothing");
    let (_, id, _) = pulled(&node.ready(3, 4, &[(2, 5)])).unwrap();
    let (link, id, ..) = asked(&node.frame(3, page(id, vec![], End::Behind))).unwrap();
    assert_eq!(link, 3);
    // A page that cannot be taken is the same.
    let request = taking(&node.frame(3, state(id, Some("page")))).unwrap();
    node.failed(request, "it makes no sense");
    let since = node.now;
    let mut again = None;
    while again.is_none() {
        again = asked(&node.round());
    }
    assert!(node.now > since.plus(2_000));
}

#[test]
fn a_transfer_with_which_nobody_can_go_on_is_abandoned() {
    let (mut node, id) = begun();
    let mut effects = node.frame(1, state(id, None));
    while !effects.iter().any(|effect| matches!(effect, Effect::Ask { ask: Ask::AbandonTransfer, .. })) {
        effects = match asked(&effects) {
            Some((link, id, ..)) => node.frame(link, state(id, None)),
            None => node.round(),
        };
    }
    assert!((Millis(60_000)..Millis(80_000)).contains(&node.now), "{:?}", node.now);
}

#[test]
fn a_batch_that_is_too_large_to_apply_begins_a_transfer() {
    let mut node = Node::new(1, Config::default());
    let (_, id, _) = pulled(&node.ready(1, 2, &[(2, 1)])).unwrap();
    let effects = node.frame(1, page(id, vec![crate::node::batch(2, 1, 5).1], End::Done));
    let [Effect::Ask { request, .. }] = effects[..] else { panic!("{effects:?}") };
    let outcome = Ingested { rejected: 1, oversized: 1, ..Ingested::default() };
    assert!(asked(&node.told(request, Told::Ingested(outcome))).is_some());
}

#[test]
fn an_outage_does_not_use_up_a_transfers_patience() {
    let (mut node, _) = begun();
    node.step(Event::LinkDown { link: LinkId(1) });
    node.pass(120_000);
    let (link, id, ..) = asked(&node.ready(2, 3, &[])).unwrap();
    assert_eq!(node.frame(link, state(id, None)), []);
}

#[test]
fn a_transfer_goes_on_while_another_is_needed_after_it() {
    let (mut node, id) = begun();
    node.frame(1, Message::Vector(vector(&[(2, 9)])));
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let (_, id, _) = pulled(&node.step(taken(request, Some(place("m", false))))).unwrap();
    let (_, _, from, _) = asked(&node.frame(1, page(id, vec![], End::Behind))).unwrap();
    assert_eq!(from, "m");
    // Not if no log has what would bring its pages together.
    let request = taking(&node.frame(1, state(id + 2, Some("page")))).unwrap();
    let waiting = TransferState { waits: true, ..place("m", true) };
    node.state = Some(waiting.clone());
    let effects = node.step(taken(request, Some(waiting)));
    assert!(
        effects.iter().any(|effect| matches!(effect, Effect::Ask { ask: Ask::AbandonTransfer, .. })),
        "{effects:?}"
    );
}

#[test]
fn a_request_that_comes_twice_is_answered_once() {
    let mut node = Node::new(1, Config::default());
    node.ready(1, 2, &[]);
    let ask = Message::Pull { id: 3, from: Some(vector(&[])) };
    let reads = |effects: &[Effect]| effects.iter().any(|effect| matches!(effect, Effect::Read { .. }));
    assert!(reads(&node.frame(1, ask.clone())));
    node.told(0, Told::Log(None));
    assert!(!reads(&node.frame(1, ask)));
}

#[test]
fn a_node_that_has_lost_rows_gets_them_from_who_has_what_it_lost() {
    let mut node = Node::new(1, Config::default());
    (node.vector, node.state) = (vector(&[(2, 5)]), Some(place("", false)));
    node.round();
    let (_, _, from, vectors) = asked(&node.ready(1, 2, &[(2, 5)])).unwrap();
    assert!(from.is_empty() && vectors.unwrap().needs == vector(&[(2, 5)]));
}

#[test]
fn a_transfer_is_not_begun_when_somebody_had_the_batches_after_all() {
    let (mut node, _) = behind();
    node.ready(2, 3, &[]);
    node.apply(&(1..=5).map(|seq| crate::node::batch(2, seq, 5)).collect::<Vec<_>>());
    node.round();
    node.step(Event::LinkDown { link: LinkId(1) });
    for _ in 0..5 {
        assert_eq!(asked(&node.round()), None);
    }
}

#[test]
fn pages_are_read_for_a_peer_with_what_it_said_before() {
    let mut node = Node::new(1, Config::default());
    node.ready(1, 2, &[]);
    let ask = |id, from: &'static str, vectors| Message::PullState {
        id,
        from: from.into(),
        vectors,
        abridged: true,
    };
    let vectors = Vectors { knows: vector(&[(3, 1)]), needs: vector(&[]) };
    for (id, vectors) in [(1, Some(vectors)), (2, None)] {
        let effects = node.frame(1, ask(id, "k", vectors));
        let [Effect::Read { request, read: Read::State(page) }] = &effects[..] else { panic!("{effects:?}") };
        assert_eq!((&page.from[..], &page.knows), (&b"k"[..], &vector(&[(3, 1)])));
        assert_eq!((page.max_bytes, page.abridged), (Config::default().page_bytes, true));
        let effects = node.told(*request, Told::State("rows".into()));
        assert_eq!(answers(&effects), [(1, id, Answer::State(Some("rows".into())))]);
    }
    let effects = node.frame(1, ask(3, "k", None));
    let [Effect::Read { request, .. }] = &effects[..] else { panic!("{effects:?}") };
    let effects = node.failed(*request, "no");
    assert!(matches!(effects[0], Effect::Report(Report::ReadFailed { .. })), "{effects:?}");
    assert_eq!(answers(&effects), [(1, 3, Answer::State(None))]);
}

#[test]
fn a_page_that_waits_for_batches_of_a_sender_that_is_gone_is_asked_of_another() {
    let (mut node, id) = begun();
    node.ready(2, 3, &[(2, 5)]);
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let waiting = Some(TransferState { waits: true, ..place("k", true) });
    let request = finishing(&node.step(taken(request, waiting.clone()))).unwrap();
    assert_eq!(asked(&node.step(taken(request, waiting))), None);
    let (link, _, from, _) = asked(&node.step(Event::LinkDown { link: LinkId(1) })).unwrap();
    assert_eq!((link, &from[..]), (2, &b"k"[..]));
}

/// A node whose second page waits for batches of its sender on link 1. It has another peer on link 2.
fn waiting() -> Node {
    let (mut node, id) = begun();
    node.ready(2, 3, &[(2, 5)]);
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    node.state = Some(TransferState { waits: true, ..place("k", true) });
    let request = finishing(&node.step(taken(request, node.state.clone()))).unwrap();
    node.step(taken(request, node.state.clone()));
    node
}

#[test]
fn a_waiting_page_is_asked_for_again_if_its_replacement_cannot_be_taken() {
    let mut node = waiting();
    let (link, id, ..) = asked(&node.step(Event::LinkDown { link: LinkId(1) })).unwrap();
    let request = taking(&node.frame(link, state(id, Some("page")))).unwrap();
    node.failed(request, "the rows are being verified");
    let (link, _, from, _) = (0..10).find_map(|_| asked(&node.round())).unwrap();
    assert_eq!((link, &from[..]), (2, &b"k"[..]));
}

#[test]
fn a_waiting_page_of_an_unknown_sender_is_asked_for_again() {
    let mut node = Node::new(1, Config::default());
    node.ready(1, 2, &[]);
    node.state = Some(TransferState { waits: true, ..place("k", true) });
    assert_eq!(asked(&node.round()).unwrap().2, "k");
}

#[test]
fn a_slow_read_of_the_progress_does_not_undo_a_later_step() {
    let (mut node, id) = behind();
    let read = loop {
        node.now = node.now.max(node.core.wake());
        if let Some(Effect::Read { request, read: Read::Progress }) = node.step(Event::Timer).pop() {
            break request;
        }
    };
    let request = taking(&node.frame(1, state(id, Some("page")))).unwrap();
    let (_, id, ..) = asked(&node.step(taken(request, Some(place("k", false))))).unwrap();
    node.step(taken(read, None));
    assert!(taking(&node.frame(1, state(id, Some("page")))).is_some(), "the transfer was forgotten");
}

fn digesting(effects: &[Effect]) -> Option<u64> {
    effects.iter().find_map(|effect| match effect {
        Effect::Read { request, read: Read::Digest } => Some(*request),
        _ => None,
    })
}

#[test]
fn rows_are_read_when_writes_pause_and_many_rows_seldom() {
    let mut node = Node::new(1, Config::default());
    node.ready(1, 2, &[]);
    let within = |node: &mut Node, rounds| (0..rounds).find_map(|_| digesting(&node.round()));
    for _ in 0..10 {
        node.write(1, 5);
        assert_eq!(within(&mut node, 5), None, "writes go on");
    }
    let request = within(&mut node, 30).unwrap();
    node.told(request, Told::Digest { vector: node.vector.clone(), rows: [1; 32], bytes: 0 });
    assert_eq!(within(&mut node, 50), None, "nothing has changed");
    node.write(1, 5);
    let request = within(&mut node, 30).unwrap();
    node.told(request, Told::Digest { vector: node.vector.clone(), rows: [2; 32], bytes: 25_600_000 });
    node.write(1, 5);
    assert_eq!(within(&mut node, 80), None, "so many are left alone for 100 s");
    assert!(within(&mut node, 60).is_some());
}

#[test]
fn rows_are_united_with_those_of_the_peer_that_has_others_under_the_same_vector() {
    let mut node = Node::new(1, Config::default());
    (0..5).for_each(|_| drop(node.write(2, 5)));
    (2..8).for_each(|peer| drop(node.ready(peer.into(), peer, &[(2, 5)])));
    let ours = RowsDigest { vector: numax_cluster::digest(&node.vector)[0], rows: [1; 32] };
    let request = digesting(&node.frame(2, Message::Rows(ours))).unwrap();
    let effects = node.told(request, Told::Digest { vector: node.vector.clone(), rows: ours.rows, bytes: 0 });
    assert!(sent(&effects).contains(&(4, &Message::Rows(ours))));
    assert_eq!(node.frame(2, Message::Rows(ours)), []);
    assert_eq!(node.frame(3, Message::Rows(RowsDigest { vector: 7, rows: [2; 32] })), []);
    let effects = node.frame(4, Message::Rows(RowsDigest { rows: [2; 32], ..ours }));
    let [Effect::Report(Report::RowsDiffer { .. }), Effect::Ask { request, ask: Ask::Unite }] = effects[..]
    else {
        panic!("{effects:?}")
    };
    let (link, id, ..) = asked(&node.step(taken(request, Some(place("", false))))).unwrap();
    assert_eq!(link, 4);
    assert_eq!(asked(&node.frame(4, state(id, None))), None, "the others have what we have");
}

#[test]
fn a_peer_lags_from_its_second_page_of_state_on() {
    let mut node = Node::new(1, Config::default());
    node.ready(2, 2, &[]);
    for (id, from, lags) in [(1, "", false), (2, "k", true)] {
        node.frame(2, Message::PullState { id, from: from.into(), vectors: None, abridged: false });
        assert_eq!(node.core.lagging_peer().is_some(), lags);
    }
}
