//! The occurrences of a schedule, by the rules of `host/base/cron`. Times are seconds, and a local time is held as if it were UTC.

use std::collections::BTreeSet;
use tz::{TimeZone, UtcDateTime};

const MINUTE: i64 = 60;
const DAY: i64 = 86_400;

/// The 29th of February can be eight years away.
const SEARCHED_DAYS: i64 = 9 * 366;

const NICKNAMES: [(&str, &str); 6] = [
    ("@YEARLY", "0 0 1 1 *"),
    ("@ANNUALLY", "0 0 1 1 *"),
    ("@MONTHLY", "0 0 1 * *"),
    ("@WEEKLY", "0 0 * * 0"),
    ("@DAILY", "0 0 * * *"),
    ("@HOURLY", "0 * * * *"),
];

/// The values of a field from `least` to `most`, which have these `names`. `None` if it cannot be read.
fn values(text: &str, least: u8, most: u8, names: &str) -> Option<BTreeSet<u8>> {
    let value = |text: &str| {
        let named = names.split_whitespace().zip(least..).find(|(name, _)| *name == text);
        named.map(|(_, value)| value).or_else(|| text.parse().ok().filter(|_| !text.starts_with('+')))
    };
    let mut values = BTreeSet::new();
    for item in text.split(',') {
        let (range, step) = item.split_once('/').map_or((item, None), |(range, step)| (range, Some(step)));
        let (from, to) = match range.split_once('-') {
            Some((first, last)) => (value(first)?, value(last).map(|to| if last == "SUN" { 7 } else { to })?),
            None if range == "*" => (least, most),
            None => (value(range)?, if step.is_some() { most } else { value(range)? }),
        };
        let step = step.map_or(Some(1), |step| step.parse().ok()).filter(|step| *step > 0)?;
        (least <= from && from <= to && to <= most).then_some(())?;
        values.extend((from..=to).step_by(step));
    }
    Some(values)
}

/// The local times of a schedule after `start`. `None` if it cannot be read.
fn local_times(schedule: &str, start: i64) -> Option<impl Iterator<Item = i64> + use<>> {
    let text = schedule.trim().to_uppercase();
    let text = NICKNAMES.iter().find(|(name, _)| *name == text).map_or(&*text, |(_, fields)| fields);
    let [minutes, hours, days, months, weekdays] = Vec::from_iter(text.split_whitespace()).try_into().ok()?;
    let needs_both = days == "*" || weekdays == "*";
    let minutes = values(minutes, 0, 59, "")?;
    let hours = values(hours, 0, 23, "")?;
    let days = values(days, 1, 31, "")?;
    let months = values(months, 1, 12, "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC")?;
    let weekdays = values(weekdays, 0, 7, "SUN MON TUE WED THU FRI SAT")?;
    let matches = move |date: UtcDateTime| {
        let is_day = days.contains(&date.month_day());
        let is_weekday = weekdays.iter().any(|weekday| weekday % 7 == date.week_day());
        months.contains(&date.month()) && if needs_both { is_day && is_weekday } else { is_day || is_weekday }
    };
    let in_day = Vec::from_iter(hours.iter().flat_map(|&hour| {
        minutes.iter().map(move |&minute| (60 * i64::from(hour) + i64::from(minute)) * MINUTE)
    }));
    let midnights = (0..SEARCHED_DAYS).map(move |days| (start.div_euclid(DAY) + days) * DAY);
    let midnights = midnights.filter(move |day| UtcDateTime::from_timespec(*day, 0).is_ok_and(&matches));
    let times = midnights.flat_map(move |day| in_day.clone().into_iter().map(move |time| day + time));
    Some(times.filter(move |time| *time > start))
}

/// The first occurrence after a time. A skipped local time runs when the clocks jump, and a repeated one only the first time.
pub(crate) fn next_occurrence(schedule: &str, timezone: &str, after: i64) -> Result<i64, String> {
    let no_data = || format!("this system has no data for the time zone {timezone:?}");
    let zone = match timezone {
        "UTC" => TimeZone::utc(),
        // The colon asks for a file of the system's zone database.
        _ => TimeZone::from_posix_tz(&format!(":{timezone}")).map_err(|_| no_data())?,
    };
    let offset =
        |time| zone.find_local_time_type(time).map(|it| i64::from(it.ut_offset())).map_err(|_| no_data());
    let times = local_times(schedule, after + offset(after)?);
    for wanted in times.ok_or("it reads five fields of numbers, names, *, lists, ranges and steps")? {
        let mut time = wanted - offset(wanted - DAY)?.max(offset(wanted + DAY)?);
        while time + offset(time)? < wanted {
            time += MINUTE;
        }
        if time > after {
            return Ok(time);
        }
    }
    Err("it never matches".into())
}
