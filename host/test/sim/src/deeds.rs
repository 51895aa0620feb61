//! What guests did, as the model needs to know it.

use bytes::Bytes;
use numax_crdt::{Key, Kind};
use std::collections::BTreeMap;

/// A row: of which value, and its name there.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Row {
    /// The value's family.
    pub kind: Kind,
    /// The value's key.
    pub key: Bytes,
    /// A map's field, a set's element, a list's position; empty for a register.
    pub name: Bytes,
}

/// What a turn did to a row, all in all.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Deed {
    /// Took the place of whatever was there when the turn was committed.
    Write(Bytes),
    /// The same if there was nothing, and gives way to what others write.
    Default(Bytes),
    /// Took the place of what the guest saw.
    Put(Bytes),
    /// Removed what the guest saw.
    Remove,
    /// Moved a list's element to where the batch says, whatever place it had when the turn was committed.
    Moved,
}

/// What a turn did.
#[derive(Clone, Debug, Default)]
pub struct Deeds {
    /// To rows.
    pub rows: BTreeMap<Row, Deed>,
    /// To counters: up and down.
    pub counted: BTreeMap<(Kind, Bytes), (u64, u64)>,
    /// It wrote node-local values.
    pub local: bool,
}

impl Deeds {
    /// Notes the last thing that the turn did to a row.
    pub fn did(&mut self, kind: Kind, key: &Key, name: Bytes, deed: Deed) {
        self.rows.insert(Row { kind, key: key.bytes().clone(), name }, deed);
    }
}
