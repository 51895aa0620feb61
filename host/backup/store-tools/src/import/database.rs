//! The fields from which a module's database generates ids. They are in the map `sql:NAME`.
//!
//! An earlier value could make a node use an id again. So an undo leaves them alone, and an import can only raise a counter.

use numax_crdt::Key;
use numax_crdt::limits::{DATABASE_PREFIX, ID_COUNTER_PREFIX, ID_SLOT_PREFIX};

/// Whether a field of a map is a database's counter, or a node's slot for ids.
pub fn is_id_field(map: &Key, field: &[u8]) -> bool {
    let is_of_database =
        map.as_bytes().strip_prefix(DATABASE_PREFIX.as_bytes()).is_some_and(|name| !name.contains(&b':'));
    is_of_database
        && (field.starts_with(ID_COUNTER_PREFIX.as_bytes()) || field.starts_with(ID_SLOT_PREFIX.as_bytes()))
}

/// Whether an import may write such a field. A counter's bytes have the order of its number.
pub(super) fn may_replace(field: &[u8], stored: Option<&[u8]>, new: &[u8]) -> bool {
    field.starts_with(ID_COUNTER_PREFIX.as_bytes()) && stored.is_none_or(|stored| stored < new)
}
