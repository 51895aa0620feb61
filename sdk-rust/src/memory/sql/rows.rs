//! Derives the rows of a table from a node's values, by the host's rules for each column type.

use super::json;
use super::tables::Table;
use crate::memory::node::Node;
use rusqlite::types::Value;

/// The built-in columns, followed by the declared ones.
pub(super) fn of(table: &Table, node: &Node) -> Vec<Vec<Value>> {
    let mut rows = Vec::new();
    for (row, entries) in node.rows.iter().filter(|(_, entries)| !entries.is_empty()) {
        let Some(id) = table.id(row.0, &row.1) else { continue };
        let bytes = |entry: &str| node.view(row, entry);
        let mut add = |cells: Vec<Value>| rows.push([vec![Value::Text(id.into())], cells].concat());
        let named = |name: &String| vec![Value::Text(name.clone())];
        match table.source {
            "maps" => add(table.columns.iter().map(|(name, ty)| from_bytes(ty, bytes(name))).collect()),
            "registers" => add(members(table, bytes(""))),
            "fields" => {
                entries.keys().for_each(|name| add([named(name), members(table, bytes(name))].concat()))
            }
            "sets" => entries.keys().for_each(|name| add(named(name))),
            _ => {
                let shares = entries.keys().filter_map(|name| bytes(name)?.try_into().ok());
                let mut sum: i128 = shares.map(i128::from_be_bytes).sum();
                if table.source == "pn-counters" {
                    sum = sum.clamp(i64::MIN.into(), i64::MAX.into());
                }
                add(vec![sum.try_into().map_or(Value::Null, Value::Integer)]);
            }
        }
    }
    rows
}

fn from_bytes(ty: &str, bytes: Option<&[u8]>) -> Value {
    let Some(bytes) = bytes else { return Value::Null };
    let json = json::valid(bytes).unwrap_or("null");
    match ty {
        "blob" => Value::Blob(bytes.into()),
        "json" if json == "null" || json::is_too_deep(json) => Value::Null,
        "text" | "json" => String::from_utf8(bytes.into()).map_or(Value::Null, Value::Text),
        _ => from_json(ty, json).unwrap_or(Value::Null),
    }
}

fn members(table: &Table, bytes: Option<&[u8]>) -> Vec<Value> {
    let object = bytes.and_then(json::members).unwrap_or_default();
    let cell = |(name, ty): &(String, &str)| from_json(ty, json::valid(object.get(name)?)?);
    table.columns.iter().map(|column| cell(column).unwrap_or(Value::Null)).collect()
}

fn from_json(ty: &str, json: &str) -> Option<Value> {
    let string = json::string(json);
    match (ty, json) {
        (_, "null") => None,
        ("json", _) => (!json::is_too_deep(json)).then(|| Value::Text(json::compact(json))),
        ("text", _) => string.map(Value::Text),
        ("blob", _) => string.map(|text| Value::Blob(text.into())),
        ("integer", "true" | "false") => Some(Value::Integer((json == "true").into())),
        ("integer", _) => json::integer(json).map(Value::Integer),
        _ => json.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::Real),
    }
}
