//! What the rows of each family mean to readers. How rows change is the same for all: see [`apply`](crate::apply).
//!
//! | family | head (empty subkey) | other rows |
//! |---|---|---|
//! | counters, pn-counters | the sums | `1, origin` → what it has counted |
//! | registers | the value | none |
//! | maps, sets | how many entries there are | `1, field or element` → value, or nothing |
//! | lists | how many elements there are | see [`lists`] |
//! | docs | how much of it there is | see [`text`] |
//! | unknown ones | how many rows there are | `1, name` → value |
//!
//! A head is derived from the other rows, so that reading a counter or a size costs one row. It also names the last
//! batch that touched the value. Heads are local: they are neither compared nor sent.

pub mod counters;
pub mod describe;
pub mod entries;
pub mod lists;
pub mod text;

mod check;
mod head;

use bytes::Bytes;

pub use describe::{RowFacts, Sum, describe};

use crate::{id::Origin, kind::Kind, op::RowName, rows::ApplyError};

/// The subkey of a value's head.
pub const HEAD: &[u8] = b"";

/// The first byte of the subkeys of rows that operations write.
const ENTRY: u8 = 1;

/// The subkey of the row that an operation of `origin` names.
pub fn subkey(kind: Kind, row: &RowName, origin: &Origin) -> Vec<u8> {
    match row {
        RowName::Named(name) => named(kind, name),
        RowName::Own => counters::subkey(origin).to_vec(),
    }
}

/// The subkey of the row with a name.
pub fn named(kind: Kind, name: &[u8]) -> Vec<u8> {
    if matches!(kind, Kind::Register | Kind::Heads) {
        return Vec::new();
    }
    let mut sub = Vec::with_capacity(1 + name.len());
    sub.push(ENTRY);
    sub.extend_from_slice(name);
    sub
}

/// Whether a row is compared and sent. The others are derived; a text is sent as a whole, at its head.
pub fn is_replicated(kind: Kind, sub: &[u8]) -> bool {
    match kind {
        Kind::Register | Kind::Heads => true,
        Kind::Doc => sub == HEAD,
        _ => sub.first() == Some(&ENTRY),
    }
}

/// Whether a value with this head exists for a reader. A value without a head never does.
///
/// # Errors
/// [`ApplyError::Damaged`].
pub fn exists(kind: Kind, head: &Bytes) -> Result<bool, ApplyError> {
    match kind {
        Kind::Heads | Kind::Counter | Kind::PnCounter | Kind::Register | Kind::Doc => Ok(true),
        _ => Ok(head::Count::read(kind, head)?.live > 0),
    }
}
