//! Messages to frames and back.

use crate::frame::{DecodeError, HEADER_BYTES, MAX_FRAME};
use crate::message::{self, Class, Fleeting, Hello, Intake, MAX_PAYLOAD, Message, News, RowsDigest, Vectors};
use crate::{MAX_ALIASES, ProtocolRange, WireError};
use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_origin, put_varint};
use numax_crdt::limits::MAX_ROW;
use numax_crdt::{CodecError, Dot, NodeId, Origin, VersionVector};

/// The most batches that a push or an answer may hold. The smallest batch has some 60 bytes, so a page of ordinary size
/// holds some thousands; the limit keeps the list of a frame full of one-byte "batches" from taking 32 times the frame's
/// memory.
pub const MAX_BATCHES: usize = 65_536;

/// The greatest answer in bytes. A page of state ends after the row that fills it, and has its sender's version
/// vector.
pub const MAX_ANSWER: usize = MAX_ROW + (64 << 20);

/// The longest name, address or error text, in bytes.
pub const MAX_LABEL: usize = 1024;

/// Into how many parts a version vector may be divided for a digest.
pub const MAX_PARTS: usize = 65_536;

/// Encodes a message as a frame without its length field.
///
/// Names and texts longer than [`MAX_LABEL`] are cut. The caller keeps the sum of batches below [`MAX_FRAME`].
#[must_use]
pub fn encode(message: &Message) -> Bytes {
    let mut out = Vec::with_capacity(HEADER_BYTES + body_hint(message));
    out.push(message.class() as u8);
    out.extend_from_slice(&message.kind().to_be_bytes());
    match message {
        Message::Hello(hello) => put_hello(&mut out, hello),
        Message::Error(error) => put_error(&mut out, error),
        Message::Digest(parts) => {
            put_varint(&mut out, parts.len() as u64);
            parts.iter().for_each(|part| out.extend_from_slice(&part.to_be_bytes()));
        }
        Message::Vector(vector) | Message::WantVector(vector) => vector.encode_into(&mut out),
        Message::Rows(digest) => {
            out.extend_from_slice(&digest.vector.to_be_bytes());
            out.extend_from_slice(&digest.rows);
        }
        Message::Push(batches) => put_batches(&mut out, batches),
        Message::Pushing { last, others } => {
            put_dot(&mut out, last);
            put_nodes(&mut out, others);
        }
        Message::Pull { id, from } => {
            put_varint(&mut out, *id);
            out.push(u8::from(from.is_some()));
            from.iter().for_each(|from| from.encode_into(&mut out));
        }
        Message::PullState { id, from, vectors, abridged } => {
            put_varint(&mut out, *id);
            put_bytes(&mut out, from);
            out.push(u8::from(vectors.is_some()));
            if let Some(Vectors { knows, needs }) = vectors {
                knows.encode_into(&mut out);
                needs.encode_into(&mut out);
            }
            out.push(u8::from(*abridged));
        }
        Message::Piece { id, at, of, bytes } => {
            put_varint(&mut out, *id);
            put_varint(&mut out, *at as u64);
            put_varint(&mut out, *of as u64);
            put_bytes(&mut out, bytes);
        }
        Message::Members(message) => message.encode_into(&mut out),
        Message::Aliases { first, origins } => {
            put_varint(&mut out, *first as u64);
            put_varint(&mut out, origins.len() as u64);
            origins.iter().for_each(|origin| put_origin(&mut out, origin));
        }
        Message::AliasesKnown(count) => put_varint(&mut out, *count as u64),
        Message::News(news) => put_news(&mut out, news),
        Message::Prune(writers) | Message::Graft(writers) => put_nodes(&mut out, writers),
        Message::Fleeting(message) => put_fleeting(&mut out, message),
        Message::FleetingAck(bytes) => put_varint(&mut out, *bytes),
        Message::WantAck(batch) => put_dot(&mut out, batch),
        Message::Ack { last, intake } => {
            put_dot(&mut out, last);
            put_intake(&mut out, *intake);
        }
        Message::Inspect { id, body } | Message::Inspected { id, body } => {
            put_varint(&mut out, *id);
            put_bytes(&mut out, body);
        }
        Message::WantReceipt { batches, synced: flag }
        | Message::Receipt { stored: batches, available: flag } => {
            batches.encode_into(&mut out);
            out.push(u8::from(*flag));
        }
        Message::Claims(body) | Message::Traces(body) => out.extend_from_slice(body),
        Message::Skipped { .. } => {}
    }
    out.into()
}

/// Decodes a frame without its length field. Batches and pieces share the frame's memory.
///
/// # Errors
/// [`DecodeError`]; the frame's stream is no longer to be trusted then.
pub fn decode(frame: Bytes) -> Result<Message, DecodeError> {
    const WHAT: &str = "message";
    if frame.len() > MAX_FRAME {
        return Err(DecodeError::TooLong { len: frame.len() });
    }
    if frame.len() < HEADER_BYTES {
        return Err(DecodeError::TooShort);
    }
    let mut body = Reader::new(frame);
    let class = body.u8(WHAT)?;
    let kind = u16::from_be_bytes(body.array(WHAT)?);
    let wrong_class = DecodeError::WrongClass { kind, class };
    let message = match kind {
        message::HELLO => Message::Hello(hello(&mut body)?),
        message::ERROR => Message::Error(error(&mut body)?),
        message::DIGEST => Message::Digest(parts(&mut body)?),
        message::VECTOR => Message::Vector(VersionVector::read(&mut body)?),
        message::ROWS => Message::Rows(RowsDigest { vector: body.u64(WHAT)?, rows: body.array(WHAT)? }),
        message::PUSH => Message::Push(batches(&mut body)?),
        message::PUSHING => Message::Pushing { last: dot(&mut body)?, others: nodes(&mut body)? },
        message::PULL => {
            let id = body.varint(WHAT)?;
            let from = if flag(&mut body)? { Some(VersionVector::read(&mut body)?) } else { None };
            Message::Pull { id, from }
        }
        message::PULL_STATE => {
            let id = body.varint(WHAT)?;
            let from = body.bytes(WHAT, MAX_FRAME)?;
            let vectors = if flag(&mut body)? {
                let knows = VersionVector::read(&mut body)?;
                let needs = VersionVector::read(&mut body)?;
                Some(Vectors { knows, needs })
            } else {
                None
            };
            Message::PullState { id, from, vectors, abridged: flag(&mut body)? }
        }
        message::PIECE => piece(&mut body)?,
        message::MEMBERS => {
            Message::Members(numax_swim::Message::decode(body.take(body.remaining(), WHAT)?)?)
        }
        message::ALIASES => {
            let first = alias(&mut body)?;
            let count = body.count("number of aliases", MAX_ALIASES - first, size_of::<Origin>())?;
            Message::Aliases { first, origins: (0..count).map(|_| body.origin()).collect::<Result<_, _>>()? }
        }
        message::ALIASES_KNOWN => Message::AliasesKnown(alias(&mut body)?),
        message::NEWS => Message::News(news(&mut body)?),
        message::PRUNE => Message::Prune(nodes(&mut body)?),
        message::WANT_ACK => Message::WantAck(dot(&mut body)?),
        message::ACK => Message::Ack { last: dot(&mut body)?, intake: intake(&mut body)? },
        message::GRAFT => Message::Graft(nodes(&mut body)?),
        message::FLEETING => Message::Fleeting(fleeting(&mut body)?),
        message::FLEETING_ACK => Message::FleetingAck(body.varint("bytes of fleeting messages")?),
        message::WANT_VECTOR => Message::WantVector(VersionVector::read(&mut body)?),
        message::INSPECT => Message::Inspect { id: body.varint(WHAT)?, body: body.bytes(WHAT, MAX_FRAME)? },
        message::INSPECTED => {
            Message::Inspected { id: body.varint(WHAT)?, body: body.bytes(WHAT, MAX_FRAME)? }
        }
        message::WANT_RECEIPT => {
            Message::WantReceipt { batches: VersionVector::read(&mut body)?, synced: flag(&mut body)? }
        }
        message::RECEIPT => {
            Message::Receipt { stored: VersionVector::read(&mut body)?, available: flag(&mut body)? }
        }
        message::CLAIMS => Message::Claims(body.take(body.remaining(), WHAT)?),
        message::TRACES => Message::Traces(body.take(body.remaining(), WHAT)?),
        message::OPTIONAL.. => {
            return Class::from_u8(class).map(|_| Message::Skipped { kind }).ok_or(wrong_class);
        }
        _ => return Err(DecodeError::UnknownType(kind)),
    };
    if message.class() as u8 != class {
        return Err(wrong_class);
    }
    // Later versions may have added fields to these two, which every version must be able to read.
    if !matches!(message, Message::Hello(_) | Message::Error(_)) {
        body.finish()?;
    }
    Ok(message)
}

fn body_hint(message: &Message) -> usize {
    const ORIGIN_BYTES: usize = 12;
    match message {
        Message::Push(batches) => 8 + batches.iter().map(|batch| batch.len() + 4).sum::<usize>(),
        Message::Piece { bytes, .. } => 32 + bytes.len(),
        Message::Vector(vector) | Message::Pull { from: Some(vector), .. } => {
            16 + vector.len() * ORIGIN_BYTES
        }
        _ => 192,
    }
}

fn malformed(what: &'static str) -> CodecError {
    CodecError::Malformed { what }
}

fn put_text(out: &mut Vec<u8>, text: &str) {
    let mut end = text.len().min(MAX_LABEL);
    while !text.is_char_boundary(end) {
        end -= 1;
    }
    put_bytes(out, text.get(..end).unwrap_or_default().as_bytes());
}

fn text(body: &mut Reader) -> Result<String, CodecError> {
    const WHAT: &str = "text";
    let bytes = body.bytes(WHAT, MAX_LABEL)?;
    std::str::from_utf8(&bytes).map(str::to_owned).map_err(|_| malformed(WHAT))
}

fn put_range(out: &mut Vec<u8>, range: ProtocolRange) {
    put_varint(out, u64::from(range.min));
    put_varint(out, u64::from(range.max));
}

fn range(body: &mut Reader) -> Result<ProtocolRange, CodecError> {
    const WHAT: &str = "protocol version";
    let mut version = || u32::try_from(body.varint(WHAT)?).map_err(|_| malformed(WHAT));
    Ok(ProtocolRange { min: version()?, max: version()? })
}

fn flag(body: &mut Reader) -> Result<bool, CodecError> {
    match body.u8("flag")? {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(malformed("flag")),
    }
}

fn put_intake(out: &mut Vec<u8>, intake: Intake) {
    match intake {
        Intake::Steady => out.push(0),
        Intake::Stalled => out.push(1),
        Intake::CatchingUp { allowance } => {
            out.push(2);
            put_varint(out, allowance);
        }
    }
}

fn intake(body: &mut Reader) -> Result<Intake, CodecError> {
    const WHAT: &str = "intake";
    match body.u8(WHAT)? {
        0 => Ok(Intake::Steady),
        1 => Ok(Intake::Stalled),
        2 => Ok(Intake::CatchingUp { allowance: body.varint(WHAT)? }),
        _ => Err(malformed(WHAT)),
    }
}

fn put_hello(out: &mut Vec<u8>, hello: &Hello) {
    put_range(out, hello.protocol);
    out.extend_from_slice(&hello.cluster_id);
    out.extend_from_slice(&hello.node.0);
    put_text(out, &hello.name);
}

fn hello(body: &mut Reader) -> Result<Hello, CodecError> {
    Ok(Hello {
        protocol: range(body)?,
        cluster_id: body.array("cluster id")?,
        node: NodeId(body.array("node id")?),
        name: text(body)?,
    })
}

fn alias(body: &mut Reader) -> Result<usize, CodecError> {
    const WHAT: &str = "alias";
    usize::try_from(body.varint(WHAT)?).ok().filter(|alias| *alias <= MAX_ALIASES).ok_or(malformed(WHAT))
}

fn put_news(out: &mut Vec<u8>, news: &News) {
    put_varint(out, news.aliased.len() as u64);
    for (alias, seq) in &news.aliased {
        put_varint(out, *alias as u64);
        put_varint(out, *seq);
    }
    news.others.encode_into(out);
}

fn news(body: &mut Reader) -> Result<News, CodecError> {
    const WHAT: &str = "news";
    let count = body.count(WHAT, MAX_ALIASES, 2)?;
    let aliased =
        (0..count).map(|_| Ok((alias(body)?, body.varint(WHAT)?))).collect::<Result<_, CodecError>>()?;
    Ok(News { aliased, others: VersionVector::read(body)? })
}

fn put_nodes(out: &mut Vec<u8>, nodes: &[NodeId]) {
    put_varint(out, nodes.len() as u64);
    nodes.iter().for_each(|node| out.extend_from_slice(&node.0));
}

fn nodes(body: &mut Reader) -> Result<Vec<NodeId>, CodecError> {
    const WHAT: &str = "list of nodes";
    let count = body.count(WHAT, numax_swim::MAX_MEMBERS, size_of::<NodeId>())?;
    (0..count).map(|_| body.array(WHAT).map(NodeId)).collect()
}

fn put_fleeting(out: &mut Vec<u8>, message: &Fleeting) {
    put_origin(out, &message.publisher);
    out.extend_from_slice(&message.module.to_be_bytes());
    put_varint(out, message.number);
    out.push(message.relay.into());
    put_text(out, &message.topic);
    put_bytes(out, &message.payload);
}

fn fleeting(body: &mut Reader) -> Result<Fleeting, CodecError> {
    const WHAT: &str = "fleeting message";
    Ok(Fleeting {
        publisher: body.origin()?,
        module: u64::from_be_bytes(body.array(WHAT)?),
        number: body.varint(WHAT)?,
        relay: flag(body)?,
        topic: text(body)?,
        payload: body.bytes(WHAT, MAX_PAYLOAD)?,
    })
}

fn parts(body: &mut Reader) -> Result<Vec<u64>, CodecError> {
    const WHAT: &str = "digest";
    let count = body.count(WHAT, MAX_PARTS, size_of::<u64>())?;
    if !count.is_power_of_two() {
        return Err(malformed(WHAT));
    }
    (0..count).map(|_| body.u64(WHAT)).collect()
}

fn piece(body: &mut Reader) -> Result<Message, CodecError> {
    const WHAT: &str = "piece of an answer";
    let id = body.varint(WHAT)?;
    let mut number = || usize::try_from(body.varint(WHAT)?).map_err(|_| malformed(WHAT));
    let at = number()?;
    let of = number()?;
    let bytes = body.bytes(WHAT, MAX_FRAME)?;
    let end = at.checked_add(bytes.len());
    if bytes.is_empty() || of > MAX_ANSWER || end.is_none_or(|end| end > of) {
        return Err(malformed(WHAT));
    }
    Ok(Message::Piece { id, at, of, bytes })
}

pub(crate) fn put_batches(out: &mut Vec<u8>, batches: &[Bytes]) {
    put_varint(out, batches.len() as u64);
    batches.iter().for_each(|batch| put_bytes(out, batch));
}

pub(crate) fn batches(body: &mut Reader) -> Result<Vec<Bytes>, CodecError> {
    const WHAT: &str = "list of batches";
    let count = body.count(WHAT, MAX_BATCHES, 2)?;
    let mut batches = Vec::with_capacity(count);
    for _ in 0..count {
        let batch = body.bytes(WHAT, MAX_ANSWER)?;
        if batch.is_empty() {
            return Err(malformed(WHAT));
        }
        batches.push(batch);
    }
    Ok(batches)
}

/// One layout for all kinds, so that a kind from the future can be read: `code, our range, their range, text`. What a
/// kind has beside follows.
fn put_error(out: &mut Vec<u8>, error: &WireError) {
    const NONE: ProtocolRange = ProtocolRange { min: 0, max: 0 };
    let (ours, theirs, detail) = match error {
        WireError::ProtocolMismatch { ours, theirs } => (*ours, *theirs, ""),
        WireError::OpRejected { detail }
        | WireError::NotAuthorized { detail }
        | WireError::Malformed { detail }
        | WireError::Internal { detail }
        | WireError::Unknown { detail, .. } => (NONE, NONE, detail.as_str()),
        WireError::ClusterMismatch
        | WireError::SameNode
        | WireError::Shutdown
        | WireError::NoHello
        | WireError::RateLimited { .. } => (NONE, NONE, ""),
    };
    out.push(error.code());
    put_range(out, ours);
    put_range(out, theirs);
    put_text(out, detail);
    if let WireError::RateLimited { retry_after_ms } = error {
        put_varint(out, *retry_after_ms);
    }
}

fn error(body: &mut Reader) -> Result<WireError, CodecError> {
    let code = body.u8("error")?;
    let ours = range(body)?;
    let theirs = range(body)?;
    let detail = text(body)?;
    Ok(match code {
        1 => WireError::ProtocolMismatch { ours, theirs },
        2 => WireError::ClusterMismatch,
        3 => WireError::SameNode,
        4 => WireError::OpRejected { detail },
        5 => WireError::NotAuthorized { detail },
        6 => WireError::Malformed { detail },
        7 => WireError::Shutdown,
        8 => WireError::NoHello,
        9 => WireError::RateLimited { retry_after_ms: body.varint("error")? },
        10 => WireError::Internal { detail },
        _ => WireError::Unknown { code, detail },
    })
}

fn put_dot(out: &mut Vec<u8>, dot: &Dot) {
    put_origin(out, &dot.origin);
    put_varint(out, dot.seq);
}

fn dot(body: &mut Reader) -> Result<Dot, CodecError> {
    Ok(Dot { origin: body.origin()?, seq: body.varint("number of a batch")? })
}
