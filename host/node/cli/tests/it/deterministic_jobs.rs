//! `numax run --deterministic` with jobs.

use super::guests::built::built;
use super::program::{Ended, run};
use serde_json::{Value, json};
use std::fs;
use tempfile::TempDir;

const HOUR_MS: u64 = 3_600_000;

/// A folder with `app.wasm`, which is this guest, and its policy with these queues.
fn folder(guest: &str, queues: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    fs::copy(built().join(format!("examples/{guest}.wasm")), folder.path().join("app.wasm")).unwrap();
    let policy = format!("[capabilities]\nnetwork.serve = true\ncounters = ['*']\ntime = true\n{queues}");
    fs::write(folder.path().join("app.policy.toml"), policy).unwrap();
    folder
}

/// Runs the module with requests, each a time and the guest's steps. `expect` would take a guest's panic for the host's.
fn play(folder: &TempDir, requests: &[(u64, &str)], flags: &str) -> Ended {
    let lines =
        requests.iter().map(|(at_ms, steps)| json!({ "at_ms": at_ms, "path": format!("/200?{steps}") }));
    fs::write(folder.path().join("requests"), String::from_iter(lines.map(|line| format!("{line}\n"))))
        .unwrap();
    let line = format!("run --deterministic app.wasm --input requests {flags}");
    let ended = run(folder.path(), &Vec::from_iter(line.split_whitespace()));
    assert_eq!(ended.code, Some(0), "{}", ended.err);
    ended
}

fn bodies(ended: &Ended) -> Vec<String> {
    let responses = ended.out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    responses.map(|response| response["body"].as_str().unwrap().to_owned()).collect()
}

#[test]
fn a_reminder_runs_tomorrow_and_the_log_repeats() {
    let folder = folder("jobs", "[queues.mail]");
    let requests = [
        (0, "enqueue=mail,,0,incr=now;enqueue=mail,k,3600000,incr=moved"),
        (0, "count=now;cancel-key=mail,k;enqueue=mail,k,86400000,incr=reminded"),
        (24 * HOUR_MS - 1, "count=reminded;count=moved"),
        (24 * HOUR_MS, "count=reminded;enqueue=mail,k,0,incr=again"),
        // The finished key is remembered for a day.
        (48 * HOUR_MS, "enqueue=mail,k,0,incr=again"),
        (48 * HOUR_MS, "count=again"),
    ];
    let log = |data: &str, flags: &str| {
        let bodies = bodies(&play(&folder, &requests, &format!("--data {data} {flags}")));
        assert!(bodies[1].starts_with("1|true|"), "{bodies:?}");
        assert_eq!([&bodies[2], &bodies[3], &bodies[5]], ["0|0", "1|none", "1"]);
        (bodies, fs::read(folder.path().join(data).join("log/0000000000000000.seg")).unwrap())
    };
    let first = log("first", "--durability interval");
    assert!(first == log("second", "--durability fsync"));
    assert_ne!(first.0, log("third", "--seed 1").0, "another seed gives other ids");
}

#[test]
fn a_job_is_retried_for_hours_and_fails_after_its_last_attempt() {
    let folder = folder("jobs", "[queues.mail]\n[queues.hasty]\nattempts = 2\ntimeout = '20ms'");
    let jobs = "enqueue=mail,k,0,incr=tried+commit+incr=no+trap;enqueue=hasty,,0,incr=hung+hang;\
                enqueue=hasty,,0,incr=spun+commit+until=never";
    let requests = [
        (0, jobs),
        (HOUR_MS, "count=tried;count=hung;count=spun"),
        (100 * HOUR_MS, "count=tried;count=no;cancel-key=mail,k"),
    ];
    let ended = play(&folder, &requests, "");
    // Ten pauses take at most 34 minutes, and eleven at least 55. The failed job is still stored at the end.
    let bodies = bodies(&ended);
    assert!(["11|2|2", "12|2|2"].contains(&&*bodies[1]) && bodies[2] == "15|0|true", "{bodies:?}");
    assert_eq!(ended.err.matches("after 20ms, the `timeout` of its queue").count(), 4, "{}", ended.err);
    assert_eq!(ended.err.matches("will not run again").count(), 3, "{}", ended.err);
}

#[test]
fn jobs_that_wait_at_the_end_are_reported_and_stay_for_the_next_run() {
    let folder = folder("jobs", "[queues.mail]");
    let ended = play(&folder, &[(0, "enqueue=mail,,60000,incr=sent")], "");
    assert!(ended.err.contains("add --settle-for") && ended.err.contains("jobs=1"), "{}", ended.err);
    assert_eq!(bodies(&play(&folder, &[(60_000, "count=sent")], "")), ["1"]);
}

#[test]
fn a_module_with_only_a_schedule_gets_each_occurrence() {
    let folder = folder(
        "worker",
        "[queues.report]\nschedule = '0 * * * *'\ntimezone = 'Asia/Kathmandu'\nattempts = 1",
    );
    let ended = run(folder.path(), &["run", "--deterministic", "app.wasm", "--settle-for", "24h"]);
    assert_eq!(ended.code, Some(0), "{}", ended.err);
    // The guest reads the occurrence's time as a step that it does not know, and says so when it traps.
    let failures = ended.err.lines().filter(|line| line.contains("will not run again"));
    let times = Vec::from_iter(failures.map(|line| {
        let digits = line.split_once("there is no step ").unwrap().1.chars().take_while(char::is_ascii_digit);
        String::from_iter(digits).parse::<u64>().unwrap()
    }));
    assert_eq!(times, Vec::from_iter((0..24).map(|hour| times[0] + hour * HOUR_MS)));
    assert_eq!(times[0] % HOUR_MS, 15 * 60_000);
}
