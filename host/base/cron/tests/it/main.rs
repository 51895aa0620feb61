//! The schedules of `wit/schedules.json`.

use jiff::Timestamp;
use numax_cron::{Schedule, Zone};
use serde_json::Value;

#[test]
fn schedules_have_the_occurrences_of_the_table() {
    let table: Value = serde_json::from_str(include_str!("../../../../../wit/schedules.json")).unwrap();
    let parse =
        |text: &Value, zone| Schedule::parse(text.as_str().unwrap(), Zone::parse(zone).unwrap()).unwrap();
    let time = |text: &Value| text.as_str().unwrap().parse::<Timestamp>().unwrap().as_millisecond() as u64;
    for case in table["cases"].as_array().unwrap() {
        let schedule = parse(&case["schedule"], case["timezone"].as_str().unwrap());
        let wanted = Vec::from_iter(case["next"].as_array().unwrap().iter().map(time));
        let found = std::iter::successors(schedule.after(time(&case["from"])), |time| schedule.after(*time));
        assert_eq!(Vec::from_iter(found.take(wanted.len())), wanted, "{case}");
    }
    for text in ["0 0 L * *", "0 0 15W * *", "0 0 * * MON#2", "0 0 1 * +MON"] {
        assert!(parse(&Value::from(text), "UTC").after(0).is_some(), "{text}");
    }
}
