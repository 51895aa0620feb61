//! Reads JSON as apps write it, which includes half surrogate pairs and Python's `NaN`.
//!
//! The host and the test nodes of the Rust SDK have the same copy of this file.

use std::{collections::BTreeMap, iter, ops::Range, str};

use serde_json::value::RawValue;

/// SQLite's JSON functions fail on deeper nesting.
const MAX_DEPTH: usize = 1000;

/// The text of one valid JSON value, without surrounding space.
pub(crate) fn valid(bytes: &[u8]) -> Option<&str> {
    serde_json::from_str::<&RawValue>(str::from_utf8(bytes).ok()?).ok().map(RawValue::get)
}

/// The members of an object, or none for `null`. A member's value need not be valid. Returns `None` for anything else.
pub(crate) fn members(bytes: &[u8]) -> Option<BTreeMap<String, &[u8]>> {
    members_at(bytes, bytes).or_else(|| members_at(&mask_invalid_values(bytes), bytes))
}

/// Finds the members in `json`, and takes their values from the same places in `original`.
fn members_at<'a>(json: &[u8], original: &'a [u8]) -> Option<BTreeMap<String, &'a [u8]>> {
    let members: Option<BTreeMap<String, &RawValue>> = serde_json::from_slice(json).ok()?;
    let originals = members.into_iter().flatten().map(|(name, value)| {
        let start = value.get().as_ptr().addr() - json.as_ptr().addr();
        Some((name, original.get(start..start + value.get().len())?))
    });
    originals.collect()
}

/// A copy of equal length in which `NaN`, `Infinity`, surrogates and bytes beyond ASCII are replaced by something valid.
///
/// The names of columns are ASCII, so they stay as they are.
fn mask_invalid_values(json: &[u8]) -> Vec<u8> {
    let mut masked = Vec::from_iter(json.iter().map(|byte| if byte.is_ascii() { *byte } else { b'?' }));
    let mut at = 0;
    let mut in_string = false;
    while let Some(rest) = masked.get_mut(at..) {
        match rest {
            [b'\\', b'u', digit @ (b'd' | b'D'), ..] => *digit = b'e',
            [b'\\', ..] => at += 1,
            [b'"', ..] => in_string = !in_string,
            _ if in_string => {}
            _ if rest.starts_with(b"NaN") => rest[..3].copy_from_slice(b"0.0"),
            _ if rest.starts_with(b"Infinity") => rest[..8].copy_from_slice(b"0.000000"),
            _ => {}
        }
        at += 1;
    }
    masked
}

/// The characters of valid JSON with its escapes decoded, and the bytes that each takes. Half a surrogate pair is U+FFFD.
pub(crate) fn decoded_chars(json: &str) -> impl Iterator<Item = (Range<usize>, char)> {
    let unit = |text: &str| u16::from_str_radix(text.strip_prefix("\\u")?.get(..4)?, 16).ok();
    let mut at = 0;
    iter::from_fn(move || {
        let rest = json.get(at..)?;
        let (length, character) = match rest.as_bytes() {
            [b'\\', b'u', ..] => {
                let units = iter::once(unit(rest)?).chain(rest.get(6..).and_then(unit));
                let character = char::decode_utf16(units).next()?.unwrap_or(char::REPLACEMENT_CHARACTER);
                (6 * character.len_utf16(), character)
            }
            [b'\\', b'b', ..] => (2, '\u{8}'),
            [b'\\', b'f', ..] => (2, '\u{c}'),
            [b'\\', b'n', ..] => (2, '\n'),
            [b'\\', b'r', ..] => (2, '\r'),
            [b'\\', b't', ..] => (2, '\t'),
            [b'\\', other, ..] => (2, char::from(*other)),
            _ => rest.chars().next().map(|character| (character.len_utf8(), character))?,
        };
        at += length;
        Some((at - length..at, character))
    })
}

/// The content of valid JSON, if it is a string.
pub(crate) fn string(json: &str) -> Option<String> {
    let content = json.strip_prefix('"')?.strip_suffix('"')?;
    Some(match content.contains('\\') {
        true => decoded_chars(content).map(|(_, character)| character).collect(),
        false => content.to_string(),
    })
}

/// The value of valid JSON, if it is a whole number within 64 bits, such as `5`, `5.0` or `5e3`. It never rounds.
pub(crate) fn integer(json: &str) -> Option<i64> {
    json.parse().ok().or_else(|| {
        let (mantissa, exponent) = json.split_once(['e', 'E']).unwrap_or((json, "0"));
        let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
        let digits = format!("{whole}{fraction}");
        let significant = digits.trim_end_matches('0');
        if matches!(significant, "" | "-") {
            return Some(0);
        }
        let zeros = (digits.len() - significant.len()).checked_add_signed(exponent.parse().ok()?)?;
        let scale = 10_i64.checked_pow(zeros.checked_sub(fraction.len())?.try_into().ok()?)?;
        significant.parse::<i64>().ok()?.checked_mul(scale)
    })
}

/// The characters of valid JSON, and for each whether it is inside a string.
fn quoted_chars(json: &str) -> impl Iterator<Item = (char, bool)> {
    let mut in_string = false;
    let mut escaped = false;
    json.chars().map(move |c| {
        in_string ^= c == '"' && !escaped;
        escaped = c == '\\' && !escaped;
        (c, in_string)
    })
}

/// Removes the space between the tokens of valid JSON. Parsing and serialising it would reorder members and round numbers.
pub(crate) fn compact(json: &str) -> String {
    quoted_chars(json)
        .filter(|(c, in_string)| *in_string || !c.is_ascii_whitespace())
        .map(|(c, _)| c)
        .collect()
}

/// Whether valid JSON is nested too deeply for SQLite.
pub(crate) fn is_too_deep(json: &str) -> bool {
    let mut depth = 0;
    json.len() > 2 * MAX_DEPTH
        && quoted_chars(json).any(|character| {
            match character {
                ('[' | '{', false) => depth += 1,
                (']' | '}', false) => depth -= 1,
                _ => {}
            }
            depth > MAX_DEPTH
        })
}
