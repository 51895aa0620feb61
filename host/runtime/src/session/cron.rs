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
pub struct Cron(Arc<croner::Cron>);

impl Cron {
    /// Reads an expression; the error is for its author.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let parser = CronParser::builder().seconds(Seconds::Disallowed).year(Year::Disallowed).build();
        let cron = parser.parse(text).map(Arc::new).map(Self).map_err(|error| {
            format!(
                "{text:?} is no cron expression of five fields (minute, hour, day, month, weekday): {error}"
            )
        })?;
        match cron.after(UNIX_EPOCH + FIFTY_YEARS_LEFT) {
            Some(_) => Ok(cron),
            None => Err(format!("the time of {text:?} never comes: see that its month has such a day")),
        }
    }

    /// Its first time after this one.
    pub(crate) fn after(&self, time: SystemTime) -> Option<SystemTime> {
        let seconds = time.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let time = DateTime::from_timestamp(seconds.try_into().ok()?, 0)?;
        let next = self.0.find_next_occurrence(&time, false).ok()?;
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
    fn what_is_none_or_never_comes_is_refused() {
        for bad in ["", "* * * *", "* * * * * *", "60 * * * *", "*/0 * * * *", "ä * * é ß"] {
            assert!(Cron::parse(bad).unwrap_err().contains("five fields"), "{bad}");
        }
        assert!(Cron::parse("0 0 30 2 *").unwrap_err().contains("never comes"));
    }
}
