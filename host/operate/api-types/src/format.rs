//! Numbers, times and untrusted text, formatted alike for the command line, the dashboard and `numax top`.

use std::time::UNIX_EPOCH;

/// The current time in Unix milliseconds.
pub fn now_ms() -> u64 {
    u64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_millis()).unwrap_or(u64::MAX)
}

/// `1,204`.
pub fn count(number: u64) -> String {
    if number < 1000 { number.to_string() } else { format!("{},{:03}", count(number / 1000), number % 1000) }
}

/// `1 row` or `1,204 rows`.
pub fn counted(number: u64, singular: &str, plural: &str) -> String {
    format!("{} {}", count(number), if number == 1 { singular } else { plural })
}

/// `0`, `0.4` or `1,184`, without a unit.
pub fn rate(rate: f64) -> String {
    if rate > 0.0 && rate < 9.95 { format!("{rate:.1}") } else { count(rate.round() as u64) }
}

/// A share from 0 to 1, as `0.4%` or `62%`.
pub fn percent(share: f64) -> String {
    format!("{}%", rate(share * 100.0))
}

/// Microseconds, as `0.42 ms`, `12 ms` or `1.5 s`.
pub fn latency(us: u64) -> String {
    match us {
        ..1_000 => format!("{:.2} ms", us as f64 / 1e3),
        1_000..1_000_000 => format!("{} ms", rate(us as f64 / 1e3)),
        _ => format!("{} s", rate(us as f64 / 1e6)),
    }
}

/// Milliseconds, in the largest unit of which there are two: `90 s` or `3 h`.
pub fn span(ms: u64) -> String {
    let seconds = ms / 1000;
    let units = [(86_400, "d"), (3_600, "h"), (60, "min")];
    let (unit, name) = units.into_iter().find(|(unit, _)| seconds >= 2 * unit).unwrap_or((1, "s"));
    format!("{} {name}", seconds / unit)
}

/// The [`span`] since a Unix time in milliseconds.
pub fn ago(ms: u64) -> String {
    span(now_ms().saturating_sub(ms))
}

/// The time of day in UTC, as `14:03:12.084`.
pub fn clock(ms: u64) -> String {
    format!("{:02}:{:02}:{:02}.{:03}", ms / 3_600_000 % 24, ms / 60_000 % 60, ms / 1000 % 60, ms % 1000)
}

/// `40 KiB`, `1.5 MiB` or `212 MiB`, rounded down.
pub fn size(bytes: u64) -> String {
    let units = [(30, "GiB"), (20, "MiB"), (10, "KiB")];
    match units.into_iter().find(|(shift, _)| bytes >> shift > 0) {
        Some((shift @ 20.., name)) if bytes >> shift < 10 => {
            format!("{}.{} {name}", bytes >> shift, ((bytes * 10) >> shift) % 10)
        }
        Some((shift, name)) => format!("{} {name}", bytes >> shift),
        None => format!("{bytes} B"),
    }
}

/// Cuts a text to at most `limit` characters, of which the last is then `…`.
pub fn clip(text: &str, limit: usize) -> String {
    match text.chars().nth(limit) {
        Some(_) => text.chars().take(limit.saturating_sub(1)).chain(['…']).collect(),
        None => text.to_owned(),
    }
}

/// Shortens a text to at most `limit` characters by replacing its middle with `…`. Keys often differ only at the end.
pub fn clip_middle(text: &str, limit: usize) -> String {
    let length = text.chars().count();
    let end = limit.saturating_sub(1) / 2;
    match length > limit {
        true => clip(text, limit - end).chars().chain(text.chars().skip(length - end)).collect(),
        false => text.to_owned(),
    }
}

/// Splits a text before its last `count` characters.
pub fn split_end(text: &str, count: usize) -> (&str, &str) {
    text.split_at(text.char_indices().rev().take(count).last().map_or(text.len(), |(at, _)| at))
}

/// Whether a character has Unicode's property `Bidi_Control`. These are invisible, and reorder the text around them.
pub fn is_bidi_control(letter: char) -> bool {
    matches!(letter, '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

/// Writes each byte of a bidirectional control as `\xNN`. Commands accept a key in that form.
pub fn escape_bidi(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in text.chars() {
        match is_bidi_control(letter) {
            true => out.extend(letter.to_string().bytes().map(|byte| format!("\\x{byte:02x}"))),
            false => out.push(letter),
        }
    }
    out
}

/// Writes control characters and bidirectional controls as `\xNN`, so that no terminal or browser interprets them.
pub fn printable(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for letter in escape_bidi(text).chars() {
        match letter.is_control() {
            true => out += &format!("\\x{:02x}", u32::from(letter)),
            false => out.push(letter),
        }
    }
    out
}

/// Breaks a text into lines at spaces.
pub fn wrap(text: &str, width: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < width => line.extend([" ", word]),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_short_and_have_units() {
        assert_eq!([0, 999, 1_002_030].map(count), ["0", "999", "1,002,030"]);
        assert_eq!([0.0, 0.42, 9.99, 1184.4].map(rate), ["0", "0.4", "10", "1,184"]);
        assert_eq!([420, 1_900, 12_300, 1_500_000].map(latency), ["0.42 ms", "1.9 ms", "12 ms", "1.5 s"]);
        assert_eq!([999, 119_000, 7_200_000].map(span), ["0 s", "119 s", "2 h"]);
        assert_eq!([1023, 2047, 3 << 19, 212 << 20].map(size), ["1023 B", "1 KiB", "1.5 MiB", "212 MiB"]);
        assert_eq!([(2 << 30) - 1, u64::MAX].map(size), ["1.9 GiB", "17179869183 GiB"]);
        assert_eq!(clock(1_700_000_000_123), "22:13:20.123");
    }

    #[test]
    fn text_is_cut_by_characters_and_loses_its_escapes() {
        assert_eq!([clip("größe", 5), clip("größe", 4)], ["größe", "grö…"]);
        assert_eq!(printable("a\x1b[2J\u{9b}\n"), r"a\x1b[2J\x9b\x0a");
        assert_eq!(wrap("one two three", 7), ["one two", "three"]);
    }

    #[test]
    fn a_long_key_keeps_both_ends() {
        assert_eq!(
            [8, 7, 6, 1, 0].map(|limit| clip_middle("größe:42", limit)),
            ["größe:42", "grö…:42", "grö…42", "…", "…"]
        );
        assert_eq!(
            [0, 2, 9].map(|count| split_end("größe", count)),
            [("größe", ""), ("grö", "ße"), ("", "größe")]
        );
    }

    #[test]
    fn direction_controls_become_visible_and_letters_stay() {
        assert_eq!(printable("a\u{202e}b\u{2066}\u{61c}"), r"a\xe2\x80\xaeb\xe2\x81\xa6\xd8\x9c");
        assert_eq!(printable("שלום 👩\u{200d}💻"), "שלום 👩\u{200d}💻");
    }
}
