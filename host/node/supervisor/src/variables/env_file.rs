//! The format of an env file: one `NAME=VALUE` on each line. It has no escapes and no expansion.
//!
//! Shells, Compose and dotenv libraries disagree about comments, escapes and `$`. A value that depends on those is marked
//! as ambiguous. All of them take the text between single quotes literally.

use std::collections::BTreeMap;

const EMPTY: &str = "is empty; set it, or write '' if it is meant to be empty";
const HASH: &str = "has a `#` that may start a comment; put the value in single quotes";
const SPACES: &str = "ends with spaces; remove them, or put the value in single quotes";
const ESCAPE: &str = "has a backslash, and numax reads no escapes; put the value in single quotes to keep the \
    backslash, or put a value of several lines in a file of --secrets-dir";
const EXPANSION: &str =
    "has a `$`, and numax expands no variables; put the value in single quotes to keep it";
const CARRIAGE_RETURN: &str = "has a carriage return; save the file with LF or CRLF line endings";
const OWN_QUOTE: &str =
    "contains the quote that surrounds it; use the other quote, or a file of --secrets-dir";
const OTHER_QUOTE: &str = "starts with a backtick or a typographic quote; put the value in single quotes";

/// The value on one line.
pub(super) struct Entry {
    pub(super) value: String,
    /// Set if other tools read the value differently. It continues the sentence "the value of NAME".
    pub(super) ambiguity: Option<&'static str>,
}

pub(super) type Entries = BTreeMap<String, Entry>;

/// Returns the entries, or the number of the first invalid line. The line itself may hold a secret.
pub(super) fn parse(text: &str) -> Result<Entries, usize> {
    let lines = (1..).zip(text.lines().map(str::trim_start));
    let entries = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    entries.map(|(number, line)| entry(line).ok_or(number)).collect()
}

fn entry(line: &str) -> Option<(String, Entry)> {
    let exported = line.strip_prefix("export").filter(|rest| rest.starts_with([' ', '\t']));
    let (name, written) = exported.unwrap_or(line).split_once('=')?;
    let name = name.trim();
    let value = written.trim();
    let quote = value.chars().next().filter(|first| matches!(first, '"' | '\''));
    let value = match quote {
        Some(quote) => unquote(value.strip_prefix(quote)?, quote)?,
        None => value,
    };
    let entry = Entry { value: value.to_owned(), ambiguity: ambiguity(written, value, quote) };
    (!name.is_empty()).then(|| (name.to_owned(), entry))
}

/// `written` is the text after `=`, and `value` is that text without its quotes and the spaces around them.
fn ambiguity(written: &str, value: &str, quote: Option<char>) -> Option<&'static str> {
    let is_expanded =
        |rest: &str| rest.starts_with(|next: char| next.is_ascii_alphabetic() || "_{(".contains(next));
    match quote {
        Some(quote) if value.contains(quote) => Some(OWN_QUOTE),
        Some('\'') => None,
        _ if value.contains('\r') => Some(CARRIAGE_RETURN),
        None if value.split([' ', '\t']).any(|word| word.starts_with('#')) => Some(HASH),
        None if value.starts_with(['`', '‘', '’', '“', '”', '„']) => Some(OTHER_QUOTE),
        _ if value.trim().is_empty() => Some(EMPTY),
        None if written.ends_with(char::is_whitespace) => Some(SPACES),
        _ if value.contains('\\') => Some(ESCAPE),
        _ if value.split('$').skip(1).any(is_expanded) => Some(EXPANSION),
        _ => None,
    }
}

/// The text before the closing quote. A value can contain its own quote, so the closing one is the first that a space and a
/// comment follow. Otherwise it is the one that ends the line, or the first that `#` follows directly.
fn unquote(text: &str, quote: char) -> Option<&str> {
    let splits =
        || text.match_indices(quote).filter_map(|(at, _)| Some((text.get(..at)?, text.get(at + 1..)?)));
    let is_comment = |rest: &str| rest.starts_with([' ', '\t']) && rest.trim_start().starts_with('#');
    let split = splits().find(|(_, rest)| is_comment(rest) || rest.is_empty());
    Some(split.or_else(|| splits().find(|(_, rest)| rest.starts_with('#')))?.0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_taken_literally() {
        let text = "# note\r\nA=0\nA=1\r\n\nexport B = ' x '\nshop.C=\"a=b\"\nD='$A #\\n'\nE=''";
        let expected = [("A", "1"), ("B", " x "), ("D", "$A #\\n"), ("E", ""), ("shop.C", "a=b")];
        let entries = parse(text).unwrap();
        assert_eq!(Vec::from_iter(entries.iter().map(|(name, entry)| (&**name, &*entry.value))), expected);
        assert!(entries.values().all(|entry| entry.ambiguity.is_none()));
    }

    #[test]
    fn a_value_that_other_tools_read_differently_is_ambiguous() {
        for (written, value, ambiguity) in [
            (r#""two" # note"#, "two", None),
            (r#""x" # see "notes""#, "x", None),
            ("'a # b'\t# it's c", "a # b", None),
            ("'two'#note", "two", None),
            ("'a'#b'", "a'#b", Some(OWN_QUOTE)),
            ("'' # none", "", None),
            ("one # key", "one # key", Some(HASH)),
            (" # none", "# none", Some(HASH)),
            ("#none", "#none", Some(HASH)),
            ("a#b=c$", "a#b=c$", None),
            ("one ", "one", Some(SPACES)),
            ("1\rB=2", "1\rB=2", Some(CARRIAGE_RETURN)),
            ("", "", Some(EMPTY)),
            (r#""""#, "", Some(EMPTY)),
            (r#""a\nb""#, r"a\nb", Some(ESCAPE)),
            (r"a\nb", r"a\nb", Some(ESCAPE)),
            ("${OTHER}", "${OTHER}", Some(EXPANSION)),
            (r#""db://u:$PASSWORD@host""#, "db://u:$PASSWORD@host", Some(EXPANSION)),
            ("“one”", "“one”", Some(OTHER_QUOTE)),
        ] {
            let (_, entry) = entry(&format!("A={written}")).unwrap();
            assert_eq!((&*entry.value, entry.ambiguity), (value, ambiguity), "{written}");
        }
    }

    #[test]
    fn an_invalid_line_is_reported_by_its_number() {
        for line in ["hunter2", "=hunter2", "A=\"hunter2", "A='", "A='x' y"] {
            assert_eq!(parse(&format!("OK=1\n\n{line}\n")).err(), Some(3), "{line}");
        }
    }
}
