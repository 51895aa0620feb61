//! The families of replicated values, and what can happen to a value.

use std::fmt;

/// A family of replicated values. Its number is part of the disk and wire formats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Kind {
    /// The batches that no other batch here has seen. One row, which every batch writes; nobody else names it.
    Heads,
    /// A counter that only grows.
    Counter,
    /// A counter that goes both ways.
    PnCounter,
    /// One value; the last writer wins.
    Register,
    /// A map of fields; the last writer wins per field.
    Map,
    /// A set; an addition wins over a concurrent removal.
    Set,
    /// An ordered list.
    List,
    /// A collaborative text.
    Doc,
    /// A family that this program does not know: its rows are applied and forwarded like any other.
    Other(u8),
}

impl Kind {
    /// Every kind that guests can use, by number.
    pub const ALL: [Self; 7] =
        [Self::Counter, Self::PnCounter, Self::Register, Self::Map, Self::Set, Self::List, Self::Doc];

    /// The segments of rich documents. They merge as rows of an unknown family, which is how numax 0.2.0 keeps and forwards them.
    pub const DOC_SEGMENTS: Self = Self::Other(8);

    /// Values and counters that expire. Like the next three kinds, they merge as rows of an unknown family, so older nodes keep and
    /// forward them.
    pub const EXPIRING: Self = Self::Other(9);

    /// Claims and the attempts to win them.
    pub const CLAIMS: Self = Self::Other(10);

    /// The manifests of files.
    pub const BLOBS: Self = Self::Other(11);

    /// The chunks of files.
    pub const BLOB_CHUNKS: Self = Self::Other(12);

    /// The families that have grants and appear in the tools, but that a guest cannot watch or follow.
    pub const EXTENDED: [Self; 3] = [Self::EXPIRING, Self::CLAIMS, Self::BLOBS];

    /// The family under which users see these rows.
    #[must_use]
    pub fn public(self) -> Self {
        match self {
            Self::DOC_SEGMENTS => Self::Doc,
            Self::BLOB_CHUNKS => Self::BLOBS,
            _ => self,
        }
    }

    /// The kinds of rows that hold this family's values.
    pub fn stored(self) -> impl Iterator<Item = Self> {
        let content = match self {
            Self::Doc => Some(Self::DOC_SEGMENTS),
            Self::BLOBS => Some(Self::BLOB_CHUNKS),
            _ => None,
        };
        std::iter::once(self).chain(content)
    }

    /// Its number in the formats.
    pub fn number(self) -> u8 {
        match self {
            Self::Heads => 0,
            Self::Counter => 1,
            Self::PnCounter => 2,
            Self::Register => 3,
            Self::Map => 4,
            Self::Set => 5,
            Self::List => 6,
            Self::Doc => 7,
            Self::Other(number) => number,
        }
    }

    /// The kind with this number.
    pub fn from_number(number: u8) -> Self {
        match number {
            0 => Self::Heads,
            _ => Self::ALL.into_iter().find(|kind| kind.number() == number).unwrap_or(Self::Other(number)),
        }
    }

    /// The family's name: in WIT, policies, command lines, errors, metrics and documents.
    pub fn config_name(self) -> &'static str {
        match self {
            Self::Heads => "heads",
            Self::Counter => "counters",
            Self::PnCounter => "pn-counters",
            Self::Register => "registers",
            Self::Map => "maps",
            Self::Set => "sets",
            Self::List => "lists",
            Self::Doc => "docs",
            Self::EXPIRING => "expiring",
            Self::CLAIMS => "claims",
            Self::BLOBS => "blobs",
            Self::Other(_) => "unknown",
        }
    }

    /// The names under a policy's key `crdt`.
    pub fn old_names(self) -> &'static [&'static str] {
        match self {
            Self::Counter => &["gcounter"],
            Self::PnCounter => &["pncounter"],
            Self::Register => &["lww_register", "lww"],
            Self::Map => &["lww_map"],
            Self::Set => &["orset"],
            Self::List => &["rga"],
            Self::Doc => &["text"],
            Self::Heads | Self::Other(_) => &[],
        }
    }

    /// The kind with this [`config_name`](Self::config_name).
    pub fn from_config_name(name: &str) -> Option<Self> {
        Self::ALL.into_iter().find(|kind| kind.config_name() == name)
    }

    /// The operation to report when the real one is not known any more.
    pub fn usual_op(self) -> OpKind {
        match self {
            Self::Counter | Self::PnCounter => OpKind::Increment,
            Self::Set => OpKind::Add,
            Self::List => OpKind::Insert,
            Self::Doc => OpKind::Edit,
            _ => OpKind::Set,
        }
    }
}

impl fmt::Display for Kind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Other(number) if !Self::EXTENDED.contains(self) => write!(f, "family {number}"),
            known => f.write_str(known.config_name()),
        }
    }
}

/// What an operation did to a value, as watchers see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum OpKind {
    /// A counter went up.
    Increment,
    /// A counter went down.
    Decrement,
    /// A register, a map's field or a list's element was written.
    Set,
    /// A field or an element was removed.
    Remove,
    /// An element was added to a set.
    Add,
    /// An element was inserted into a list, or moved there.
    Insert,
    /// A text was edited.
    Edit,
    /// A register was emptied.
    Clear,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_and_names_lead_back_to_the_kind() {
        for kind in Kind::ALL {
            assert_eq!(Kind::from_number(kind.number()), kind);
            assert_eq!(Kind::from_config_name(kind.config_name()), Some(kind));
        }
        assert_eq!(Kind::from_number(0), Kind::Heads);
        assert_eq!(Kind::from_number(200), Kind::Other(200));
        let kinds: Vec<Kind> = (0..=u8::MAX).map(Kind::from_number).collect();
        assert!(kinds.is_sorted_by(|a, b| a < b), "kinds sort as their numbers do");
    }
}
