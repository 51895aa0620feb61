//! Which keys a read is about.

use bytes::Bytes;
use numax_crdt::Key;

/// The keys to read, in every family.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Scope {
    /// One key.
    Key(Key),
    /// The keys that start with these bytes.
    Prefix(Bytes),
}

impl Scope {
    /// All keys.
    #[must_use]
    pub fn all() -> Self {
        Self::Prefix(Bytes::new())
    }

    /// Whether a key is among them.
    #[must_use]
    pub fn contains(&self, key: &[u8]) -> bool {
        match self {
            Self::Key(only) => only.as_bytes() == key,
            Self::Prefix(prefix) => key.starts_with(prefix),
        }
    }
}
