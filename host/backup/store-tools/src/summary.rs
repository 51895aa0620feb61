//! Short descriptions of values and rows, for views that refresh often. They read only the first rows of a value.

use bytes::Bytes;
use numax_api_types::format::{clip, size};
use numax_api_types::views::SummaryQuery;
use numax_crdt::family::{HEAD, describe, entries, exists, lists};
use numax_crdt::limits::{MAX_KEY, RESERVED_PREFIX};
use numax_crdt::{Dot, Hlc, Key, Kind, Range, RowFacts, Rows, RowsInOrder};
use numax_replica::at_rest::{StateView, now_ms};
use numax_text::escape::{escape, unescape};

use crate::DatastoreError;
use crate::extended::{Extended, readable};
use crate::inspect::row_name;
use crate::store::{key, kinds};
use crate::value::Value;

/// The number of characters shown of a value.
const PREVIEW: usize = 200;
/// The number of entries in the preview of a collection.
const PREVIEW_ENTRIES: usize = 8;
/// A preview has to load the whole document, so a larger one shows only its size.
const PREVIEW_DOCUMENT_BYTES: u64 = 64 << 10;
/// The number of values on a page, and of rows shown of one value.
pub const PAGE: usize = 50;

/// A value or a row, with the batch that last changed it.
#[derive(Debug, Clone)]
pub struct Summary {
    /// The escaped key of a value, or the name of a row.
    pub name: String,
    /// The start of the content.
    pub preview: String,
    /// The batch.
    pub batch: Dot,
    /// Its time in Unix milliseconds, if the row stores it.
    pub time_ms: Option<u64>,
}

/// Enough of the bytes to fill a preview.
fn start(bytes: &Bytes) -> Bytes {
    bytes.slice(..bytes.len().min(4 * (PREVIEW + 1)))
}

/// The escaped start of a key or value.
pub fn preview(bytes: &Bytes) -> String {
    clip(&escape(&start(bytes)), PREVIEW)
}

/// The start of what one write says.
pub fn content(kind: Kind, value: &Bytes) -> String {
    match kind {
        Kind::Counter | Kind::PnCounter | Kind::Set | Kind::DOC_SEGMENTS => {
            crate::inspect::content(kind, value)
        }
        _ => preview(value),
    }
}

/// The values that a query selects: a [`PAGE`], and one more if there is a next page.
///
/// # Errors
/// The query is invalid, or rows cannot be read.
pub fn values(view: &StateView, query: &SummaryQuery) -> Result<Vec<(Kind, Summary)>, DatastoreError> {
    let prefix =
        unescape(&query.prefix).map_err(|error| DatastoreError::Usage(format!("prefix: {error}")))?;
    let mut families = kinds(Some(query.family.as_str()).filter(|name| !name.is_empty()))?;
    let mut after = None;
    if !query.cursor.is_empty() {
        let invalid = DatastoreError::invalid_cursor;
        let (name, last) = query.cursor.split_once(' ').ok_or_else(invalid)?;
        families.drain(..families.iter().position(|kind| kind.config_name() == name).ok_or_else(invalid)?);
        after = Some(Some(key(last)?).filter(|key| key.as_bytes().starts_with(&prefix)).ok_or_else(invalid)?);
    }
    let hide_reserved =
        query.hide_reserved && !prefix.starts_with(RESERVED_PREFIX.trim_end_matches('/').as_bytes());
    let mut found = Vec::new();
    for kind in families {
        while found.len() <= PAGE
            && let Some(key) = view.next_key(kind, &prefix, after.take().as_ref())?
        {
            if hide_reserved && key.is_reserved() {
                after = Some(last_reserved_key()?);
            } else {
                found.extend(value(view, kind, &key)?.map(|summary| (kind, summary)));
                after = Some(key);
            }
        }
    }
    Ok(found)
}

/// The greatest possible reserved key. Continuing after it skips any number of reserved keys in one seek.
fn last_reserved_key() -> Result<Key, DatastoreError> {
    let mut bytes = RESERVED_PREFIX.as_bytes().to_vec();
    bytes.resize(MAX_KEY, u8::MAX);
    Key::new(bytes).map_err(|error| DatastoreError::Rows(error.to_string()))
}

/// One value, if it exists.
///
/// # Errors
/// Rows cannot be read.
pub fn value(view: &StateView, kind: Kind, key: &Key) -> Result<Option<Summary>, DatastoreError> {
    let rows = view.value(kind, key);
    let name = escape(key.as_bytes());
    let Some(head) = rows.get(HEAD)? else { return Ok(None) };
    let is_hidden = || Ok::<_, DatastoreError>(Extended::read(view, kind, key, now_ms())?.is_none());
    if !exists(kind, &head)? || matches!(kind, Kind::EXPIRING | Kind::CLAIMS) && is_hidden()? {
        return Ok(None);
    }
    Ok(match describe(kind, &rows, &Bytes::new(), &head)? {
        RowFacts::Head { last, .. } => {
            Some(Summary { name, preview: value_preview(view, kind, key)?, batch: last, time_ms: None })
        }
        facts => row(kind, HEAD, &facts).map(|register| Summary { name, ..register }),
    })
}

fn value_preview(view: &StateView, kind: Kind, key: &Key) -> Result<String, DatastoreError> {
    let rows = view.value(kind, key);
    let all = Range::default();
    let limit = PREVIEW_ENTRIES + 1;
    let mut parts: Vec<String> = match kind {
        Kind::Map => {
            let fields = entries::list(&rows, kind, &all, limit)?;
            fields.iter().map(|(name, value)| format!("{}={}", preview(name), preview(value))).collect()
        }
        Kind::Set => {
            entries::list(&rows, kind, &all, limit)?.iter().map(|(element, _)| preview(element)).collect()
        }
        Kind::List => lists::list(&rows, &all, limit, &|_| false)?
            .iter()
            .map(|element| preview(&element.value))
            .collect(),
        _ => {
            let bytes = if kind == Kind::Doc {
                numax_crdt::family::text::stored_bytes(&rows)?
                    + numax_yjs::stored_bytes(&view.value(Kind::DOC_SEGMENTS, key))?
            } else {
                0
            };
            return Ok(match bytes > PREVIEW_DOCUMENT_BYTES {
                true => format!("(a document of {})", size(bytes)),
                false => clip(&Value::of(view, kind, key, now_ms())?.shown(), PREVIEW),
            });
        }
    };
    if let Some(extra) = parts.get_mut(PREVIEW_ENTRIES) {
        *extra = "…".to_owned();
    }
    let list = parts.join(", ");
    Ok(clip(&if kind == Kind::Map { format!("{{{list}}}") } else { format!("[{list}]") }, PREVIEW))
}

/// The first rows of a value: a [`PAGE`], and one more if there are more.
///
/// # Errors
/// Rows cannot be read.
pub fn rows(view: &StateView, kind: Kind, key: &Key) -> Result<Vec<Summary>, DatastoreError> {
    let value = view.value(kind, key);
    let mut found = Vec::new();
    // The first row is the head.
    for (sub, stored) in value.scan(&Range::default(), PAGE + 2)? {
        found.extend(row(kind, &sub, &describe(kind, &value, &sub, &stored)?));
    }
    Ok(found)
}

/// The visible write of a row; `None` for a derived row.
pub fn row(kind: Kind, sub: &[u8], facts: &RowFacts) -> Option<Summary> {
    let RowFacts::Writes { name, writes } = facts else { return None };
    let visible = writes.first()?;
    Some(Summary {
        name: clip(&row_name(kind, sub, facts), PREVIEW),
        preview: content(kind, &readable(kind, name, &visible.value)),
        batch: visible.dot,
        time_ms: (visible.hlc != Hlc::ZERO).then(|| visible.hlc.ms()),
    })
}
