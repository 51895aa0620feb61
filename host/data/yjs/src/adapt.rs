//! Rewrites content that Yjs accepts and Yrs 0.28 misreads or drops. The result is only read, and never stored.

use std::{borrow::Cow, collections::BTreeMap};

use numax_crdt::codec::{put_bytes, put_varint};
use serde_json::Value;
use yrs::{Any, ClientID, ID};

use crate::{
    Error,
    input::Input,
    structs::{ANY, EMBED, FORMAT, JSON, MAP, SUBDOCUMENT, Struct, TYPE, XML_HOOK},
};

/// Tags of the binary encoding of lib0.
const OBJECT_TAG: u8 = 118;
const STRING_TAG: u8 = 119;

/// The names of XML hooks, by the id of their item.
pub(crate) type Hooks = BTreeMap<ID, String>;

/// An XML hook becomes a map, and its name goes to `hooks`. A subdocument becomes an object with its options and guid. Values
/// in the old JSON encoding get the binary one.
pub(crate) fn adapted<'a>(mut item: Struct<'a>, hooks: &mut Hooks) -> Result<Struct<'a>, Error> {
    let mut input = Input::new(&item.content);
    let mut content = Vec::new();
    match item.kind {
        TYPE if item.content.first() == Some(&XML_HOOK) => {
            input.byte()?;
            hooks.insert(ID::new(ClientID::new(item.client), item.clock), input.string()?.to_owned());
            content.push(MAP);
        }
        SUBDOCUMENT => {
            let guid = input.string()?;
            let options = if input.byte()? == OBJECT_TAG { input.number()? } else { 0 };
            content.push(OBJECT_TAG);
            put_varint(&mut content, options + 1);
            if options > 0 {
                content.extend_from_slice(item.content.get(input.at..).unwrap_or_default());
            }
            put_bytes(&mut content, b"guid");
            content.push(STRING_TAG);
            put_bytes(&mut content, guid.as_bytes());
            item.kind = ANY;
        }
        JSON => {
            for _ in item.clock..item.end {
                Any::from_json(&readable(input.string()?)).unwrap_or(Any::Null).encode(&mut content);
            }
            item.kind = ANY;
        }
        EMBED | FORMAT => {
            if item.kind == FORMAT {
                put_bytes(&mut content, input.buffer()?);
            }
            put_bytes(&mut content, readable(input.string()?).as_bytes());
        }
        _ => return Ok(item),
    }
    item.content = content.into();
    Ok(item)
}

/// JSON that Yrs can parse. It rejects lone surrogates and some integers above `i64::MAX`, which `JSON.stringify` writes.
fn readable(json: &str) -> Cow<'_, str> {
    if Any::from_json(json).is_ok() {
        return json.into();
    }
    let mut value = serde_json::from_str(&without_lone_surrogates(json)).unwrap_or(Value::Null);
    large_integers_to_floats(&mut value);
    value.to_string().into()
}

/// Replaces each escaped surrogate that has no partner by U+FFFD.
fn without_lone_surrogates(json: &str) -> String {
    let surrogate = |text: &str| {
        let unit = u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
        unit.filter(|unit| (0xd800..0xe000).contains(unit))
    };
    let mut out = String::new();
    let mut rest = json;
    while !rest.is_empty() {
        let mut units = Vec::new();
        while let Some(unit) = surrogate(rest) {
            units.push(unit);
            rest = rest.get(r"\ud800".len()..).unwrap_or_default();
        }
        out.push_str(&String::from_utf16_lossy(&units));
        // An escaped backslash does not start another escape.
        let mut chars = rest.chars();
        out.extend(chars.by_ref().take(if rest.starts_with('\\') { 2 } else { 1 }));
        rest = chars.as_str();
    }
    out
}

fn large_integers_to_floats(value: &mut Value) {
    match value {
        Value::Number(number) if !number.is_i64() => *value = number.as_f64().into(),
        Value::Array(elements) => elements.iter_mut().for_each(large_integers_to_floats),
        Value::Object(fields) => fields.values_mut().for_each(large_integers_to_floats),
        _ => {}
    }
}
