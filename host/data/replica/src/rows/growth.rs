//! By how much writes change the size of the live rows, as a [`footprint`].

use numax_crdt::Range;
use numax_store::{KvRead, footprint};

use super::{name, overlay::Overlay};

/// Node-local rows whose old value one flush reads at most. Each then stands for as many as are skipped.
const MAX_SAMPLES: usize = 256;

/// The growth from replacing one row. `key` is its key within the table.
pub(crate) fn of_row(key: &[u8], old: Option<&[u8]>, new: Option<&[u8]>) -> i64 {
    let [old, new] = [old, new].map(|row| row.map_or(0, |row| footprint(key.len(), row.len()) as i64));
    new - old
}

/// The growth of an engine that is about to take these rows. Blocks.
///
/// It is exact for replicated rows. Commits write node-local rows without reading them, so their part is an estimate.
pub(crate) fn of_flush(rows: &Overlay, engine: &dyn KvRead) -> i64 {
    let local = Range { from: name::end_of_rows(), to: Some(name::end()), back: false };
    let stride = rows.range(&local).count().div_ceil(MAX_SAMPLES).max(1);
    let samples = rows.range(&local).step_by(stride).filter_map(|(row, new)| {
        let (table, key) = name::table_and_key(row)?;
        // A row that cannot be read is left out. The flush may still replace it.
        let old = engine.get(table, key).ok()?;
        Some(of_row(key, old.as_deref(), new.as_deref()))
    });
    rows.replicated_growth + samples.sum::<i64>() * stride as i64
}
