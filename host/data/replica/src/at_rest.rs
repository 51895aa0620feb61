//! For tools on stopped datastores: a view of all rows, the log record by record, and replacing a datastore's rows.

use numax_store::{KvBackend, KvError};

pub use crate::{
    config::now_ms,
    core::{past::Recorded, rebuild::Rebuilder, seed::Seeder},
    log::{
        DIR as LOG, Damage, LocalWrite, PinnedSegment, Record, Salvaged, Source, end as log_end, salvage,
        start as log_start,
    },
    replica::files::{ROWS, lock_any_format},
    rows::state_view::{StateView, Value},
};
use crate::{rows::notes::Notes, rows::overlay::Overlay};

/// Marks rows that did not come from this datastore's log. The next opening restarts the log at `position`, which
/// must be after its end.
///
/// # Errors
/// The engine's.
pub fn hand_over(rows: &dyn KvBackend, position: u64) -> Result<(), KvError> {
    let notes = Notes { node: None, position, filled: None, ..Notes::load(rows)? };
    rows.commit(notes.batch(&Overlay::default(), &[]))
}
