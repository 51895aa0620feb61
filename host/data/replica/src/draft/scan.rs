//! Reads many small values in one pass over the rows. That is about ten times as fast as reading them one by one.

use bytes::Bytes;
use numax_crdt::{Key, Kind, Range, Write, family, row, rows::past};

use super::{Draft, DraftError, Page, page::MAX_PAGE_BYTES};
use crate::rows::{
    name,
    view::{Access, Supplied, View},
};

/// The committed rows of a map, a set or a [`Kind::Other`] value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Scanned {
    /// The value's key.
    pub key: Key,
    /// The name and the writes of each row, the visible write first. `None` if the value does not fit into a page, or is damaged.
    pub rows: Option<Vec<(Bytes, Vec<Write>)>>,
}

impl Draft {
    /// The values in an ascending range of keys, as far as `max_rows` rows reach. It includes reserved keys, and not this turn's writes.
    /// A page is no snapshot: it may have a part of the batches that are applied meanwhile. Blocks.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub fn scan(&self, kind: Kind, keys: &Range, max_rows: usize) -> Result<Page<Scanned>, DraftError> {
        let end = keys.to.as_ref().map(|to| name::key_prefix(kind, to).into());
        let names = Range {
            from: name::key_prefix(kind, &keys.from).into(),
            to: end.or_else(|| past(&name::key_prefix(kind, b""))),
            back: false,
        };
        let supplied = Supplied::default();
        let access = Access::new(&self.reader.shared, &supplied, true).up_to(MAX_PAGE_BYTES);
        let (rows, rest) = access
            .rows(&names, max_rows, false)
            .map_err(|error| DraftError::Unavailable(error.to_string()))?;
        let origins = View::new(&access, kind, &Key::EMPTY);

        let mut items: Vec<Scanned> = Vec::new();
        let mut prefix: &[u8] = &[];
        for (name, row) in &rows {
            if prefix.is_empty() || !name.starts_with(prefix) {
                let Some((_, key, subkey)) = name::parse(name) else { continue };
                prefix = name.strip_suffix(subkey).unwrap_or_default();
                items.push(Scanned { key, rows: Some(Vec::new()) });
            }
            let subkey = name.slice(prefix.len()..);
            if let Some(value) = items.last_mut().filter(|_| family::is_replicated(kind, &subkey)) {
                match (&mut value.rows, row::writes(kind, &origins, row)) {
                    (Some(rows), Ok(writes)) => rows.push((subkey.slice(1..), writes)),
                    _ => value.rows = None,
                }
            }
        }
        if rest.is_none() {
            return Ok(Page { items, next: None });
        }
        // The last value may have more rows.
        match &mut items[..] {
            [only] => only.rows = None,
            _ => drop(items.pop()),
        }
        let next = items.last().map(|last| last.key.bytes().clone());
        Ok(Page { items, next })
    }
}
