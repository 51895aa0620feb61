//! Properties over generated messages and arbitrary bytes.

use bytes::Bytes;
use numax_crdt::{NodeId, Origin, VersionVector};
use numax_wire::{Answer, End, Hello, Message, ProtocolRange, Vectors, WireError, decode, encode};
use proptest::collection::{btree_map, vec};
use proptest::option;
use proptest::prelude::*;

fn vector() -> impl Strategy<Value = VersionVector> {
    let origin =
        (any::<[u8; 32]>(), any::<u64>()).prop_map(|(node, start)| Origin { node: NodeId(node), start });
    btree_map(origin, 1..u64::MAX, 0..6).prop_map(|entries| entries.into_iter().collect())
}

fn some_bytes() -> impl Strategy<Value = Bytes> {
    vec(any::<u8>(), 1..40).prop_map(Bytes::from)
}

fn range() -> impl Strategy<Value = ProtocolRange> {
    (any::<u32>(), any::<u32>()).prop_map(|(min, max)| ProtocolRange { min, max })
}

fn error() -> impl Strategy<Value = WireError> {
    prop_oneof![
        (range(), range()).prop_map(|(ours, theirs)| WireError::ProtocolMismatch { ours, theirs }),
        Just(WireError::ClusterMismatch),
        Just(WireError::SameNode),
        "[ -~]{0,30}".prop_map(|detail| WireError::OpRejected { detail }),
        "\\PC{0,30}".prop_map(|detail| WireError::NotAuthorized { detail }),
        "\\PC{0,30}".prop_map(|detail| WireError::Malformed { detail }),
        (11_u8.., "\\PC{0,30}").prop_map(|(code, detail)| WireError::Unknown { code, detail }),
        Just(WireError::Shutdown),
        Just(WireError::NoHello),
    ]
}

fn hello() -> impl Strategy<Value = Hello> {
    (range(), any::<[u8; 32]>(), any::<[u8; 32]>(), "\\PC{0,20}").prop_map(
        |(protocol, cluster_id, node, name)| Hello { protocol, cluster_id, node: NodeId(node), name },
    )
}

fn message() -> impl Strategy<Value = Message> {
    let vectors = (vector(), vector()).prop_map(|(knows, needs)| Vectors { knows, needs });
    prop_oneof![
        hello().prop_map(Message::Hello),
        error().prop_map(Message::Error),
        (0..4_u32, any::<u64>()).prop_map(|(parts, digest)| Message::Digest(vec![digest; 1 << parts])),
        vector().prop_map(Message::Vector),
        vec(some_bytes(), 0..8).prop_map(Message::Push),
        (any::<u64>(), option::of(vector())).prop_map(|(id, from)| Message::Pull { id, from }),
        (any::<u64>(), some_bytes(), option::of(vectors))
            .prop_map(|(id, from, vectors)| Message::PullState { id, from, vectors, abridged: id % 2 == 0 }),
        any::<(u64, [u8; 32])>()
            .prop_map(|(vector, rows)| Message::Rows(numax_wire::RowsDigest { vector, rows })),
        (any::<u64>(), 0..1000_usize, 0..1000_usize, some_bytes())
            .prop_map(|(id, at, rest, bytes)| Message::Piece { id, at, of: at + bytes.len() + rest, bytes }),
        (0x9000..=u16::MAX).prop_map(|kind| Message::Skipped { kind }),
    ]
}

proptest! {
    #[test]
    fn a_round_trip_loses_nothing(message in message()) {
        let bytes = encode(&message);
        prop_assert_eq!(decode(bytes).unwrap(), message);
    }

    #[test]
    fn answers_come_back_as_they_were(batches in vec(some_bytes(), 0..8), page in option::of(some_bytes())) {
        for end in [End::More, End::Done, End::Behind] {
            let answer = Answer::Batches { batches: batches.clone(), end };
            prop_assert_eq!(Answer::decode(answer.encode()).unwrap(), answer);
        }
        let answer = Answer::State(page);
        prop_assert_eq!(Answer::decode(answer.encode()).unwrap(), answer);
    }

    #[test]
    fn arbitrary_bytes_never_panic(bytes in vec(any::<u8>(), 0..400)) {
        let _ = decode(Bytes::from(bytes.clone()));
        let _ = Answer::decode(Bytes::from(bytes));
    }

    /// Reaches the bodies, which arbitrary bytes seldom do.
    #[test]
    fn arbitrary_bodies_never_panic(class in 0..5_u8, kind in 0..20_u8, body in vec(any::<u8>(), 0..400)) {
        let mut bytes = vec![class, 0, kind];
        bytes.extend(body);
        let _ = decode(Bytes::from(bytes));
    }

    #[test]
    fn damaged_frames_never_panic(
        message in message(), at in any::<prop::sample::Index>(), value in any::<u8>(), cut in any::<prop::sample::Index>(),
    ) {
        let mut bytes = encode(&message).to_vec();
        let position = at.index(bytes.len());
        bytes[position] = value;
        let _ = decode(Bytes::from(bytes.clone()));
        bytes.truncate(cut.index(bytes.len()));
        let _ = decode(Bytes::from(bytes));
    }

    /// What one frame decodes to, no other frame does: nothing can be said in two ways.
    #[test]
    fn what_decodes_encodes_to_the_same_bytes(kind in 3..20_u8, body in vec(0..4_u8, 0..120)) {
        let class = match kind { 5 => 1, 8 => 2, 15 => 3, _ => 0 };
        let mut bytes = vec![class, 0, kind];
        bytes.extend(body);
        let bytes = Bytes::from(bytes);
        if let Ok(message) = decode(bytes.clone()) {
            prop_assert_eq!(encode(&message), bytes);
        }
    }
}
