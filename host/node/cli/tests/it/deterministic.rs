//! `numax run --deterministic` with event handlers.

use super::guests::built::built;
use super::program::{Ended, run};
use serde_json::{Value, json};
use std::fs;
use std::path::Path;
use tempfile::TempDir;

const POLICY: &str = "[capabilities]
network.serve = true
counters = ['*']
maps = ['*']
time = true
env = ['*']
messaging = { publish = ['>'], subscribe = ['>'] }
";

fn folder() -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    for guest in ["command.wasm", "examples/events.wasm", "examples/reactor.wasm", "examples/web.wasm"] {
        let copy = folder.path().join(Path::new(guest).file_name().unwrap());
        fs::copy(built().join(guest), &copy).unwrap();
        fs::write(copy.with_extension("policy.toml"), POLICY).unwrap();
    }
    folder
}

/// Runs a command line, in which `~` stands for a space within an argument.
fn deterministic(folder: &TempDir, line: &str) -> Ended {
    let args = Vec::from_iter(line.split(' ').map(|word| word.replace('~', " ")));
    let args = args.iter().map(String::as_str);
    run(folder.path(), &Vec::from_iter(["run", "--deterministic"].into_iter().chain(args)))
}

/// Asserts that the reactor's printed map `log` holds exactly these notes.
fn assert_notes(out: &str, notes: &[&str]) {
    let fields = notes.iter().enumerate().map(|(number, note)| format!("{number:06}={note}"));
    assert_eq!(out.lines().last().unwrap(), format!("log = {{{}}}", Vec::from_iter(fields).join(", ")));
}

#[test]
fn timers_changes_and_requests_come_in_the_order_of_the_virtual_clock_and_repeat() {
    let folder = folder();
    let requests = "{\"at_ms\": 90000, \"path\": \"/visit\"}\n{\"at_ms\": 90000, \"path\": \"/visit\"}\n";
    fs::write(folder.path().join("requests"), requests).unwrap();
    let log = |data: &str, more: &str| {
        let line = format!(
            "command.wasm web.wasm reactor.wasm --env ARGUMENTS=return --env EVERY=60000 --env WATCH=* --input requests \
             --settle-for 90s --print-lww-map log --data {data} {more}"
        );
        let notes = [
            "1 init",
            "2 counters a local",
            "3 tick beat true true",
            "4 counters visits local",
            "5 counters visits local",
            "6 tick beat true true",
            "7 tick beat true true",
            "8 shutdown",
        ];
        assert_notes(&deterministic(&folder, &line).expect(0, &[]).out, &notes);
        fs::read(folder.path().join(data).join("log/0000000000000000.seg")).unwrap()
    };
    let default = log("default", "--durability interval");
    assert!(default == log("zero", "--seed 0 --durability fsync"), "the default seed is 0");
    assert!(default != log("one", "--seed 1"));
}

#[test]
fn cron_timers_follow_the_virtual_wall_clock() {
    let folder = folder();
    let line = "events.wasm --env CRON=0~*~*~*~* --print-gcounter every --print-gcounter one~0";
    let day = deterministic(&folder, &format!("{line} --data day --settle-for 24h")).expect(0, &[]);
    assert_eq!(day.out, "every = 24\none 0 = 24\n");
    deterministic(&folder, &format!("{line} --data none")).expect(0, &["add --settle-for"]);
}

#[test]
fn a_module_that_traps_is_restarted_and_one_that_cannot_start_ends_the_run() {
    let folder = folder();
    let line = "reactor.wasm command.wasm --env WATCH=w:* --env ARGUMENTS=increment~w:trap --settle-for 1s --print-lww-map log";
    // `expect` would take the guest's panic message for the host's.
    let ended = deterministic(&folder, line);
    assert!(ended.code == Some(0) && ended.err.contains("a change is dropped"), "{}", ended.err);
    assert_notes(&ended.out, &["1 init", "1 init", "1 init", "1 init", "2 shutdown"]);
    deterministic(&folder, "reactor.wasm --env FAIL_INIT=refused --data other")
        .expect(4, &["reactor", "refused"]);
}

#[test]
fn values_expire_by_the_virtual_clock_and_the_log_repeats() {
    let folder = folder();
    fs::copy(built().join("examples/families.wasm"), folder.path().join("families.wasm")).unwrap();
    let policy =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../guest/runtime/tests/families/rust/policy.toml");
    fs::copy(policy, folder.path().join("families.policy.toml")).unwrap();
    let request = |at_ms: u64, call: &str, args: Value| {
        let body = json!([{ "call": format!("expiring.{call}"), "args": args }]).to_string();
        json!({ "at_ms": at_ms, "method": "POST", "path": "/", "body": body }).to_string()
    };
    let requests = [
        request(0, "set", json!(["k", "v", 3_600_000])),
        request(3_599_000, "get", json!(["k"])),
        request(3_601_000, "get", json!(["k"])),
    ];
    fs::write(folder.path().join("requests"), requests.join("\n")).unwrap();
    let log = |data: &str| {
        let out = deterministic(&folder, &format!("families.wasm --input requests --data {data}"))
            .expect(0, &[])
            .out;
        let gives = |line: &str| {
            let response: Value = serde_json::from_str(line).unwrap();
            serde_json::from_str::<Value>(response["body"].as_str().unwrap()).unwrap()[0].take()
        };
        let answers = [Value::Null, json!("v"), Value::Null].map(|value| json!({ "gives": value }));
        assert_eq!(Vec::from_iter(out.lines().map(gives)), answers);
        fs::read(folder.path().join(data).join("log/0000000000000000.seg")).unwrap()
    };
    assert!(log("first") == log("second"));
}
