//! Parses the times that users give.

use chrono::{DateTime, NaiveDate, NaiveDateTime};
use numax_store_tools::names::time;

use crate::HistoryError;

/// A parsed time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Time {
    /// Unix milliseconds. A time before 1970 is 0.
    pub ms: u64,
    /// What the user must be told: the zone that was used for a time without one.
    pub note: Option<String>,
}

/// Parses RFC 3339, a date with or without a time of day, `now`, or a form such as `1h30m ago`. A time without a zone is
/// UTC, because the user and the node may be in different zones.
///
/// # Errors
/// [`HistoryError::NotATime`].
pub fn parse_time(text: &str, now_ms: u64) -> Result<Time, HistoryError> {
    let (trimmed, invalid) =
        (text.trim(), || HistoryError::NotATime { text: text.chars().take(100).collect() });
    let lower = trimmed.to_ascii_lowercase();
    if lower == "now" {
        return Ok(Time { ms: now_ms, note: None });
    }
    if let Some(duration) = lower.strip_suffix("ago") {
        return Ok(Time {
            ms: now_ms.saturating_sub(duration_ms(duration).ok_or_else(invalid)?),
            note: None,
        });
    }
    let unix = |ms: i64| u64::try_from(ms).unwrap_or(0);
    let text = trimmed.to_ascii_uppercase().replacen(' ', "T", 1);
    let zoned = DateTime::parse_from_rfc3339(&text)
        .or_else(|_| DateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M:%S%.f %#z"))
        .or_else(|_| DateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M %#z"));
    if let Ok(zoned) = zoned {
        return Ok(Time { ms: unix(zoned.timestamp_millis()), note: None });
    }
    let plain = NaiveDateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M:%S%.f")
        .or_else(|_| NaiveDateTime::parse_from_str(&text, "%Y-%m-%dT%H:%M"))
        .or_else(|_| NaiveDate::parse_from_str(&text, "%Y-%m-%d").map(NaiveDateTime::from));
    let ms = unix(plain.map_err(|_| invalid())?.and_utc().timestamp_millis());
    Ok(Time { ms, note: Some(format!("the time has no zone, so it is read as UTC: {}", time(ms))) })
}

/// Parses whole numbers with units, such as `1h30m` or `2 days`.
fn duration_ms(text: &str) -> Option<u64> {
    let (mut rest, mut total) = (text.trim(), None);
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
            "1700000000",
        ] {
            assert!(matches!(parse_time(text, NOW), Err(HistoryError::NotATime { .. })), "{text}");
        }
    }
}
