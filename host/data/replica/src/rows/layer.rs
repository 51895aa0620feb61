//! What the undecided [proposals](crate::proposals) of one session would make of the rows. Only that session's drafts read it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{Key, Origin};

use super::overlay::Overlay;
use crate::proposals::Proposal;

/// A session without undecided proposals has none, unless it is broken.
pub(crate) type Layers = BTreeMap<Origin, Layer>;

#[derive(Debug, Default)]
pub(crate) struct Layer {
    /// The rows that differ from the committed ones.
    pub(crate) rows: Overlay,
    /// The documents that are edited. They have no rows here, because all turns share the documents in memory.
    pub(crate) texts: BTreeSet<Key>,
    /// The name prefixes of the other values that are written.
    pub(crate) values: BTreeSet<Bytes>,
    pub(crate) last: Option<Proposal>,
    /// See [`BrokenSession`](crate::BrokenSession).
    pub(crate) is_broken: bool,
}
