//! Splits a text into the tokens of a `search` table.
//!
//! A token is a word without its case and accents. In scripts that put no spaces between words, each character is a token.
//! FTS5 reads a search word with several tokens as a phrase, so it finds such a word of any length without a dictionary.
//!
//! Any change to the tokens needs a new `LAYOUT_VERSION` in `schema`.

use std::ops::Range;

use unicase::UniCase;
use unicode_normalization::{
    UnicodeNormalization,
    char::{decompose_compatible, is_combining_mark},
    is_nfc,
};

use crate::json;

/// The role of a character in a token.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Separator,
    /// Continues a word, or starts one.
    Letter,
    /// Is a token by itself, with the marks that follow it.
    Single,
    /// Belongs to the character before it.
    Mark,
}

/// Calls `emit` with each token and its bytes in `text`, until `emit` fails. The ranges never overlap.
///
/// FTS5 does not say which column a text is from. So the escapes of any stored text are decoded if all of it is valid JSON.
pub(crate) fn split<E>(
    text: &[u8],
    is_stored: bool,
    emit: impl FnMut(&str, Range<usize>) -> Result<(), E>,
) -> Result<(), E> {
    if is_stored
        && text.contains(&b'\\')
        && json::valid(text).is_some()
        && let Ok(json) = std::str::from_utf8(text)
    {
        return split_chars(json::decoded_chars(json), emit);
    }
    let chars = text.utf8_chunks().flat_map(|chunk| {
        // An invalid byte is a separator of the same length.
        chunk.valid().chars().chain(chunk.invalid().iter().map(|_| ' '))
    });
    let located = chars.scan(0, |end, c| {
        *end += c.len_utf8();
        Some((*end - c.len_utf8()..*end, c))
    });
    split_chars(located, emit)
}

fn split_chars<E>(
    chars: impl Iterator<Item = (Range<usize>, char)>,
    mut emit: impl FnMut(&str, Range<usize>) -> Result<(), E>,
) -> Result<(), E> {
    let mut token = String::new();
    let mut bytes = 0..0;
    let mut current = Class::Separator;
    for (at, c) in chars.chain([(0..0, ' ')]) {
        let class = class(c);
        let continues = class == Class::Mark || (class, current) == (Class::Letter, Class::Letter);
        if !continues {
            if !token.is_ascii() && !is_nfc(&token) {
                token = token.nfc().collect();
            }
            if !token.is_empty() {
                emit(&token, bytes.clone())?;
                token.clear();
            }
            (bytes.start, current) = (at.start, class);
        }
        if current != Class::Separator {
            bytes.end = at.end;
            push_folded(&mut token, c);
        }
    }
    Ok(())
}

fn class(c: char) -> Class {
    match c {
        _ if c.is_ascii_alphanumeric() => Class::Letter,
        _ if c.is_ascii() => Class::Separator,
        // The last two are the voicing marks of half-width katakana.
        _ if is_combining_mark(c) || matches!(c, '\u{ff9e}' | '\u{ff9f}') => Class::Mark,
        // SQLite's default tokenizer also indexes private-use characters and these emoji.
        '\u{e000}'..='\u{f8ff}' | '\u{f0000}'.. => Class::Letter,
        '\u{1f900}'..='\u{1faff}' => Class::Single,
        _ if !c.is_alphanumeric() => Class::Separator,
        // Thai and Lao, Myanmar, Khmer
        '\u{e00}'..='\u{eff}' | '\u{1000}'..='\u{109f}' | '\u{1780}'..='\u{17ff}' => Class::Single,
        // Kana and Bopomofo
        '\u{3000}'..='\u{312f}' | '\u{31a0}'..='\u{31ff}' | '\u{ff66}'..='\u{ff9d}' => Class::Single,
        // Han
        '\u{3400}'..='\u{9fff}' | '\u{f900}'..='\u{faff}' | '\u{20000}'..='\u{3ffff}' => Class::Single,
        _ => Class::Letter,
    }
}

/// Appends a character without its case and accents. Ligatures and full-width letters become ordinary letters.
fn push_folded(token: &mut String, c: char) {
    if c.is_ascii() {
        return token.push(c.to_ascii_lowercase());
    }
    decompose_compatible(c, |part| {
        // Lower case comes first, so that new letters follow the Unicode version that the file records.
        let lower = part.to_lowercase().to_string();
        for folded in UniCase::unicode(lower).to_folded_case().chars() {
            match folded {
                // Turkish writes its capital as I. Unicode folds the two together only for a text that is known to be Turkish.
                'ı' => token.push('i'),
                // Unicode does not decompose a letter with a stroke.
                'đ' => token.push('d'),
                'ħ' => token.push('h'),
                'ł' => token.push('l'),
                'ø' => token.push('o'),
                // In Cyrillic, these marks make separate letters, such as й and ї.
                '\u{306}' | '\u{308}' if token.ends_with(|base| matches!(base, '\u{400}'..='\u{52f}')) => {
                    token.push(folded)
                }
                _ if is_accent(folded) => {}
                _ => token.push(folded),
            }
        }
    });
}

/// Whether people leave this mark out when they search. The vowel signs of Indic scripts and Thai are part of the spelling.
fn is_accent(c: char) -> bool {
    is_combining_mark(c)
        && matches!(c,
            // Latin, Greek, Cyrillic, Hebrew and Arabic
            '\u{300}'..='\u{6ff}' | '\u{1ab0}'..='\u{1aff}' | '\u{1dc0}'..='\u{1dff}'
            // Marks for symbols, and variation selectors
            | '\u{20d0}'..='\u{20ff}' | '\u{fe00}'..='\u{fe2f}' | '\u{e0100}'..='\u{e01ef}')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn folded(chars: impl IntoIterator<Item = char>) -> String {
        let mut token = String::new();
        for c in chars {
            push_folded(&mut token, c);
        }
        token
    }

    #[test]
    fn every_letter_folds_like_its_upper_and_lower_case() {
        for c in ('\0'..=char::MAX).filter(|c| c.is_lowercase() || c.is_uppercase()) {
            assert_eq!(folded(c.to_uppercase()), folded([c]), "{c:?}");
            assert_eq!(folded(c.to_lowercase()), folded([c]), "{c:?}");
        }
    }
}
