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
                    let value =
                        field.as_ref().map_or(Some(Value::Null), |bytes| from_field(column.ty, bytes));
                    cells.push(&column.name, value);
                }
            }
            Content::Object(_) if table.columns.is_empty() => {}
            Content::Object(bytes) => {
                let members = json::members(bytes);
                // A value that is no object counts as one misfit.
                cells.misfits.extend(table.columns.first().filter(|_| members.is_none()).map(|it| &*it.name));
                let members = members.unwrap_or_default();
                for column in &table.columns {
                    let convert = |member: &&[u8]| from_member(column.ty, json::valid(member)?);
                    cells.push(&column.name, members.get(&column.name).map_or(Some(Value::Null), convert));
                }
            }
            Content::Element => {}
            Content::Count(count) => cells.push("value", i64::try_from(*count).ok().map(Value::Integer)),
        }
        cells
    }

    fn push(&mut self, column: &'a str, value: Option<Value>) {
        if value.is_none() {
            self.misfits.push(column);
        }
        self.values.push(value.unwrap_or(Value::Null));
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
