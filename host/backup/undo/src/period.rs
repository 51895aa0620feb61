//! What an undo covers.

use bytes::Bytes;
use numax_crdt::limits::{MAX_KEY, RESERVED_PREFIX};
use numax_crdt::{Key, Kind, Rows, Write, family::named, row};
use numax_replica::at_rest::StateView;
use numax_store_tools::look::{KEYVALUE_PREFIX, is_app_data};
use numax_text::escape::unescape;

use crate::UndoError;

/// The starts of the keys that an undo may change, in order. None is empty, and no key is covered by two of them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prefixes(Vec<Bytes>);

impl Prefixes {
    /// Reads prefixes with the escapes that `numax keys` prints. They may overlap.
    ///
    /// # Errors
    /// What is wrong with one of them, and what to do.
    pub fn parse<'a>(texts: impl IntoIterator<Item = &'a str>) -> Result<Self, String> {
        let mut all = texts.into_iter().map(parse_prefix).collect::<Result<Vec<_>, _>>()?;
        if all.is_empty() {
            return Err(
                "there is no prefix; name the start of the keys to restore, such as `cart:`".to_owned()
            );
        }
        all.sort();
        all.dedup();
        let is_covered = |prefix: &Bytes| all.iter().any(|other| other != prefix && covers(other, prefix));
        Ok(Self(all.iter().filter(|prefix| !is_covered(prefix)).cloned().collect()))
    }

    /// Each prefix.
    pub fn iter(&self) -> impl Iterator<Item = &Bytes> {
        self.0.iter()
    }

    /// The longest start that they all share. It can be empty.
    #[must_use]
    pub fn common(&self) -> Bytes {
        let Some((first, last)) = self.0.first().zip(self.0.last()) else { return Bytes::new() };
        first.slice(..first.iter().zip(last).take_while(|(a, b)| a == b).count())
    }

    pub(crate) fn covers(&self, key: &Key) -> bool {
        self.iter().any(|prefix| covers(prefix, key.as_bytes()))
    }
}

fn parse_prefix(text: &str) -> Result<Bytes, String> {
    let prefix = Bytes::from(unescape(text).map_err(|error| format!("the prefix is not valid: {error}"))?);
    if prefix.is_empty() {
        return Err("the prefix is empty; name the start of the keys to restore, such as `cart:`".to_owned());
    }
    if prefix.len() > MAX_KEY {
        return Err(format!("the prefix is longer than any key; the limit is {MAX_KEY} bytes"));
    }
    if !covers(&prefix, &prefix) {
        return Err(format!(
            "keys that begin with {RESERVED_PREFIX:?} belong to the system, and undo does not change them; \
             for a wasi:keyvalue store, use the prefix {KEYVALUE_PREFIX}STORE/, and for the receipts of `once`, {}MODULE/",
            numax_expiry::RECEIPTS
        ));
    }
    Ok(prefix)
}

/// Whether an undo of the prefix may change the key. An app's data under reserved keys needs a prefix that names it.
pub(crate) fn covers(prefix: &[u8], key: &[u8]) -> bool {
    let is_reserved = |text: &[u8]| text.starts_with(RESERVED_PREFIX.as_bytes());
    key.starts_with(prefix) && (!is_reserved(key) || is_reserved(prefix) && is_app_data(prefix))
}

/// How an undo runs.
#[derive(Debug, Clone)]
pub struct Options {
    /// The keys that it covers.
    pub prefixes: Prefixes,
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
