//! Entry points for the fuzzer. Each returns whether its input was accepted, and panics if an invariant is broken.

use std::convert::Infallible;

use bytes::Bytes;
use serde_json::Value;

use crate::{json, words};

/// Splits a stored text and a search word. SQLite slices the text by the ranges, so they must be inside it and in order.
#[must_use]
pub fn tokens(input: Bytes) -> bool {
    let mut has_tokens = false;
    for is_stored in [false, true] {
        let mut end = 0;
        let Ok(()) = words::split::<Infallible>(&input, is_stored, |token, range| {
            assert!(!token.is_empty() && end <= range.start && range.start < range.end);
            assert!(input.get(range.clone()).is_some_and(|bytes| str::from_utf8(bytes).is_ok()));
            (end, has_tokens) = (range.end, true);
            Ok(())
        });
    }
    has_tokens
}

/// Reads a record's JSON, and each of its members. Where serde_json accepts a value, both must read the same.
#[must_use]
pub fn record(input: Bytes) -> bool {
    let members = json::members(&input);
    let values = members.iter().flat_map(|members| members.values().copied());
    for text in values.chain([&input[..]]).filter_map(json::valid) {
        let string = json::string(text);
        let integer = json::integer(text);
        let compact = json::compact(text);
        assert_eq!(json::is_too_deep(text), json::is_too_deep(&compact));
        assert!(json::valid(compact.as_bytes()).is_some());
        assert!(serde_json::from_str(text).ok().is_none_or(|expected| string == Some(expected)));
        assert!(serde_json::from_str(text).ok().is_none_or(|expected| integer == Some(expected)));
        if let Ok(value) = serde_json::from_str::<Value>(text) {
            assert_eq!(serde_json::from_str::<Value>(&compact).ok(), Some(value));
        }
    }
    members.is_some()
}
