//! What readers see, one case each.

use bytes::Bytes;
use numax_crdt::{
    Batch, Dot, Hlc, Key, Kind, Op, OpKind, Put, RowName,
    family::{counters, entries, exists},
};

use crate::{history::origin, rows::Store};

fn text(text: &'static str) -> Bytes {
    Bytes::from_static(text.as_bytes())
}

fn dot(replica: usize, seq: u64) -> Dot {
    Dot { origin: origin(replica), seq }
}

/// One operation in a batch of its own; returns what watchers are told.
fn write(
    store: &mut Store,
    by: Dot,
    kind: Kind,
    name: &'static str,
    takes: &[Dot],
    put: Option<(u64, &'static str)>,
) -> Option<OpKind> {
    let put = put.map(|(time, value)| Put { hlc: Hlc::from_u64(time), value: text(value) });
    let key = Key::new("k").unwrap();
    let row = RowName::Named(text(name));
    let op = Op { kind, key, row, takes: takes.to_vec(), put };
    let batch = Batch { origin: by.origin, seq: by.seq, hlc: Hlc::ZERO, heads: Vec::new(), ops: vec![op] };
    store.apply(&batch)[0]
}

#[test]
fn of_concurrent_writes_the_later_is_shown_and_the_other_stays_until_somebody_has_seen_it() {
    let mut store = Store::default();
    let mut put = |by, takes: &[Dot], put| write(&mut store, by, Kind::Register, "", takes, put);
    assert_eq!(put(dot(1, 1), &[], Some((5, "one"))), Some(OpKind::Set));
    assert_eq!(put(dot(2, 1), &[], Some((4, "two"))), None, "it lost, and readers see no difference");
    assert_eq!(
        put(dot(1, 2), &[dot(1, 1)], None),
        Some(OpKind::Set),
        "who clears does not touch what others wrote"
    );
    let key = Key::new("k").unwrap();
    assert_eq!(entries::get(&store.view(Kind::Register, &key), Kind::Register, b""), Ok(Some(text("two"))));
    let clear = write(&mut store, dot(1, 3), Kind::Register, "", &[dot(2, 1)], None);
    assert_eq!(clear, Some(OpKind::Clear));
    assert_eq!(entries::dots(&store.view(Kind::Register, &key), Kind::Register, b""), Ok(Vec::new()));
}

#[test]
fn equal_times_are_decided_by_names_and_not_by_the_numbers_of_a_node() {
    let read = |order: [usize; 2]| {
        let mut store = Store::default();
        for replica in order {
            let value = if replica == 1 { "one" } else { "two" };
            write(&mut store, dot(replica, 1), Kind::Map, "f", &[], Some((7, value)));
        }
        entries::get(&store.view(Kind::Map, &Key::new("k").unwrap()), Kind::Map, b"f").unwrap()
    };
    assert_eq!((read([1, 2]), read([2, 1])), (Some(text("two")), Some(text("two"))));
}

#[test]
fn a_set_counts_elements_and_tells_when_they_come_and_go() {
    let mut store = Store::default();
    let key = Key::new("k").unwrap();
    let kind = Kind::Set;
    assert_eq!(write(&mut store, dot(1, 1), kind, "a", &[], Some((0, ""))), Some(OpKind::Add));
    assert_eq!(write(&mut store, dot(2, 1), kind, "a", &[], Some((0, ""))), None);
    assert_eq!(
        write(&mut store, dot(1, 2), kind, "a", &[dot(1, 1)], None),
        None,
        "somebody else added it, too"
    );
    assert_eq!(entries::size(&store.view(kind, &key), kind), Ok(1));
    assert_eq!(write(&mut store, dot(1, 3), kind, "a", &[dot(2, 1)], None), Some(OpKind::Remove));
    assert_eq!(entries::size(&store.view(kind, &key), kind), Ok(0));
    assert!(store.export().keys().all(|(kind, ..)| *kind == Kind::Heads), "nothing is kept of what is gone");
}

#[test]
fn counters_add_up_and_end_at_the_limits_of_their_types() {
    let mut store = Store::default();
    let key = Key::new("k").unwrap();
    let kind = Kind::PnCounter;
    let mut count = |by: Dot, up: u64, down: u64| {
        let takes =
            counters::own::<2>(&store.view(kind, &key), kind, &by.origin).unwrap().1.into_iter().collect();
        let op =
            Op { kind, key: key.clone(), row: RowName::Own, takes, put: Some(counters::put(&[up, down])) };
        let batch =
            Batch { origin: by.origin, seq: by.seq, hlc: Hlc::ZERO, heads: Vec::new(), ops: vec![op] };
        (store.apply(&batch)[0], counters::pn_value(counters::sums(&store.view(kind, &key), kind).unwrap()))
    };
    assert_eq!(count(dot(1, 1), 5, 0), (Some(OpKind::Increment), 5));
    assert_eq!(count(dot(2, 1), 0, 7), (Some(OpKind::Decrement), -2));
    assert_eq!(count(dot(1, 2), 6, 0), (Some(OpKind::Increment), -1));
    assert_eq!(count(dot(2, 2), 0, u64::MAX), (Some(OpKind::Decrement), i64::MIN));
    assert_eq!(count(dot(1, 3), u64::MAX, 0), (Some(OpKind::Increment), 0));
    assert_eq!(counters::pn_value([0, 1 << 63]), i64::MIN);
    assert_eq!((counters::pn_value([1 << 70, 3]), counters::g_value([1 << 70])), (i64::MAX, u64::MAX));
}

#[test]
fn rows_of_an_unknown_family_are_kept_like_all_others() {
    let mut store = Store::default();
    let key = Key::new("k").unwrap();
    let kind = Kind::Other(99);
    write(&mut store, dot(1, 1), kind, "", &[], Some((3, "new")));
    write(&mut store, dot(1, 2), kind, "x", &[], Some((3, "newer")));
    write(&mut store, dot(1, 3), kind, "", &[dot(1, 1)], None);
    let view = store.view(kind, &key);
    assert_eq!(entries::get(&view, kind, b"x"), Ok(Some(text("newer"))));
    assert_eq!((entries::get(&view, kind, b""), entries::size(&view, kind)), (Ok(None), Ok(1)));
    let head = numax_crdt::Rows::get(&view, b"").unwrap().unwrap();
    assert_eq!(exists(kind, &head), Ok(true));
}
