//! What an undo covers.

use bytes::Bytes;
use numax_crdt::limits::{MAX_KEY, RESERVED_PREFIX};
use numax_crdt::{Key, Kind, Rows, Write, family::named, row};
use numax_replica::at_rest::StateView;
use numax_store_tools::{escape::unescape, look::KEYVALUE_PREFIX};

use crate::UndoError;

/// The start of the keys that an undo may change. It is never empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefix(Bytes);

impl Prefix {
    /// Reads a prefix with the escapes that `numax keys` prints.
    ///
    /// # Errors
    /// What is wrong with it, and what to do.
    pub fn parse(text: &str) -> Result<Self, String> {
        let prefix =
            Self(unescape(text).map_err(|error| format!("the prefix is not valid: {error}"))?.into());
        if prefix.0.is_empty() {
            return Err(
                "the prefix is empty; name the start of the keys to restore, such as `cart:`".to_owned()
            );
        }
        if prefix.0.len() > MAX_KEY {
            return Err(format!("the prefix is longer than any key; the limit is {MAX_KEY} bytes"));
        }
        if prefix.0.starts_with(RESERVED_PREFIX.as_bytes()) && !prefix.is_keyvalue() {
            return Err(format!(
                "keys that begin with {RESERVED_PREFIX:?} belong to the system, and undo does not change them; \
                 for a wasi:keyvalue store, use the prefix {KEYVALUE_PREFIX}STORE/"
            ));
        }
        Ok(prefix)
    }

    /// Its bytes.
    #[must_use]
    pub fn bytes(&self) -> &Bytes {
        &self.0
    }

    /// `wasi:keyvalue` stores are the only application data under reserved keys.
    fn is_keyvalue(&self) -> bool {
        self.0.starts_with(KEYVALUE_PREFIX.as_bytes())
    }

    pub(crate) fn covers(&self, key: &Key) -> bool {
        key.as_bytes().starts_with(&self.0) && (!key.is_reserved() || self.is_keyvalue())
    }
}

/// How an undo runs.
#[derive(Debug, Clone)]
pub struct Options {
    /// The keys that it covers.
    pub prefix: Prefix,
    /// Whether it writes. Otherwise it only reports what it would do.
    pub write: bool,
    /// Why counters must be left alone, if they must. A node that is cut off may have taken them back already.
    pub counters_blocked: Option<String>,
}

/// The states at both ends of the period.
#[derive(Clone, Copy)]
pub(crate) struct Period<'a> {
    pub before: &'a StateView,
    pub after: &'a StateView,
}

/// The writes of a row in a past state, the visible one first.
pub(crate) fn writes(view: &StateView, kind: Kind, key: &Key, name: &[u8]) -> Result<Vec<Write>, UndoError> {
    let rows = view.value(kind, key);
    Ok(rows.get(&named(kind, name))?.map_or(Ok(Vec::new()), |found| row::writes(kind, &rows, &found))?)
}
