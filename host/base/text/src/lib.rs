//! Turns the files that users save into text.
//!
//! Editors and shells on Windows write UTF-8 with a byte order mark, or UTF-16. Every reader of such a file calls
//! [`decode`], so all files follow one rule: they are UTF-8, unless a byte order mark says that they are UTF-16.
//!
//! [`escape`] gives binary data a text form.

#![forbid(unsafe_code)]

pub mod escape;

use std::io::{self, ErrorKind};
use std::path::Path;

/// The result of [`decode`]. The caller chooses what to do about invalid bytes.
pub struct Decoded {
    text: String,
    has_invalid_bytes: bool,
}

/// Decodes UTF-8, or UTF-16 that starts with a byte order mark. The text has no byte order marks at the start of a line.
#[must_use]
pub fn decode(bytes: &[u8]) -> Decoded {
    let (text, _, has_invalid_bytes) = encoding_rs::UTF_8.decode(bytes);
    // Files that were joined with `cat` have a mark at the start of each part.
    Decoded { text: text.replace("\n\u{feff}", "\n"), has_invalid_bytes }
}

/// Reads a whole file as [strict](Decoded::strict) text. Blocks.
///
/// # Errors
/// The file cannot be read, or is not text.
pub fn read(path: impl AsRef<Path>) -> io::Result<String> {
    Ok(decode(&std::fs::read(path)?).strict()?)
}

impl Decoded {
    /// The text, exactly as it was saved.
    ///
    /// # Errors
    /// If it has invalid bytes or a NUL character, as binary data and other encodings do.
    pub fn strict(self) -> Result<String, NotText> {
        let is_wrong = |c| c == '\0' || self.has_invalid_bytes && c == char::REPLACEMENT_CHARACTER;
        match self.text.split('\n').position(|line| line.contains(is_wrong)) {
            Some(index) => Err(NotText { line: index as u64 + 1 }),
            None => Ok(self.text),
        }
    }

    /// The text, with U+FFFD for invalid bytes. It suits formats such as PEM, in which only comments go beyond ASCII.
    #[must_use]
    pub fn lossy(self) -> String {
        self.text
    }
}

/// The bytes are binary data, or text in an unsupported encoding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct NotText {
    /// The first line that is not text, counted from 1.
    pub line: u64,
}

impl std::fmt::Display for NotText {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "line {} is not UTF-8 text; save the file as UTF-8", self.line)
    }
}

impl std::error::Error for NotText {}

impl From<NotText> for io::Error {
    fn from(error: NotText) -> Self {
        Self::new(ErrorKind::InvalidData, error)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_byte_order_mark_selects_the_encoding() {
        let marked = "\u{feff}pä🔑\u{fffd}\r\n\u{feff}second part";
        let little: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        let big: Vec<u8> = marked.encode_utf16().flat_map(u16::to_be_bytes).collect();
        for bytes in [marked.as_bytes(), &little, &big] {
            assert_eq!(decode(bytes).strict().unwrap(), "pä🔑\u{fffd}\r\nsecond part");
        }
    }

    #[test]
    fn other_encodings_are_refused_with_their_line() {
        for bytes in [&b"\xff\xfea"[..], b"\xff\xfe\x3d\xd8", b"\xff\xfe\0\0a\0\0\0", b"a\0b\0", b"\xe4"] {
            assert_eq!(decode(bytes).strict(), Err(NotText { line: 1 }), "{bytes:?}");
        }
        let latin_1 = b"one\n# caf\xe9\n";
        assert_eq!(decode(latin_1).strict(), Err(NotText { line: 2 }));
        assert_eq!(decode(latin_1).lossy(), "one\n# caf\u{fffd}\n");
    }
}
