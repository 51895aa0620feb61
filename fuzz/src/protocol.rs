//! Messages: each by itself, and many in any order.

use crate::data::{ask, batches, datastore, pages};
use bytes::Bytes;
use numax_cluster::{Cluster, Config, Effect, Event, Identity, LinkId, Millis};
use numax_crdt::codec::{Reader, put_bytes};
use numax_crdt::{BatchHeader, Dot, NodeId, VersionVector};
use numax_swim::{self as swim, Life, Profile, Says, Update};
use numax_wire::{
    Aliases, Answer, End, Fleeting, Hello, Intake, Message, News, SUPPORTED, Vectors, WireError, decode,
    encode,
};
use std::collections::VecDeque;

/// A message has one encoding, but for what later versions may append.
pub(crate) fn message(input: Bytes) -> bool {
    let Ok(message) = decode(input.clone()) else { return false };
    match &message {
        Message::Hello(_) | Message::Error(_) | Message::Skipped { .. } => {
            assert_eq!(decode(encode(&message)).unwrap(), message)
        }
        _ => assert_eq!(encode(&message), input),
    }
    if let Message::Piece { bytes, .. } = message
        && let Ok(answer) = Answer::decode(bytes.clone())
    {
        assert_eq!(answer.encode(), bytes);
    }
    true
}

fn hello(node: u8) -> Message {
    Message::Hello(Hello {
        protocol: SUPPORTED,
        cluster_id: [0; 32],
        node: NodeId([node; 32]),
        name: "n".into(),
    })
}

/// One of each kind, in an order in which node 2 could send them.
pub(crate) fn message_seeds() -> Vec<Bytes> {
    let batches = batches();
    let origin = BatchHeader::peek(&batches[0]).unwrap().origin;
    let vector: VersionVector = [(origin, 9)].into_iter().collect();
    let mut aliases = Aliases::default();
    aliases.add(origin);
    let profile = Profile::new("n".into(), vec!["h:1".into()], "facts".into()).unwrap();
    let says = [Says::Alive(profile.into()), Says::Suspect(vec![origin.node.into()]), Says::Dead, Says::Left];
    let updates =
        |node| says.clone().map(|says| Update { node: NodeId([node; 32]), life: Life::default(), says });
    let answer = |answer: Answer| Answer::piece(2, &answer.encode(), 0, usize::MAX);
    let messages = [
        hello(2),
        Message::Aliases { first: 0, origins: vec![origin] },
        Message::Digest(vec![1, 2]),
        Message::Vector(vector.clone()),
        answer(Answer::Batches { batches: batches[..1].to_vec(), end: End::Behind }),
        answer(Answer::State(pages().pop())),
        Message::Push(vec![aliases.pack(&batches[1], 1)]),
        Message::AliasesKnown(1),
        Message::News(News { aliased: vec![(0, 12)], others: vector.clone() }),
        Message::Prune(vec![origin.node]),
        Message::WantAck(Dot { origin, seq: 9 }),
        Message::Ack { last: Dot { origin, seq: 1 }, intake: Intake::Stalled },
        Message::Graft(vec![origin.node]),
        Message::Pull { id: 1, from: Some(vector) },
        Message::PullState { id: 2, from: Bytes::new(), vectors: Some(Vectors::default()), abridged: true },
        Message::Rows(numax_wire::RowsDigest { vector: 1, rows: [2; 32] }),
        Message::FleetingAck(1),
        Message::Fleeting(Fleeting {
            publisher: origin,
            module: 1,
            number: 1,
            relay: true,
            topic: "a".into(),
            payload: "b".into(),
        }),
        Message::Members(swim::Message::Updates([updates(1), updates(3)].concat())),
        Message::Members(swim::Message::Ping(1)),
        Message::Members(swim::Message::Digest { parts: vec![1], answer: false }),
        Message::Error(WireError::RateLimited { retry_after_ms: 9 }),
    ];
    messages.iter().map(encode).collect()
}

pub(crate) fn step_seeds() -> Vec<Bytes> {
    let mut input = Vec::new();
    for frame in message_seeds() {
        input.push(2);
        put_bytes(&mut input, &frame);
    }
    vec![input.into()]
}

/// A node with two links and a datastore takes frames, each behind a byte that chooses the link and lets time pass. It comes
/// to rest after each, and sends nothing that it would refuse.
pub(crate) fn step(input: Bytes) -> bool {
    let identity = Identity {
        node: NodeId([1; 32]),
        cluster_id: [0; 32],
        name: String::new(),
        addresses: vec![],
        began: 0,
    };
    let mut cluster = Cluster::new(Config::default(), identity, 1);
    let mut core = datastore(1);
    let mut events =
        VecDeque::from([Event::Start { vector: core.vector(), transfer: None, has_peers: true }]);
    for (link, node) in [(LinkId(0), 2), (LinkId(1), 3)] {
        events.push_back(Event::LinkUp { link, peer: NodeId([node; 32]), dialed: true });
        events.push_back(Event::Frame { link, message: hello(node) });
    }
    let mut input = Reader::new(input);
    let mut now = Millis(0);
    let mut accepted = true;
    while let (Ok(choice), Ok(frame)) = (input.u8("choice"), input.bytes("frame", usize::MAX)) {
        let link = LinkId((choice % 2).into());
        now = now.plus(50 * u64::from(choice));
        events.extend(decode(frame).map(|message| Event::Frame { link, message }));
        events.push_back(Event::Timer);
        let mut effects = Vec::new();
        let mut steps = 0..1_000;
        while let Some(event) = events.pop_front() {
            assert!(steps.next().is_some(), "it does not come to rest");
            cluster.step(now, event, &mut effects);
            for effect in effects.drain(..) {
                match effect {
                    Effect::Send { message, .. } => assert_eq!(decode(encode(&message)).unwrap(), message),
                    Effect::Close { error, .. } => accepted &= error.is_none(),
                    Effect::Ask { request, ask: what } => {
                        events.push_back(Event::Told { request, outcome: ask(&mut core, what) })
                    }
                    Effect::Read { request, read } => {
                        events.push_back(Event::Told { request, outcome: core.begin_read(read, now.0)() })
                    }
                    _ => {}
                }
            }
        }
    }
    accepted
}

/// A message of the locks survives being forwarded, which encodes it again.
pub(crate) fn locks(input: Bytes) -> bool {
    let Ok(message) = numax_locks::Message::decode(input) else { return false };
    assert_eq!(numax_locks::Message::decode(message.encode()).unwrap(), message);
    true
}

pub(crate) fn locks_seeds() -> Vec<Bytes> {
    numax_locks::Message::examples().iter().map(numax_locks::Message::encode).collect()
}

/// A beacon, a question and an answer. `N` stands for a node id.
pub(crate) fn claims_seeds() -> Vec<Bytes> {
    let messages = [
        "\0N\0\0\0\0\0\0\0\x01\x02\x03\x01a\x05\x02\x01\x01b\x06\x01\x07L",
        "\x01N\x01N\x04\0\x01\x01k\x01\x02",
        "\x02\0\x04\x01a\x05\x02\x01\x01b\x06\x01\x07\x08\0\x01\0\x01\x02",
    ];
    messages.map(|message| message.replace('N', &"\x09".repeat(32)).into()).into()
}
