//! The JSON form of the values of `wit/`.

use crate::bindings::export_job::exports::numax::runtime::job_handler::{Job, Outcome};
use crate::bindings::imports::numax::runtime::*;
use serde_json::{Value, json};
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// An argument.
pub(crate) trait Encode {
    fn encode(&self) -> Value;
}

/// A result. `None` means that the JSON has another form.
pub(crate) trait Decode: Sized {
    fn decode(json: &Value) -> Option<Self>;
}

pub(crate) fn decode<T: Decode>(json: Value) -> T {
    T::decode(&json).unwrap_or_else(|| {
        panic!(
            "cannot read the test host's reply {:.200}; use the numax that wrote this SDK",
            json.to_string()
        )
    })
}

macro_rules! encode {
    ($($type:ty: |$value:ident| $json:expr;)*) => {$(
        impl Encode for $type {
            fn encode(&self) -> Value {
                let $value = self;
                $json
            }
        }
    )*};
}

macro_rules! decode {
    ($($type:ty: |$json:pat_param| $value:expr;)*) => {$(
        impl Decode for $type {
            fn decode($json: &Value) -> Option<Self> {
                $value
            }
        }
    )*};
}

macro_rules! records {
    ($($type:ty { $($field:ident),* })*) => {
        decode! {$(
            $type: |json| Some(Self { $($field: Decode::decode(&json[stringify!($field).replace('_', "-")])?),* });
        )*}
    };
}

encode! {
    bool: |flag| json!(flag);
    u32: |number| json!(number);
    u64: |number| json!(number);
    str: |text| json!(text);
    [String]: |texts| json!(texts);
    [u8]: |bytes| Value::from_iter([("$bytes", to_hex(bytes))]);
    SystemTime: |time| json!(crate::duration::millis(time.duration_since(UNIX_EPOCH).unwrap_or_default()));
    common::Range: |range| json!({
        "prefix": range.prefix,
        "after": range.after,
        "before": range.before,
        "backwards": range.backwards,
        "limit": range.limit,
    });
    blobs::ServeOptions: |options| json!({ "inline": options.inline, "filename": options.filename });
    lists::Place: |place| match place {
        Self::First => json!("first"),
        Self::Last => json!("last"),
        Self::Before(id) => case("before", json!(id)),
        Self::Behind(id) => case("behind", json!(id)),
    };
    timers::Scope: |scope| match scope {
        Self::OneNode => json!("one-node"),
        Self::EveryNode => json!("every-node"),
    };
    [sql::Value]: |values| values.iter().map(Encode::encode).collect();
    sql::Value: |value| match value {
        Self::Null => json!("null"),
        Self::Integer(number) => case("integer", json!(number)),
        Self::Real(number) => case("real", json!({ "$float": format!("{number:?}") })),
        Self::Text(text) => case("text", json!(text)),
        Self::Blob(bytes) => case("blob", bytes.encode()),
    };
    Outcome: |outcome| match outcome {
        Self::Done => json!("done"),
        Self::Later(delay_ms) => case("later", json!(delay_ms)),
        Self::Retry(reason) => case("retry", json!(reason)),
        Self::Fail(reason) => case("fail", json!(reason)),
    };
}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self) -> Value {
        T::encode(self)
    }
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self) -> Value {
        self.as_ref().map_or(Value::Null, T::encode)
    }
}

decode! {
    (): |_| Some(());
    bool: |json| json.as_bool();
    u32: |json| json.as_u64()?.try_into().ok();
    u64: |json| json.as_u64().or_else(|| json["$int"].as_str()?.parse().ok());
    i64: |json| json["$int"].as_str()?.parse().ok();
    f64: |json| json["$float"].as_str()?.parse().ok();
    String: |json| json.as_str().map(str::to_owned);
    Vec<u8>: |json| from_hex(json["$bytes"].as_str()?);
    SystemTime: |json| UNIX_EPOCH.checked_add(Duration::from_millis(json.as_u64()?));
    common::Error: |json| {
        let text = String::decode(&json["val"])?;
        match json["tag"].as_str()? {
            "denied" => Some(Self::Denied(text)),
            "invalid" => Some(Self::Invalid(text)),
            "quota" => Some(Self::Quota(text)),
            "unavailable" => Some(Self::Unavailable(text)),
            _ => None,
        }
    };
    cluster::PeerState: |json| match json["$enum"].as_str()? {
        "alive" => Some(Self::Alive),
        "suspect" => Some(Self::Suspect),
        "dead" => Some(Self::Dead),
        "left" => Some(Self::Left),
        _ => None,
    };
    // The SDK does not call `execute-packed`.
    database::Cells: |json| Decode::decode(&json["val"]).map(Self::Values);
    database::Outcome: |json| match json["tag"].as_str()? {
        "done" => Decode::decode(&json["val"]).map(Self::Done),
        "failed" => Decode::decode(&json["val"]).map(Self::Failed),
        _ => None,
    };
    sql::Value: |json| match json["tag"].as_str()? {
        "null" => Some(Self::Null),
        "integer" => Decode::decode(&json["val"]).map(Self::Integer),
        "real" => Decode::decode(&json["val"]).map(Self::Real),
        "text" => Decode::decode(&json["val"]).map(Self::Text),
        "blob" => Decode::decode(&json["val"]).map(Self::Blob),
        _ => None,
    };
    crate::RemoteOp: |json| Some(Self {
        family: Decode::decode(&json[0])?,
        key: Decode::decode(&json[1])?,
        kind: crate::OpKind::from_name(json[2].as_str()?),
        node: Decode::decode(&json[3])?,
    });
}

records! {
    blobs::Metadata { size, content_type, etag }
    changes::Change { family, key, entries, removed, remote, node }
    cluster::Peer { id, name, addresses, state, rtt_micros }
    common::KeyPage { keys, next }
    counters::Page { entries, next }
    database::Changed { columns, types, rows, changes, last_id }
    database::Failure { code, message }
    lists::Page { entries, next }
    local::Page { entries, next }
    maps::Page { entries, next }
    messaging::Message { topic, payload, node }
    pn_counters::Page { entries, next }
    registers::Page { entries, next }
    sets::Page { entries, next }
    sql::Rows { columns, rows }
    Job { queue, id, payload, attempt }
}

impl<T: Decode> Decode for Option<T> {
    fn decode(json: &Value) -> Option<Self> {
        if json.is_null() { Some(None) } else { T::decode(json).map(Some) }
    }
}

impl<T: Decode> Decode for Vec<T> {
    fn decode(json: &Value) -> Option<Self> {
        json.as_array()?.iter().map(T::decode).collect()
    }
}

impl<A: Decode, B: Decode> Decode for (A, B) {
    fn decode(json: &Value) -> Option<Self> {
        A::decode(&json[0]).zip(B::decode(&json[1]))
    }
}

fn case(tag: &str, payload: Value) -> Value {
    Value::from_iter([("tag", tag.into()), ("val", payload)])
}

fn to_hex(bytes: &[u8]) -> String {
    const DIGITS: &[u8; 16] = b"0123456789abcdef";
    let mut text = String::with_capacity(2 * bytes.len());
    for &byte in bytes {
        text.push(DIGITS[byte as usize >> 4] as char);
        text.push(DIGITS[byte as usize & 15] as char);
    }
    text
}

fn from_hex(text: &str) -> Option<Vec<u8>> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(text.get(at..at + 2)?, 16).ok()).collect()
}
