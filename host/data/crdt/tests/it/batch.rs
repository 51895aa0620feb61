//! The batch format: frozen bytes, one encoding per batch, limits, and any input at all.

use bytes::Bytes;
use numax_crdt::{
    Batch, BatchHeader, CodecError, Dot, Hlc, Key, Kind, NodeId, Op, Origin, Position, Put, RowName, apply,
    family::{counters, lists},
    limits::{MAX_BATCH_BYTES, MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_FIELD, MAX_VALUE},
    position::{Insertion, Side},
};
use proptest::prelude::*;

use crate::rows::Store;

fn origin(n: u8) -> Origin {
    Origin { node: NodeId([n; 32]), start: u64::from(n) }
}

fn dot(n: u8, seq: u64) -> Dot {
    Dot { origin: origin(n), seq }
}

fn op(kind: Kind, key: &'static str, row: &[u8], takes: &[Dot], put: Option<(Hlc, &[u8])>) -> Op {
    let put = put.map(|(hlc, value)| Put { hlc, value: Bytes::copy_from_slice(value) });
    let row = RowName::Named(Bytes::copy_from_slice(row));
    Op { kind, key: Key::new(key).unwrap(), row, takes: takes.to_vec(), put }
}

fn id(fresh: i64) -> Position {
    let at = Insertion { side: Side::Behind, left: None, right: None, writer: 5, fresh, again: false };
    Position::between(at, |_| false).unwrap()
}

/// A batch with every kind of operation.
fn example() -> Batch {
    let hlc = Hlc::from_parts(1000, 2);
    let total = Op {
        row: RowName::Own,
        put: Some(counters::put(&[7])),
        ..op(Kind::Counter, "c", b"", &[dot(1, 299)], None)
    };
    let totals = Op {
        row: RowName::Own,
        put: Some(counters::put(&[1, 128])),
        ..op(Kind::PnCounter, "p", b"", &[], None)
    };
    Batch {
        origin: origin(1),
        seq: 300,
        hlc,
        heads: vec![dot(1, 299), dot(2, 4)],
        ops: vec![
            total,
            totals,
            op(Kind::Register, "r", b"", &[], Some((hlc, b"v"))),
            op(Kind::Map, "m", b"f", &[dot(3, 5)], Some((hlc.next(), b""))),
            op(Kind::Map, "m", b"g", &[dot(3, 5)], None),
            op(Kind::Set, "s", b"e", &[], Some((Hlc::ZERO, b""))),
            op(Kind::List, "l", id(1).bytes(), &[], Some((Hlc::ZERO, b"v"))),
            op(Kind::List, "l", &lists::place_row(&id(1)), &[], Some((hlc, id(2).bytes()))),
            op(Kind::Other(200), "", b"x", &[], Some((hlc, b"new"))),
        ],
    }
}

#[test]
fn the_format_is_frozen() {
    let node = |n: u8| hex::encode([n; 32]) + &format!("{n:016x}");
    let one = hex::encode(id(1).bytes());
    let two = hex::encode(id(2).bytes());
    assert_eq!(
        (one.as_str(), two.as_str()),
        ("8000000000000581 81".replace(' ', "").as_str(), "80000000000005 8282".replace(' ', "").as_str())
    );
    let want = [
        "01".to_owned(),                                  // version
        "03".to_owned() + &node(1) + &node(2) + &node(3), // origins, in order of first use
        "ac02".to_owned(),                                // seq 300
        "0000000003e80002".to_owned(),                    // hlc
        "02".to_owned() + "00ab02" + "0104",              // heads
        "09".to_owned(),                                  // operations
        "2e".to_owned() + "01" + "0163" + "01" + "00ab02" + "0107",
        "26".to_owned() + "02" + "0170" + "03" + "018001",
        "10".to_owned() + "03" + "0172" + "0176",
        "3a".to_owned() + "04" + "016d" + "0166" + "01" + "0205" + "02" + "00",
        "0b".to_owned() + "0167" + "01" + "0205",
        "22".to_owned() + "05" + "0173" + "0165" + "00",
        "22".to_owned() + "06" + "016c" + "09" + &one + "0176",
        "15".to_owned() + "09" + "0100" + "09" + &two,
        "12".to_owned() + "c8" + "00" + "0178" + "036e6577",
    ];
    assert_eq!(hex::encode(example().encode()), want.concat());
    assert_eq!(Batch::decode(hex::decode(want.concat()).unwrap().into()), Ok(example()));
}

#[test]
fn operations_on_texts_are_frozen() {
    let update = hex::decode("01010100040104746578740268690101010001").unwrap();
    let text = |update: &[u8]| Batch {
        ops: vec![op(Kind::Doc, "t", b"", &[], Some((Hlc::ZERO, update)))],
        heads: Vec::new(),
        ..example()
    };
    let bytes = hex::encode(text(&update).encode());
    assert!(bytes.ends_with(&("20".to_owned() + "07" + "0174" + "13" + &hex::encode(&update))), "{bytes}");
    assert_eq!(Batch::decode(text(&update).encode()), Ok(text(&update)));
    assert_eq!(Batch::decode(text(&[1, 2, 3]).encode()), Err(CodecError::Malformed { what: "text update" }));
}

#[test]
fn the_head_is_read_alone_and_says_what_is_missing() {
    let Batch { origin, seq, heads, hlc, .. } = example();
    let header = BatchHeader::peek(&example().encode()).unwrap();
    assert_eq!(header, BatchHeader { origin, seq, heads, hlc });
    let known = |entries: &[(u8, u64)]| entries.iter().map(|(n, seq)| (self::origin(*n), *seq)).collect();
    assert_eq!(header.missing(&known(&[(1, 299), (2, 4)])), None);
    assert_eq!(header.missing(&known(&[(1, 298), (2, 9)])), Some(dot(1, 299)));
    assert_eq!(header.missing(&known(&[(1, 300)])), Some(dot(2, 4)));
}

#[test]
fn values_share_the_memory_of_the_input() {
    let bytes = example().encode();
    let range = bytes.as_ptr_range();
    let batch = Batch::decode(bytes.clone()).unwrap();
    assert!(range.contains(&batch.ops[2].put.as_ref().unwrap().value.as_ptr()));
}

#[test]
fn every_cut_and_every_addition_is_refused() {
    let bytes = example().encode();
    for len in 0..bytes.len() {
        assert!(Batch::decode(bytes.slice(..len)).is_err(), "the first {len} bytes were taken");
    }
    let longer: Bytes = [&bytes[..], &[0]].concat().into();
    assert_eq!(Batch::decode(longer), Err(CodecError::Trailing { count: 1 }));
    let mut newer = bytes.to_vec();
    newer[0] = 2;
    assert_eq!(Batch::decode(newer.clone().into()), Err(CodecError::Version { found: 2, known: 1 }));
    assert_eq!(BatchHeader::peek(&newer.into()), Err(CodecError::Version { found: 2, known: 1 }));
}

fn with(ops: Vec<Op>) -> Batch {
    Batch { ops, ..example() }
}

#[test]
fn what_no_family_writes_is_refused() {
    let refused = |batch: Batch| assert!(Batch::decode(batch.encode()).is_err(), "{batch:?}");
    refused(Batch { seq: 0, heads: Vec::new(), ..with(Vec::new()) });
    refused(Batch { heads: vec![dot(1, 300)], ..with(Vec::new()) });
    refused(Batch { heads: vec![dot(2, 0)], ..with(Vec::new()) });
    let now = example().hlc;
    let own = |op: Op| Op { row: RowName::Own, ..op };
    for bad in [
        op(Kind::Heads, "", b"", &[], Some((Hlc::ZERO, b""))),
        op(Kind::Counter, "c", b"x", &[], Some((Hlc::ZERO, &[1]))),
        own(op(Kind::Counter, "c", b"", &[], Some((Hlc::ZERO, &[1, 1])))),
        own(op(Kind::Counter, "c", b"", &[dot(1, 1)], None)),
        own(op(Kind::PnCounter, "c", b"", &[], Some((Hlc::ZERO, &[1])))),
        own(op(Kind::Map, "m", b"", &[], Some((now, b"v")))),
        op(Kind::Register, "r", b"x", &[], Some((now, b"v"))),
        op(Kind::Set, "s", b"e", &[], Some((Hlc::ZERO, b"v"))),
        op(Kind::List, "l", b"made up", &[], Some((Hlc::ZERO, b"v"))),
        op(Kind::List, "l", &lists::place_row(&id(1)), &[], Some((now, b"nowhere"))),
        op(Kind::Doc, "t", b"", &[dot(1, 1)], None),
    ] {
        refused(with(vec![bad]));
    }
}

#[test]
fn limits_hold_at_the_limit_and_not_beyond() {
    let long = |len| vec![b'x'; len];
    let now = example().hlc;
    let register = |len: usize| op(Kind::Register, "k", b"", &[], Some((now, &long(len))));
    let field = |len: usize| op(Kind::Map, "k", &long(len), &[], None);
    let element = |len: usize| op(Kind::Set, "k", &long(len), &[], Some((now, b"")));
    let many = |len: usize| with((0..len).map(|n| op(Kind::Map, "", &n.to_le_bytes(), &[], None)).collect());
    let dots = |len| with(vec![op(Kind::Set, "k", b"", &vec![dot(2, 1); len], None)]);
    let cases: [(&str, Batch, Batch); 6] = [
        ("value", with(vec![register(MAX_VALUE)]), with(vec![register(MAX_VALUE + 1)])),
        ("field", with(vec![field(MAX_FIELD)]), with(vec![field(MAX_FIELD + 1)])),
        ("element", with(vec![element(MAX_VALUE)]), with(vec![element(MAX_VALUE + 1)])),
        ("operations", many(MAX_BATCH_OPS), many(MAX_BATCH_OPS + 1)),
        ("dots", dots(MAX_BATCH_DOTS), dots(MAX_BATCH_DOTS + 1)),
        ("bytes", with(vec![register(MAX_BATCH_BYTES / 4 - 64); 4]), with(vec![register(MAX_VALUE); 4])),
    ];
    for (what, fits, breaks) in cases {
        assert!(
            Batch::decode(fits.encode()).is_ok(),
            "{what} at the limit: {:?}",
            Batch::decode(fits.encode()).err()
        );
        assert_eq!(fits.check(), Ok(()), "{what} at the limit");
        let refused = Batch::decode(breaks.encode());
        assert!(matches!(refused, Err(CodecError::Limit(_))), "{what} beyond the limit: {:?}", refused.err());
        assert!(breaks.check().is_err(), "{what} beyond the limit");
    }
}

/// Few bytes must not unfold to many: what names share counts as often as it is named.
#[test]
fn names_that_share_all_their_bytes_count_in_full() {
    let element = |n: u8| op(Kind::Set, "k", &[&vec![b'x'; MAX_VALUE - 1][..], &[n]].concat(), &[], None);
    let batch = with((0..5).map(element).collect());
    assert!(batch.encode().len() < 2 * MAX_VALUE);
    assert!(matches!(Batch::decode(batch.encode()), Err(CodecError::Limit(_))));
}

fn batches() -> impl Strategy<Value = Batch> {
    let bytes = || prop::collection::vec(any::<u8>(), 0..4).prop_map(Bytes::from);
    let dots = || {
        let dot = (0u8..4, 1u64..).prop_map(|(n, seq)| dot(n, seq));
        prop::collection::vec(dot, 0..4)
    };
    let name = prop_oneof![bytes(), bytes().prop_map(|end| [&b"a long beginning"[..], &end].concat().into())];
    let time = prop_oneof![
        Just(None),
        Just(Some(Hlc::ZERO)),
        any::<u64>().prop_map(|time| Some(Hlc::from_u64(time)))
    ];
    let kinds = [Kind::Map, Kind::Map, Kind::Set, Kind::Other(9), Kind::Other(255)];
    let op =
        (prop::sample::select(kinds.to_vec()), 0..2usize, name, dots(), prop::option::of((time, bytes())))
            .prop_map(|(kind, key, name, takes, put)| {
                let value = |value| if kind == Kind::Set { Bytes::new() } else { value };
                let put = put.map(|(hlc, bytes)| Put {
                    hlc: hlc.unwrap_or(Hlc::from_parts(9, 9)),
                    value: value(bytes),
                });
                Op { kind, key: Key::new(["", "key"][key]).unwrap(), row: RowName::Named(name), takes, put }
            });
    (1u64.., dots(), prop::collection::vec(op, 0..6)).prop_map(|(seq, heads, ops)| {
        let heads = heads.into_iter().filter(|head| head.origin != origin(0)).collect();
        Batch { origin: origin(0), seq, hlc: Hlc::from_parts(9, 9), heads, ops }
    })
}

proptest! {
    #[test]
    fn batches_round_trip(batch in batches()) {
        prop_assert_eq!(batch.check(), Ok(()));
        prop_assert_eq!(Batch::decode(batch.encode()), Ok(batch));
    }

    #[test]
    fn skimming_finds_the_head_and_every_key(batches in prop::collection::vec(batches(), 2)) {
        let mut skimmer = numax_crdt::batch::Skimmer::default();
        for batch in batches {
            let bytes = batch.encode();
            let (header, ops) = skimmer.read(&bytes).unwrap();
            prop_assert_eq!(header, &BatchHeader::peek(&bytes).unwrap());
            prop_assert_eq!(ops.any_key(|_| false), Ok(false));
            for op in &batch.ops {
                prop_assert_eq!(skimmer.read(&bytes).unwrap().1.any_key(|key| key == op.key.as_bytes()), Ok(true));
            }
        }
    }

    /// Whatever comes in is refused, or is a batch whose only encoding it is and which can be applied.
    #[test]
    fn any_bytes_are_refused_or_are_a_batch(
        batch in batches(),
        edits in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 0..4),
        cut in prop::option::weighted(0.2, any::<prop::sample::Index>()),
    ) {
        let mut bytes = batch.encode().to_vec();
        for (at, byte) in edits {
            let at = at.index(bytes.len());
            bytes[at] = byte;
        }
        if let Some(cut) = cut {
            bytes.truncate(cut.index(bytes.len()));
        }
        let bytes = Bytes::from(bytes);
        if let Ok(batch) = Batch::decode(bytes.clone()) {
            prop_assert_eq!(batch.encode(), bytes);
            let mut store = Store::default();
            for op in &batch.ops {
                apply(&mut store.view(op.kind, &op.key), batch.dot(), op).unwrap();
            }
        }
    }

    #[test]
    fn noise_never_panics(mut bytes: Vec<u8>) {
        bytes.insert(0, 1);
        let bytes = Bytes::from(bytes);
        prop_assert!(Batch::decode(bytes.clone()).is_err() || bytes.len() > 50);
        drop(BatchHeader::peek(&bytes));
    }
}
