//! How the bytes of a value become the cells of a row.

use std::str;

use bytes::Bytes;
use numax_policy::tables::{ColumnType, Table};
use serde_json::value::RawValue;

use crate::{json, query::Value};

/// What a row is derived from.
#[derive(Debug)]
pub(crate) enum Content {
    /// The fields of a map, one for each declared column.
    Fields(Vec<Option<Bytes>>),
    /// A value that should be a JSON object.
    Object(Bytes),
    /// An element of a set, which has no further cells.
    Element,
    /// The value of a counter.
    Count(i128),
}

impl Content {
    /// About how much memory it holds.
    pub(crate) fn bytes(&self) -> usize {
        match self {
            Self::Fields(fields) => {
                size_of_val(&fields[..]) + fields.iter().flatten().map(Bytes::len).sum::<usize>()
            }
            Self::Object(value) => value.len(),
            Self::Element | Self::Count(_) => 0,
        }
    }
}

/// The cells of a row after its key columns.
#[derive(Debug, Default)]
pub(crate) struct Cells<'a> {
    pub values: Vec<Value>,
    /// The columns whose values did not fit.
    pub misfits: Vec<&'a str>,
}

impl<'a> Cells<'a> {
    pub(crate) fn new(table: &'a Table, content: &Content) -> Self {
        let mut cells = Self::default();
        match content {
            Content::Fields(fields) => {
                for (column, field) in table.columns.iter().zip(fields) {
                    let Some(field) = field else {
                        cells.values.push(Value::Null);
                        continue;
                    };
                    cells.push(&column.name, from_field(column.ty, field), || misfit_field(column.ty, field));
                }
            }
            Content::Object(_) if table.columns.is_empty() => {}
            Content::Object(bytes) => {
                let members = json::members(bytes);
                // A value that is no object counts as one misfit.
                cells.misfits.extend(table.columns.first().filter(|_| members.is_none()).map(|it| &*it.name));
                let members = members.unwrap_or_default();
                for column in &table.columns {
                    let member = members.get(&column.name).copied().unwrap_or(b"null");
                    let value = json::valid(member).and_then(|json| from_member(column.ty, json));
                    cells.push(&column.name, value, || misfit_member(column.ty, member));
                }
            }
            Content::Element => {}
            Content::Count(count) => {
                let value = i64::try_from(*count).ok().map(Value::Integer);
                cells.push("value", value, || Value::Real(*count as f64));
            }
        }
        cells
    }

    /// Adds `value` if there is one, and otherwise counts and adds the misfit.
    fn push(&mut self, column: &'a str, value: Option<Value>, misfit: impl FnOnce() -> Value) {
        if value.is_none() {
            self.misfits.push(column);
        }
        self.values.push(value.unwrap_or_else(misfit));
    }
}

/// The cell for a map's field, or `None` if the field does not fit.
fn from_field(ty: ColumnType, bytes: &[u8]) -> Option<Value> {
    match ty {
        ColumnType::Blob => Some(Value::Blob(bytes.to_vec())),
        ColumnType::Text => Some(Value::Text(str::from_utf8(bytes).ok()?.to_string())),
        ColumnType::Integer | ColumnType::Real | ColumnType::Json => {
            let json = json::valid(bytes)?;
            if ty == ColumnType::Json && json != "null" && !json::is_too_deep(json) {
                from_field(ColumnType::Text, bytes)
            } else {
                from_member(ty, json)
            }
        }
    }
}

/// The cell for valid JSON without surrounding space, or `None` if it does not fit.
fn from_member(ty: ColumnType, json: &str) -> Option<Value> {
    match (ty, json) {
        (_, "null") => Some(Value::Null),
        (ColumnType::Text, _) => json::string(json).map(Value::Text),
        (ColumnType::Blob, _) => json::string(json).map(|text| Value::Blob(text.into_bytes())),
        (ColumnType::Integer, "true") => Some(Value::Integer(1)),
        (ColumnType::Integer, "false") => Some(Value::Integer(0)),
        (ColumnType::Integer, _) => json::integer(json).map(Value::Integer),
        (ColumnType::Real, _) => json.parse().ok().filter(|number: &f64| number.is_finite()).map(Value::Real),
        (ColumnType::Json, _) => (!json::is_too_deep(json)).then(|| Value::Text(json::compact(json))),
    }
}

/// The cell for a map's field that does not fit its column. See [`misfit_member`].
fn misfit_field(ty: ColumnType, bytes: &[u8]) -> Value {
    match ty {
        ColumnType::Text => Value::Blob(bytes.to_vec()),
        _ => misfit_member(ty, bytes),
    }
}

/// The cell for a JSON member that does not fit its column.
///
/// The value keeps its own type, as in any SQLite table. SQLite then converts a text that is a number, if the column is numeric.
/// A `json` column is the exception, because one invalid cell would make JSON functions fail for the whole table.
fn misfit_member(ty: ColumnType, bytes: &[u8]) -> Value {
    if ty == ColumnType::Json {
        return Value::Null;
    }
    let Ok(text) = str::from_utf8(bytes) else { return Value::Blob(bytes.to_vec()) };
    let json = json::valid(bytes);
    match (ty, json.unwrap_or(text)) {
        (ColumnType::Text, _) => Value::Text(text.to_owned()),
        (ColumnType::Blob, _) => Value::Blob(bytes.to_vec()),
        // SQLite has no NaN.
        (_, "NaN") => Value::Null,
        (_, "Infinity") => Value::Real(f64::INFINITY),
        (_, "-Infinity") => Value::Real(f64::NEG_INFINITY),
        (_, "true") => Value::Integer(1),
        (_, "false") => Value::Integer(0),
        _ => match json.and_then(|json| json.parse().ok()) {
            Some(number) => Value::Real(number),
            None => Value::Text(json.and_then(json::string).unwrap_or_else(|| text.to_owned())),
        },
    }
}

/// The strings, numbers and booleans of a `json` cell that is an array.
pub(crate) fn scalars(cell: &Value) -> impl Iterator<Item = Value> {
    let elements: Vec<&RawValue> = match cell {
        Value::Text(json) => serde_json::from_str(json).unwrap_or_default(),
        _ => Vec::new(),
    };
    let types = [ColumnType::Integer, ColumnType::Real, ColumnType::Text];
    let scalar = move |json: &RawValue| types.into_iter().find_map(|ty| from_member(ty, json.get()));
    elements.into_iter().filter_map(scalar).filter(|value| *value != Value::Null)
}
