//! The single replacement that turns one text into another.

/// Replaces `len` UTF-16 code units from `index` on by `chunk`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Splice<'a> {
    /// Code units that both texts begin with.
    pub index: u32,
    /// Code units to remove.
    pub len: u32,
    /// The text to insert.
    pub chunk: &'a str,
}

impl<'a> Splice<'a> {
    /// The splice that keeps the common prefix and suffix of both texts.
    pub fn between(old: &str, new: &'a str) -> Self {
        let start = common(old.chars(), new.chars());
        let index = units(old.get(..start).unwrap_or_default());
        let old = old.get(start..).unwrap_or_default();
        let new = new.get(start..).unwrap_or_default();
        let end = common(old.chars().rev(), new.chars().rev());
        let len = units(old.get(..old.len() - end).unwrap_or_default());
        Self { index, len, chunk: new.get(..new.len() - end).unwrap_or_default() }
    }
}

fn units(text: &str) -> u32 {
    // The size limit of a document is far lower.
    u32::try_from(text.encode_utf16().count()).unwrap_or(u32::MAX)
}

/// Bytes of the characters that both sequences begin with.
fn common(one: impl Iterator<Item = char>, other: impl Iterator<Item = char>) -> usize {
    one.zip(other).take_while(|(a, b)| a == b).map(|(a, _)| a.len_utf8()).sum()
}
