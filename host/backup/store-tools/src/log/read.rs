//! Batches from lines of JSON.

use std::io::BufRead;

use bytes::Bytes;
use numax_crdt::names;
use numax_crdt::{Batch, Dot, Hlc, Key, Kind, Op, Put, RowName};
use numax_text::escape::unescape;
use serde_json::{Map, Value as Json};

use super::VERSION;
use crate::DatastoreError;

/// The lines of an exported log.
pub struct Lines<R> {
    input: R,
    line: u64,
    complete: bool,
}

type Object = Map<String, Json>;
type Read<T> = Result<T, String>;

impl<R: BufRead> Lines<R> {
    /// Begins to read: takes the first line.
    ///
    /// # Errors
    /// When it is not that of an exported log, or another program's.
    pub fn new(input: R) -> Result<Self, DatastoreError> {
        let mut lines = Self { input, line: 0, complete: false };
        let first = lines
            .object()?
            .ok_or_else(|| lines.wrong("the file is empty; expected the output of `numax log export`"))?;
        match first.get("numax_log").and_then(Json::as_u64) {
            Some(VERSION) => {}
            Some(version) => {
                let detail = format!("it has version {version}, this program reads {VERSION}");
                return Err(lines.wrong(detail));
            }
            None => return Err(lines.wrong("the file is not the output of `numax log export`")),
        }
        lines.complete =
            ["complete", "prefix"].iter().any(|field| first.get(*field) == Some(&Json::Bool(true)));
        Ok(lines)
    }

    /// Whether the lines say that they lead to a whole state: the last one of their log, or an earlier one.
    #[must_use]
    pub fn is_complete(&self) -> bool {
        self.complete
    }

    /// The next batch, encoded; none at the end.
    ///
    /// # Errors
    /// When a line is none of a log.
    pub fn next_batch(&mut self) -> Result<Option<Bytes>, DatastoreError> {
        loop {
            match self.object()? {
                None => return Ok(None),
                Some(object) if object.contains_key("dot") => {
                    return batch(&object).map(Some).map_err(|detail| self.wrong(detail));
                }
                // Node-local writes alone.
                Some(_) => {}
            }
        }
    }

    fn wrong(&self, detail: impl Into<String>) -> DatastoreError {
        DatastoreError::Line { line: self.line, detail: detail.into() }
    }

    /// The next line that is not empty.
    fn object(&mut self) -> Result<Option<Object>, DatastoreError> {
        let mut text = String::new();
        loop {
            text.clear();
            self.line += 1;
            match self.input.read_line(&mut text) {
                Ok(0) => return Ok(None),
                Ok(_) if text.trim().is_empty() => {}
                Ok(_) => break,
                Err(error) => return Err(self.wrong(error.to_string())),
            }
        }
        serde_json::from_str(&text)
            .map(Some)
            .map_err(|error| self.wrong(format!("it is not a JSON object: {error}")))
    }
}

fn batch(object: &Object) -> Read<Bytes> {
    let Dot { origin, seq } = dot(object.get("dot"))?;
    let op = |op: &Json| read_op(op.as_object().ok_or("`ops` contains an item that is not an operation")?);
    let ops = array(object, "ops")?.iter().map(op).collect::<Read<Vec<Op>>>()?;
    let batch = Batch { origin, seq, heads: dots(object, "heads")?, hlc: hlc(object)?, ops };
    let bytes = batch.encode();
    // What no peer would take is not applied here either.
    match Batch::decode(bytes.clone()) {
        Ok(again) if again == batch => Ok(bytes),
        Ok(_) => Err("the batch changes when it is encoded again".to_string()),
        Err(error) => Err(error.to_string()),
    }
}

fn read_op(object: &Object) -> Read<Op> {
    let kind = match object.get("family") {
        Some(Json::Number(number)) => {
            number.as_u64().and_then(|number| u8::try_from(number).ok()).map(Kind::from_number)
        }
        name => name.and_then(Json::as_str).and_then(crate::store::family),
    };
    let row = match object.get("row") {
        Some(Json::Null) | None => RowName::Own,
        Some(_) => RowName::Named(bytes(object, "row")?),
    };
    let put = match object.get("put").and_then(Json::as_object) {
        None => None,
        Some(put) => Some(Put { hlc: hlc(put)?, value: bytes(put, "value")? }),
    };
    Ok(Op {
        kind: kind.ok_or("`family` is none")?,
        key: Key::new(bytes(object, "key")?).map_err(|error| error.to_string())?,
        row,
        takes: dots(object, "takes")?,
        put,
    })
}

fn array<'a>(object: &'a Object, name: &str) -> Read<&'a [Json]> {
    match object.get(name) {
        None => Ok(&[]),
        Some(Json::Array(items)) => Ok(items),
        Some(_) => Err(format!("`{name}` must be an array")),
    }
}

fn bytes(object: &Object, name: &str) -> Read<Bytes> {
    let text = object.get(name).and_then(Json::as_str).ok_or_else(|| format!("`{name}` must be a string"))?;
    unescape(text).map(Bytes::from).map_err(|error| error.to_string())
}

fn hlc(object: &Object) -> Read<Hlc> {
    let time = object.get("hlc").and_then(Json::as_str).and_then(names::parse_hlc);
    time.ok_or_else(|| "`hlc` is not a valid timestamp".to_string())
}

fn dot(name: Option<&Json>) -> Read<Dot> {
    let dot = name.and_then(Json::as_str).and_then(names::parse_dot);
    dot.ok_or_else(|| format!("{} is not a batch id", name.unwrap_or(&Json::Null)))
}

fn dots(object: &Object, name: &str) -> Read<Vec<Dot>> {
    array(object, name)?.iter().map(|item| dot(Some(item))).collect()
}
