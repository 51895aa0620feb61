//! The format of an env file: one `NAME=VALUE` on each line. It has no escapes and no expansion.

use std::collections::BTreeMap;

/// Returns the entries, or the number of the first invalid line. The line itself may hold a secret.
pub(super) fn parse(text: &str) -> Result<BTreeMap<String, String>, usize> {
    let lines = (1..).zip(text.trim_start_matches('\u{feff}').lines().map(str::trim));
    let entries = lines.filter(|(_, line)| !line.is_empty() && !line.starts_with('#'));
    entries.map(|(number, line)| entry(line).ok_or(number)).collect()
}

fn entry(line: &str) -> Option<(String, String)> {
    let (name, value) = line.strip_prefix("export ").unwrap_or(line).split_once('=')?;
    let (name, mut value) = (name.trim(), value.trim());
    if let Some(quote) = value.chars().next().filter(|first| matches!(first, '"' | '\'')) {
        value = value.strip_prefix(quote)?.strip_suffix(quote)?;
    }
    (!name.is_empty()).then(|| (name.to_owned(), value.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_taken_literally() {
        let text = "\u{feff}# note\r\nA=0\nA=1\r\n\nexport B = ' x '\nshop.C=\"a=b\"\nD=$A#\\n\nE=";
        let expected = [("A", "1"), ("B", " x "), ("shop.C", "a=b"), ("D", "$A#\\n"), ("E", "")];
        assert_eq!(parse(text), Ok(expected.map(|(name, value)| (name.into(), value.into())).into()));
    }

    #[test]
    fn an_invalid_line_is_reported_by_its_number() {
        for line in ["hunter2", "=hunter2", "A=\"hunter2", "A='"] {
            assert_eq!(parse(&format!("OK=1\n\n{line}\n")), Err(3), "{line}");
        }
    }
}
