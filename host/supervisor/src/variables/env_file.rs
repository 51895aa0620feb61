//! The format of an env file: one `NAME=VALUE` on each line. It has no escapes and no expansion.

use std::collections::BTreeMap;

const HASH: &str = "contains ` #`, and the module gets the text after it too; put quotes around the value";
const SPACES: &str =
    "ends with spaces, which the module does not get; remove them, or put quotes around the value";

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
    let (name, value) = (name.trim(), written.trim());
    let (value, ambiguity) = match value.chars().next() {
        Some(quote @ ('"' | '\'')) => (unquote(value.strip_prefix(quote)?, quote)?, None),
        _ if written.contains(" #") || written.contains("\t#") => (value, Some(HASH)),
        _ => (value, written.ends_with([' ', '\t']).then_some(SPACES)),
    };
    (!name.is_empty()).then(|| (name.to_owned(), Entry { value: value.to_owned(), ambiguity }))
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
        let text = "# note\r\nA=0\nA=1\r\n\nexport B = ' x '\nshop.C=\"a=b\"\nD=$A#\\n\nE=";
        let expected = [("A", "1"), ("B", " x "), ("D", "$A#\\n"), ("E", ""), ("shop.C", "a=b")];
        let entries = parse(text).unwrap();
        assert_eq!(Vec::from_iter(entries.iter().map(|(name, entry)| (&**name, &*entry.value))), expected);
        assert!(entries.values().all(|entry| entry.ambiguity.is_none()));
    }

    #[test]
    fn a_comment_is_dropped_only_after_a_quoted_value() {
        for (written, value, ambiguity) in [
            (r#""two" # note"#, "two", None),
            (r#""x" # see "notes""#, "x", None),
            ("'a # b'\t# it's c", "a # b", None),
            ("'two'#note", "two", None),
            ("'a'#b'", "a'#b", None),
            ("'' # none", "", None),
            ("one # key", "one # key", Some(HASH)),
            (" # none", "# none", Some(HASH)),
            ("one ", "one", Some(SPACES)),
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
