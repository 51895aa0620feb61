//! The bytes of protocol version 1. A change that breaks one of these breaks every node in the field: make a new
//! version instead.

use bytes::Bytes;
use numax_crdt::{NodeId, Origin, VersionVector};
use numax_wire::{
    Aliases, Answer, Class, DecodeError, End, Fleeting, Hello, Intake, MAX_FRAME, Message, News,
    ProtocolRange, Vectors, WireError, decode, encode, unpack,
};

fn vector() -> VersionVector {
    let origin = |byte| Origin { node: NodeId([byte; 32]), start: 0x0102_0304_0506_0708 };
    [(origin(0x11), 300), (origin(0x22), 1)].into_iter().collect()
}

fn hello() -> Hello {
    Hello {
        protocol: ProtocolRange { min: 1, max: 2 },
        cluster_id: [0xcc; 32],
        node: NodeId([0x11; 32]),
        name: "n1".into(),
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

fn bytes(hex: &str) -> Bytes {
    let hex = hex.replace(' ', "");
    (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()).collect()
}

fn check(message: Message, want: &str) {
    assert_eq!(hex(&encode(&message)), want.replace(' ', ""), "{message:?}");
    assert_eq!(decode(bytes(want)).unwrap(), message);
}

#[test]
fn version_1_keeps_its_bytes() {
    let (n11, cluster) = ("11".repeat(32), "cc".repeat(32));
    // The layout of a vector is the crate crdt's affair.
    let vv = hex(&vector().encode());
    check(Message::Hello(hello()), &format!("00 0001 01 02 {cluster} {n11} 026e31"));
    check(
        Message::Error(WireError::ProtocolMismatch {
            ours: ProtocolRange { min: 1, max: 2 },
            theirs: ProtocolRange { min: 3, max: 4 },
        }),
        "00 0002 01 01 02 03 04 00",
    );
    check(Message::Error(WireError::Malformed { detail: "no".into() }), "00 0002 06 00 00 00 00 026e6f");
    check(Message::Digest(vec![9, 258]), "00 0003 02 0000000000000009 0000000000000102");
    check(Message::Vector(vector()), &format!("00 0004 {vv}"));
    check(Message::WantVector(vector()), &format!("00 8010 {vv}"));
    check(Message::WantReceipt { batches: vector(), synced: true }, &format!("00 8030 {vv} 01"));
    check(Message::Receipt { stored: vector(), available: false }, &format!("00 8031 {vv} 00"));
    check(Message::Inspect { id: 7, body: "{}".into() }, "02 8020 07 027b7d");
    check(Message::Inspected { id: 7, body: "{}".into() }, "02 8021 07 027b7d");
    check(Message::Claims("ab".into()), "00 8040 6162");
    check(Message::Traces("ab".into()), "01 8050 6162");
    let last = numax_crdt::Dot { origin: Origin { node: NodeId([0x11; 32]), start: 7 }, seq: 300 };
    check(
        Message::Pushing { last, others: vec![NodeId([0x22; 32])] },
        &format!("00 8060 {} 0000000000000007 ac02 01 {}", "11".repeat(32), "22".repeat(32)),
    );
    check(Message::Push(vec![Bytes::from_static(b"ab"), Bytes::from_static(b"c")]), "01 0005 02 026162 0163");
    check(Message::Pull { id: 200, from: Some(vector()) }, &format!("00 0006 c801 01 {vv}"));
    check(Message::Pull { id: 200, from: None }, "00 0006 c801 00");
    let vectors = Some(Vectors { knows: vector(), needs: VersionVector::default() });
    let from = Bytes::from_static(b"ab");
    check(
        Message::PullState { id: 1, from, vectors, abridged: true },
        &format!("00 0007 01 026162 01 {vv} 00 01"),
    );
    check(
        Message::PullState { id: 1, from: Bytes::new(), vectors: None, abridged: false },
        "00 0007 01 00 00 00",
    );
    let rows = numax_wire::RowsDigest { vector: 9, rows: [7; 32] };
    check(Message::Rows(rows), &format!("00 0010 0000000000000009 {}", "07".repeat(32)));
    let piece = Message::Piece { id: 1, at: 300, of: 302, bytes: Bytes::from_static(b"ab") };
    check(piece, "02 0008 01 ac02 ae02 026162");
    check(Message::Members(numax_swim::Message::Ping(200)), "00 0009 00 c801");
    let (origin, spelled) =
        (Origin { node: NodeId([0x11; 32]), start: 2 }, format!("{n11} 0000000000000002"));
    check(Message::Aliases { first: 200, origins: vec![origin] }, &format!("00 000a c801 01 {spelled}"));
    check(Message::AliasesKnown(200), "00 000b c801");
    check(
        Message::News(News { aliased: vec![(3, 200)], others: vector() }),
        &format!("00 000c 01 03 c801 {vv}"),
    );
    check(Message::Prune(vec![origin.node]), &format!("00 000d 01 {n11}"));
    let last = numax_crdt::Dot { origin, seq: 200 };
    check(Message::WantAck(last), &format!("00 0011 {spelled} c801"));
    for (intake, bytes) in
        [(Intake::Steady, "00"), (Intake::Stalled, "01"), (Intake::CatchingUp { allowance: 300 }, "02 ac02")]
    {
        check(Message::Ack { last, intake }, &format!("00 0012 {spelled} c801 {bytes}"));
    }
    check(Message::Graft(vec![origin.node]), &format!("00 000e 01 {n11}"));
    let fleeting = Fleeting {
        publisher: origin,
        module: 9,
        number: 7,
        relay: true,
        topic: "a".into(),
        payload: "bc".into(),
    };
    check(Message::Fleeting(fleeting), &format!("03 000f {spelled} 0000000000000009 07 01 0161 026263"));
    check(Message::FleetingAck(5), "00 0013 05");
    check(Message::Skipped { kind: 0x8001 }, "00 8001");
}

#[test]
fn errors_keep_their_bytes() {
    for (error, code, rest) in [
        (WireError::ClusterMismatch, 2, "00"),
        (WireError::SameNode, 3, "00"),
        (WireError::OpRejected { detail: "no".into() }, 4, "026e6f"),
        (WireError::NotAuthorized { detail: "no".into() }, 5, "026e6f"),
        (WireError::Shutdown, 7, "00"),
        (WireError::NoHello, 8, "00"),
        (WireError::RateLimited { retry_after_ms: 200 }, 9, "00 c801"),
        (WireError::Internal { detail: "no".into() }, 10, "026e6f"),
    ] {
        check(Message::Error(error), &format!("00 0002 {code:02x} 00 00 00 00 {rest}"));
    }
}

#[test]
fn packed_batches_keep_their_bytes() {
    let mut aliases = Aliases::default();
    vector().iter().for_each(|(origin, _)| aliases.add(*origin));
    let [first, second] = ["11", "22"].map(|node| format!("{} 0102030405060708", node.repeat(32)));
    let batch = bytes(&format!("01 02 {second} {first} abcd"));
    for (known, want) in
        [(0, hex(&batch)), (1, format!("00 02 00 {second} 01 abcd")), (2, "00 02 02 01 abcd".into())]
    {
        assert_eq!(aliases.pack(&batch, known), bytes(&want));
        assert_eq!(unpack(bytes(&want), &aliases.origins()[..known]), Ok(batch.clone()));
    }
    assert!(unpack(bytes("00 01 03"), aliases.origins()).is_err());
}

#[test]
fn answers_keep_their_bytes() {
    let batches = vec![Bytes::from_static(b"ab"), Bytes::from_static(b"c")];
    for (answer, want) in [
        (Answer::Batches { batches: vec![], end: End::More }, "00 00"),
        (Answer::Batches { batches: batches.clone(), end: End::Done }, "01 02 026162 0163"),
        (Answer::Batches { batches, end: End::Behind }, "02 02 026162 0163"),
        (Answer::State(None), "03"),
        (Answer::State(Some(Bytes::from_static(b"page"))), "04 70616765"),
    ] {
        assert_eq!(hex(&answer.encode()), want.replace(' ', ""));
        assert_eq!(Answer::decode(bytes(want)), Ok(answer));
    }
    for bad in ["", "00", "05", "03 00", "01 01 00", "01 00 00"] {
        assert!(Answer::decode(bytes(bad)).is_err(), "{bad}");
    }
}

#[test]
fn a_newer_hello_and_error_can_be_read_and_others_cannot() {
    for message in [Message::Hello(hello()), Message::Error(WireError::Shutdown)] {
        let mut bytes = encode(&message).to_vec();
        bytes.extend(b"a field of a later version");
        assert_eq!(decode(Bytes::from(bytes)).unwrap(), message);
    }
    assert!(matches!(decode(bytes("00 0003 01 0000000000000009 00")), Err(DecodeError::Body(_))));
    check(
        Message::Error(WireError::Unknown { code: 200, detail: "no".into() }),
        "00 0002 c8 00 00 00 00 026e6f",
    );
}

#[test]
fn unknown_types_are_errors_unless_they_are_optional() {
    assert_eq!(decode(bytes("00 0063")), Err(DecodeError::UnknownType(99)));
    assert_eq!(decode(bytes("01 8063 01 02")), Ok(Message::Skipped { kind: 0x8063 }));
    assert!(matches!(decode(bytes("04 8063")), Err(DecodeError::WrongClass { .. })));
}

#[test]
fn messages_keep_to_their_stream() {
    let mut bytes = encode(&Message::Digest(vec![0])).to_vec();
    bytes[0] = Class::Bulk as u8;
    assert_eq!(decode(Bytes::from(bytes)), Err(DecodeError::WrongClass { kind: 3, class: 2 }));
}

#[test]
fn what_makes_no_sense_is_refused() {
    for (bad, why) in [
        ("00 0003 03 000000000000000000000000000000000000000000000000", "three parts"),
        ("00 0003 00", "no part"),
        ("02 0008 01 00 01 00", "an empty piece"),
        ("02 0008 01 01 02 026162", "a piece beyond its answer"),
        ("02 0008 01 00 ffffffff7f 0161", "an answer without end"),
        ("00 0009 02 41", "65 claims"),
        ("00 0009 03 8010", "a table in 2,048 parts"),
        ("00 000a 8120 00", "more aliases than there are"),
        ("01 0005 ffffffff0f", "four thousand million batches"),
    ] {
        assert!(matches!(decode(bytes(bad)), Err(DecodeError::Body(_))), "{why}");
    }
    let many = Message::Push(vec![Bytes::from_static(b"x"); numax_wire::MAX_BATCHES + 1]);
    assert!(matches!(decode(encode(&many)), Err(DecodeError::Body(_))));
    assert!(matches!(decode(Bytes::from(vec![0; MAX_FRAME + 1])), Err(DecodeError::TooLong { .. })));
}

#[test]
fn long_texts_are_cut_between_characters() {
    let detail = "ä".repeat(numax_wire::MAX_LABEL);
    let sent = Message::Error(WireError::Malformed { detail });
    let Message::Error(WireError::Malformed { detail }) = decode(encode(&sent)).unwrap() else {
        panic!("another")
    };
    assert_eq!(detail.len(), numax_wire::MAX_LABEL);
}
