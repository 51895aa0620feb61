//! The one TOML error printer: file, line, column, a caret under the place, and what to do.

use std::borrow::Cow;
use std::fmt;
use std::ops::Range;

use annotate_snippets::{AnnotationKind, Group, Level, Origin, Renderer, Snippet};

/// Bytes that are shown of a place, of its lines on either side of it, and of either end of a message. The renderer takes
/// seconds for a very long line, and whoever writes a policy chooses its length.
const MAX_SHOWN: usize = 300;

/// One thing wrong with a TOML file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Issue {
    /// What is wrong, without the place.
    pub message: String,
    /// Where, in bytes of the file.
    pub span: Range<usize>,
    /// Short words at the caret; may be empty.
    pub label: String,
    /// What to do about it.
    pub help: Option<String>,
}

impl Issue {
    /// An issue with neither label nor help.
    pub fn new(span: Range<usize>, message: impl Into<String>) -> Self {
        Self { message: message.into(), span, label: String::new(), help: None }
    }

    /// Sets the words at the caret.
    #[must_use]
    pub fn label(mut self, label: impl Into<String>) -> Self {
        self.label = label.into();
        self
    }

    /// Sets what to do about it.
    #[must_use]
    pub fn help(mut self, help: impl Into<String>) -> Self {
        self.help = Some(help.into());
        self
    }
}

/// All that is wrong with one TOML file. `Display` prints every issue with its place, plain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TomlError {
    file: String,
    source: String,
    issues: Vec<Issue>,
}

impl TomlError {
    /// Puts issues and their file together, in the order of the file.
    #[must_use]
    pub fn new(file: &str, source: &str, mut issues: Vec<Issue>) -> Self {
        issues.sort_by_key(|issue| issue.span.start);
        Self { file: file.to_owned(), source: source.to_owned(), issues }
    }

    /// The full text, with or without terminal colours. Ends without a line break.
    #[must_use]
    pub fn render(&self, colour: bool) -> String {
        let renderer = if colour { Renderer::styled() } else { Renderer::plain() };
        let mut counted = 0;
        let mut line = 1;
        let mut parts = Vec::new();
        for issue in &self.issues {
            // Spans come from the parser, but one that is off must not end the program.
            let start = self.source.floor_char_boundary(issue.span.start);
            line += self.source[counted..start].bytes().filter(|byte| *byte == b'\n').count();
            counted = start;
            parts.push(renderer.render(&[self.group(issue, start, line)]));
        }
        parts.join("\n\n")
    }

    fn group<'a>(&'a self, issue: &'a Issue, start: usize, line: usize) -> Group<'a> {
        let end = self.source.floor_char_boundary(issue.span.end.clamp(start, start + MAX_SHOWN));
        let before = &self.source[..start];
        let after = &self.source[end..];
        let line_start = before.rfind('\n').map_or(0, |at| at + 1);
        let from = line_start.max(self.source.ceil_char_boundary(start.saturating_sub(MAX_SHOWN)));
        let after = &after[..after.floor_char_boundary(MAX_SHOWN)];
        let to = end + after.find('\n').map_or(after.len(), |at| at + 1);

        let mut place = AnnotationKind::Primary.span(start - from..end - from);
        if !issue.label.is_empty() {
            place = place.label(&issue.label);
        }
        let snippet = Snippet::source(&self.source[from..to]).line_start(line).annotation(place);
        let title = Level::ERROR.primary_title(shortened(&issue.message));
        let mut group = if from == line_start {
            title.element(snippet.path(&self.file))
        } else {
            // The renderer would count columns from the cut.
            let column = 1 + before[line_start..].chars().count();
            title.element(Origin::path(&self.file).line(line).char_column(column)).element(snippet)
        };
        if let Some(help) = &issue.help {
            group = group.element(Level::HELP.message(shortened(help)));
        }
        group
    }
}

/// Without its middle, where a message quotes the file.
fn shortened(text: &str) -> Cow<'_, str> {
    if text.len() <= 2 * MAX_SHOWN {
        return text.into();
    }
    let head = text.floor_char_boundary(MAX_SHOWN);
    let tail = text.ceil_char_boundary(text.len() - MAX_SHOWN);
    format!("{}...{}", &text[..head], &text[tail..]).into()
}

impl fmt::Display for TomlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(false))
    }
}

impl std::error::Error for TomlError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_lines_and_messages_are_cut_and_the_place_stays_true() {
        let long = "é".repeat(10_000);
        let issue = Issue::new(20_002..40_002, format!("{long} is wrong")).help(&long);
        let text = TomlError::new("x.toml", &format!("\n\n{long}{long}{long}"), vec![issue]).to_string();
        assert!(
            text.contains("x.toml:3:10001") && text.contains("é is wrong") && text.len() < 3000,
            "{text}"
        );
    }

    #[test]
    fn every_place_has_its_line() {
        let source = "a = 'é'\r\n\nb = [\n1]\n";
        for start in 0..source.len() {
            for end in start..=source.len() {
                let text = TomlError::new("x.toml", source, vec![Issue::new(start..end, "no")]).to_string();
                let line = source.as_bytes()[..start].split(|byte| *byte == b'\n').count();
                assert!(text.contains(&format!("x.toml:{line}:")), "{start}..{end}: {text}");
            }
        }
    }

    #[test]
    fn a_span_outside_the_file_is_harmless() {
        let error = TomlError::new("x.toml", "é", vec![Issue::new(1..900, "no")]);
        assert!(error.to_string().contains("x.toml"));
    }
}
