//! The limits of keys, values, fields and elements, over all families: what is at the limit is taken, what is beyond
//! it is refused by name, size and limit, and leaves the draft as it was.

use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Range,
    limits::{MAX_FIELD, MAX_KEY, MAX_VALUE},
};
use numax_replica::{Ask, Draft, DraftError, Place, Request, Response};

use crate::common::{Node, key};

type Write = fn(&mut Draft, &Key, Bytes) -> Result<(), DraftError>;

/// What bytes are called, and how many there may be.
type Limit = (&'static str, usize);

/// A write of each family, and the limit of its bytes where it has any.
const WRITES: [(&str, Write, Option<Limit>); 9] = [
    ("counter", |d, key, _| d.counter_increment(key, 1), None),
    ("pn-counter", |d, key, _| d.pn_counter_decrement(key, 1), None),
    ("register", |d, key, bytes| d.register_set(key, bytes), Some(("value", MAX_VALUE))),
    ("map field", |d, key, bytes| d.map_set(key, &bytes, Bytes::new()), Some(("field", MAX_FIELD))),
    ("map value", |d, key, bytes| d.map_set(key, b"f", bytes), Some(("value", MAX_VALUE))),
    ("map removal", |d, key, bytes| d.map_remove(key, &bytes), Some(("field", MAX_FIELD))),
    ("set addition", |d, key, bytes| d.set_add(key, bytes), Some(("element", MAX_VALUE))),
    ("set removal", |d, key, bytes| d.set_remove(key, &bytes), Some(("element", MAX_VALUE))),
    (
        "list insertion",
        |d, key, b| d.list_insert(key, &Place::Last, b).map(|_| ()),
        Some(("value", MAX_VALUE)),
    ),
];

fn refusal(result: Result<(), DraftError>, what: &str) -> String {
    match result {
        Err(DraftError::Invalid(text)) => text,
        other => panic!("{what}: {other:?}"),
    }
}

#[test]
fn every_limit_holds_at_the_limit_and_names_itself_beyond() {
    let node = Node::new(1);
    for (what, write, limit) in WRITES {
        let mut draft = node.draft();
        let reserved = refusal(write(&mut draft, &key("__nx/x"), Bytes::new()), what);
        assert!(reserved.contains("belong to the system"), "{what}: {reserved}");
        let Some((name, limit)) = limit else {
            write(&mut draft, &key("k"), Bytes::new()).unwrap();
            continue;
        };
        let bytes = Bytes::from(vec![b'x'; limit + 1]);
        let text = refusal(write(&mut draft, &key("k"), bytes.clone()), what);
        assert_eq!(text, format!("{name} too large: {}, the limit is {limit}", limit + 1), "{what}");
        assert!(draft.is_empty(), "{what}");
        write(&mut draft, &key("k"), bytes.slice(..limit)).unwrap();
    }
}

#[test]
fn a_key_is_taken_up_to_its_limit_by_every_family() {
    let mut node = Node::new(1);
    let longest = Key::new(vec![b'k'; MAX_KEY]).unwrap();
    let error = Key::new(vec![b'k'; MAX_KEY + 1]).unwrap_err().to_string();
    assert_eq!(error, "key too large: 8193, the limit is 8192");
    node.commit(|draft| {
        for (what, write, _) in WRITES {
            write(draft, &longest, Bytes::from_static(b"v"))
                .unwrap_or_else(|error| panic!("{what}: {error}"));
        }
    });
    assert_eq!(node.draft().list_size(&longest).unwrap(), 1);
}

#[test]
fn a_listing_goes_on_behind_the_longest_key() {
    let mut node = Node::new(1);
    let longest = "k".repeat(MAX_KEY);
    node.commit(|draft| {
        for name in [&longest, "z"] {
            draft.counter_increment(&key(name), 1).unwrap();
            draft.kv_set(name.as_bytes(), Bytes::new()).unwrap();
        }
    });
    let rest = Range::default().behind(longest.as_bytes());
    assert_eq!(node.draft().keys(Kind::Counter, &rest, 10).unwrap().items, ["z"]);
    assert_eq!(node.draft().kv_scan(&rest, 10).unwrap().items, [("z".into(), Bytes::new())]);
}

/// Writes a megabyte to so many fields of the map `m`; gives the batches.
fn fill(node: &mut Node, fields: u8) -> Vec<Bytes> {
    let write =
        |field| node.commit(|draft| draft.map_set(&key("m"), &[field], vec![0; 1_000_000].into()).unwrap());
    (0..fields).map(write).map(|applied| applied.bytes.clone()).collect()
}

#[test]
fn a_turn_replaces_so_many_bytes_and_weighs_by_them() {
    let mut node = Node::new(1);
    let map = key("m");
    fill(&mut node, 70);
    let removal: fn(&mut Draft, &Key, &[u8]) -> _ = Draft::map_remove;
    for write in [removal, |draft, map, field| draft.map_set(map, field, Bytes::new())] {
        let mut draft = node.draft();
        for field in (0..67).chain(0..67) {
            write(&mut draft, &map, &[field]).unwrap();
        }
        let text = refusal(write(&mut draft, &map, &[67]), "one more");
        assert!(text.contains("(a text counts sixteen times), the limit is 67108864"), "{text}");
        assert!(draft.bytes() < 10_000 && draft.weight() > 4_000_000 && draft.is_nearly_full());
    }
}

#[test]
fn a_turn_is_refused_whose_rows_have_grown_by_far_before_its_commit() {
    let mut node = Node::new(1);
    let all = |draft: &mut Draft| {
        (0..20).for_each(|field| draft.map_set(&key("m"), &[field], Bytes::new()).unwrap())
    };
    let early = node.batch(all);
    fill(&mut node, 20);
    let refused = node.one(Request::Commit(early)).unwrap_err().to_string();
    assert!(refused.contains("have grown too much"), "{refused}");
    node.commit(all);
}

#[test]
fn removals_of_a_peer_are_applied_in_groups_that_read_little() {
    // Backwards they all wait for the last that comes.
    for backwards in [false, true] {
        let mut node = Node::new(1);
        let mut peer = Node::new(2);
        peer.ingest(fill(&mut node, 20));
        let remove =
            |field| node.commit(|draft| draft.map_remove(&key("m"), &[field]).unwrap()).bytes.clone();
        let mut removals: Vec<_> = (0..20).map(remove).collect();
        if backwards {
            removals.reverse();
        }
        let Ok(Response::Partly(done, rest)) = peer.one(Request::Peer(Ask::Ingest(removals))) else {
            panic!("all were taken at once")
        };
        assert_eq!((done.applied, peer.ingest(rest).applied), (17, 3));
        assert_eq!(peer.hash(), node.hash());
    }
}

#[test]
fn a_group_takes_only_some_thousand_operations_of_peers() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    let keys = Vec::from_iter((0..5000).map(|n| key(&n.to_string())));
    let write = |_| {
        node.commit(|draft| keys.iter().for_each(|key| draft.register_set(key, "".into()).unwrap()))
            .bytes
            .clone()
    };
    let Ok(Response::Partly(done, rest)) = peer.one(Request::Peer(Ask::Ingest((0..4).map(write).collect())))
    else {
        panic!("all were taken at once")
    };
    assert_eq!((done.applied, peer.ingest(rest).applied), (2, 2));
}

#[test]
fn long_names_count_as_they_are_stored_and_not_as_they_travel() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    let long = key(&"\0".repeat(8000));
    let write = |batch| {
        let add = |draft: &mut Draft| {
            (0..=255).for_each(|n| draft.map_set(&long, &[batch, n], Bytes::new()).unwrap())
        };
        let (ticket, applied) = node.try_commit(add).unwrap();
        assert!(ticket.bytes > 4 * applied[0].bytes.len(), "{ticket:?}, {}", applied[0].bytes.len());
        applied[0].bytes.clone()
    };
    let taken = peer.one(Request::Peer(Ask::Ingest((0..10).map(write).collect())));
    assert!(matches!(taken, Ok(Response::Partly(..))), "all were taken at once");
}

#[test]
fn a_group_takes_few_small_writes_that_meet_a_large_concurrent_value() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    peer.commit(|draft| draft.register_set(&key("r"), vec![0; 1_000_000].into()).unwrap());
    let write = |n| node.commit(|draft| draft.register_set(&key("r"), vec![n].into()).unwrap()).bytes.clone();
    let answer = peer.one(Request::Peer(Ask::Ingest((0..100).map(write).collect())));
    assert!(matches!(answer, Ok(Response::Partly(..))), "all were taken at once");
}
