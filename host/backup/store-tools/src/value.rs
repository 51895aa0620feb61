//! What a value reads as: `numax get` and `numax keys`.

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_crdt::{
    Key, Kind, Position, Range, Rows,
    family::{HEAD, counters, entries, exists, lists},
};
use numax_replica::at_rest::StateView;
use numax_text::escape::escape;
use serde_json::{Value as Json, json};

use crate::{DatastoreError, extended::Extended, store::Store};

/// A value as its readers see it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Value {
    /// A counter's value.
    Count(i128),
    /// A register's value.
    Register(Option<Bytes>),
    /// A map's fields, in order.
    Map(Vec<(Bytes, Bytes)>),
    /// A set's elements, in order.
    Set(Vec<Bytes>),
    /// A list's elements, in order.
    List(Vec<(Position, Bytes)>),
    /// A document with only the unformatted part `text`.
    Text {
        /// The text.
        text: String,
        /// The whole document as a Yjs update.
        update: Vec<u8>,
    },
    /// Any other document.
    Rich {
        /// Its parts as JSON, or why they cannot be read. A string, because it can be nested deeper than JSON parsers allow.
        content: String,
        /// The whole document as a Yjs update.
        update: Vec<u8>,
    },
    /// An expiring value, a claim or a file.
    Extended(Extended),
}

impl Value {
    /// Reads a value whole.
    ///
    /// # Errors
    /// When rows cannot be read or are damaged, and for texts in a program that cannot edit them.
    pub fn read(store: &Store, kind: Kind, key: &Key) -> Result<Self, DatastoreError> {
        Self::of(store.rows(), kind, key, store.now_ms())
    }

    /// Reads a value from a view of rows. `now_ms` decides what has expired.
    ///
    /// # Errors
    /// See [`read`](Self::read).
    pub fn of(view: &StateView, kind: Kind, key: &Key, now_ms: u64) -> Result<Self, DatastoreError> {
        let rows = view.value(kind, key);
        let all = Range::default();
        Ok(match kind {
            Kind::Counter => {
                let [up] = counters::sums(&rows, kind)?;
                Self::Count(i128::try_from(up).unwrap_or(i128::MAX))
            }
            Kind::PnCounter => {
                let [up, down] = counters::sums::<2>(&rows, kind)?;
                Self::Count(up.wrapping_sub(down).cast_signed())
            }
            Kind::Map => Self::Map(entries::list(&rows, kind, &all, usize::MAX)?),
            Kind::Set => {
                let found = entries::list(&rows, kind, &all, usize::MAX)?;
                Self::Set(found.into_iter().map(|(element, _)| element).collect())
            }
            Kind::List => {
                let found = lists::list(&rows, &all, usize::MAX, &|_| false)?;
                Self::List(found.into_iter().map(|element| (element.id, element.value)).collect())
            }
            Kind::Doc => document(view, key)?,
            Kind::Other(_) => {
                Extended::read(view, kind, key, now_ms)?.map_or(Self::Register(None), Self::Extended)
            }
            Kind::Register | Kind::Heads => Self::Register(entries::get(&rows, kind, b"")?),
        })
    }

    /// The value as `--print-…` writes it.
    #[must_use]
    pub fn shown(&self) -> String {
        let list = |parts: Vec<String>| parts.join(", ");
        match self {
            Self::Count(count) => count.to_string(),
            Self::Register(None) => "<unset>".to_string(),
            Self::Register(Some(value)) => escape(value),
            Self::Map(fields) => {
                let field = |(name, value): &(Bytes, Bytes)| format!("{}={}", escape(name), escape(value));
                format!("{{{}}}", list(fields.iter().map(field).collect()))
            }
            Self::Set(elements) => {
                format!("[{}]", list(elements.iter().map(|bytes| escape(bytes)).collect()))
            }
            Self::List(elements) => {
                format!("[{}]", list(elements.iter().map(|(_, bytes)| escape(bytes)).collect()))
            }
            Self::Text { text, .. } | Self::Rich { content: text, .. } => escape(text.as_bytes()),
            Self::Extended(value) => value.shown(),
        }
    }

    /// The Yjs update of a document whose [`json`](Self::json) is only its text, in base64.
    #[must_use]
    pub fn update(&self) -> Option<String> {
        match self {
            Self::Text { update, .. } => Some(BASE64_STANDARD.encode(update)),
            _ => None,
        }
    }

    /// The value as data.
    #[must_use]
    pub fn json(&self) -> Json {
        match self {
            // Beyond 64 bits JSON's readers lose digits.
            Self::Count(count) => match i64::try_from(*count) {
                Ok(count) => json!(count),
                Err(_) => {
                    u64::try_from(*count).map_or_else(|_| json!(count.to_string()), |count| json!(count))
                }
            },
            Self::Register(value) => json!(value.as_ref().map(|value| escape(value))),
            Self::Map(fields) => {
                let fields = fields.iter().map(|(name, value)| (escape(name), json!(escape(value))));
                Json::Object(fields.collect())
            }
            Self::Set(elements) => json!(elements.iter().map(|bytes| escape(bytes)).collect::<Vec<_>>()),
            Self::List(elements) => {
                let element =
                    |(id, value): &(Position, Bytes)| json!({ "id": id.to_string(), "value": escape(value) });
                json!(elements.iter().map(element).collect::<Vec<_>>())
            }
            Self::Text { text, .. } => json!(text),
            Self::Extended(value) => value.json(),
            Self::Rich { content, update } => {
                json!({ "content": content, "update": BASE64_STANDARD.encode(update) })
            }
        }
    }
}

fn document(view: &StateView, key: &Key) -> Result<Value, DatastoreError> {
    const MEMORY: usize = 256 << 20;
    let plain = view.value(Kind::Doc, key);
    let segments = view.value(Kind::DOC_SEGMENTS, key);
    if !numax_yjs::is_rich(&segments)? {
        return text(&plain);
    }
    let mut rich = numax_yjs::RichDocument::default();
    rich.refresh(&plain, &segments, Default::default())?;
    let update = rich.diff(&Default::default()).map_err(|error| DatastoreError::Rows(error.to_string()))?;
    let content = match numax_replica::read_content(&rich, 0, MEMORY).and_then(|content| content.json()) {
        Ok(parts) => match parts["text"][0]["insert"].as_str() {
            Some(text) if parts == json!({ "text": [{ "insert": text }] }) => {
                return Ok(Value::Text { text: text.to_owned(), update });
            }
            _ if parts == json!({}) => return Ok(Value::Text { text: String::new(), update }),
            _ => parts.to_string(),
        },
        // One such document must not fail a listing.
        Err(error) => format!("({error})"),
    };
    Ok(Value::Rich { content, update })
}

fn text(rows: &dyn Rows) -> Result<Value, DatastoreError> {
    let (state, _) = numax_crdt::family::text::read(rows)?;
    let mut document = numax_crdt::text::Document::new(0);
    document.load(state);
    Ok(Value::Text { text: document.text(), update: document.state().write_update() })
}

/// Whether a reader sees a value there.
///
/// # Errors
/// When its head cannot be read or is damaged.
pub fn is_there(store: &Store, kind: Kind, key: &Key) -> Result<bool, DatastoreError> {
    is_in(store.rows(), kind, key, store.now_ms())
}

/// Like [`is_there`], for a view of rows at `now_ms`.
///
/// # Errors
/// As there.
pub fn is_in(view: &StateView, kind: Kind, key: &Key, now_ms: u64) -> Result<bool, DatastoreError> {
    if matches!(kind, Kind::EXPIRING | Kind::CLAIMS) {
        // Rows that have expired, and attempts that have not won, are no value.
        return Ok(Extended::read(view, kind, key, now_ms)?.is_some());
    }
    let head = view.value(kind, key).get(HEAD)?;
    Ok(head.map_or(Ok(false), |head| exists(kind, &head))?)
}

/// Every family among `kinds` under which a key has a value, with the value.
///
/// # Errors
/// When rows cannot be read or are damaged.
pub fn get(store: &Store, key: &Key, kinds: &[Kind]) -> Result<Vec<(Kind, Value)>, DatastoreError> {
    let mut found = Vec::new();
    for kind in kinds {
        if is_there(store, *kind, key)? {
            found.push((*kind, Value::read(store, *kind, key)?));
        }
    }
    Ok(found)
}

/// Whether a line of an export has a backslash in a string that can have escapes. The strings of a document have none.
#[must_use]
pub fn has_backslash(family: &str, key: &str, value: &Json) -> bool {
    fn has_any(value: &Json) -> bool {
        match value {
            Json::String(text) => text.contains('\\'),
            Json::Array(elements) => elements.iter().any(has_any),
            Json::Object(fields) => fields.iter().any(|(name, value)| name.contains('\\') || has_any(value)),
            _ => false,
        }
    }
    key.contains('\\') || Kind::from_config_name(family) != Some(Kind::Doc) && has_any(value)
}
