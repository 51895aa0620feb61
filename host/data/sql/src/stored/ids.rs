//! Decides which ids SQLite generates. An id is never used twice, as with AUTOINCREMENT.
//!
//! The map `sql:DATABASE` has two kinds of fields, and both are written only under the database's lock:
//!
//! ```text
//! id:TABLE = a cell with the greatest id that the table has had, if the table does not merge
//! slot:N   = a cell with the id of the node that has slot N
//! ```
//! A table that merges gets its ids without that lock. Each has 40 bits of milliseconds since 2026, the node's slot of 6 bits, and 7 bits
//! for the rows of one statement. So JavaScript can represent it.

use std::sync::atomic::{AtomicU64, Ordering};

use numax_crdt::limits::{ID_COUNTER_PREFIX, ID_SLOT_PREFIX};
use numax_crdt::{Key, NodeId};
use numax_policy::database::Database;
use numax_replica::{Draft, DraftError};

use super::format::{decode_cell, encode_cell};
use crate::query::Value;

/// 2026-01-01, in Unix milliseconds.
const EPOCH_MS: u64 = 1_767_225_600_000;

/// How many nodes can generate ids in tables that merge.
pub const SLOTS: u8 = 64;

/// One statement generates fewer ids than this in a table that merges.
pub(super) const BLOCK: i64 = 128;

/// The last millisecond in which a node has generated ids. All its modules share it.
#[derive(Debug, Default)]
pub struct IdClock(AtomicU64);

/// What a statement needs to generate ids in a table that merges.
#[derive(Debug, Clone, Copy)]
pub struct IdSource<'a> {
    /// The node's clock.
    pub clock: &'a IdClock,
    /// The node's slot, if it has one.
    pub slot: Option<u8>,
    /// The time, in Unix milliseconds.
    pub now_ms: u64,
}

impl IdSource<'_> {
    /// The id after which a statement's ids begin. SQLite generates none below the table's `greatest` id.
    pub(super) fn next_block(&self, greatest: i64) -> Option<i64> {
        let per_tick = i64::from(SLOTS) * BLOCK;
        let least = self.now_ms.saturating_sub(EPOCH_MS).max((greatest.max(0) / per_tick).unsigned_abs() + 1);
        let next = |last: u64| least.max(last + 1);
        let last =
            self.clock.0.fetch_update(Ordering::Relaxed, Ordering::Relaxed, |last| Some(next(last))).ok()?;
        let start = i64::try_from(next(last)).ok()?.checked_mul(per_tick)?;
        start.checked_add(i64::from(self.slot?) * BLOCK)
    }
}

pub(super) fn map_of(database: &Database) -> Key {
    // A database's name is far shorter than the limit.
    Key::new(database.counters_key()).unwrap_or(Key::EMPTY)
}

/// The field that holds the greatest id of a table.
pub fn counter_field(table: &str) -> String {
    format!("{ID_COUNTER_PREFIX}{table}")
}

pub(super) fn counter(draft: &mut Draft, map: &Key, table: &str) -> Result<i64, DraftError> {
    match draft.map_get(map, counter_field(table).as_bytes())?.and_then(|cell| decode_cell(&cell)) {
        Some(Value::Integer(id)) => Ok(id),
        _ => Ok(0),
    }
}

/// All slots, in the order in which a node tries them.
fn slots(node: NodeId) -> impl Iterator<Item = (u8, String)> {
    (0..SLOTS)
        .map(move |step| (node.0[0] % SLOTS + step) % SLOTS)
        .map(|slot| (slot, format!("{ID_SLOT_PREFIX}{slot}")))
}

fn owner(node: NodeId) -> bytes::Bytes {
    encode_cell(&Value::Text(node.to_string()))
}

/// The slot that a node has in a database.
///
/// # Errors
/// As for any read of the draft.
pub fn find_slot(draft: &mut Draft, database: &Database, node: NodeId) -> Result<Option<u8>, DraftError> {
    let map = map_of(database);
    let own = owner(node);
    for (slot, field) in slots(node) {
        if draft.map_get(&map, field.as_bytes())?.is_some_and(|found| found == own) {
            return Ok(Some(slot));
        }
    }
    Ok(None)
}

/// Gives a node a free slot, or else that of a node that is no longer among the `members`. The turn must hold the database's lock.
///
/// # Errors
/// If other members have all slots, and as for any write of the draft.
pub fn take_slot(
    draft: &mut Draft,
    database: &Database,
    node: NodeId,
    members: &[NodeId],
) -> Result<u8, DraftError> {
    if let Some(slot) = find_slot(draft, database, node)? {
        return Ok(slot);
    }
    let map = map_of(database);
    let mut candidates = Vec::new();
    for (slot, field) in slots(node) {
        let found = draft.map_get(&map, field.as_bytes())?;
        if !members.iter().any(|member| found == Some(owner(*member))) {
            candidates.push((found.is_some(), slot, field));
        }
    }
    let Some((_, slot, field)) = candidates.into_iter().min_by_key(|(is_taken, ..)| *is_taken) else {
        return Err(DraftError::Invalid(format!(
            "only {SLOTS} nodes can generate ids in tables that merge; retire a node, or use keys that the app generates"
        )));
    };
    draft.map_set(&map, field.as_bytes(), owner(node))?;
    Ok(slot)
}
