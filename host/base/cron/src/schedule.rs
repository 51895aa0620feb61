//! A cron expression in a time zone.
//!
//! The expression matches local times. A [periodic](Cron::is_periodic) one matches whenever the clocks show such a time: twice in a
//! repeated hour, and never in a skipped one. For any other, each local time has exactly one instant. A time that the clocks repeat
//! means its first instant. A time that they skip means the instant at which they jump.

use std::time::{Duration, UNIX_EPOCH};

use jiff::Timestamp;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};

use crate::expression::Cron;

/// A time zone of the IANA database. The default is UTC.
#[derive(Clone, Debug)]
pub struct Zone(TimeZone);

impl Default for Zone {
    fn default() -> Self {
        Self(TimeZone::UTC)
    }
}

impl Zone {
    /// Looks a zone up by its name, in any case.
    ///
    /// # Errors
    /// There is no such zone.
    pub fn parse(name: &str) -> Result<Self, String> {
        let zone = TimeZone::get(name).ok().filter(|zone| !zone.is_unknown());
        zone.map(Self).ok_or_else(|| {
            format!("{name:?} is not a time zone; use a name of the IANA database, such as \"Europe/Berlin\" or \"UTC\"")
        })
    }

    /// The name as the database spells it.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.iana_name().unwrap_or("UTC")
    }

    /// The instant of a local time. Both count seconds from the start of 1970.
    fn instant(&self, local: i64) -> Option<i64> {
        let civil = Offset::UTC.to_datetime(Timestamp::from_second(local).ok()?);
        let with = |offset: Offset| local - i64::from(offset.seconds());
        match self.0.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } => Some(with(offset)),
            AmbiguousOffset::Fold { before, .. } => Some(with(before)),
            AmbiguousOffset::Gap { after, .. } => {
                let before_jump = Timestamp::from_second(with(after)).ok()?;
                Some(self.0.following(before_jump).next()?.timestamp().as_second())
            }
        }
    }
}

/// When something recurs. Schedules are equal if their [texts](Self::text) are.
#[derive(Clone, Debug)]
pub struct Schedule {
    cron: Cron,
    expression: String,
    zone: Zone,
}

impl PartialEq for Schedule {
    fn eq(&self, other: &Self) -> bool {
        self.expression == other.expression && self.zone.name() == other.zone.name()
    }
}

impl Eq for Schedule {}

impl Schedule {
    /// Reads a cron expression of five fields.
    ///
    /// # Errors
    /// What is wrong with it, in words for its author.
    pub fn parse(expression: &str, zone: Zone) -> Result<Self, String> {
        let cron = Cron::parse(expression)?;
        Ok(Self { cron, expression: Vec::from_iter(expression.split_whitespace()).join(" "), zone })
    }

    /// The cron expression, with one space between its fields.
    #[must_use]
    pub fn expression(&self) -> &str {
        &self.expression
    }

    /// The time zone.
    #[must_use]
    pub fn zone(&self) -> &Zone {
        &self.zone
    }

    /// The expression and the zone, such as `0 3 * * * Europe/Berlin`.
    #[must_use]
    pub fn text(&self) -> String {
        format!("{} {}", self.expression, self.zone.name())
    }

    /// The first occurrence after a time. Both are Unix milliseconds. There is none after the year 5000.
    #[must_use]
    pub fn after(&self, time_ms: u64) -> Option<u64> {
        let time = i64::try_from(time_ms / 1000).ok()?;
        let next =
            if self.cron.is_periodic() { self.next_shown(time)? } else { self.next_time_of_day(time)? };
        u64::try_from(next).ok()?.checked_mul(1000)
    }

    /// The first instant after `time` at which the clocks show a matching time.
    fn next_shown(&self, mut time: i64) -> Option<i64> {
        // Each round searches until the zone's offset changes.
        loop {
            let start = Timestamp::from_second(time + 1).ok()?;
            let offset = i64::from(self.zone.0.to_offset(start).seconds());
            let instant = self.next_local(time + offset)? - offset;
            match self.zone.0.following(start).next().map(|change| change.timestamp().as_second()) {
                Some(change) if change <= instant => time = change - 1,
                _ => return Some(instant),
            }
        }
    }

    /// The first instant after `time` that belongs to a matching local time.
    fn next_time_of_day(&self, time: i64) -> Option<i64> {
        let offset = self.zone.0.to_offset(Timestamp::from_second(time).ok()?);
        let mut local = time + i64::from(offset.seconds());
        // This repeats only within a repeated hour, whose local times have had their instants.
        loop {
            local = self.next_local(local)?;
            let instant = self.zone.instant(local)?;
            if instant > time {
                return Some(instant);
            }
        }
    }

    /// The first matching local time after another. Both count seconds from the start of 1970.
    fn next_local(&self, local: i64) -> Option<i64> {
        let next = self.cron.after(UNIX_EPOCH + Duration::from_secs(u64::try_from(local).unwrap_or(0)))?;
        next.duration_since(UNIX_EPOCH).ok()?.as_secs().try_into().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The next occurrences after a time, in UTC and without the year and the seconds.
    fn next(expression: &str, zone: &str, from: &str, count: usize) -> Vec<String> {
        let schedule = Schedule::parse(expression, Zone::parse(zone).unwrap()).unwrap();
        let from = from.parse::<Timestamp>().unwrap().as_millisecond() as u64;
        let times = std::iter::successors(schedule.after(from), |time| schedule.after(*time));
        let text = |time| Timestamp::from_millisecond(time as i64).unwrap().to_string()[5..16].to_owned();
        times.take(count).map(text).collect()
    }

    #[test]
    fn a_skipped_time_runs_once_when_the_clocks_jump() {
        let from = "2026-03-28T00:00:00Z";
        assert_eq!(
            next("30 2 * * *", "Europe/Berlin", from, 3),
            ["03-28T01:30", "03-29T01:00", "03-30T00:30"]
        );
        assert_eq!(
            next("0 2 * * *", "Europe/Berlin", from, 3),
            ["03-28T01:00", "03-29T01:00", "03-30T00:00"]
        );
        assert_eq!(
            next("*/30 * * * *", "Europe/Berlin", "2026-03-29T00:00:00Z", 3),
            ["03-29T00:30", "03-29T01:00", "03-29T01:30"]
        );
    }

    #[test]
    fn a_repeated_time_runs_only_the_first_time() {
        let daily = |from, count| next("30 2 * * *", "Europe/Berlin", from, count);
        assert_eq!(daily("2026-10-24T00:00:00Z", 3), ["10-24T00:30", "10-25T00:30", "10-26T01:30"]);
        // It is 02:10 for the second time.
        assert_eq!(daily("2026-10-25T01:10:00Z", 1), ["10-26T01:30"]);
    }

    #[test]
    fn a_periodic_schedule_keeps_its_period_when_the_clocks_change() {
        let periods = [("0 * * * *", 60), ("@hourly", 60), ("15 * * * *", 60), ("*/10 * * * *", 10)];
        for (expression, minutes) in periods {
            for zone in ["Europe/Lisbon", "America/New_York", "America/Santiago"] {
                let schedule = Schedule::parse(expression, Zone::parse(zone).unwrap()).unwrap();
                // These zones change their clocks on those nights.
                for day in ["03-07", "03-28", "04-04", "09-05", "10-24", "10-31"] {
                    let from: Timestamp = format!("2026-{day}T22:00:00Z").parse().unwrap();
                    let mut time = schedule.after(from.as_millisecond() as u64).unwrap();
                    for _ in 0..12 * 60 / minutes {
                        let next = schedule.after(time).unwrap();
                        assert_eq!(next - time, minutes * 60_000, "{expression} in {zone} on {day}");
                        time = next;
                    }
                }
            }
        }
    }

    #[test]
    fn a_wildcard_in_the_minute_alone_runs_in_both_repeated_hours() {
        assert_eq!(
            next("*/30 2 * * *", "Europe/Berlin", "2026-10-24T12:00:00Z", 5),
            ["10-25T00:00", "10-25T00:30", "10-25T01:00", "10-25T01:30", "10-26T01:00"]
        );
    }

    #[test]
    fn zones_west_of_greenwich_and_times_out_of_range_work() {
        assert_eq!(next("0 9 * * MON", "america/new_york", "2026-07-01T00:00:00Z", 1), ["07-06T13:00"]);
        let schedule = Schedule::parse(" 0  9 * * * ", Zone::parse("america/new_york").unwrap()).unwrap();
        assert_eq!(schedule.text(), "0 9 * * * America/New_York");
        assert_eq!((schedule.after(0), schedule.after(u64::MAX)), (Some(14 * 3_600_000), None));
    }

    #[test]
    fn unknown_zones_are_refused() {
        for bad in ["", "Berlin", "+02:00", "Etc/Unknown", "../etc/passwd"] {
            assert!(Zone::parse(bad).unwrap_err().contains("is not a time zone"), "{bad}");
        }
    }
}
