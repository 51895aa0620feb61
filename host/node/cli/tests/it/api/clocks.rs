//! Expiring values, `once` and the guests' time on real nodes, one of which has a wrong clock.

use std::process::Command;
use std::time::UNIX_EPOCH;

use serde_json::{Value, json};

use super::support::{Node, Site, guest, send, until};
use crate::program::Running;

const HOUR_MS: i64 = 3_600_000;

/// A folder with the guest, and with a library that shifts the clock of a node.
fn site() -> Option<Site> {
    if std::env::consts::OS != "linux" || !numax_testing::has_tool("cc") {
        numax_testing::skip("shifting a clock needs Linux and a C compiler");
        return None;
    }
    let site = Site::new();
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../xtask/src/soak/clock.c");
    let arguments = ["-shared", "-fPIC", "-o", "clock.so", source];
    assert!(Command::new("cc").args(arguments).current_dir(site.path()).status().unwrap().success());
    site.write("app.wasm", guest("examples/families"));
    site.write("app.policy.toml", "[capabilities]\nnetwork.serve = true\nexpiring = ['*']\nlocks = true\n");
    Some(site)
}

/// Starts one of the voters `a`, `b` and `c`, with a clock that is ahead by `offset_ms`.
fn start(site: &Site, name: &str, offset_ms: i64, peer: Option<&Node>) -> Node {
    let file = format!("{name}.clock");
    site.write(&file, (offset_ms * 1_000_000).to_ne_bytes());
    let dial = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
    let line = format!(
        "serve app.wasm --data {name} --node-name {name} --voter a --voter b --voter c --listen 127.0.0.1:0 \
         --http 127.0.0.1:0 --api-listen 127.0.0.1:0 --api-token-file token {dial}"
    );
    let arguments: Vec<&str> = line.split_whitespace().collect();
    let variables = [("LD_PRELOAD", "./clock.so"), ("NUMAX_TEST_CLOCK", file.as_str())];
    let mut process = Running::with(site.path(), name, &arguments, &variables);
    let url = process.line("API on ").trim_start_matches("API on ").trim_end_matches("/api/v1").to_owned();
    process.line("listening on http");
    Node { process, url }
}

/// Makes one call in the format of `wit/calls.json`, and returns its answer. That is null if the request fails.
fn call(node: &Node, name: &str, arguments: Value) -> Value {
    let body = json!([{ "call": name, "args": arguments }]).to_string();
    let head = format!("POST / HTTP/1.0\r\nhost: test\r\ncontent-length: {}\r\n\r\n", body.len());
    let reply = send(&node.listener("http"), &head, body.as_bytes());
    if reply.status == 200 { reply.json()[0].take() } else { Value::Null }
}

/// Repeats `once` with new keys until the node has a majority.
fn once_works(node: &Node, prefix: &str) {
    let mut attempt = 0;
    until("`once` works", || {
        attempt += 1;
        call(node, "turn.once", json!([format!("{prefix}{attempt}"), 24 * HOUR_MS]))["gives"] == true
    });
    assert_eq!(call(node, "turn.once", json!([format!("{prefix}{attempt}"), 24 * HOUR_MS]))["gives"], false);
}

#[test]
fn one_wrong_clock_among_three_changes_no_deadline_and_does_not_stop_once() {
    let Some(site) = site() else { return };
    let right = start(&site, "a", 0, None);
    let third = start(&site, "c", 0, Some(&right));
    let wrong = start(&site, "b", 2 * HOUR_MS, Some(&right));
    let value = |node: &Node, key: &str| call(node, "expiring.get", json!([key]));

    once_works(&right, "first");
    // This value has expired by the wrong clock, and shows once that node has compared its clock with both peers.
    assert_eq!(call(&right, "expiring.set", json!(["session", "v", HOUR_MS])), json!({ "gives": null }));
    until("the wrong node reads the value", || value(&wrong, "session")["gives"] == "v");

    for (key, ttl_ms) in [("short", 200), ("long", HOUR_MS)] {
        assert_eq!(call(&wrong, "expiring.set", json!([key, "v", ttl_ms])), json!({ "gives": null }));
    }
    until("both values have arrived", || value(&right, "long")["gives"] == "v");
    until("the short one has expired", || value(&right, "short") == json!({ "gives": null }));

    drop(third);
    once_works(&right, "second");

    // The clock is now set back while its node runs. No majority is left to say which clock is right.
    let mut clock = std::fs::OpenOptions::new().write(true).open(site.path().join("b.clock")).unwrap();
    std::io::Write::write_all(&mut clock, &(-2 * HOUR_MS * 1_000_000).to_ne_bytes()).unwrap();
    once_works(&wrong, "third");
    once_works(&right, "fourth");
}

#[test]
fn a_guest_on_the_wrong_clock_reads_the_time_of_the_majority() {
    let Some(site) = site() else { return };
    site.write("app.wasm", guest("examples/calls"));
    site.write("app.policy.toml", "[capabilities]\nnetwork.serve = true\ntime = true\n");
    let right = start(&site, "a", 0, None);
    let _third = start(&site, "c", 0, Some(&right));
    let wrong = start(&site, "b", 2 * HOUR_MS, Some(&right));

    until("the guest's clock is corrected", || {
        let body = "wasi:clocks/wall-clock#wall-now";
        let head = format!("POST / HTTP/1.0\r\nhost: test\r\ncontent-length: {}\r\n\r\n", body.len());
        let reply = send(&wrong.listener("http"), &head, body.as_bytes());
        let true_seconds = UNIX_EPOCH.elapsed().unwrap().as_secs();
        reply.status == 200 && reply.json().as_u64().unwrap().abs_diff(true_seconds) < 600
    });
}

#[test]
fn a_value_from_a_wrong_clock_without_peers_ends_although_its_writer_dies() {
    let Some(site) = site() else { return };
    let wrong = start(&site, "b", 2 * HOUR_MS, None);
    let set = |key: &str, ttl_ms: i64| call(&wrong, "expiring.set", json!([key, "v", ttl_ms]));
    until("the node takes writes", || set("short", 5000) == json!({ "gives": null }));
    assert_eq!(set("long", HOUR_MS), json!({ "gives": null }));

    let right = start(&site, "a", 0, Some(&wrong));
    let value = |key: &str| call(&right, "expiring.get", json!([key]));
    until("both values have arrived", || value("long")["gives"] == "v");
    drop(wrong);
    until("the short one has ended", || value("short") == json!({ "gives": null }));
    assert_eq!(value("long")["gives"], "v");
}
