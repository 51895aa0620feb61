//! Splits the text of an import into writes, and says why a line is not one.

use numax_api_types::{KeyWrite, Problem};
use numax_text::NotText;

/// A line that is not blank.
pub(super) struct Line {
    pub number: u64,
    pub write: Result<KeyWrite, String>,
}

/// Fails as a whole for bytes that are not text.
pub(super) fn split(bytes: &[u8], first_line: u64) -> Result<Vec<Line>, Problem> {
    let text = numax_text::decode(bytes)
        .strict()
        .map_err(|error| Problem::invalid(NotText { line: first_line + error.line - 1 }.to_string()))?;
    let lines = (first_line..).zip(text.split('\n')).filter(|(_, line)| !line.trim_ascii().is_empty());
    let parse = |line| serde_json::from_str(line).map_err(|error| explain(line, &error));
    Ok(lines.map(|(number, line)| Line { number, write: parse(line) }).collect())
}

fn explain(text: &str, error: &serde_json::Error) -> String {
    // A syntax error has the position of the first byte that does not fit, counted from 1.
    let at = text.floor_char_boundary(error.column().saturating_sub(1));
    let (before, rest) = text.split_at(at);
    if error.is_syntax()
        && let Some(name) = rest.chars().next().and_then(lookalike)
    {
        return format!("column {} has {name}", before.chars().count() + 1);
    }
    let message = error.to_string().replace(" at line 1 column", " at column");
    match message.chars().find_map(lookalike) {
        Some(name) => format!("{message}; the name has {name}"),
        None => format!("{message}; each line must be a JSON object with family, key and value"),
    }
}

/// Describes a character that word processors and web pages put in the place of JSON's own, and says what to do.
pub(super) fn lookalike(character: char) -> Option<String> {
    let (name, advice) = match character {
        '\u{a0}' | '\u{2007}' | '\u{202f}' => ("a no-break space", "remove it"),
        '\u{200b}'..='\u{200f}' | '\u{2060}' | '\u{feff}' => ("an invisible character", "remove it"),
        '\u{2018}'..='\u{201f}' => ("a typographic quote", "write \" instead"),
        _ if character.is_whitespace() && !character.is_ascii() => ("a Unicode space", "remove it"),
        _ => return None,
    };
    Some(format!("{name} (U+{:04X}); {advice}", u32::from(character)))
}
