//! `[queues.NAME]`: the job queues of a module. Declaring a queue grants its use.

use std::fmt;
use std::ops::RangeInclusive;
use std::time::Duration;

use numax_cron::{Schedule, Zone};

use crate::text::quote;
use crate::toml_reader::{Section, Value};

/// Queues of one module.
pub const MAX_QUEUES: usize = 64;

/// Bytes of a queue's name, which is part of the key of each of its jobs.
pub(crate) const MAX_NAME: usize = 64;

/// The highest `attempts`. With pauses of 6 h that is more than half a year of retries.
pub(crate) const MAX_ATTEMPTS: u64 = 1000;

/// The highest `concurrency`. Each running attempt has an instance of its own.
pub(crate) const MAX_CONCURRENCY: u64 = 1000;

/// Bytes of a schedule or of the name of a zone. Listing every minute, hour and day takes less.
const MAX_TEXT: usize = 512;

const MINUTE: u64 = 60;
const DAY: u64 = 24 * 60 * MINUTE;

const KEYS: &[&str] =
    &["attempts", "concurrency", "timeout", "remember", "keep_failed", "schedule", "timezone"];

/// One queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Queue {
    /// ASCII letters, digits, `_` and `-`. It starts with a letter.
    pub name: String,
    /// How often a job is tried before it fails; at least 1.
    pub attempts: u32,
    /// Attempts that run at once on each node; at least 1.
    pub concurrency: u32,
    /// The time limit of one attempt.
    pub timeout: Duration,
    /// How long the key of a finished job refuses a new job. It can be zero.
    pub remember: Duration,
    /// How long a failed job stays stored. It can be zero.
    pub keep_failed: Duration,
    /// When the nodes enqueue a job by themselves.
    pub schedule: Option<Schedule>,
}

impl Queue {
    /// A queue with the default settings.
    #[must_use]
    pub fn new(name: &str) -> Self {
        Self {
            name: name.to_owned(),
            attempts: 15,
            concurrency: 4,
            timeout: Duration::from_secs(2 * MINUTE),
            remember: Duration::from_secs(DAY),
            keep_failed: Duration::from_secs(14 * DAY),
            schedule: None,
        }
    }
}

/// All its settings, as an inline table.
impl fmt::Display for Queue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{{ attempts = {}, concurrency = {}", self.attempts, self.concurrency)?;
        let times =
            [("timeout", self.timeout), ("remember", self.remember), ("keep_failed", self.keep_failed)];
        for (key, time) in times {
            write!(f, ", {key} = \"{}\"", written(time))?;
        }
        if let Some(schedule) = &self.schedule {
            write!(
                f,
                ", schedule = {}, timezone = {}",
                quote(schedule.expression()),
                quote(schedule.zone().name())
            )?;
        }
        f.write_str(" }")
    }
}

/// A duration in the largest unit that divides it.
fn written(time: Duration) -> String {
    let millis = time.as_millis();
    let units = [("d", 86_400_000), ("h", 3_600_000), ("m", 60_000), ("s", 1000)];
    let fitting = units.into_iter().find(|(_, size)| millis >= *size && millis.is_multiple_of(*size));
    let (unit, size) = fitting.unwrap_or(("ms", 1));
    format!("{}{unit}", millis / size)
}

/// Whether a policy can declare a queue of this name.
pub(crate) fn is_name(name: &str) -> bool {
    name.len() <= MAX_NAME
        && name.starts_with(|c: char| c.is_ascii_alphabetic())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || matches!(c, '_' | '-'))
}

/// Reads all queues, sorted by name.
pub(crate) fn read(value: &Value<'_>) -> Vec<Queue> {
    let entries = value.entries_up_to(MAX_QUEUES);
    let mut queues = Vec::from_iter(entries.iter().filter_map(|(name, value)| queue(name, value)));
    queues.sort_by(|a, b| a.name.cmp(&b.name));
    queues
}

fn queue(name: &str, value: &Value<'_>) -> Option<Queue> {
    if !is_name(name) {
        let help = format!("use up to {MAX_NAME} ASCII letters, digits, _ and -, and start with a letter");
        value.report(format!("{} is not a valid queue name", quote(name)), Some(&help));
        return None;
    }
    let section = value.section(KEYS)?;
    let number = |key, most| u32::try_from(section.get(key)?.integer(1..=most)?).ok();
    let time = |key, range| duration(&section.get(key)?, range);
    let retention = || Duration::ZERO..=Duration::from_secs(3650 * DAY);
    let usual = Queue::new(name);
    Some(Queue {
        attempts: number("attempts", MAX_ATTEMPTS).unwrap_or(usual.attempts),
        concurrency: number("concurrency", MAX_CONCURRENCY).unwrap_or(usual.concurrency),
        timeout: time("timeout", Duration::from_millis(1)..=Duration::from_secs(DAY))
            .unwrap_or(usual.timeout),
        remember: time("remember", retention()).unwrap_or(usual.remember),
        keep_failed: time("keep_failed", retention()).unwrap_or(usual.keep_failed),
        schedule: schedule(&section),
        name: usual.name,
    })
}

fn duration(value: &Value<'_>, range: RangeInclusive<Duration>) -> Option<Duration> {
    let time = value.duration()?;
    if !range.contains(&time) {
        let least = written(*range.start());
        let most = written(*range.end());
        value.report(format!("`{}` must be from {least} to {most}", value.name()), None);
    }
    Some(time)
}

fn schedule(section: &Section<'_>) -> Option<Schedule> {
    let zone = section.get("timezone");
    let Some(expression) = section.get("schedule") else {
        let zone = zone?;
        let help = "add a line such as `schedule = \"0 3 * * *\"`, or remove the zone";
        zone.report(format!("`{}` has no effect without a schedule", zone.name()), Some(help));
        return None;
    };
    let zone = zone.and_then(|zone| parsed(&zone, Zone::parse)).unwrap_or_default();
    parsed(&expression, |text| Schedule::parse(text, zone))
}

fn parsed<T>(value: &Value<'_>, parse: impl FnOnce(&str) -> Result<T, String>) -> Option<T> {
    let text = value.string()?;
    if text.len() > MAX_TEXT {
        value.report(format!("`{}` has more than {MAX_TEXT} bytes", value.name()), None);
        return None;
    }
    parse(&text).inspect_err(|why| value.report(format!("`{}` is not valid", value.name()), Some(why))).ok()
}

#[cfg(test)]
mod tests {
    use crate::{Capability, Diff, Policy, denial};

    fn policy(text: &str) -> Policy {
        Policy::parse(text, "policy.toml").unwrap()
    }

    #[test]
    fn an_empty_section_has_the_defaults_and_grants_only_its_queue() {
        let policy = policy("[queues.send-mail]");
        let settings =
            r#"{ attempts = 15, concurrency = 4, timeout = "2m", remember = "1d", keep_failed = "14d" }"#;
        assert_eq!(policy.queue("send-mail").unwrap().to_string(), settings);
        assert!(policy.allows(Capability::Queue, "send-mail") && !policy.allows(Capability::Queue, "send"));
        assert!(policy.reaches_data() && policy.writes_replicated());
    }

    #[test]
    fn the_line_of_a_denial_declares_the_queue() {
        let line = |name: &str| denial::exact_line(Capability::Queue, name.into());
        assert!(policy(&line("mail").unwrap()).allows(Capability::Queue, "mail"));
        assert_eq!([line(""), line("a/b"), line("a]\n[b")], [None, None, None]);
    }

    #[test]
    fn a_schedule_is_in_utc_unless_it_has_a_zone() {
        let policy = policy(
            "queues.b = { schedule = '0 3 * * *', timezone = 'Asia/Tokyo' }\nqueues.a.schedule = '@daily'",
        );
        let zones = policy.queues().iter().map(|queue| queue.schedule.as_ref().unwrap().zone().name());
        assert_eq!(Vec::from_iter(zones), ["UTC", "Asia/Tokyo"]);
    }

    #[test]
    fn wrong_settings_are_named() {
        let many = String::from_iter((0..65).map(|number| format!("[queues.q{number}]\n")));
        for (text, message) in [
            ("[queues.'a/b']", "is not a valid queue name"),
            ("queues.a.attempts = 0", "`queues.a.attempts` must be a whole number from 1 to 1000"),
            ("queues.a.concurrency = 0", "`queues.a.concurrency` must be a whole number from 1"),
            ("queues.a.timeout = '0s'", "`queues.a.timeout` must be from 1ms to 1d"),
            ("queues.a.remember = '3651d'", "must be from 0ms to 3650d"),
            ("queues.a.timezone = 'UTC'", "has no effect without a schedule"),
            ("queues.a.schedule = '0 3 * *'", "is not a cron expression of five fields"),
            ("queues.a.schedule = '0 0 30 2 *'", "never matches"),
            ("queues.a = { schedule = '0 3 * * *', timezone = 'Berlin' }", "\"Berlin\" is not a time zone"),
            ("queues.a.retries = 3", "unknown key `queues.a.retries`"),
            ("queues = ['a']", "`queues` must be a table"),
            (&many, "more than 64 entries"),
        ] {
            let error = Policy::parse(text, "policy.toml").unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
    }

    #[test]
    fn a_new_queue_is_a_grant_and_a_new_setting_is_a_change() {
        let added = Diff::between(&policy(""), &policy("[queues.a]"));
        assert_eq!((added.won, added.lost.len()), (vec!["[queues.a]".to_owned()], 0));
        let changed = Diff::between(&policy("[queues.a]"), &policy("queues.a.attempts = 3"));
        assert!(changed.won.is_empty() && changed.changed[0].contains("-> { attempts = 3,"), "{changed:?}");
        let moved =
            Diff::between(&policy("queues.a.schedule = '@daily'"), &policy("\nqueues.a.schedule = '@daily'"));
        assert_eq!(moved, Diff::default());
    }
}
