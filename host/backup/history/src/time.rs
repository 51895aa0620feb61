//! Parses the times that users give.

use chrono::format::{Parsed, StrftimeItems};
use numax_crdt::names::time;

/// The forms of a date and a time of day, in upper case and without the zone.
const FORMS: [&str; 11] = [
    "%Y-%m-%d %H:%M:%S%.f",
    "%Y-%m-%d %H:%M",
    "%Y-%m-%d %H",
    "%Y-%m-%d",
    // A snapshot id.
    "%Y%m%d %H%M%S%.f",
    // `date` in the C and English locales, and `date -R`.
    "%a %b %d %H:%M:%S %Y",
    "%a %b %d %I:%M:%S %p %Y",
    "%a %d %b %H:%M:%S %Y",
    "%a %d %b %Y %H:%M:%S",
    "%a %d %b %Y %I:%M:%S %p",
    "%d %b %Y %H:%M:%S",
];

/// A parsed time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Time {
    /// Unix milliseconds. A time before 1970 is 0.
    pub ms: u64,
    /// What the user must be told: the zone that was used for a time without one.
    pub note: Option<String>,
}

/// Parses RFC 3339, the output of `date`, a Unix time, a snapshot id, a date with or without a time of day, `now`, or a form such
/// as `1h30m ago`. A time without a zone is UTC, because the user and the node may be in different zones.
///
/// # Errors
/// What is wrong with the text, and what to write instead.
pub fn parse_time(text: &str, now_ms: u64) -> Result<Time, String> {
    let shown = String::from_iter(text.chars().take(100));
    let lower = text.trim().to_ascii_lowercase();
    let exact = match lower.strip_suffix("ago") {
        Some(duration) => duration_ms(duration).map(|ms| now_ms.saturating_sub(ms)),
        None if lower == "now" => Some(now_ms),
        None => unix_ms(&lower),
    };
    if let Some(ms) = exact {
        return Ok(Time { ms, note: None });
    }
    match calendar_time(&words(&lower.to_ascii_uppercase())) {
        Some((ms, None)) => {
            let ms = u64::try_from(ms).unwrap_or(0);
            Ok(Time { ms, note: Some(format!("the time has no zone, so it is read as UTC: {}", time(ms))) })
        }
        Some((ms, Some(Zone::Offset(offset_ms)))) => {
            Ok(Time { ms: u64::try_from(ms - offset_ms).unwrap_or(0), note: None })
        }
        Some((_, Some(Zone::Abbreviation(name)))) => Err(format!(
            "{shown:?} has the zone {name}, and such abbreviations are ambiguous; use UTC or a numeric offset, as \
             `date -u` and `date -Iseconds` print them"
        )),
        None => Err(format!(
            "{shown:?} is not a time; use RFC 3339, such as 2026-03-01T14:30:00Z, a Unix time, such as @1772375400, or \
             a form such as \"10m ago\""
        )),
    }
}

/// Like [`parse_time`], but refuses a time without a zone, and returns Unix milliseconds. A command that changes data must use it,
/// because a wrong guess of the zone would change hours of other writes.
///
/// # Errors
/// What is wrong with the text, and what to write instead.
pub fn parse_zoned_time(text: &str, now_ms: u64) -> Result<u64, String> {
    let Time { ms, note } = parse_time(text, now_ms)?;
    if note.is_none() {
        return Ok(ms);
    }
    let utc = time(ms).replace(".000Z", "Z");
    let with_offset = utc.replace('Z', "+01:00");
    Err(format!(
        "{:?} has no time zone; write {utc} for UTC, or add the offset of your zone, as in {with_offset}",
        text.trim()
    ))
}

/// Parses a Unix time. The number of digits gives the unit. Other lengths need `@`, because `20260301` is more likely a date.
fn unix_ms(text: &str) -> Option<u64> {
    let number = text.strip_prefix('@').unwrap_or(text);
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    if whole.is_empty() || !whole.bytes().chain(fraction.bytes()).all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    match whole.len() {
        // Milliseconds, microseconds and nanoseconds.
        13 | 16 | 19 => whole.get(..13)?.parse().ok(),
        digits if digits == 10 || digits < 13 && text.starts_with('@') => {
            format!("{whole}{fraction:0<3.3}").parse().ok()
        }
        _ => None,
    }
}

enum Zone {
    /// Milliseconds ahead of UTC.
    Offset(i64),
    /// Such as `CST`, which means different offsets in China, Cuba and the United States.
    Abbreviation(String),
}

impl Zone {
    fn parse(word: &str) -> Option<Self> {
        if matches!(word, "Z" | "UTC" | "UT" | "GMT") {
            return Some(Self::Offset(0));
        }
        if (3..=5).contains(&word.len()) && word.bytes().all(|byte| byte.is_ascii_alphabetic()) {
            return Some(Self::Abbreviation(word.to_owned()));
        }
        Some(Self::Offset(i64::from(fields(word, "%#z")?.offset()?) * 1000))
    }
}

/// Splits upper-case text into words. In ISO 8601, the date, the time of day and the zone become one word each.
fn words(text: &str) -> Vec<String> {
    // The hash at the end of a snapshot id would look like an offset.
    let is_hash = |hash: &str| hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    let text = text.rsplit_once('-').filter(|(_, hash)| is_hash(hash)).map_or(text, |(time, _)| time);
    let is_number = |word: &str| word.starts_with(|letter: char| letter.is_ascii_digit());
    let mut words = Vec::new();
    for word in text.split_whitespace() {
        let word = word.trim_end_matches(',').replace(',', ".");
        let (date, clock) = match word.split_once('T').filter(|_| is_number(&word)) {
            Some(parts) => parts,
            None if is_number(&word) && word.contains(':') => ("", word.as_str()),
            None => (word.as_str(), ""),
        };
        let (clock, zone) = clock.split_at(clock.find(['+', '-', 'Z']).unwrap_or(clock.len()));
        words.extend([date, clock, zone].into_iter().filter(|part| !part.is_empty()).map(str::to_owned));
    }
    words
}

/// The Unix milliseconds that the words would mean in UTC, and their zone. `date` prints the zone last, or before the year.
fn calendar_time(words: &[String]) -> Option<(i64, Option<Zone>)> {
    let with_zone_at = |index: usize| {
        let mut rest = words.to_vec();
        let zone = Zone::parse(&rest.remove(index))?;
        Some((utc_ms(&rest.join(" "))?, Some(zone)))
    };
    let zoned = (0..words.len()).rev().take(2).find_map(with_zone_at);
    zoned.or_else(|| Some((utc_ms(&words.join(" "))?, None)))
}

fn utc_ms(text: &str) -> Option<i64> {
    FORMS.iter().find_map(|form| {
        let mut fields = fields(text, form)?;
        if fields.hour_mod_12().is_none() {
            fields.set_hour(0).ok()?;
        }
        if fields.minute().is_none() {
            fields.set_minute(0).ok()?;
        }
        // `%Y` also reads two digits, and a sign.
        fields.year().filter(|year| (1000..=9999).contains(year))?;
        Some(fields.to_naive_datetime_with_offset(0).ok()?.and_utc().timestamp_millis())
    })
}

fn fields(text: &str, form: &str) -> Option<Parsed> {
    let mut fields = Parsed::new();
    chrono::format::parse(&mut fields, text, StrftimeItems::new(form)).ok().map(|()| fields)
}

/// Parses whole numbers with units, such as `1h30m` or `2 days`.
fn duration_ms(text: &str) -> Option<u64> {
    let mut rest = text.trim();
    let mut total = None;
    while !rest.is_empty() {
        let (number, after) = rest.split_at(rest.find(|letter: char| !letter.is_ascii_digit())?);
        let after = after.trim_start();
        let (unit, after) =
            after.split_at(after.find(|letter: char| !letter.is_ascii_alphabetic()).unwrap_or(after.len()));
        let unit_ms: u64 = match unit {
            "ms" => 1,
            "s" | "sec" | "secs" | "second" | "seconds" => 1000,
            "m" | "min" | "mins" | "minute" | "minutes" => 60_000,
            "h" | "hour" | "hours" => 3_600_000,
            "d" | "day" | "days" => 86_400_000,
            "w" | "week" | "weeks" => 604_800_000,
            _ => return None,
        };
        total = Some(unit_ms.checked_mul(number.parse().ok()?)?.checked_add(total.unwrap_or(0))?);
        rest = after.trim_start();
    }
    total
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_700_000_000_123;

    #[test]
    fn times_with_a_zone_and_relative_times_need_no_note() {
        let table = [
            ("2023-11-14T22:13:20.123Z", NOW),
            ("2023-11-14 22:13:20z", NOW - 123),
            ("2023-11-15T00:13:20+02:00", NOW - 123),
            ("2023-11-15 00:13:20 +0200", NOW - 123),
            ("2023-11-14T22:13Z", NOW - 20_123),
            ("1960-01-01T00:00:00Z", 0),
            (" now ", NOW),
            ("10m ago", NOW - 600_000),
            ("1h30m ago", NOW - 5_400_000),
            ("2 days 5ms ago", NOW - 172_800_005),
            ("9999w ago", 0),
        ];
        for (text, ms) in table {
            assert_eq!(parse_time(text, NOW).unwrap(), Time { ms, note: None }, "{text}");
        }
    }

    #[test]
    fn the_output_of_date_unix_times_and_snapshot_ids_are_read() {
        let seconds = [
            "Tue Nov 14 22:13:20 UTC 2023",
            "Tue Nov 14 10:13:20 PM UTC 2023",
            "Wed Nov 15 12:13:20 AM +02 2023",
            "Wed Nov 15 03:58:20 +0545 2023",
            "Tue Nov 14 19:13:20 -03 2023",
            "Tue 14 Nov 22:13:20 GMT 2023",
            "Tue 14 Nov 2023 10:13:20 PM UTC",
            "Tue, 14 Nov 2023 17:13:20 -0500",
            "Tue Nov 14 23:13:20 2023 +0100",
            "2023-11-14T17:13:20-05:00",
            "2023-11-14 22:13:20 UTC",
            "20231114T221320Z",
            "1700000000",
            "@1700000000",
        ];
        let milliseconds = [
            "2023-11-14 23:13:20.123456789+01:00",
            "2023-11-14T22:13:20,123456789+00:00",
            "20231114T221320.123Z",
            "20231114T221320.123Z-1a2b3c4d",
            "20231114T221320.123Z-01000000",
            "1700000000.123456789",
            "1700000000123",
            "1700000000123456789",
        ];
        let others = [
            ("Sat Nov  4 22:13:20 UTC 2023", NOW - 864_000_123),
            ("2023-11-14T23+01:00", NOW - 800_123),
            ("@1700000000.5", NOW + 377),
            ("@0", 0),
        ];
        let all =
            seconds.map(|text| (text, NOW - 123)).into_iter().chain(milliseconds.map(|text| (text, NOW)));
        for (text, ms) in all.chain(others) {
            assert_eq!(parse_time(text, 0), Ok(Time { ms, note: None }), "{text}");
        }
    }

    #[test]
    fn a_zone_abbreviation_is_refused_with_advice() {
        for text in
            ["Tue Nov 14 16:13:20 CST 2023", "Tue 14 Nov 2023 04:13:20 PM CST", "2023-11-14 16:13 cst"]
        {
            let error = parse_time(text, NOW).unwrap_err();
            assert!(error.contains("the zone CST") && error.contains("date -u"), "{error}");
        }
    }

    #[test]
    fn a_time_without_a_zone_is_utc_and_says_so() {
        let table = [
            ("2023-11-14T22:13:20.123", NOW),
            ("2023-11-14 22:13", NOW - 20_123),
            ("2023-11-14", 1_699_920_000_000),
        ];
        for (text, ms) in table {
            let parsed = parse_time(text, NOW).unwrap();
            assert_eq!(parsed.ms, ms, "{text}");
            assert!(parsed.note.unwrap().contains("UTC"), "{text}");
        }
    }

    #[test]
    fn a_time_without_a_zone_is_refused_where_a_zone_is_required() {
        for text in ["2023-11-14T22:13:20.123", "2023-11-14", "20231114T221320", "Tue Nov 14 22:13:20 2023"] {
            assert!(parse_zoned_time(text, NOW).unwrap_err().contains("has no time zone"), "{text}");
        }
        let error = parse_zoned_time("2023-11-14 22:13", NOW).unwrap_err();
        assert!(error.contains("write 2023-11-14T22:13:00Z for UTC"), "{error}");
        for text in ["2023-11-14T23:13:20.123+01:00", "20231114T221320.123Z-1a2b3c4d", "now", "1700000000123"]
        {
            assert_eq!(parse_zoned_time(text, NOW), Ok(NOW), "{text}");
        }
    }

    #[test]
    fn other_texts_are_refused() {
        let huge = "99999999999999999999d ago";
        for text in [
            "",
            "ago",
            "10 ago",
            "10m",
            "-5m ago",
            "1.5h ago",
            "5é ago",
            huge,
            "2023-02-30",
            "14:30",
            "20231114",
            "202311142213",
            "@",
            "@-5",
            "Mon Nov 14 22:13:20 UTC 2023",
            "Tue Nov 14 22:13:20 UTC",
            "2023-11-14 22:13 +01:00 UTC",
        ] {
            assert!(parse_time(text, NOW).unwrap_err().contains("is not a time"), "{text}");
        }
    }
}
