//! How a row is stored. This format is replicated and backed up, so it must never change.
//!
//! ```text
//! row    = the map sql:DATABASE:TABLE:KEY
//! KEY    = a JSON array of the primary key's values, without spaces. A whole real is an integer, and a blob is {"hex":"…"}.
//! fields = the empty name, whose presence says that the row exists; and one cell for each other stored column
//! cell   = 0 (NULL) | 1, an i64 | 2, the bits of an f64 | 3, UTF-8 | 4, bytes. Numbers are big-endian.
//! ```

use std::cmp::Ordering;

use bytes::Bytes;
use serde_json::value::RawValue;

use crate::query::Value;

/// The field whose presence says that a row exists.
pub const PRESENCE: &str = "";

/// The bytes of a field that holds this value.
pub fn encode_cell(value: &Value) -> Bytes {
    let tagged = |tag: u8, bytes: &[u8]| [&[tag], bytes].concat().into();
    match value {
        Value::Null => tagged(0, &[]),
        Value::Integer(number) => tagged(1, &number.to_be_bytes()),
        Value::Real(number) => tagged(2, &number.to_be_bytes()),
        Value::Text(text) => tagged(3, text.as_bytes()),
        Value::Blob(bytes) => tagged(4, bytes),
    }
}

/// The reverse of [`encode_cell`]. `None` if the bytes are not a cell.
pub fn decode_cell(cell: &[u8]) -> Option<Value> {
    Some(match cell.split_first()? {
        (0, []) => Value::Null,
        (1, bytes) => Value::Integer(i64::from_be_bytes(bytes.try_into().ok()?)),
        (2, bytes) => Value::Real(f64::from_be_bytes(bytes.try_into().ok()?)),
        (3, bytes) => Value::Text(str::from_utf8(bytes).ok()?.to_owned()),
        (4, bytes) => Value::Blob(bytes.to_vec()),
        _ => return None,
    })
}

/// A value as SQL writes it.
pub fn literal(value: &Value) -> String {
    match value {
        Value::Null => "NULL".to_owned(),
        Value::Integer(number) => number.to_string(),
        Value::Real(number) => format!("{number:?}"),
        Value::Text(text) => format!("'{}'", text.replace('\'', "''")),
        Value::Blob(bytes) => format!("x'{}'", hex::encode(bytes)),
    }
}

/// The text that names a row. `None` if a value is NULL or infinite.
pub fn encode_key(values: &[Value]) -> Option<String> {
    let part = |value: &Value| match value {
        Value::Null => None,
        Value::Integer(number) => Some(number.to_string()),
        Value::Real(number) if number.fract() == 0.0 && number.abs() < i64::MAX as f64 => {
            Some((*number as i64).to_string())
        }
        Value::Real(number) => number.is_finite().then(|| format!("{number:?}")),
        Value::Text(text) => serde_json::to_string(text).ok(),
        Value::Blob(bytes) => Some(format!(r#"{{"hex":"{}"}}"#, hex::encode(bytes))),
    };
    let parts: Vec<String> = values.iter().map(part).collect::<Option<_>>()?;
    Some(format!("[{}]", parts.join(",")))
}

/// The reverse of [`encode_key`]. `None` for any text that it would not write.
pub fn decode_key(key: &str) -> Option<Vec<Value>> {
    let part = |raw: &RawValue| match raw.get() {
        text if text.starts_with('"') => serde_json::from_str(text).ok().map(Value::Text),
        text if text.starts_with('{') => {
            hex::decode(text.strip_prefix(r#"{"hex":""#)?.strip_suffix(r#""}"#)?).ok().map(Value::Blob)
        }
        // serde_json does not read every real exactly.
        text => text.parse().map(Value::Integer).or_else(|_| text.parse().map(Value::Real)).ok(),
    };
    let parts: Vec<&RawValue> = serde_json::from_str(key).ok()?;
    let values: Vec<Value> = parts.into_iter().map(part).collect::<Option<_>>()?;
    (encode_key(&values)? == key).then_some(values)
}

/// The order in which rows win a conflict: numbers, then texts, then blobs.
pub(super) fn compare_keys(a: &[Value], b: &[Value]) -> Ordering {
    fn rank(value: &Value) -> (u8, i64, u64, &[u8]) {
        match value {
            Value::Null => (0, 0, 0, &[]),
            Value::Integer(number) => (1, *number, 0, &[]),
            Value::Real(number) => (1, number.floor() as i64, (number - number.floor()).to_bits(), &[]),
            Value::Text(text) => (2, 0, 0, text.as_bytes()),
            Value::Blob(bytes) => (3, 0, 0, bytes),
        }
    }
    a.iter().map(rank).cmp(b.iter().map(rank)).then_with(|| encode_key(a).cmp(&encode_key(b)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stored_bytes_never_change() {
        let values =
            [Value::Integer(-2), Value::Real(0.1), Value::Text("é\"".into()), Value::Blob(vec![0, 255])];
        let cells: [&[u8]; 4] = [
            b"\x01\xff\xff\xff\xff\xff\xff\xff\xfe",
            b"\x02\x3f\xb9\x99\x99\x99\x99\x99\x9a",
            b"\x03\xc3\xa9\"",
            b"\x04\0\xff",
        ];
        for (value, cell) in values.iter().zip(cells).chain([(&Value::Null, &b"\0"[..])]) {
            assert_eq!(encode_cell(value), cell);
            assert_eq!(decode_cell(cell).as_ref(), Some(value));
        }
        let key = r#"[-2,0.1,"é\"",{"hex":"00ff"}]"#;
        assert_eq!(encode_key(&values).unwrap(), key);
        assert_eq!(decode_key(key).unwrap(), values);
    }

    #[test]
    fn a_row_has_only_one_key() {
        assert_eq!(encode_key(&[Value::Real(5.0)]).unwrap(), "[5]");
        for other in ["[5.0]", "[ 5]", "[null]", "5", r#"["\u0061"]"#, r#"[{"hex":"FF"}]"#] {
            assert_eq!(decode_key(other), None, "{other}");
        }
    }
}
