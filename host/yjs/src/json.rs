//! A document as JSON. Object keys are sorted, so equal documents give equal text.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use yrs::{
    Any, Array, ArrayRef, Map, MapRef, Out, ReadTxn, Text, TextRef, Transaction,
    branch::{Branch, BranchPtr},
    types::text::YChange,
};

/// The type of a part. Updates do not state it, so it is inferred from the content.
pub(crate) enum Shape {
    Empty,
    Text,
    Map,
    /// An array or an XML fragment.
    List,
}

impl Shape {
    pub fn of(txn: &Transaction<'_>, part: &str) -> Self {
        let Some(text) = txn.get_text(part) else { return Self::Empty };
        if text.len(txn) == 0 {
            return if MapRef::from(branch(&text)).len(txn) == 0 { Self::Empty } else { Self::Map };
        }
        // A diff skips the values of an array.
        let chunks = text.diff(txn, YChange::identity);
        let is_text =
            chunks.iter().any(|chunk| matches!(chunk.insert, Out::Any(_)) || chunk.attributes.is_some());
        if is_text { Self::Text } else { Self::List }
    }
}

pub(crate) fn document(txn: &Transaction<'_>) -> Value {
    object(txn.root_refs().filter_map(|(name, _)| {
        let root = branch(&txn.get_text(name)?);
        let content = match Shape::of(txn, name) {
            Shape::Empty => return None,
            Shape::Text => delta(txn, root),
            Shape::Map => map(txn, root),
            Shape::List => list(txn, root),
        };
        Some((name, content))
    }))
}

fn branch(shared: &impl AsRef<Branch>) -> BranchPtr {
    BranchPtr::from(shared.as_ref())
}

fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    BTreeMap::from_iter(fields).into_iter().collect()
}

fn map(txn: &Transaction<'_>, shared: BranchPtr) -> Value {
    object(MapRef::from(shared).iter(txn).map(|(key, entry)| (key, value(txn, &entry))))
}

fn list(txn: &Transaction<'_>, shared: BranchPtr) -> Value {
    let mut elements = Vec::new();
    for element in ArrayRef::from(shared).iter(txn) {
        elements.push(value(txn, &element));
    }
    elements.into()
}

/// A text as Quill's operations.
fn delta(txn: &Transaction<'_>, shared: BranchPtr) -> Value {
    let mut operations: Vec<(Value, Option<Value>)> = Vec::new();
    for chunk in TextRef::from(shared).diff(txn, YChange::identity) {
        let attributes = chunk.attributes.map(|all| object(all.iter().map(|(key, it)| (&**key, any(it)))));
        match (operations.last_mut(), value(txn, &chunk.insert)) {
            (Some((Value::String(last), same)), Value::String(next)) if *same == attributes => {
                last.push_str(&next)
            }
            (_, insert) => operations.push((insert, attributes)),
        }
    }
    let operation = |(insert, attributes): (Value, Option<Value>)| {
        object(attributes.map(|all| ("attributes", all)).into_iter().chain([("insert", insert)]))
    };
    operations.into_iter().map(operation).collect()
}

fn value(txn: &Transaction<'_>, out: &Out) -> Value {
    match out {
        Out::Any(plain) => any(plain),
        Out::YText(text) => delta(txn, branch(text)),
        Out::YXmlText(text) => delta(txn, branch(text)),
        Out::YMap(entries) => map(txn, branch(entries)),
        Out::YArray(array) => list(txn, branch(array)),
        Out::YXmlFragment(fragment) => list(txn, branch(fragment)),
        Out::YXmlElement(element) => object([
            ("name", Value::from(&**element.tag())),
            ("attrs", map(txn, branch(element))),
            ("children", list(txn, branch(element))),
        ]),
        Out::YDoc(subdocument) => json!({ "guid": &*subdocument.guid() }),
        Out::UndefinedRef(_) => Value::Null,
    }
}

fn any(plain: &Any) -> Value {
    match plain {
        Any::Null | Any::Undefined => Value::Null,
        Any::Bool(flag) => (*flag).into(),
        Any::Number(number) => number.as_i64().map_or_else(|| number.as_f64().into(), Value::from),
        Any::String(string) => Value::from(&**string),
        Any::Buffer(bytes) => json!({ "base64": STANDARD.encode(bytes) }),
        Any::Array(elements) => elements.iter().map(any).collect(),
        Any::Map(fields) => object(fields.iter().map(|(key, field)| (key.as_str(), any(field)))),
    }
}
