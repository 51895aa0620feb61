//! Small textual forms that policies, `numax.toml` and flags share: durations, sizes and near misses.

use std::time::Duration;

/// Reads `250ms`, `30s`, `5m`, `2h` or `7d`: a whole number and a unit.
///
/// # Errors
/// A text that says what is wrong and which forms are understood.
pub fn parse_duration(text: &str) -> Result<Duration, String> {
    let wrong = || format!("`{text}` is not a duration; write a number and a unit: 250ms, 30s, 5m, 2h, 7d");
    let text = text.trim();
    let digits = text.find(|c: char| !c.is_ascii_digit()).unwrap_or(text.len());
    let (number, unit) = text.split_at(digits);
    let number: u64 = number.parse().map_err(|_| wrong())?;
    let millis_per_unit: u64 = match unit.trim() {
        "ms" => 1,
        "s" => 1_000,
        "m" => 60_000,
        "h" => 3_600_000,
        "d" => 86_400_000,
        _ => return Err(wrong()),
    };
    number
        .checked_mul(millis_per_unit)
        .map(Duration::from_millis)
        .ok_or_else(|| format!("`{text}` exceeds the longest supported duration"))
}

/// Reads a number of bytes, such as `512KiB`, `16MiB` or `1GB`.
///
/// # Errors
/// A text that says which forms are understood.
pub fn parse_size(text: &str) -> Result<u64, String> {
    const UNITS: [(&str, u64); 7] = [
        ("KiB", 1 << 10),
        ("MiB", 1 << 20),
        ("GiB", 1 << 30),
        ("KB", 1_000),
        ("MB", 1_000_000),
        ("GB", 1_000_000_000),
        ("B", 1),
    ];
    let wrong =
        || format!("`{text}` is not a size; write a whole number with a unit, such as 512MiB or 2GiB");
    let (number, unit) =
        UNITS.iter().find_map(|(name, size)| Some((text.strip_suffix(name)?, *size))).ok_or_else(wrong)?;
    let number: u64 = number.trim_end().replace('_', "").parse().map_err(|_| wrong())?;
    number.checked_mul(unit).ok_or_else(wrong)
}

/// A TOML basic string with its quotes.
///
/// It also escapes the control characters U+0080 to U+009F, which TOML libraries leave as they are. A denial quotes a guest's
/// text, and terminals act on these characters.
#[must_use]
pub fn quote(text: &str) -> String {
    let mut out = String::with_capacity(text.len() + 2);
    out.push('"');
    for c in text.chars() {
        match c {
            '"' => out.push_str("\\\""),
            '\\' => out.push_str("\\\\"),
            '\n' => out.push_str("\\n"),
            '\r' => out.push_str("\\r"),
            '\t' => out.push_str("\\t"),
            c if c.is_control() => out.push_str(&format!("\\u{:04X}", u32::from(c))),
            c => out.push(c),
        }
    }
    out.push('"');
    out
}

/// The candidate closest to `word`, if one is close enough to have been meant.
#[must_use]
pub fn suggest<'a>(word: &str, candidates: &[&'a str]) -> Option<&'a str> {
    // A third of the word may be wrong, at least one letter and at most three: enough for a
    // swapped pair, an underscore for a dash, a forgotten plural.
    let letters = word.chars().count();
    let allowed = (letters / 3).clamp(1, 3);
    let word = word.to_lowercase();
    candidates
        .iter()
        .filter(|candidate| letters <= candidate.len() + allowed)
        .map(|candidate| (strsim::osa_distance(&word, &candidate.to_lowercase()), *candidate))
        .filter(|(far, _)| *far <= allowed)
        .min_by_key(|(far, _)| *far)
        .map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_have_a_whole_number_and_a_unit() {
        for (text, millis) in [
            ("0ms", 0),
            ("1500ms", 1500),
            ("30s", 30_000),
            ("5m", 300_000),
            ("2h", 7_200_000),
            ("1d", 86_400_000),
        ] {
            assert_eq!(parse_duration(text).unwrap().as_millis(), millis);
        }
        for text in
            ["", "5", "s", "-1s", "1.5s", "5 parsecs", "99999999999999999999s", "18446744073709551615d"]
        {
            parse_duration(text).unwrap_err();
        }
    }

    #[test]
    fn suggestions_stay_close() {
        let names = ["gcounter", "pncounter", "lww_register", "lww_map", "orset"];
        assert_eq!(suggest("gcountre", &names), Some("gcounter"));
        assert_eq!(suggest("lww-map", &names), Some("lww_map"));
        assert_eq!(suggest("ORSET", &names), Some("orset"));
        assert_eq!(suggest("or_set", &names), Some("orset"));
        assert_eq!(suggest("pncounter123", &names), Some("pncounter"));
        assert_eq!(suggest(&"orset".repeat(200_000), &names), None);
        assert_eq!(suggest("zzz", &names), None);
        assert_eq!(suggest("", &names), None);
    }

    #[test]
    fn quoting_survives_toml() {
        for text in ["plain", "with \"quotes\" and \\", "line\nbreak\ttab", "bell\u{7}", "ünïcode"] {
            let doc = format!("v = {}", quote(text));
            let table: toml::Table = doc.parse().unwrap();
            assert_eq!(table["v"].as_str(), Some(text));
        }
    }
}
