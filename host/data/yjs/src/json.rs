//! A document as JSON. Object keys are sorted, so equal documents give equal text.

use std::collections::BTreeMap;

use base64::{Engine, engine::general_purpose::STANDARD};
use serde_json::{Value, json};
use yrs::{
    Any, Array, ArrayRef, BranchID, Map, MapRef, Number, Out, ReadTxn, Text, TextRef, Transaction,
    branch::{Branch, BranchPtr},
    types::text::YChange,
};

use crate::adapt::Hooks;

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

/// The parts of a document. Yjs lets a part be used as several types at once, so it can have more than its shape shows.
#[derive(Default)]
pub(crate) struct Parts {
    content: Fields,
    /// The attributes or map entries of texts and lists.
    attrs: Fields,
    /// Texts that also hold array values.
    mixed: Vec<String>,
    /// Those values.
    values: Fields,
}

impl Parts {
    pub fn has_unread_values(&self) -> bool {
        !self.mixed.is_empty()
    }

    pub fn into_json(mut self) -> Value {
        for (name, fields) in [("attrs", self.attrs), ("values", self.values)] {
            if !fields.is_empty() {
                add_field(&mut self.content, name, fields.into_iter().collect());
            }
        }
        self.content.into_iter().collect()
    }
}

type Fields = BTreeMap<String, Value>;

/// Adds a field whose name has as many `$` in front as it needs to be unique, and at least one.
fn add_field(fields: &mut Fields, name: &str, value: Value) {
    let mut name = format!("${name}");
    while fields.contains_key(&name) {
        name.insert(0, '$');
    }
    fields.insert(name, value);
}

pub(crate) struct Reader<'a> {
    pub txn: &'a Transaction<'a>,
    pub hooks: &'a Hooks,
}

impl Reader<'_> {
    pub fn parts(&self) -> Parts {
        let mut parts = Parts::default();
        for (name, _) in self.txn.root_refs() {
            let Some(text) = self.txn.get_text(name) else { continue };
            let root = branch(&text);
            let shape = Shape::of(self.txn, name);
            let content = match shape {
                Shape::Empty => continue,
                Shape::Map => self.map(root),
                Shape::List => self.list(root),
                Shape::Text => {
                    let (operations, units) = self.delta(root);
                    if units < text.len(self.txn) as usize {
                        parts.mixed.push(name.to_owned());
                    }
                    operations.into()
                }
            };
            parts.content.insert(name.to_owned(), content);
            if !matches!(shape, Shape::Map) {
                parts.attrs.extend(self.attrs(root).map(|attrs| (name.to_owned(), attrs)));
            }
        }
        parts
    }

    /// Reads the array values in texts. Their strings and embedded objects must have been deleted.
    pub fn read_values(&self, parts: &mut Parts) {
        for name in std::mem::take(&mut parts.mixed) {
            let Some(array) = self.txn.get_array(name.as_str()) else { continue };
            // Shared types are in the delta already.
            let plain = |element| if let Out::Any(plain) = element { Some(any(&plain)) } else { None };
            let values: Vec<Value> = array.iter(self.txn).filter_map(plain).collect();
            parts.values.extend((!values.is_empty()).then(|| (name, values.into())));
        }
    }

    fn map(&self, shared: BranchPtr) -> Value {
        let entries = MapRef::from(shared);
        let mut fields: Fields =
            entries.iter(self.txn).map(|(key, entry)| (key.to_owned(), self.value(&entry))).collect();
        if let BranchID::Nested(id) = shared.id()
            && let Some(name) = self.hooks.get(&id)
        {
            add_field(&mut fields, "hook", name.as_str().into());
        }
        fields.into_iter().collect()
    }

    fn attrs(&self, shared: BranchPtr) -> Option<Value> {
        (MapRef::from(shared).len(self.txn) > 0).then(|| self.map(shared))
    }

    fn list(&self, shared: BranchPtr) -> Value {
        let mut elements = Vec::new();
        for element in ArrayRef::from(shared).iter(self.txn) {
            elements.push(self.value(&element));
        }
        elements.into()
    }

    /// A text as Quill's operations, and the number of units in them.
    fn delta(&self, shared: BranchPtr) -> (Vec<Value>, usize) {
        let mut operations = Vec::<(Value, Option<Value>)>::new();
        let mut units = 0;
        for chunk in TextRef::from(shared).diff(self.txn, YChange::identity) {
            let attributes =
                chunk.attributes.map(|all| object(all.iter().map(|(key, it)| (&**key, any(it)))));
            let insert = self.value(&chunk.insert);
            units += insert.as_str().map_or(1, |string| string.encode_utf16().count());
            match (operations.last_mut(), insert) {
                (Some((Value::String(last), same)), Value::String(next)) if *same == attributes => {
                    last.push_str(&next);
                }
                (_, insert) => operations.push((insert, attributes)),
            }
        }
        let operation = |(insert, attributes): (Value, Option<Value>)| {
            object(attributes.map(|all| ("attributes", all)).into_iter().chain([("insert", insert)]))
        };
        (operations.into_iter().map(operation).collect(), units)
    }

    /// A delta has no place for the attributes of the text itself. An empty insertion holds them, so it stays a valid delta.
    fn nested_text(&self, shared: BranchPtr) -> Value {
        let (mut operations, _) = self.delta(shared);
        operations.extend(self.attrs(shared).map(|attrs| object([("attrs", attrs), ("insert", "".into())])));
        operations.into()
    }

    fn value(&self, out: &Out) -> Value {
        match out {
            Out::Any(plain) => any(plain),
            Out::YText(text) => self.nested_text(branch(text)),
            Out::YXmlText(text) => self.nested_text(branch(text)),
            Out::YMap(entries) => self.map(branch(entries)),
            Out::YArray(array) => self.list(branch(array)),
            Out::YXmlFragment(fragment) => self.list(branch(fragment)),
            Out::YXmlElement(element) => object([
                ("name", Value::from(&**element.tag())),
                ("attrs", self.map(branch(element))),
                ("children", self.list(branch(element))),
            ]),
            // Subdocuments reach Yrs as values, and every nested type states its kind.
            Out::YDoc(_) | Out::UndefinedRef(_) => Value::Null,
        }
    }
}

fn branch(shared: &impl AsRef<Branch>) -> BranchPtr {
    BranchPtr::from(shared.as_ref())
}

fn object<'a>(fields: impl IntoIterator<Item = (&'a str, Value)>) -> Value {
    BTreeMap::from_iter(fields).into_iter().collect()
}

fn number(float: f64) -> Value {
    match float {
        f64::INFINITY => json!({ "number": "Infinity" }),
        f64::NEG_INFINITY => json!({ "number": "-Infinity" }),
        _ if float.is_nan() => json!({ "number": "NaN" }),
        // `as_i64` turns 2^63 into `i64::MAX`.
        _ => Number::Float(float).as_i64().filter(|it| *it < i64::MAX).map_or(float.into(), Value::from),
    }
}

fn any(plain: &Any) -> Value {
    match plain {
        Any::Null | Any::Undefined => Value::Null,
        Any::Bool(flag) => (*flag).into(),
        Any::Number(Number::Int(integer)) => (*integer).into(),
        Any::Number(Number::Float(float)) => number(*float),
        Any::String(string) => Value::from(&**string),
        Any::Buffer(bytes) => json!({ "base64": STANDARD.encode(bytes) }),
        Any::Array(elements) => elements.iter().map(any).collect(),
        Any::Map(fields) => object(fields.iter().map(|(key, field)| (key.as_str(), any(field)))),
    }
}
