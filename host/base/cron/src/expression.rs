//! Cron expressions of five fields, in UTC.

use chrono::DateTime;
use croner::parser::{CronParser, Seconds, Year};
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// The search for a time ends with the year 5000. From this second on, in 4950, it meets each day on each weekday, and is
/// short when there is none.
const FIFTY_YEARS_LEFT: Duration = Duration::from_secs(94_040_000_000);

/// An expression whose time comes.
#[derive(Clone, Debug)]
pub struct Cron {
    times: Arc<croner::Cron>,
    is_periodic: bool,
}

impl Cron {
    /// Reads an expression.
    ///
    /// # Errors
    /// What is wrong with it, in words for its author.
    pub fn parse(text: &str) -> Result<Self, String> {
        // Quartz, Kubernetes and AWS write "every ten minutes" as `0/10`.
        let parser = CronParser::builder()
            .seconds(Seconds::Disallowed)
            .year(Year::Disallowed)
            .sloppy_ranges(true)
            .build();
        let times = parser.parse(text).map(Arc::new).map_err(|error| {
            format!(
                "{text:?} is not a cron expression of five fields (minute, hour, day, month, weekday): {error}"
            )
        })?;
        let has_wildcard = |field: &str| field.starts_with('*') || field.eq_ignore_ascii_case("@hourly");
        let cron = Self { times, is_periodic: text.split_whitespace().take(2).any(has_wildcard) };
        match cron.after(UNIX_EPOCH + FIFTY_YEARS_LEFT) {
            Some(_) => Ok(cron),
            None => {
                Err(format!("the cron expression {text:?} never matches; check that its month has that day"))
            }
        }
    }

    /// Whether its minute or its hour starts with `*`. Such an expression means a period rather than a time of day, so it follows
    /// a clock that changes. Debian's cron has the same rule.
    #[must_use]
    pub fn is_periodic(&self) -> bool {
        self.is_periodic
    }

    /// Its first time after this one.
    pub fn after(&self, time: SystemTime) -> Option<SystemTime> {
        let seconds = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let time = DateTime::from_timestamp(seconds.try_into().ok()?, 0)?;
        let next = self.times.find_next_occurrence(&time, false).ok()?;
        UNIX_EPOCH.checked_add(Duration::from_secs(next.timestamp().try_into().ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_in_utc_and_strictly_later() {
        const DAY: u64 = 86_400;
        // 1970 began on a Thursday.
        for (text, seconds) in
            [("* * * * *", 60), ("30 2 * * MON", 4 * DAY + 9_000), ("0 0 29 2 *", 789 * DAY)]
        {
            let next = Cron::parse(text).unwrap().after(UNIX_EPOCH);
            assert_eq!(next, Some(UNIX_EPOCH + Duration::from_secs(seconds)), "{text}");
        }
    }

    #[test]
    fn a_step_may_follow_its_start_and_either_day_field_may_match() {
        let first = |text, unit| {
            let cron = Cron::parse(text).unwrap();
            let times = std::iter::successors(cron.after(UNIX_EPOCH), |time| cron.after(*time));
            Vec::from_iter(
                times.take(6).map(|time| time.duration_since(UNIX_EPOCH).unwrap().as_secs() / unit),
            )
        };
        assert_eq!(first("5/20 * * * *", 60), [5, 25, 45, 65, 85, 105]);
        // Odd days of January 1970, and Monday the 12th.
        assert_eq!(first("0 0 */2 * 1", 86_400), [2, 4, 6, 8, 10, 11]);
    }

    #[test]
    fn what_is_none_or_never_comes_is_refused() {
        for bad in ["", "* * * *", "* * * * * *", "60 * * * *", "*/0 * * * *", "5/0 * * * *", "ä * * é ß"]
        {
            assert!(Cron::parse(bad).unwrap_err().contains("five fields"), "{bad}");
        }
        assert!(Cron::parse("0 0 30 2 *").unwrap_err().contains("never matches"));
    }
}
