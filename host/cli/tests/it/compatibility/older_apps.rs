//! Components of commit 57b55d5 get the results that its program gave them. See `tests/fixtures/prerelease-apps/README.md`.

use std::fs;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::time::{Duration, Instant};

use serde_json::Value;

use super::{fixture, unpack};
use crate::files::{command, ok, start};
use crate::new::{numax, there};
use crate::program::{Ended, Running, run};

const APPS: &str = "prerelease-apps";
const DEPRECATED: &str = "deprecated pre-release API";

fn recorded(name: &str) -> String {
    fs::read_to_string(fixture(APPS, name)).unwrap()
}

fn play(at: &Path, policy: &str, script: &str) -> Ended {
    let (policy, script) = (format!("{policy}.policy.toml"), format!("SCRIPT={script}"));
    run(at, &["run", "command.wasm", "--data", "data", "--policy", &policy, "--env", &script])
}

/// Makes the calls of a transcript, and compares the results.
fn replay(at: &Path, policy: &str, transcript: &str) -> Ended {
    let calls = Vec::from_iter(transcript.lines().map(|line| line.split_once(" =>").unwrap().0));
    let ended = play(at, policy, &calls.join(";")).expect(0, &[DEPRECATED]);
    let different = Vec::from_iter(transcript.lines().zip(ended.out.lines()).filter(|(old, new)| old != new));
    assert!(different.is_empty() && ended.out.lines().count() == calls.len(), "{different:#?}");
    ended
}

#[test]
fn a_command_gets_the_same_results_and_shares_its_data() {
    let folder = unpack(APPS, &["components"]);
    let at = folder.path();
    replay(at, "command", &recorded("calls.txt")).expect(0, &["`capabilities.config` has no effect"]);
    assert!(ok(at, "get a2 --kind text --data data").contains("hi"));
    assert_eq!(ok(at, "get a --family pn-counters --data data"), "pn-counters a = -7\n");
}

#[test]
fn a_migrated_list_keeps_its_ids_and_can_be_drained_page_by_page() {
    let folder = unpack(APPS, &["components", "list"]);
    let at = folder.path();
    fs::rename(at.join("list"), at.join("data")).unwrap();
    ok(at, "migrate --data data");
    replay(at, "command", &fs::read_to_string(at.join("list.txt")).unwrap());

    let page = play(at, "command", "list.entries a - 1").out;
    let quoted = Vec::from_iter(page.split('"').skip(1).step_by(2));
    let [id, "v5", cursor] = quoted[..] else { panic!("{page}") };
    let next_page = format!("list.entries a {cursor} 1");
    let pages = play(at, "command", &format!("{next_page};list.remove a {id};sleep 1;{next_page}")).out;
    assert_eq!(pages.matches(r#""v4""#).count(), 2, "{pages}");
    replay(at, "command", &format!("list.remove a {id} => Error::NotFound"));
}

#[test]
fn policies_and_quotas_apply() {
    let folder = unpack(APPS, &["components"]);
    let at = folder.path();
    replay(at, "narrow", &recorded("denials.txt")).expect(0, &[r#"maps = { write = ["r"] }"#]);
    assert_eq!(ok(at, "keys r --data data"), "");

    let policy = fs::read_to_string(at.join("command.policy.toml")).unwrap();
    fs::write(at.join("slow.policy.toml"), policy + "[quotas]\nops_per_sec = 2\n").unwrap();
    for call in ["kv.set a# v", "set.add a #", "list.insert a - v", "register.cas a# - v"] {
        replay(at, "slow", &format!("1000 {call} => Error::Quota"));
    }
    // A quota never leaves a collection half cleared.
    replay(at, "command", "1000 map.set a # v => ()");
    play(at, "slow", "map.clear a").expect(4, &["cannot remove 1000 entries", "quota"]);
    replay(at, "command", "map.size a => 1000");
    play(at, "command", "100000 counter.leak a").expect(4, &["handles"]);
}

#[test]
fn a_generated_policy_grants_what_the_component_calls() {
    let folder = unpack(APPS, &["components"]);
    let at = folder.path();
    assert!(!command(at, "check command.wasm").expect(0, &[DEPRECATED]).out.contains("denied"));
    fs::remove_file(at.join("command.policy.toml")).unwrap();
    assert!(ok(at, "check command.wasm").contains(r#"local = { read = ["*"] }"#));
    ok(at, "policy init command.wasm");
    let grants = ok(at, "policy validate command.policy.toml");
    for family in ["counters", "pn-counters", "registers", "maps", "sets", "lists", "docs", "local"] {
        assert!(grants.lines().any(|line| line == format!(r#"{family} = ["command:*"]"#)), "{grants}");
    }
}

#[test]
fn requests_commit_and_roll_back_at_the_same_points() {
    let folder = unpack(APPS, &["components"]);
    fs::write(folder.path().join("requests"), recorded("requests.jsonl")).unwrap();
    let ended = command(folder.path(), "run web.wasm --deterministic --seed 1 --input requests --data data");
    // The host words the response to a trap.
    let essentials = |lines: &str| {
        let responses = lines.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
        let of_guest = |body: &Value| body.as_str().filter(|body| body.contains("=>")).map(str::to_owned);
        Vec::from_iter(responses.map(|it| (it["status"].as_u64().unwrap(), of_guest(&it["body"]))))
    };
    assert_eq!(essentials(&ended.out), essentials(&recorded("responses.jsonl")), "{}", ended.err);
}

fn post(node: &mut Running, path: &str, body: &str) -> String {
    let line = node.line("listening on http://");
    let address = line.split_once("http://").unwrap().1.split([' ', '/']).next().unwrap();
    let (mut stream, length) = (TcpStream::connect(address).unwrap(), body.len());
    write!(stream, "POST {path} HTTP/1.0\r\nhost: test\r\ncontent-length: {length}\r\n\r\n{body}").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

fn post_until(node: &mut Running, path: &str, body: &str, expected: &str) {
    let deadline = Instant::now() + Duration::from_secs(120);
    loop {
        let response = post(node, path, body);
        if response.contains(expected) {
            return;
        }
        assert!(Instant::now() < deadline, "{expected:?} is not in {response}");
        node.alive();
    }
}

#[test]
fn handlers_get_the_events_of_init_and_of_the_policy() {
    let folder = unpack(APPS, &["components"]);
    let mut args = Vec::from_iter("run web.wasm reactive.wasm --http 127.0.0.1:0 --data data".split(' '));
    args.extend(["--env", "SCRIPT=every init 20;watch - aw;watch map am"]);
    let mut node = Running::start(folder.path(), "node", &args);
    let writes = "counter.increment aw 1;pn.decrement aw 1;register.set aw v;set.add aw e;list.push aw v;\
                  map.set am f v;set.add am e;text.insert ap 0 x;map.set ap f v";
    for (script, events) in [("", 2), (writes, 9), ("register.clear aw;map.remove am f", 11)] {
        post(&mut node, "/", script);
        post_until(&mut node, "/", "set.size events", &format!("=> {events}\n"));
    }
    node.signal("TERM");
    node.end().expect(0, &[DEPRECATED]);
    assert_eq!(ok(folder.path(), "get events --data data"), format!("sets {}", recorded("events.txt")));
}

#[test]
fn a_component_without_numax_imports_is_recognised_by_its_handler() {
    let folder = unpack(APPS, &["components"]);
    let mut node = start(folder.path(), "node", "run ticker.wasm");
    node.line("tick/policy");
    node.signal("TERM");
    node.end().expect(0, &[DEPRECATED]);
}

#[test]
fn source_builds_with_its_pinned_sdk() {
    let folder = unpack(APPS, &["sdks"]);
    for language in ["rust"].into_iter().chain(there("go").then_some("go")) {
        let project = folder.path().join(format!("examples/visits-{language}"));
        numax(&project, "build --out app.wasm").expect(0, &[]);
        let request = r#"{"at_ms": 0, "method": "POST", "path": "/visits?by=3"}"#;
        fs::write(project.join("requests"), request).unwrap();
        let ended = numax(&project, "run app.wasm --deterministic --seed 1 --input requests --data data");
        ended.expect(0, &[DEPRECATED]);
        assert_eq!(ok(&project, "get demo:visits --data data"), "counters demo:visits = 3\n");
    }
}
