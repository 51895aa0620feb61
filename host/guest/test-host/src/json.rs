//! The JSON form of the values of `wit/`. A result names its own types, so a client needs no schema to read it.

use serde_json::{Value, json};
use std::str::FromStr;

/// A type of `wit/`.
pub(crate) trait Json: Sized {
    /// The error says what was expected.
    fn decode(value: Value) -> Result<Self, String>;

    fn encode(self) -> Value;

    /// Bytes replace this, because their list is no array.
    fn decode_list(value: Value) -> Result<Vec<Self>, String> {
        match value {
            Value::Array(items) => items.into_iter().map(Self::decode).collect(),
            other => Err(expected("an array", &other)),
        }
    }

    fn encode_list(items: Vec<Self>) -> Value {
        items.into_iter().map(Self::encode).collect()
    }
}

fn expected(what: &str, found: &Value) -> String {
    format!("expected {what}, found {:.60}", found.to_string())
}

/// Reads a JSON number, or its text under `marker`.
fn number<T: FromStr>(value: &Value, marker: &str, what: &str) -> Result<T, String> {
    let parsed = match value {
        Value::Number(number) => number.to_string().parse().ok(),
        _ => value[marker].as_str().and_then(|text| text.parse().ok()),
    };
    parsed.ok_or_else(|| expected(what, value))
}

macro_rules! numbers {
    ($($type:ty: $marker:literal, $is_marked:literal;)*) => {$(
        impl Json for $type {
            fn decode(value: Value) -> Result<Self, String> {
                number(&value, $marker, concat!("a number of the type ", stringify!($type)))
            }

            fn encode(self) -> Value {
                if $is_marked { json!({ $marker: format!("{self:?}") }) } else { self.into() }
            }
        }
    )*};
}

numbers! {
    u16: "$int", false;
    u32: "$int", false;
    u64: "$int", true;
    i64: "$int", true;
    f64: "$float", true;
}

impl Json for u8 {
    fn decode(value: Value) -> Result<Self, String> {
        number(&value, "$int", "a number of the type u8")
    }

    fn encode(self) -> Value {
        self.into()
    }

    fn decode_list(value: Value) -> Result<Vec<u8>, String> {
        let bytes = value["$bytes"].as_str().and_then(|digits| hex::decode(digits).ok());
        bytes.ok_or_else(|| expected(r#"bytes, as {"$bytes": "00ff"}"#, &value))
    }

    fn encode_list(bytes: Vec<u8>) -> Value {
        object([("$bytes", hex::encode(bytes).into())])
    }
}

impl Json for () {
    fn decode(_: Value) -> Result<(), String> {
        Ok(())
    }

    fn encode(self) -> Value {
        Value::Null
    }
}

impl Json for bool {
    fn decode(value: Value) -> Result<bool, String> {
        value.as_bool().ok_or_else(|| expected("true or false", &value))
    }

    fn encode(self) -> Value {
        self.into()
    }
}

impl Json for String {
    fn decode(value: Value) -> Result<String, String> {
        match value {
            Value::String(text) => Ok(text),
            other => Err(expected("a string", &other)),
        }
    }

    fn encode(self) -> Value {
        self.into()
    }
}

impl<T: Json> Json for Option<T> {
    fn decode(value: Value) -> Result<Self, String> {
        (!value.is_null()).then(|| T::decode(value)).transpose()
    }

    fn encode(self) -> Value {
        self.map_or(Value::Null, T::encode)
    }
}

impl<T: Json> Json for Vec<T> {
    fn decode(value: Value) -> Result<Self, String> {
        T::decode_list(value)
    }

    fn encode(self) -> Value {
        T::encode_list(self)
    }
}

impl<A: Json, B: Json> Json for (A, B) {
    fn decode(mut value: Value) -> Result<Self, String> {
        match value.as_array_mut().map(Vec::as_mut_slice) {
            Some([first, second]) => Ok((A::decode(first.take())?, B::decode(second.take())?)),
            _ => Err(expected("an array of two values", &value)),
        }
    }

    fn encode(self) -> Value {
        Value::Array(vec![self.0.encode(), self.1.encode()])
    }
}

/// Takes a field out of a record. An absent field is null.
pub(crate) fn field<T: Json>(record: &mut Value, name: &str) -> Result<T, String> {
    let value = record.get_mut(name).map_or(Value::Null, Value::take);
    T::decode(value).map_err(|why| format!("the field {name}: {why}"))
}

/// Unlike `json!`, this does not copy the values.
pub(crate) fn object<const N: usize>(fields: [(&str, Value); N]) -> Value {
    fields.into_iter().collect()
}

/// A case of a variant.
pub(crate) fn case(tag: &str, payload: Option<Value>) -> Value {
    [("tag", tag.into())].into_iter().chain(payload.map(|payload| ("val", payload))).collect()
}

/// A case of an enum.
pub(crate) fn enumerator(name: &str) -> Value {
    json!({ "$enum": name })
}

/// The name and the payload of a case. One without a payload can be given by its name alone.
pub(crate) fn split_case(mut value: Value) -> Result<(String, Value), String> {
    let tag = [&value, &value["tag"], &value["$enum"]].into_iter().find_map(Value::as_str);
    let tag = tag.ok_or_else(|| expected(r#"a case, as {"tag": …, "val": …}"#, &value))?.to_owned();
    Ok((tag, value.get_mut("val").map_or(Value::Null, Value::take)))
}

pub(crate) fn unknown_case(tag: &str) -> String {
    format!("the type has no case {tag:?}")
}
