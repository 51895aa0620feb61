//! Small pieces that the views share. maud escapes every text and attribute; this crate never bypasses that.

use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::Path;

use maud::{Markup, html};
use numax_api_types::Problem;
use numax_api_types::format::{ago, clip, clip_middle, printable, split_end};
use numax_api_types::views::Severity;

/// Characters of one text from a user, a guest or a peer.
const MAX_TEXT: usize = 1000;
/// Characters of a value that the viewer has opened. A history has 20 values, and each can have a megabyte.
const MAX_WHOLE_VALUE: usize = 20_000;
const MAX_KEY_IN_CELL: usize = 120;
/// The characters at the end of a key that always stay visible. `.key-start` in app.css leaves room for them.
const KEY_END: usize = 10;

/// Limits the length of untrusted text and makes its control characters visible.
pub(crate) fn text(untrusted: &str) -> String {
    printable(&clip(untrusted, MAX_TEXT))
}

/// Like [`text`], but keeps the line breaks. The element needs `white-space: pre-wrap`.
pub(crate) fn lines(untrusted: &str) -> String {
    Vec::from_iter(clip(untrusted, MAX_TEXT).lines().map(printable)).join("\n")
}

/// A value beyond its preview. Of a very large one, it shows both ends and says so.
pub(crate) fn whole_value(value: &str) -> Markup {
    let shown = clip_middle(value, MAX_WHOLE_VALUE);
    let lines: Vec<_> = shown.split('\n').map(printable).collect();
    html! {
        p.whole.mono { (lines.join("\n")) }
        @if shown != value { p.muted { "The middle of this large value is left out. The command below prints all of it." } }
    }
}

/// A key in a table cell. If the cell is too narrow, the browser shortens the start and the end stays visible.
pub(crate) fn key_cell(key: &str) -> Markup {
    let key = printable(&clip_middle(key, MAX_KEY_IN_CELL));
    // Characters beyond ASCII can be twice as wide.
    let is_narrow = split_end(&key, KEY_END).1.is_ascii();
    let (start, end) = split_end(&key, if is_narrow { KEY_END } else { KEY_END / 2 });
    html! {
        @if start.chars().count() > KEY_END {
            bdi title=(key) { span.key-start { (start) } (end) }
        } @else {
            (key)
        }
    }
}

/// A message that may have several lines, and code between backticks.
pub(crate) fn prose(message: &str) -> Markup {
    html! {
        @for (number, line) in clip(message, MAX_TEXT).lines().enumerate() {
            @if number > 0 { br; }
            @for (index, part) in printable(line).split('`').enumerate() {
                @if index % 2 == 1 { code { (part) } } @else { (part) }
            }
        }
    }
}

/// An element id that stays the same between updates, so that the focus follows a row when rows move.
pub(crate) fn stable_id(identity: impl Hash) -> String {
    let mut hasher = DefaultHasher::new();
    identity.hash(&mut hasher);
    format!("r{:x}", hasher.finish())
}

pub(crate) fn class_of(severity: Severity) -> &'static str {
    match severity {
        Severity::Error => "error",
        Severity::Warning => "warning",
        Severity::Ok => "ok",
    }
}

/// A word with the colour and the symbol of its severity.
pub(crate) fn state(severity: Severity, label: &str) -> Markup {
    html! { span class={ "state " (class_of(severity)) } { (text(label)) } }
}

pub(crate) fn alert(severity: Severity, message: &str, detail: Option<&str>) -> Markup {
    html! {
        div class={ "alert " (class_of(severity)) } {
            strong { (prose(message)) }
            @if let Some(detail) = detail { p { (prose(detail)) } }
        }
    }
}

pub(crate) fn failure(problem: Problem) -> Markup {
    alert(Severity::Error, &problem.detail, None)
}

/// Takes the place of details that cannot be shown, so that the viewer can still close them.
pub(crate) fn no_details(title: &str, close_url: &str, reason: &Markup) -> Markup {
    html! {
        article id="details" {
            header {
                h2.mono { (text(title)) }
                a href=(close_url) data-key="Escape" { "Close" }
            }
            div.reason { (reason) }
        }
    }
}

/// The name of a node in a table cell. Names often differ only at the end, so a long one wraps.
pub(crate) fn author(name: &str) -> Markup {
    html! { div.name { (or_dash(Some(name.to_owned()))) } }
}

pub(crate) fn or_dash(value: Option<String>) -> Markup {
    html! {
        @match value.filter(|value| !value.is_empty()) {
            Some(value) => { (text(&value)) }
            None => { span.muted { "–" } }
        }
    }
}

pub(crate) fn time_ago(ms: Option<u64>) -> Markup {
    or_dash(ms.map(|ms| format!("{} ago", ago(ms))))
}

/// What a view shows instead of an empty table.
pub(crate) fn empty(title: &str, advice: &str, command: Option<Markup>) -> Markup {
    html! {
        article.empty {
            h2 { (title) }
            p { (prose(advice)) }
            @if let Some(command) = command { (command) }
        }
    }
}

/// A `numax` command for this node, ready to copy. `subcommand` is trusted; the operands are quoted.
pub(crate) fn command(subcommand: &str, datastore: &Path, operands: &[&str]) -> Markup {
    html! {
        div.command {
            code { (command_line(subcommand, datastore, operands)) }
            button.copy data-key="y" { "Copy" }
        }
    }
}

fn command_line(subcommand: &str, datastore: &Path, operands: &[&str]) -> String {
    let data = format!("--data {}", quote(&datastore.to_string_lossy()));
    let quoted: String = operands.iter().map(|operand| format!(" {}", quote(operand))).collect();
    if operands.iter().any(|operand| operand.starts_with('-')) {
        format!("numax {subcommand} {data} --{quoted}")
    } else {
        format!("numax {subcommand}{quoted} {data}")
    }
}

/// Quotes a word for a POSIX shell.
fn quote(word: &str) -> String {
    let is_plain = !word.is_empty()
        && word.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_.:/".contains(letter));
    if is_plain { word.to_owned() } else { format!("'{}'", printable(word).replace('\'', r"'\''")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_is_one_operand_of_a_copied_command() {
        let line = |key| command_line("get", Path::new("my data"), &[key]);
        assert_eq!(line("cart:7"), "numax get cart:7 --data 'my data'");
        assert_eq!(line(""), "numax get '' --data 'my data'");
        assert_eq!(line("it's $HOME"), r"numax get 'it'\''s $HOME' --data 'my data'");
        assert_eq!(line("--help"), "numax get --data 'my data' -- --help");
    }

    #[test]
    fn a_key_keeps_its_end_and_cannot_change_the_direction() {
        assert_eq!(key_cell("<\u{202e}").0, r"&lt;\xe2\x80\xae");
        let long = key_cell(&format!("{}:user:1042", "x".repeat(5000))).0;
        assert!(long.ends_with("x</span>:user:1042</bdi>") && long.len() < 400, "{long}");
    }

    #[test]
    fn line_breaks_are_kept_and_other_control_characters_are_escaped() {
        assert_eq!(lines("a\r\n\n  b\rc\x1b"), "a\n\n  b\\x0dc\\x1b");
        assert_eq!(lines(&"x\n".repeat(1 << 20)).chars().count(), MAX_TEXT);
    }

    #[test]
    fn messages_stay_text() {
        assert_eq!(prose("<b> `<i>`\n\x1b[2J").0, r"&lt;b&gt; <code>&lt;i&gt;</code><br>\x1b[2J");
        assert_eq!(prose(&"x".repeat(1 << 20)).0.chars().count(), MAX_TEXT);
    }
}
