//! Writes the result of a live query as events. They are written as text, so that the columns keep their order.

use super::context::Context;
use super::difference::{Difference, Row};
use super::rows::integer;
use crate::session::{SessionError, fits};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_limits::Reservation;
use numax_sql::{Answer, Value};
use serde_json::json;
use std::ops::Range;

/// Bytes of an event. Each row repeats the column names, so the limit on the result does not bound the event.
const MAX_EVENT: usize = 8 << 20;

/// How a shared event starts. Most connections have one query, and send that event without a copy.
const FIRST_QUERY: &str = r#"{"query":0"#;

pub(super) struct QueryResult {
    /// The event with all rows.
    pub(super) whole: Bytes,
    /// Where that event has each row. None without a key.
    spans: Option<Vec<Span>>,
    _memory: Reservation,
}

#[derive(Default)]
struct Span {
    row: Range<usize>,
    key: Range<usize>,
}

impl QueryResult {
    /// `key` is the position of the column that identifies a row.
    pub(super) fn new(context: &Context, answer: &Answer, key: Option<usize>) -> Result<Self, SessionError> {
        let names: Vec<_> = answer.columns.iter().map(|name| json!(name).to_string()).collect();
        let key_property = key.map(|column| format!(r#","key":{}"#, names[column])).unwrap_or_default();
        let mut event = format!(r#"{FIRST_QUERY}{key_property},"result":["#).into_bytes();
        let mut spans = key.map(|_| Vec::with_capacity(answer.rows.len()));
        for (index, row) in answer.rows.iter().enumerate() {
            if index > 0 {
                event.push(b',');
            }
            let span = write_row(&mut event, &names, row, key);
            if let Some(spans) = &mut spans {
                spans.push(span);
            }
            fits("event", event.len(), MAX_EVENT)?;
        }
        event.extend(b"]}");
        event.shrink_to_fit();
        let _memory = context.reserve(spans.as_deref().map_or(0, size_of_val))?;
        Ok(QueryResult { whole: context.counted(event)?, spans, _memory })
    }

    /// The event that turns an earlier result into this one. None without a key, and if the whole result is shorter.
    pub(super) fn difference_from(&self, earlier: &QueryResult) -> Option<Vec<u8>> {
        let Difference { removed, put } = Difference::between(&earlier.rows()?, &self.rows()?);
        let mut event = format!(r#"{FIRST_QUERY},"removed":["#).into_bytes();
        event.extend(removed.join(&b','));
        event.extend(br#"],"put":["#);
        for (number, (index, row)) in put.into_iter().enumerate() {
            if number > 0 {
                event.push(b',');
            }
            event.extend(format!(r#"{{"index":{index},"row":"#).bytes());
            event.extend(row.json);
            event.push(b'}');
        }
        event.extend(b"]}");
        (event.len() < self.whole.len()).then_some(event)
    }

    fn rows(&self) -> Option<Vec<Row<'_>>> {
        let row =
            |span: &Span| Row { key: &self.whole[span.key.clone()], json: &self.whole[span.row.clone()] };
        Some(self.spans.as_ref()?.iter().map(row).collect())
    }
}

/// Appends a row as a JSON object. `names` are JSON strings.
fn write_row(event: &mut Vec<u8>, names: &[String], row: &[Value], key: Option<usize>) -> Span {
    let mut span = Span::default();
    span.row.start = event.len();
    for (column, (name, value)) in names.iter().zip(row).enumerate() {
        event.push(if column == 0 { b'{' } else { b',' });
        event.extend(name.as_bytes());
        event.push(b':');
        let start = event.len();
        // Writing JSON to memory cannot fail.
        let _ = serde_json::to_writer(&mut *event, &cell(value));
        if key == Some(column) {
            span.key = start..event.len();
        }
    }
    event.push(b'}');
    span.row.end = event.len();
    span
}

fn cell(value: &Value) -> serde_json::Value {
    match value {
        Value::Null => json!(null),
        Value::Integer(number) => integer(i128::from(*number)),
        // JSON has no such numbers. JavaScript's `Number` reads these strings.
        Value::Real(f64::INFINITY) => json!("Infinity"),
        Value::Real(f64::NEG_INFINITY) => json!("-Infinity"),
        Value::Real(number) => json!(number),
        Value::Text(text) => json!(text),
        Value::Blob(bytes) => json!({ "base64": BASE64_STANDARD.encode(bytes) }),
    }
}

/// The shared event, for a connection on which the query has this number.
pub(super) fn numbered(context: &Context, event: Bytes, number: usize) -> Result<Bytes, SessionError> {
    match number {
        0 => Ok(event),
        _ => context
            .counted([format!(r#"{{"query":{number}"#).as_bytes(), &event[FIRST_QUERY.len()..]].concat()),
    }
}
