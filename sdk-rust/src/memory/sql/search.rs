//! Imitates the host's tokenizer with SQLite's own.
//!
//! In scripts without spaces, the host makes each character a token. Here the indexed text and the search terms get an invisible
//! separator around each such character, and results lose it again.

use super::json;
use crate::sql::Value;

pub(super) const SEPARATOR: char = '\u{2063}';

pub(super) const TOKENIZER: &str =
    "\"unicode61 remove_diacritics 2 categories 'L* N* Co M*' separators '\u{fe0f}'\"";

fn separated(text: &str) -> String {
    let mut result = String::new();
    for c in text.chars() {
        match u32::from(c) {
            0xe00..=0xeff
            | 0x1000..=0x109f
            | 0x1780..=0x17ff
            | 0x3001..=0x312f
            | 0x31a0..=0x31ff
            | 0x3400..=0x9fff
            | 0xf900..=0xfaff
            | 0xff66..=0xff9f
            | 0x20000..=0x3ffff => result.extend([SEPARATOR, c, SEPARATOR]),
            _ => result.push(c),
        }
    }
    result
}

/// A cell as the `search` table holds it. The escapes of valid JSON are decoded.
pub(super) fn indexed(text: &str) -> String {
    match json::valid(text.as_bytes()) {
        Some(_) => separated(&String::from_iter(json::decoded_chars(text).map(|(_, c)| c))),
        None => separated(text),
    }
}

/// Separates the characters in the literals and parameters that follow `MATCH`, `x_search(` or `x_search =`.
pub(super) fn with_search_terms(mut statement: &str, given: &[Value]) -> (String, Vec<Value>) {
    let mut text = String::new();
    let mut parameters = given.to_vec();
    // The first token of each placeholder, in the order of their numbers.
    let mut placeholders = Vec::new();
    let mut previous = String::new();
    let mut in_terms = false;
    while let Some(token) = first_token(statement) {
        statement = &statement[token.len()..];
        if !token.trim().is_empty() {
            let begins = token.eq_ignore_ascii_case("match")
                || (previous.ends_with("_search") && matches!(token, "(" | "="));
            in_terms = begins || (in_terms && token.starts_with(['\'', '?', ':', '@', '$', '|', '(']));
            previous = token.trim_matches('"').to_lowercase();
        }
        if token.starts_with(['?', ':', '@', '$']) {
            let index = match token.strip_prefix('?') {
                Some(number) => number.parse::<usize>().ok().and_then(|number| number.checked_sub(1)),
                None => placeholders.iter().position(|name| *name == token),
            };
            let index = index.unwrap_or(placeholders.len());
            placeholders.resize(placeholders.len().max(index + 1), token);
            if let (true, Some(Value::Text(terms))) = (in_terms, given.get(index)) {
                parameters[index] = Value::Text(separated(terms));
            }
        }
        text += &if in_terms { separated(token) } else { token.to_owned() };
    }
    (text, parameters)
}

/// A comment, a quoted text or name, a placeholder, a word, or any other character.
fn first_token(text: &str) -> Option<&str> {
    let first = text.chars().next()?;
    let is_word = |c: char| c.is_alphanumeric() || c == '_';
    let enclosures = [("--", "\n"), ("/*", "*/"), ("'", "'"), ("\"", "\""), ("`", "`"), ("[", "]")];
    let length = match enclosures.into_iter().find(|(start, _)| text.starts_with(start)) {
        Some((start, end)) => text[start.len()..].find(end).map(|at| start.len() + at + end.len()),
        None if is_word(first) || "?:@$".contains(first) => {
            text.char_indices().skip(1).find(|(_, c)| !is_word(*c)).map(|(at, _)| at)
        }
        None => Some(first.len_utf8()),
    };
    Some(&text[..length.unwrap_or(text.len())])
}
