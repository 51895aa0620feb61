//! Counters: a row for each origin with its total, and the sums in the head.
//!
//! An operation carries the origin's new total and removes the one before, so a batch counts only once. Totals of
//! ended processes are never added up, because a copy of the node may have continued from any of them.

use bytes::Bytes;

use super::{ENTRY, HEAD};
use crate::{
    codec::{CodecError, Reader, put_varint},
    hlc::Hlc,
    id::{Dot, Origin},
    kind::{Kind, OpKind},
    op::Put,
    row::{self, read_number},
    rows::{ApplyError, Rows, RowsMut, damaged, shared},
};

/// The subkey of an origin's row: the start, and the beginning of the node's name, which keeps two nodes apart that drew
/// the same.
pub fn subkey(origin: &Origin) -> [u8; 17] {
    let mut sub = [ENTRY; 17];
    sub[1..9].copy_from_slice(&origin.start.to_be_bytes());
    sub[9..].copy_from_slice(&origin.node.0[..8]);
    sub
}

/// The write of an origin's totals: up, and for pn-counters down.
pub fn put(totals: &[u64]) -> Put {
    let mut value = Vec::with_capacity(12);
    totals.iter().for_each(|total| put_varint(&mut value, *total));
    Put { hlc: Hlc::ZERO, value: value.into() }
}

fn totals<const N: usize>(value: &[u8]) -> Result<[u64; N], CodecError> {
    let mut reader = Reader::borrowing(value);
    let mut totals = [0; N];
    for total in &mut totals {
        *total = reader.varint("total")?;
    }
    reader.finish().map(|()| totals)
}

/// `Ok` when a value is what a counter's operation writes.
pub(crate) fn check(kind: Kind, value: &[u8]) -> Result<(), CodecError> {
    match kind {
        Kind::Counter => totals::<1>(value).map(drop),
        _ => totals::<2>(value).map(drop),
    }
}

/// What one origin has counted so far, and the batch that said so.
///
/// # Errors
/// When rows cannot be read or are damaged, as for every read here.
pub fn own<const N: usize>(
    rows: &dyn Rows,
    kind: Kind,
    origin: &Origin,
) -> Result<([u64; N], Option<Dot>), ApplyError> {
    let Some(row) = rows.get(&subkey(origin))? else { return Ok(([0; N], None)) };
    let write = row::first(kind, &row)?;
    Ok((totals(write.value).map_err(damaged(kind))?, Some(Dot { origin: *origin, seq: write.seq })))
}

/// The exact sums over all origins.
///
/// # Errors
/// See [`own`].
pub fn sums<const N: usize>(rows: &dyn Rows, kind: Kind) -> Result<[u128; N], ApplyError> {
    rows.get(HEAD)?.map_or(Ok([0; N]), |head| Ok(read_head(kind, &head)?.1))
}

/// The last batch that touched the counter, and the sums.
pub(super) fn read_head<const N: usize>(
    kind: Kind,
    head: &[u8],
) -> Result<((u32, u64), [u128; N]), ApplyError> {
    let mut reader = Reader::borrowing(head);
    let mut read = || {
        let last = (read_number(&mut reader)?, reader.varint("sequence number")?);
        let mut sums = [0; N];
        for sum in &mut sums {
            *sum = u128::from_be_bytes(reader.array("sum")?);
        }
        Ok((last, sums))
    };
    let head = read().map_err(damaged(kind))?;
    reader.finish().map_err(damaged(kind))?;
    Ok(head)
}

/// Updates the sums when an origin's row has changed.
pub(crate) fn follow<const N: usize>(
    rows: &mut dyn RowsMut,
    kind: Kind,
    old: Option<Bytes>,
    new: Option<Bytes>,
    last: Dot,
) -> Result<Option<OpKind>, ApplyError> {
    let counted = |row: Option<Bytes>| match row {
        Some(row) => totals::<N>(row::first(kind, &row)?.value).map_err(damaged(kind)),
        None => Ok([0; N]),
    };
    let old = counted(old)?;
    let new = counted(new)?;
    let mut sums = sums::<N>(rows, kind)?;
    for ((sum, old), new) in sums.iter_mut().zip(old).zip(new) {
        *sum = sum.saturating_sub(old.into()).saturating_add(new.into());
    }
    let mut head = Vec::with_capacity(16 + N * size_of::<u128>());
    put_varint(&mut head, rows.intern(&last.origin).into());
    put_varint(&mut head, last.seq);
    sums.iter().for_each(|sum| head.extend_from_slice(&sum.to_be_bytes()));
    rows.put(HEAD, shared(head))?;
    Ok(match (new.first() > old.first(), new == old) {
        (_, true) => None,
        (true, _) => Some(OpKind::Increment),
        (false, _) => Some(OpKind::Decrement),
    })
}

/// An exact sum as its readers see it, clamped to the type.
pub fn g_value([up]: [u128; 1]) -> u64 {
    u64::try_from(up).unwrap_or(u64::MAX)
}

/// The same for a pn-counter.
pub fn pn_value([up, down]: [u128; 2]) -> i64 {
    match up.checked_sub(down) {
        Some(above) => i64::try_from(above).unwrap_or(i64::MAX),
        None => i64::try_from(down - up).map_or(i64::MIN, |below| -below),
    }
}
