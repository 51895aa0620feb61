//! The rows as one turn sees them.

use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_policy::tables::Table;
use numax_replica::Draft;

use crate::changes::tables_of;

/// What a turn sees beyond the published rows.
#[derive(Debug)]
pub struct View<'a> {
    /// The turn's draft. It must [load inline](Draft::load_inline).
    pub draft: &'a mut Draft,
    /// The rows that the draft reads from unpublished batches of other turns, each with its value's family and key. The list
    /// can name rows that do not differ. Take it before the call, or a batch that is published meanwhile could be missed.
    pub undecided: &'a [(Kind, Key, Bytes)],
}

impl View<'_> {
    /// The tables in which the turn can see unpublished rows. A table can appear several times.
    pub(crate) fn changed_tables(&self, tables: &[Table]) -> impl Iterator<Item = usize> {
        let undecided = self.undecided.iter().map(|(kind, key, _)| (*kind, key));
        let values = self.draft.written().chain(undecided);
        values.flat_map(move |(kind, key)| tables_of(tables, kind, key.as_bytes()))
    }
}
