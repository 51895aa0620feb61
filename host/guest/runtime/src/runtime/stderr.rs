//! What a guest printed to its standard error, as a part of the message about its failure.

use super::stack::FRAME;

/// Bytes of a guest's standard error that are logged with a failure.
const EXCERPT: usize = 1024;

/// Adds a guest's standard error to a message, before any stack trace. A Rust panic appears only there.
pub(crate) fn with_stderr(mut message: String, stderr: &str) -> String {
    let said = excerpt(stderr.trim());
    if !said.is_empty() {
        message.insert_str(
            message.find(FRAME).unwrap_or(message.len()),
            &format!("; its standard error was {said:?}"),
        );
    }
    message
}

/// Shortens standard error so that an error's message remains. Stack frames are indented. JavaScript and Go print the message
/// before them, and Python after them.
fn excerpt(stderr: &str) -> String {
    if stderr.len() <= EXCERPT {
        return stderr.to_owned();
    }
    // Python prints the members of an exception group behind a margin.
    let lines = stderr.split_inclusive('\n').map(|line| line.trim_start().strip_prefix("| ").unwrap_or(line));
    let mut text: String = lines.filter(|line| !line.starts_with("  ") && !line.starts_with('\t')).collect();
    if text.len() > EXCERPT {
        let middle =
            text.floor_char_boundary(EXCERPT / 2)..text.floor_char_boundary(text.len() - EXCERPT / 2);
        text.replace_range(middle, " … ");
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_excerpt_keeps_the_message_wherever_a_language_prints_it() {
        let frames = "    at dispatch (main.js:1)\n".repeat(200);
        let noise = "grün\n".repeat(500);
        for (before, after) in [("", &*frames), (&*frames, ""), (&*noise, &*frames), ("", &*noise)] {
            let text = excerpt(&format!("{before}Error: no tea\n{after}"));
            assert!(text.contains("Error: no tea") && text.len() < EXCERPT + 10, "{text}");
        }
        assert_eq!(excerpt(&format!("{frames}  |   File x\n  | ValueError: tea")), "ValueError: tea");
        assert_eq!(excerpt("failed\n  left: 1"), "failed\n  left: 1");
    }
}
