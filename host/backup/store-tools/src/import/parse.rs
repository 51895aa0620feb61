//! Parses values from the JSON form that reads return, and checks them against the datastore's limits.

use std::collections::{BTreeMap, BTreeSet};

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_api_types::KeyWrite;
use numax_crdt::family::lists::Element;
use numax_crdt::limits::{MAX_FIELD, MAX_VALUE, RESERVED_PREFIX};
use numax_crdt::{Key, Kind, Position};
use numax_expiry::Entry;
use serde_json::Value;

use super::document::Document;
use super::extended::{self, Claim, FilePiece};
use super::lines::lookalike;
use super::list::arrange;
use crate::look::{KEYVALUE_PREFIX, LOCAL};
use crate::store::{self, families};

/// A text is replaced in one update, so that a failure keeps the old text. An update holds 1 MiB, including its overhead.
pub(super) const MAX_TEXT: usize = 1_000_000;

/// A key and the value that it should have.
pub(super) struct Target {
    pub key: Key,
    pub value: NewValue,
}

/// `None` or an empty collection deletes the key.
pub(super) enum NewValue {
    Counter(u64),
    PnCounter(i64),
    Register(Option<Bytes>),
    Local(Option<Bytes>),
    Map(BTreeMap<Bytes, Bytes>),
    Set(BTreeSet<Bytes>),
    List(Vec<Element>),
    Text(String),
    Document(Document),
    /// An exported text: the update keeps the ids of its characters, and the text is what the document must read afterwards.
    TextWithUpdate(String, Vec<u8>),
    Expiring(Entry),
    Claim(Claim),
    /// One line of a file, or `None` to remove the file.
    File(Option<FilePiece>),
    /// An expiring value or a claim that is past its deadline. The key stays as it is.
    Expired,
    /// A map that an import must not bring back. The key stays as it is.
    Skipped,
}

pub(super) fn write(KeyWrite { family, key, value, update, escaped }: &KeyWrite) -> Result<Target, String> {
    let is_plain = *escaped == Some(false);
    let key = &if is_plain { key.replace('\\', r"\\") } else { key.clone() };
    let bytes = |text: &str, limit: usize| {
        let bytes = if is_plain { text.as_bytes().to_vec() } else { unescape(text)? };
        within(bytes.len(), limit).map(|()| Bytes::from(bytes))
    };
    if let Some(update) = update {
        let text = value.as_str().filter(|_| Kind::from_config_name(family) == Some(Kind::Doc));
        let text =
            text.ok_or("`update` is only for the family docs with a string as its value; remove it")?;
        let update = BASE64_STANDARD.decode(update).map_err(|error| error.to_string());
        let update = update.and_then(checked_update).map_err(|error| {
            format!("`update` is not a Yjs update in base64: {error}; remove it to import only the text")
        })?;
        return target(key, NewValue::TextWithUpdate(text.to_owned(), update));
    }
    let expected = |form: &str| format!("a value of the family {family} must be {form}");
    let string = |value: &Value, form, limit| bytes(value.as_str().ok_or_else(|| expected(form))?, limit);
    let array = "an array of strings";
    let object = "an object whose values are strings";
    let elements = || value.as_array().map(|all| all.iter()).ok_or_else(|| expected(array));
    let value = match store::family(family) {
        Some(Kind::Counter) => {
            NewValue::Counter(value.as_u64().ok_or_else(|| expected("an unsigned 64-bit integer"))?)
        }
        Some(Kind::PnCounter) => {
            NewValue::PnCounter(value.as_i64().ok_or_else(|| expected("a signed 64-bit integer"))?)
        }
        Some(Kind::Register) => NewValue::Register(Some(string(value, "a string", MAX_VALUE)?)),
        Some(Kind::Map) => {
            let fields = value.as_object().ok_or_else(|| expected(object))?.iter();
            let fields =
                fields.map(|(name, value)| Ok((bytes(name, MAX_FIELD)?, string(value, object, MAX_VALUE)?)));
            NewValue::Map(fields.collect::<Result<_, String>>()?)
        }
        Some(Kind::Set) => {
            NewValue::Set(elements()?.map(|it| string(it, array, MAX_FIELD)).collect::<Result<_, _>>()?)
        }
        Some(Kind::List) => {
            let element = |element| {
                let (id, value) = list_element(element)?;
                Ok((id, string(value, array, MAX_VALUE)?))
            };
            NewValue::List(arrange(elements()?.map(element).collect::<Result<_, String>>()?)?)
        }
        Some(Kind::Doc) if value.is_object() => {
            let update = value["update"].as_str().and_then(|update| BASE64_STANDARD.decode(update).ok());
            let update =
                update.ok_or_else(|| expected("a string, or an object with a Yjs `update` in base64"))?;
            only_fields(value, "a document", ["content", "update"])?;
            let content =
                value.get("content").map(|it| it.as_str().map_or_else(|| it.to_string(), str::to_owned));
            NewValue::Document(Document { update: checked_update(update)?, content })
        }
        Some(Kind::Doc) => {
            let text = value.as_str().ok_or_else(|| expected("a string"))?;
            within(text.len(), MAX_TEXT)?;
            NewValue::Text(text.to_owned())
        }
        Some(Kind::EXPIRING) => NewValue::Expiring(extended::expiring(value, &bytes)?),
        Some(Kind::CLAIMS) => NewValue::Claim(extended::claim(value, &bytes)?),
        Some(Kind::BLOBS) => NewValue::File(Some(extended::file_piece(value, &bytes)?)),
        _ if family == LOCAL => NewValue::Local(Some(string(value, "a string", MAX_VALUE)?)),
        _ => {
            if let Some(name) = family.chars().find_map(lookalike) {
                return Err(format!("the family {family:?} has {name}"));
            }
            let known = Vec::from_iter(families().map(Kind::config_name)).join(", ");
            return Err(format!("{family:?} is not a family; use one of: {known}, {LOCAL}"));
        }
    };
    target(key, value)
}

/// The id and the value. An element is a string, or an object as reads return it.
fn list_element(element: &Value) -> Result<(Option<Position>, &Value), String> {
    let Some(value) = element.get("value") else { return Ok((None, element)) };
    only_fields(element, "a list element", ["id", "value"])?;
    let id = element.get("id").filter(|id| !id.is_null()).map(|id| {
        let parsed = id.as_str().and_then(|id| id.parse().ok());
        parsed.ok_or_else(|| {
            format!("{:.80} is not the id of a list element; remove `id` to get a new one", id.to_string())
        })
    });
    Ok((id.transpose()?, value))
}

fn only_fields(object: &Value, what: &str, known: [&str; 2]) -> Result<(), String> {
    let mut names = object.as_object().into_iter().flat_map(|fields| fields.keys());
    names.find(|name| !known.contains(&name.as_str())).map_or(Ok(()), |name| {
        Err(format!("the field {name:?} cannot be stored; {what} has only `{}`", known.join("` and `")))
    })
}

pub(super) fn deletion(family: &str, key: &str) -> Result<Target, String> {
    let empty = match store::family(family) {
        Some(Kind::Register) => NewValue::Register(None),
        Some(Kind::Map) => NewValue::Map(BTreeMap::new()),
        Some(Kind::Set) => NewValue::Set(BTreeSet::new()),
        Some(Kind::List) => NewValue::List(Vec::new()),
        Some(Kind::Doc) => NewValue::Text(String::new()),
        Some(Kind::EXPIRING) => NewValue::Expiring(Entry::default()),
        Some(Kind::BLOBS) => NewValue::File(None),
        Some(Kind::CLAIMS) => {
            return Err(format!(
                "{key:?} is a claim; release it with `numax claims release`, or name another family"
            ));
        }
        _ if family == LOCAL => NewValue::Local(None),
        _ => {
            return Err(format!(
                "{key:?} is in the family {family}, and counters cannot be deleted; set a pn-counter to 0, or name another family"
            ));
        }
    };
    target(key, empty)
}

fn target(name: &str, value: NewValue) -> Result<Target, String> {
    let key = store::key(name).map_err(|error| error.to_string())?;
    let has_prefix = |prefix: &str| key.as_bytes().starts_with(prefix.as_bytes());
    let is_keyvalue =
        has_prefix(KEYVALUE_PREFIX) && matches!(value, NewValue::Map(_) | NewValue::PnCounter(_));
    let is_receipt = has_prefix(numax_expiry::RECEIPTS) && matches!(value, NewValue::Expiring(_));
    if has_prefix(RESERVED_PREFIX) && !is_keyvalue && !is_receipt {
        return Err(format!("keys that begin with {RESERVED_PREFIX} are reserved; choose another key"));
    }
    Ok(Target { key, value })
}

fn checked_update(update: Vec<u8>) -> Result<Vec<u8>, String> {
    numax_yjs::Update::decode(&update).map_err(|error| error.to_string())?;
    Ok(update)
}

fn unescape(text: &str) -> Result<Vec<u8>, String> {
    // The function for arguments also accepts \n, \" and the like, which would silently change JSON text and Windows paths.
    let is_strict = text.split(r"\\").all(|part| part.split('\\').skip(1).all(|rest| rest.starts_with('x')));
    numax_text::escape::unescape(text).ok().filter(|_| is_strict).ok_or_else(|| {
        let start = String::from_iter(text.chars().take(80)).replace(char::is_control, " ");
        format!("`{start}` has an invalid escape; write a backslash as \\\\ and a byte as \\xNN")
    })
}

fn within(size: usize, limit: usize) -> Result<(), String> {
    if size > limit { Err(format!("a string of {size} bytes exceeds the limit of {limit}")) } else { Ok(()) }
}
