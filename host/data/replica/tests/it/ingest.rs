//! Batches of peers: each once, after what its writer had seen, as a whole.

use bytes::Bytes;
use numax_crdt::{Batch, Hlc, Key, Kind, NodeId, Op, Origin, Put, RowName};
use numax_replica::{CoreConfig, Durability, Request};
use numax_store::Survives;

use crate::common::{NOW, Node, bytes, config, dot, exchange, key, vector};

/// Batches of two nodes that have seen each other's.
fn chain() -> (Vec<Bytes>, [u8; 32]) {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    let mut all = Vec::new();
    for n in 0..10 {
        let name = format!("{}", n % 3);
        let (writer, other) = if n % 2 == 0 { (&mut one, &mut two) } else { (&mut two, &mut one) };
        let batch = writer.commit(|draft| match n % 4 {
            3 => draft.set_remove(&key("s"), name.as_bytes()).unwrap(),
            _ => draft.set_add(&key("s"), bytes(&name)).unwrap(),
        });
        other.ingest(vec![batch.bytes.clone()]);
        all.push(batch.bytes.clone());
    }
    (all, one.hash())
}

#[test]
fn batches_wait_for_what_their_writer_had_seen_and_are_applied_once() {
    let (all, hash) = chain();
    for turn in 0..all.len() {
        let mut batches = all.clone();
        batches.rotate_left(turn);
        batches.reverse();
        let mut node = Node::new(3);
        let mut applied = 0;
        let mut duplicates = 0;
        for batch in batches.iter().chain(&all) {
            let before = node.elements("s");
            let ingested = node.ingest(vec![batch.clone()]);
            applied += ingested.applied;
            duplicates += ingested.duplicates;
            assert!(ingested.pending == 0 || node.elements("s") == before, "what waits is not seen");
        }
        assert_eq!((applied, duplicates, node.core.pending()), (10, 10, 0));
        assert_eq!(node.hash(), hash);
        assert_eq!(node.crash(Survives::SyncedOnly).unwrap().hash(), hash);
    }
}

#[test]
fn what_waits_is_bounded_and_what_is_ready_needs_no_room() {
    let mut writer = Node::new(1);
    let batches: Vec<Bytes> = (0..100)
        .map(|n| {
            writer
                .commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap())
                .bytes
                .clone()
        })
        .collect();
    let mut node = Node::with(CoreConfig { pending_bytes: 10_000, ..config(2, Durability::Fsync) });
    let ingested = node.ingest(batches.iter().rev().cloned().collect());
    assert!(
        ingested.pending > 10 && ingested.rejected > 10 && node.core.pending_bytes() <= 10_000,
        "{ingested:?}"
    );
    assert_eq!(node.ingest(vec![batches[99].clone()]).pending, 1, "it still waits");
    node.ingest(batches);
    assert_eq!((node.hash(), node.core.pending()), (writer.hash(), 0));
}

#[test]
fn what_is_no_batch_is_refused_and_the_others_are_taken() {
    let mut writer = Node::new(1);
    let good = writer.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap()).bytes.clone();
    let next = writer.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap()).bytes.clone();
    let mut torn = next.to_vec();
    torn.pop();
    let mut node = Node::new(2);
    let ingested = node.ingest(vec![bytes("noise"), good, torn.into(), next]);
    assert_eq!((ingested.applied, ingested.rejected, ingested.malformed), (2, 2, 2), "{ingested:?}");
    assert_eq!(node.counter("n"), 2);
}

#[test]
fn a_family_that_is_not_known_is_applied_and_passed_on_like_any_other() {
    let origin = Origin { node: NodeId([9; 32]), start: 9 };
    let op = |seq, name: &'static str, takes, value: Option<&'static str>| Op {
        kind: Kind::Other(99),
        key: Key::new("table").unwrap(),
        row: RowName::Named(name.into()),
        takes,
        put: value.map(|value| Put { hlc: Hlc::from_parts(NOW + seq, 0), value: value.into() }),
    };
    let first = Batch {
        origin,
        seq: 1,
        hlc: Hlc::from_parts(NOW, 0),
        heads: vec![],
        ops: vec![op(1, "a", vec![], Some("1")), op(1, "b", vec![], Some("2"))],
    };
    let takes = vec![first.dot()];
    let second = Batch {
        origin,
        seq: 2,
        hlc: Hlc::from_parts(NOW, 1),
        heads: takes.clone(),
        ops: vec![op(2, "a", takes, None)],
    };
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    assert_eq!(one.ingest(vec![first.encode(), second.encode()]).applied, 2);
    one.commit(|draft| draft.register_set(&key("r"), bytes("what follows is taken too")).unwrap());
    let one = &mut one.crash(Survives::SyncedOnly).unwrap();
    exchange(&mut [one, &mut two]);
    assert_eq!(two.log()[0], first.encode());
    let mut three = Node::new(3);
    three.take_state(&mut two, 100);
    assert_eq!(three.hash(), one.hash());
}

#[test]
fn a_clock_that_is_ahead_is_reported_and_not_followed() {
    let mut ahead = Node::new(1);
    let mut node = Node::new(2);
    let year = 365 * 86_400_000;
    let set =
        |node: &Node, text: &str| node.batch(|draft| draft.register_set(&key("r"), bytes(text)).unwrap());
    let batch = set(&ahead, "future");
    let applied = ahead.core.run_group(vec![Request::Commit(batch)], NOW + year).applied.remove(0);
    ahead.core.sync().unwrap();
    node.ingest(vec![applied.bytes.clone()]);
    assert_eq!(node.core.clocks().ahead.values().copied().collect::<Vec<_>>(), [year]);
    // What overwrites the value that is shown is shown, whatever a peer's clock said.
    let batch = node.commit(|draft| draft.register_set(&key("r"), bytes("now")).unwrap());
    assert_eq!(node.register("r"), Some(bytes("now")));
    assert!(Batch::decode(batch.bytes.clone()).unwrap().hlc.ms() < NOW + 1_000);
    exchange(&mut [&mut ahead, &mut node]);
    assert_eq!(ahead.register("r"), Some(bytes("now")));
}

#[test]
fn a_register_that_is_cleared_shows_what_was_written_at_the_same_time() {
    let mut one = Node::new(1);
    let mut two = Node::new(2);
    one.commit(|draft| draft.register_set(&key("r"), bytes("old")).unwrap());
    exchange(&mut [&mut one, &mut two]);
    one.commit(|draft| draft.register_clear(&key("r")).unwrap());
    two.commit(|draft| draft.register_set(&key("r"), bytes("new")).unwrap());
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(one.register("r"), Some(bytes("new")));
    // Of two written at the same time one is shown; who removes it has seen both.
    one.commit(|draft| draft.register_set(&key("r"), bytes("a")).unwrap());
    two.commit(|draft| draft.register_set(&key("r"), bytes("b")).unwrap());
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(one.register("r"), two.register("r"));
    two.commit(|draft| draft.register_clear(&key("r")).unwrap());
    exchange(&mut [&mut one, &mut two]);
    assert_eq!(one.register("r"), None);
}

#[test]
fn a_default_gives_way_to_what_others_wrote_before() {
    let mut old = Node::new(1);
    let mut new = Node::new(2);
    old.commit(|draft| {
        draft.register_set(&key("title"), bytes("chosen")).unwrap();
        draft.map_set(&key("m"), b"f", bytes("chosen")).unwrap();
    });
    // A new node, which has not heard of them yet.
    new.commit(|draft| {
        draft.register_set_default(&key("title"), bytes("default")).unwrap();
        draft.register_set_default(&key("other"), bytes("default")).unwrap();
        draft.map_set_default(&key("m"), b"f", bytes("default")).unwrap();
    });
    let expected = Request::CompareAndSet {
        kind: Kind::Map,
        key: key("m"),
        field: bytes("g"),
        expected: None,
        value: bytes("default"),
        writer: 1,
        session: None,
    };
    new.one(expected).unwrap();
    old.commit(|draft| draft.map_set(&key("m"), b"g", bytes("chosen")).unwrap());
    exchange(&mut [&mut old, &mut new]);
    assert_eq!(
        (new.register("title"), new.register("other")),
        (Some(bytes("chosen")), Some(bytes("default")))
    );
    let map = |field: &[u8]| new.draft().map_get(&key("m"), field).unwrap();
    assert_eq!((map(b"f"), map(b"g")), (Some(bytes("chosen")), Some(bytes("chosen"))));
    new.commit(|draft| {
        draft.register_set_default(&key("title"), bytes("too late")).unwrap();
        draft.register_clear(&key("other")).unwrap();
        draft.register_set_default(&key("other"), bytes("again")).unwrap();
    });
    assert_eq!((new.register("title"), new.register("other")), (Some(bytes("chosen")), Some(bytes("again"))));
}

#[test]
fn batches_stay_small_however_many_processes_there_were() {
    let mut node = Node::new(1);
    let mut first = 0;
    for n in 0..300 {
        node = node.copy();
        let applied = node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
        if n == 3 {
            first = applied.bytes.len();
        }
        assert!(
            n < 3 || applied.bytes.len() <= first + 2,
            "{} bytes after {n} processes",
            applied.bytes.len()
        );
        assert_eq!(dot(&applied.bytes).seq, 1);
    }
    assert_eq!((node.counter("n"), node.core.vector().len()), (300, 300));
    assert!(node.core.vector().covers_vector(&vector(&[])));
}
