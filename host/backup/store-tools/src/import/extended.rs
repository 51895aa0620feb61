//! Parses expiring values, claims and the pieces of files, in the form that an export has.

use std::collections::BTreeSet;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use numax_expiry::{Entry, MAX_DURATION_MS, MAX_VALUE_BYTES, Timed, Window};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

/// Resolves the escapes of a string, and checks it against a limit in bytes.
pub(super) type Unescape<'a> = &'a dyn Fn(&str, usize) -> Result<Bytes, String>;

/// A key has at most this many counters in one line, so that it fits into one batch.
const MAX_COUNTERS: usize = 1000;

/// The longest owner of a claim, and the longest content type.
const MAX_NAME: usize = 1024;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ExpiringLine {
    value: Option<String>,
    expires_ms: Option<u64>,
    #[serde(default)]
    counters: Vec<CounterLine>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct CounterLine {
    window_ms: u64,
    expires_ms: u64,
    total: u64,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct ClaimLine {
    owner: String,
    expires_ms: Option<u64>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct FileLine {
    #[serde(default, rename = "type")]
    content_type: String,
    size: Option<u64>,
    etag: Option<String>,
    #[serde(default)]
    offset: u64,
    data: String,
}

/// A claim to put to the vote.
pub(super) struct Claim {
    pub owner: String,
    pub deadline_ms: Option<u64>,
}

/// What every line of one file repeats.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct FileHeader {
    pub content_type: String,
    pub size: u64,
    pub etag: Option<String>,
}

/// One line of a file.
pub(super) struct FilePiece {
    pub header: FileHeader,
    pub offset: u64,
    pub data: Bytes,
}

impl FilePiece {
    pub(super) fn is_last(&self) -> bool {
        self.offset + self.data.len() as u64 == self.header.size
    }
}

fn fields<T: DeserializeOwned>(value: &Value, family: &str, example: &str) -> Result<T, String> {
    let expected = format!("a value of the family {family} must be an object such as {example}");
    match value.is_object() {
        true => T::deserialize(value).map_err(|error| format!("{:.200}; {expected}", error.to_string())),
        false => Err(expected),
    }
}

fn text(escaped: &str, unescape: Unescape<'_>) -> Result<String, String> {
    String::from_utf8(unescape(escaped, MAX_NAME)?.into()).map_err(|_| format!("{escaped:.80?} is not UTF-8"))
}

pub(super) fn expiring(value: &Value, unescape: Unescape<'_>) -> Result<Entry, String> {
    let line: ExpiringLine = fields(value, "expiring", r#"{"value":"text","expires_ms":1800000000000}"#)?;
    let value = match (line.value, line.expires_ms) {
        (Some(value), Some(deadline_ms)) => {
            Some(Timed { deadline_ms, value: unescape(&value, MAX_VALUE_BYTES)? })
        }
        (None, None) => None,
        _ => {
            return Err(
                "an expiring value needs both `value` and `expires_ms`, in Unix milliseconds".to_owned()
            );
        }
    };
    if line.counters.len() > MAX_COUNTERS {
        return Err(format!("the key has {} counters, and the limit is {MAX_COUNTERS}", line.counters.len()));
    }
    let mut counters = Vec::new();
    let mut seen = BTreeSet::new();
    for CounterLine { window_ms, expires_ms, total } in line.counters {
        if !(1..=MAX_DURATION_MS).contains(&window_ms) || expires_ms % window_ms != 0 {
            return Err(format!(
                "a counter's `window_ms` must be from 1 to {MAX_DURATION_MS}, and its `expires_ms` a multiple of that"
            ));
        }
        let window = Window { end_ms: expires_ms, length_ms: window_ms };
        if !seen.insert(window) {
            return Err(format!("two counters have the window of {window_ms} ms that ends at {expires_ms}"));
        }
        counters.push((window, total));
    }
    counters.sort_unstable();
    Ok(Entry { value, counters })
}

pub(super) fn claim(value: &Value, unescape: Unescape<'_>) -> Result<Claim, String> {
    let line: ClaimLine = fields(value, "claims", r#"{"owner":"user-1"}"#)?;
    if line.owner.is_empty() {
        return Err("the `owner` of a claim must not be empty".to_owned());
    }
    Ok(Claim { owner: text(&line.owner, unescape)?, deadline_ms: line.expires_ms })
}

pub(super) fn file_piece(value: &Value, unescape: Unescape<'_>) -> Result<FilePiece, String> {
    let line: FileLine = fields(value, "blobs", r#"{"type":"text/plain","data":"aGk="}"#)?;
    let data =
        BASE64_STANDARD.decode(&line.data).map_err(|error| format!("`data` is not base64: {error}"))?;
    let end = line.offset.saturating_add(data.len() as u64);
    let size = line.size.unwrap_or(end);
    if size > numax_blobs::MAX_FILE {
        return Err(format!(
            "a file of {size} bytes exceeds the limit of {} MiB",
            numax_blobs::MAX_FILE >> 20
        ));
    }
    if end > size {
        return Err(format!("`data` ends at byte {end}, but the file's `size` is {size}"));
    }
    let content_type = text(&line.content_type, unescape)?;
    let content_type =
        numax_blobs::check_content_type(&content_type).map_err(|error| error.to_string())?.to_owned();
    Ok(FilePiece {
        header: FileHeader { content_type, size, etag: line.etag },
        offset: line.offset,
        data: data.into(),
    })
}

/// Refuses a deadline that no guest can have set. It is most likely in the wrong unit, and would never be removed.
pub(super) fn check_deadline(deadline_ms: u64, now_ms: u64) -> Result<(), String> {
    /// The clock of the node that set the deadline may have been ahead.
    const SKEW_MS: u64 = 24 * 3_600_000;
    match deadline_ms.saturating_sub(now_ms) > MAX_DURATION_MS + SKEW_MS {
        true => Err(format!(
            "`expires_ms` is {deadline_ms}, more than 3,650 days from now; give Unix milliseconds"
        )),
        false => Ok(()),
    }
}
