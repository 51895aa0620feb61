//! `numax set` and `remove`. They need a running node.

use numax_crdt::Kind;
use serde_json::Value;

use super::args::{RemoveArgs, SetArgs};
use crate::exit::Failure;

pub(crate) fn set(args: &SetArgs) -> Result<(), Failure> {
    let SetArgs { key, value, family, target } = args;
    let example = match numax_store_tools::store::family(family) {
        Some(Kind::Counter | Kind::PnCounter) => Some("42"),
        Some(Kind::Map) => Some(r#"{"field":"value"}"#),
        Some(Kind::Set | Kind::List) => Some(r#"["a","b"]"#),
        Some(Kind::EXPIRING) => Some(r#"{"value":"text","expires_ms":1800000000000}"#),
        Some(Kind::CLAIMS) => Some(r#"{"owner":"user-1"}"#),
        Some(Kind::BLOBS) => Some(r#"{"type":"text/plain","data":"aGk="}"#),
        _ => None,
    };
    let value = match example {
        Some(example) => serde_json::from_str(value).map_err(|error| {
            Failure::usage(format!("VALUE: {error}; for {family}, write JSON such as '{example}'"))
        })?,
        None => Value::from(value.as_str()),
    };
    let value = if Kind::from_config_name(family) == Some(Kind::Doc) { value } else { escaped(value) };
    target.connect()?.call(async |node| node.set_key(key, family, value).await)
}

/// Escapes every string for the API, so that the node stores it as it was typed.
fn escaped(value: Value) -> Value {
    let escape = |text: String| text.replace('\\', r"\\");
    match value {
        Value::String(text) => escape(text).into(),
        Value::Array(elements) => elements.into_iter().map(escaped).collect(),
        Value::Object(fields) => {
            fields.into_iter().map(|(name, value)| (escape(name), escaped(value))).collect()
        }
        other => other,
    }
}

pub(crate) fn remove(args: &RemoveArgs) -> Result<(), Failure> {
    args.target.connect()?.call(async |node| node.delete_key(&args.key, args.family.as_deref()).await)
}
