//! Converts a line of an export to plain JSON strings.

use numax_api_types::KeyFacts;
use numax_crdt::Kind;
use numax_store_tools::value::has_backslash;
use numax_text::escape::unescape;
use serde_json::Value;

/// Returns `None` if the key or a string of the value is not UTF-8, which JSON cannot hold.
pub(super) fn line(found: &KeyFacts) -> Option<KeyFacts> {
    let value = match &found.value {
        // The strings of a document have no escapes.
        Some(value) if Kind::from_config_name(&found.family) != Some(Kind::Doc) => Some(strings(value)?),
        other => other.clone(),
    };
    let key = string(&found.key)?;
    // Without the field, an import could not tell such a line from one of an older export.
    let needs_field = value.as_ref().is_some_and(|value| has_backslash(&found.family, &key, value));
    let escaped = needs_field.then_some(false);
    Some(KeyFacts { family: found.family.clone(), key, value, update: found.update.clone(), escaped })
}

fn strings(value: &Value) -> Option<Value> {
    match value {
        Value::String(text) => string(text).map(Value::from),
        Value::Array(elements) => elements.iter().map(strings).collect(),
        Value::Object(fields) => {
            fields.iter().map(|(name, value)| Some((string(name)?, strings(value)?))).collect()
        }
        other => Some(other.clone()),
    }
}

fn string(escaped: &str) -> Option<String> {
    String::from_utf8(unescape(escaped).ok()?).ok()
}
