//! Text that operators write: env files, times, cron schedules and imports.

// This file needs nothing else of the supervisor, so the fuzzer does not have to build that crate.
#[path = "../../host/node/supervisor/src/variables/env_file.rs"]
mod env_file;

use bytes::Bytes;
use numax_crdt::names;
use numax_cron::{Schedule, Zone};
use numax_history::{Time, parse_time};
use numax_store_tools::import::Import;
use numax_text::escape::{escape, unescape};

/// An error names a line of the file. Names and values are taken literally, and single quotes make a value unambiguous.
pub(crate) fn env(input: Bytes) -> bool {
    let Ok(text) = numax_text::decode(&input).strict() else { return false };
    let parsed = env_file::parse(&text);
    let Ok(entries) = parsed.inspect_err(|line| assert!((1..=text.lines().count()).contains(line))) else {
        return false;
    };
    for (name, entry) in entries {
        assert!(!name.is_empty() && text.contains(&name) && text.contains(&entry.value));
        if !entry.value.contains('\'') {
            let quoted = &env_file::parse(&format!("A='{}'", entry.value)).unwrap()["A"];
            assert_eq!((&quoted.value, quoted.ambiguity), (&entry.value, None));
        }
    }
    true
}

pub(crate) fn env_seeds() -> Vec<Bytes> {
    let file = "\u{feff}# note\r\nA=1\n\nexport B = ' x ' # why\nshop.C=\"a=\"ä\"#\nD=a #b\nE=";
    vec![file.into(), file.encode_utf16().flat_map(u16::to_le_bytes).collect()]
}

/// A time that numax prints is read as the same time.
pub(crate) fn time(input: Bytes) -> bool {
    const NOW_MS: u64 = 1_772_375_400_000;
    const YEAR_10000_MS: u64 = 253_402_300_800_000;
    let Ok(Time { ms, .. }) = parse_time(&String::from_utf8_lossy(&input), NOW_MS) else { return false };
    if ms < YEAR_10000_MS {
        assert_eq!(parse_time(&names::time(ms), 0), Ok(Time { ms, note: None }));
    }
    true
}

pub(crate) fn time_seeds() -> Vec<Bytes> {
    let times = [
        "2026-03-01T14:30:00.250+01:00",
        "Sun Mar  1 02:30:00 PM UTC 2026",
        "Sun, 01 Mar 2026 14:30:00 -0500",
        "20260301T143000Z-0a1b2c3d",
        "2026-03-01 14:30",
        "@1772375400.5",
        "1 day 1h30m ago",
    ];
    times.map(Bytes::from).into()
}

/// The input is a time in Unix milliseconds, a zone and an expression. The next occurrence is later than that time, and
/// a node that asks just before it gets the same one.
pub(crate) fn cron(input: Bytes) -> bool {
    let text = String::from_utf8_lossy(&input);
    let [time, zone, expression] = Vec::from_iter(text.splitn(3, ' '))[..] else { return false };
    let (Ok(time_ms), Ok(zone)) = (time.parse::<u64>(), Zone::parse(zone)) else { return false };
    let Ok(schedule) = Schedule::parse(expression, zone.clone()) else { return false };
    assert_eq!(Schedule::parse(schedule.expression(), zone).as_ref(), Ok(&schedule));
    let Some(next_ms) = schedule.after(time_ms) else { return false };
    assert!(next_ms > time_ms);
    assert_eq!(schedule.after(next_ms - 1), Some(next_ms));
    true
}

/// The first two are just before the clocks change.
pub(crate) fn cron_seeds() -> Vec<Bytes> {
    let schedules = [
        "1774744200000 Europe/Berlin 30 2 * * *",
        "1793511600000 America/New_York 0/10 1-3 * * SUN",
        "0 UTC 0 12 1,15,L JAN-JUN *",
    ];
    schedules.map(Bytes::from).into()
}

/// Splits an import into writes, and runs none of them. The escapes that keys and values use lose no byte.
pub(crate) fn import(input: Bytes) -> bool {
    assert_eq!(unescape(&escape(&input)).unwrap(), input);
    if let Ok(bytes) = unescape(&String::from_utf8_lossy(&input)) {
        assert_eq!(unescape(&escape(&bytes)), Ok(bytes));
    }
    Import::parse(&input, Default::default()).is_ok_and(|import| import.replicates())
}

pub(crate) fn import_seeds() -> Vec<Bytes> {
    let lines = r#"{"family":"counters","key":"shop:visits","value":1042}

{"family":"maps","key":"shop:\\xff","value":{"tea":"3.50"}}
{“family”:"registers"}
"#;
    vec![lines.into()]
}
