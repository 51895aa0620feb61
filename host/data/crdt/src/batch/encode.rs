//! Writing batches.

use bytes::Bytes;

use super::{
    Batch, FORMAT_VERSION, MIN_SHARED, PUT_AT, PUT_NOW, PUT_ZERO, ROW_NAMED, ROW_OWN, ROW_SHARED, SAME_VALUE,
    TAKES, origins::OriginTable,
};
use crate::{
    codec::{CodecError, put_bytes, put_origin, put_varint},
    hlc::Hlc,
    id::Dot,
    limits::{self, MAX_BATCH_BYTES, MAX_BATCH_DOTS, MAX_BATCH_OPS, MAX_BATCH_ORIGINS},
    op::{Op, RowName},
};

impl Batch {
    /// The bytes for log and wire. Limits are not checked here: the writer checks while it collects
    /// ([`Op::encoded_bound`]) and every reader checks again.
    pub fn encode(&self) -> Bytes {
        let mut origins = OriginTable::new(self.origin);
        let mut tail = Vec::with_capacity(64 + self.ops.iter().map(Op::encoded_bound).sum::<usize>());
        put_varint(&mut tail, self.seq);
        tail.extend_from_slice(&self.hlc.as_u64().to_be_bytes());
        put_dots(&mut tail, &self.heads, &mut origins);
        put_varint(&mut tail, self.ops.len() as u64);
        let mut before = None;
        for op in &self.ops {
            put_op(&mut tail, op, before, self.hlc, &mut origins);
            before = Some(op);
        }

        let mut out = Vec::with_capacity(8 + origins.order.len() * 40 + tail.len());
        out.push(FORMAT_VERSION);
        put_varint(&mut out, origins.order.len() as u64);
        origins.order.iter().for_each(|origin| put_origin(&mut out, origin));
        out.extend_from_slice(&tail);
        out.into()
    }

    /// Whether every reader would take the batch.
    ///
    /// # Errors
    /// The first limit that it breaks, or what is wrong with an operation.
    pub fn check(&self) -> Result<(), CodecError> {
        self.ops.iter().try_for_each(Op::check)?;
        limits::check("batch operations", self.ops.len(), MAX_BATCH_OPS)?;
        limits::check("batch", self.ops.iter().map(Op::encoded_bound).sum(), MAX_BATCH_BYTES)?;
        let taken = self.ops.iter().map(|op| op.takes.len()).sum();
        limits::check("batch dots", taken, MAX_BATCH_DOTS)?;
        if taken + self.heads.len() < MAX_BATCH_ORIGINS {
            return Ok(());
        }
        let mut origins = OriginTable::new(self.origin);
        for dot in self.heads.iter().chain(self.ops.iter().flat_map(|op| &op.takes)) {
            origins.index(&dot.origin);
        }
        Ok(limits::check("batch origins", origins.order.len(), MAX_BATCH_ORIGINS)?)
    }
}

fn put_dots(out: &mut Vec<u8>, dots: &[Dot], origins: &mut OriginTable) {
    put_varint(out, dots.len() as u64);
    for dot in dots {
        put_varint(out, origins.index(&dot.origin));
        put_varint(out, dot.seq);
    }
}

/// The name that the next one may share bytes with.
pub(super) fn name(op: Option<&Op>) -> &[u8] {
    match op.map(|op| &op.row) {
        Some(RowName::Named(name)) => name,
        _ => &[],
    }
}

/// How many bytes a name shares with the one before, if that is worth while.
pub(super) fn shared(before: &[u8], name: &[u8]) -> usize {
    let shared = before.iter().zip(name).take_while(|(a, b)| a == b).count();
    if shared < MIN_SHARED { 0 } else { shared }
}

fn put_op(out: &mut Vec<u8>, op: &Op, before: Option<&Op>, batch: Hlc, origins: &mut OriginTable) {
    let same = before.is_some_and(|before| (before.kind, &before.key) == (op.kind, &op.key));
    let shares = shared(name(before), name(Some(op)));
    let row = match &op.row {
        RowName::Own => ROW_OWN,
        RowName::Named(name) if name.is_empty() => 0,
        RowName::Named(_) => {
            if shares > 0 {
                ROW_SHARED
            } else {
                ROW_NAMED
            }
        }
    };
    let put = match op.put.as_ref().map(|put| put.hlc) {
        None => 0,
        Some(hlc) if hlc == batch => PUT_NOW,
        Some(Hlc::ZERO) => PUT_ZERO,
        Some(_) => PUT_AT,
    };
    let takes = if op.takes.is_empty() { 0 } else { TAKES };
    out.push((if same { SAME_VALUE } else { 0 }) | row | takes | put);
    if !same {
        out.push(op.kind.number());
        put_bytes(out, op.key.as_bytes());
    }
    if row == ROW_SHARED {
        put_varint(out, shares as u64);
    }
    if matches!(row, ROW_NAMED | ROW_SHARED) {
        put_bytes(out, name(Some(op)).get(shares..).unwrap_or_default());
    }
    if takes != 0 {
        put_dots(out, &op.takes, origins);
    }
    if let Some(write) = &op.put {
        if put == PUT_AT {
            let delta = write.hlc.as_u64().wrapping_sub(batch.as_u64()) as i64;
            put_varint(out, ((delta << 1) ^ (delta >> 63)) as u64);
        }
        put_bytes(out, &write.value);
    }
}
