//! Results in one piece. An interpreter parses one JSON text much faster than its bindings convert each value.

use std::collections::HashSet;
use std::io;

use bytes::Bytes;
use numax_sql::{Answer, Value};
use serde::ser::{Error as _, Serialize, Serializer};

/// JavaScript rounds a larger integer.
const MAX_SAFE_INTEGER: u64 = (1 << 53) - 1;

/// The JSON may have this size, and [`BYTES_PER_CELL`] more for each cell. The guest holds it beside the rows that it parses, so
/// a few long texts need less memory as ordinary rows, and no more time.
const BASE_BYTES: usize = 64 << 10;
const BYTES_PER_CELL: usize = 128;

/// The rows as a JSON array of objects. `None` if that would lose or change anything, or would be too large.
pub(super) fn rows(answer: &Answer) -> Option<String> {
    let Answer { columns, rows, .. } = answer;
    if HashSet::<&String>::from_iter(columns).len() < columns.len() {
        return None;
    }
    bounded(answer, &Vec::from_iter(rows.iter().map(|cells| Row { columns, cells })))
}

/// The same as an array of arrays.
pub(super) fn arrays(answer: &Answer) -> Option<String> {
    bounded(answer, &Vec::from_iter(answer.rows.iter().map(|cells| Vec::from_iter(cells.iter().map(Cell)))))
}

fn bounded(answer: &Answer, rows: &impl Serialize) -> Option<String> {
    let limit = BASE_BYTES + BYTES_PER_CELL * answer.columns.len() * answer.rows.len();
    let mut json = Bounded { bytes: Vec::new(), limit };
    serde_json::to_writer(&mut json, rows).ok()?;
    String::from_utf8(json.bytes).ok()
}

/// Fails instead of growing beyond its limit.
struct Bounded {
    bytes: Vec<u8>,
    limit: usize,
}

impl io::Write for Bounded {
    fn write(&mut self, more: &[u8]) -> io::Result<usize> {
        match self.bytes.len() + more.len() <= self.limit {
            true => self.bytes.write(more),
            false => Err(io::ErrorKind::OutOfMemory.into()),
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

struct Row<'a> {
    columns: &'a [String],
    cells: &'a [Value],
}

impl Serialize for Row<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.columns.iter().zip(self.cells.iter().map(Cell)))
    }
}

struct Cell<'a>(&'a Value);

impl Serialize for Cell<'_> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        match self.0 {
            Value::Null => serializer.serialize_none(),
            Value::Integer(number) if number.unsigned_abs() <= MAX_SAFE_INTEGER => {
                serializer.serialize_i64(*number)
            }
            Value::Real(number) if number.is_finite() => serializer.serialize_f64(*number),
            Value::Text(text) => serializer.serialize_str(text),
            _ => Err(S::Error::custom("JSON cannot hold this value")),
        }
    }
}

/// The values of a page one after the other, and a JSON array with each field and the end of its value.
pub(super) fn entries(entries: &[(String, Bytes)]) -> (String, Vec<u8>) {
    let mut values = Vec::with_capacity(entries.iter().map(|(_, value)| value.len()).sum());
    let index = entries.iter().flat_map(|(field, value)| {
        values.extend_from_slice(value);
        [serde_json::Value::from(field.as_str()), values.len().into()]
    });
    (serde_json::Value::from_iter(index).to_string(), values)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn json(columns: &[&str], cells: Vec<Vec<Value>>) -> Option<String> {
        let columns = Vec::from_iter(columns.iter().map(|name| (*name).to_owned()));
        rows(&Answer { columns, rows: cells, ..Answer::default() })
    }

    #[test]
    fn rows_keep_their_order_and_the_types_of_their_numbers() {
        let first = vec![Value::Integer(1 - (1 << 53)), Value::Real(1.0)];
        let second = vec![Value::Text("\0\"é".to_owned()), Value::Null];
        let expected = r#"[{"z":-9007199254740991,"a":1.0},{"z":"\u0000\"é","a":null}]"#;
        assert_eq!(json(&["z", "a"], vec![first, second]).unwrap(), expected);
    }

    #[test]
    fn a_result_that_json_would_change_or_inflate_is_not_packed() {
        let large = [1 << 53, -(1 << 53), i64::MIN].map(Value::Integer);
        for cell in large.into_iter().chain([Value::Real(f64::INFINITY), Value::Blob(Vec::new())]) {
            assert_eq!(json(&["a"], vec![vec![Value::Null], vec![cell]]), None);
        }
        assert_eq!(json(&["a", "a"], Vec::new()), None);
        assert_eq!(json(&[&"a".repeat(1000)], vec![vec![Value::Null]; 10_000]), None);
        for text in ["a".repeat(1 << 20), "\u{1}".repeat(BASE_BYTES / 2)] {
            assert_eq!(json(&["a"], vec![vec![Value::Text(text)]]), None);
        }
        assert!(json(&["a"], vec![vec![Value::Text("a".repeat(40))]; 10_000]).is_some());
    }
}
