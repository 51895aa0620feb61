//! The fields from which a module's database generates ids. They are in the map `sql:NAME`.
//!
//! An earlier value could make a node use an id again. So an undo leaves them alone, and an import can only raise a counter.

use numax_crdt::Key;

const COUNTER: &[u8] = b"id:";
const SLOT: &[u8] = b"slot:";

/// Whether a field of a map is a database's counter, or a node's slot for ids.
pub fn is_id_field(map: &Key, field: &[u8]) -> bool {
    let is_of_database = map.as_bytes().strip_prefix(b"sql:").is_some_and(|name| !name.contains(&b':'));
    is_of_database && (field.starts_with(COUNTER) || field.starts_with(SLOT))
}

/// Whether an import may write such a field. A counter's bytes have the order of its number.
pub(super) fn may_replace(field: &[u8], stored: Option<&[u8]>, new: &[u8]) -> bool {
    field.starts_with(COUNTER) && stored.is_none_or(|stored| stored < new)
}
