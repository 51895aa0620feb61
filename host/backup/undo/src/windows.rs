//! Expiring counters. The row of a window holds one write for each origin, and no origin can subtract.
//!
//! So the undo replaces all writes of the row by one that holds the earlier total.

use bytes::Bytes;
use numax_api_types::{UndoEntry, UndoOutcome};
use numax_crdt::names::time;
use numax_crdt::{Hlc, Key, Kind, Put, Write};
use numax_expiry::Window;

use crate::{
    UndoError,
    later::LaterWrites,
    period::{Period, writes},
    report,
    writer::{RowWrite, Writer},
};

const KIND: Kind = Kind::EXPIRING;

fn total(writes: &[Write]) -> u64 {
    let amounts = writes.iter().filter_map(|write| write.value[..].try_into().ok().map(u64::from_be_bytes));
    amounts.fold(0, u64::saturating_add)
}

pub(crate) fn undo(
    (period, later): (Period<'_>, &LaterWrites),
    writer: &mut Writer<'_>,
    key: &Key,
    name: Bytes,
    window: Window,
) -> Result<(), UndoError> {
    let earlier = total(&writes(period.before, KIND, key, &name)?);
    let after = writes(period.after, KIND, key, &name)?;
    if window.end_ms <= writer.replica().now_ms() || earlier == total(&after) {
        return Ok(());
    }
    let seen = writer.step(|draft| draft.committed_writes(KIND, key, &name))?;
    let entry = UndoEntry {
        entry: Some(format!("window of {} ms that ends {}", window.length_ms, time(window.end_ms))),
        ..report::entry(KIND, key, Some(total(&seen).to_string()), Some(earlier.to_string()))
    };
    if total(&seen) == earlier {
        return writer.report(UndoEntry { outcome: UndoOutcome::AlreadyRestored, ..entry });
    }
    if seen != after || later.contains(KIND, key, &name) {
        return writer.report(UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry });
    }
    if let Some(reason) = writer.options().counters_blocked.clone() {
        return writer.report(report::not_restored(entry, reason));
    }
    let hlc = after.first().map_or(Hlc::ZERO, |write| write.hlc).next();
    let put = (earlier > 0).then(|| Put { hlc, value: Bytes::copy_from_slice(&earlier.to_be_bytes()) });
    writer.restore(entry, KIND, key, vec![RowWrite { name, seen, put }])
}
