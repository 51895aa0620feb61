//! Reading batches. Any input gives a batch within all limits, or an error.

use bytes::Bytes;

use super::{
    Batch, BatchHeader, FORMAT_VERSION, PUT, PUT_AT, PUT_NOW, PUT_ZERO, ROW, ROW_NAMED, ROW_OWN, ROW_SHARED,
    SAME_VALUE, TAKES, encode,
    origins::{MIN_DOT, Origins},
};
use crate::{
    codec::{CodecError, Input, Reader},
    hlc::Hlc,
    id::Dot,
    key::Key,
    kind::Kind,
    limits::{
        self, MAX_BATCH_BYTES, MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_BATCH_ORIGINS, MAX_ENCODED_BATCH, MAX_KEY,
        MAX_VALUE,
    },
    op::{Op, Put, RowName},
};

/// The fewest bytes of an operation. Bounds the count before memory is reserved.
const MIN_OP: usize = 2;

impl Batch {
    /// Reads a batch. Keys, names and values share the memory of `bytes`.
    ///
    /// # Errors
    /// When the bytes are not exactly what [`Batch::encode`] gives for a batch that [is one](Batch::check).
    pub fn decode(bytes: Bytes) -> Result<Self, CodecError> {
        let mut reader = Reader::new(bytes);
        let (header, mut origins) = read_header(&mut reader)?;
        let count = reader.count("batch operations", MAX_BATCH_OPS, MIN_OP)?;
        let mut dots_left = MAX_BATCH_DOTS;
        let mut size = 0;
        let mut ops: Vec<Op> = Vec::with_capacity(count);
        for _ in 0..count {
            let op = read_op(&mut reader, ops.last(), header.hlc, &mut origins, &mut dots_left)?;
            op.check()?;
            // Names that share bytes are longer than what was read of them.
            size += op.encoded_bound();
            limits::check("batch", size, MAX_BATCH_BYTES)?;
            ops.push(op);
        }
        reader.finish()?;
        origins.finish()?;
        let BatchHeader { origin, seq, heads, hlc } = header;
        Ok(Self { origin, seq, hlc, heads, ops })
    }
}

impl BatchHeader {
    /// Reads the head of an encoded batch and leaves the operations alone.
    ///
    /// # Errors
    /// When the head is malformed. The operations may still be; only [`Batch::decode`] tells.
    pub fn peek(bytes: &Bytes) -> Result<Self, CodecError> {
        read_header(&mut Reader::borrowing(bytes)).map(|(header, _)| header)
    }
}

fn read_header(reader: &mut Reader<impl Input>) -> Result<(BatchHeader, Origins), CodecError> {
    limits::check("encoded batch", reader.remaining(), MAX_ENCODED_BATCH)?;
    let found = reader.u8("format version")?;
    if found != FORMAT_VERSION {
        return Err(CodecError::Version { found, known: FORMAT_VERSION });
    }
    let (own, mut origins) = Origins::read(reader)?;
    let seq = reader.varint("sequence number")?;
    let hlc = Hlc::from_u64(reader.u64("time")?);
    let heads = read_dots(reader, &mut origins, "heads", MAX_BATCH_ORIGINS)?;
    if seq == 0 || heads.iter().any(|head| head.origin == own && head.seq >= seq) {
        return Err(CodecError::Malformed { what: "batch head" });
    }
    Ok((BatchHeader { origin: own, seq, hlc, heads }, origins))
}

fn read_dots(
    reader: &mut Reader<impl Input>,
    origins: &mut Origins,
    what: &'static str,
    limit: usize,
) -> Result<Vec<Dot>, CodecError> {
    let count = reader.count(what, limit, MIN_DOT)?;
    let mut dots = Vec::with_capacity(count);
    for _ in 0..count {
        dots.push(origins.dot(reader, what)?);
    }
    Ok(dots)
}

fn read_op(
    reader: &mut Reader,
    before: Option<&Op>,
    batch: Hlc,
    origins: &mut Origins,
    dots_left: &mut usize,
) -> Result<Op, CodecError> {
    let malformed = CodecError::Malformed { what: "operation" };
    let form = reader.u8("operation")?;
    if form & !(SAME_VALUE | ROW | TAKES | PUT) != 0 {
        return Err(CodecError::Tag { what: "operation", tag: form });
    }
    let (kind, key) = match before {
        Some(before) if form & SAME_VALUE != 0 => (before.kind, before.key.clone()),
        _ if form & SAME_VALUE != 0 => return Err(malformed),
        _ => (Kind::from_number(reader.u8("kind")?), Key::new(reader.bytes("key", MAX_KEY)?)?),
    };
    let row = match form & ROW {
        ROW_OWN => RowName::Own,
        ROW_NAMED => RowName::Named(reader.bytes("row", MAX_VALUE)?),
        ROW_SHARED => {
            let shares = usize::try_from(reader.varint("row")?).unwrap_or(usize::MAX);
            let start = encode::name(before).get(..shares).ok_or(malformed.clone())?;
            let name = [start, &reader.bytes("row", MAX_VALUE)?].concat();
            if encode::shared(encode::name(before), &name) != shares {
                return Err(malformed);
            }
            RowName::Named(name.into())
        }
        _ => RowName::Named(Bytes::new()),
    };
    let takes =
        if form & TAKES != 0 { read_dots(reader, origins, "batch dots", *dots_left)? } else { Vec::new() };
    *dots_left -= takes.len();
    let hlc = match form & PUT {
        PUT_NOW => Some(batch),
        PUT_ZERO => Some(Hlc::ZERO),
        PUT_AT => {
            let zigzag = reader.varint("time")?;
            let delta = (zigzag >> 1) ^ (zigzag & 1).wrapping_neg();
            Some(Hlc::from_u64(batch.as_u64().wrapping_add(delta)))
        }
        _ => None,
    };
    let value = hlc.map(|_| reader.bytes("value", MAX_VALUE)).transpose()?;
    let put = hlc.zip(value).map(|(hlc, value)| Put { hlc, value });
    let op = Op { kind, key, row, takes, put };
    if is_shortest(&op, form, before, batch) { Ok(op) } else { Err(malformed) }
}

/// Whether an operation would be written in this form.
fn is_shortest(op: &Op, form: u8, before: Option<&Op>, batch: Hlc) -> bool {
    let same = before.is_some_and(|before| (before.kind, &before.key) == (op.kind, &op.key));
    let name = encode::name(Some(op));
    let at = op.put.as_ref().map(|put| put.hlc);
    let put = match form & PUT {
        PUT_AT => at != Some(batch) && at != Some(Hlc::ZERO),
        PUT_ZERO => at != Some(batch),
        _ => true,
    };
    let row = match form & ROW {
        ROW_NAMED => !name.is_empty() && encode::shared(encode::name(before), name) == 0,
        ROW_SHARED => encode::shared(encode::name(before), name) > 0,
        _ => true,
    };
    same == (form & SAME_VALUE != 0) && row && put && (form & TAKES != 0) != op.takes.is_empty()
}
