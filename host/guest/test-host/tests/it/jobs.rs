//! Jobs and schedules on the test's clock.

use crate::client::{Client, bytes};
use serde_json::{Value, json};

const DAY_MS: u64 = 86_400_000;

/// A Tuesday, at midnight in UTC.
const START_MS: u64 = 1_893_456_000_000;

/// Runs the jobs of a new node for so long. Returns the time since the start and the payload of each attempt.
fn advance(host: &mut Client, node: u64, duration_ms: u64, outcome: &Value) -> Vec<(u64, Value)> {
    let mut attempts = Vec::new();
    loop {
        let next = host.ok(json!({ "op": "job", "node": node, "until": START_MS + duration_ms }));
        let elapsed_ms = next["now"].as_u64().unwrap() - START_MS;
        if next["job"].is_null() {
            assert_eq!(elapsed_ms, duration_ms);
            return attempts;
        }
        attempts.push((elapsed_ms, next["job"]["payload"].clone()));
        host.ok(json!({ "op": "end", "session": next["session"], "outcome": outcome }));
    }
}

fn node(host: &mut Client, policy: Value) -> u64 {
    let node = host.node(policy);
    host.ok(json!({ "op": "clock", "node": node, "now": START_MS }));
    node
}

#[test]
fn jobs_run_by_due_time_and_then_in_the_order_of_their_calls() {
    let mut host = Client::new();
    let node = node(&mut host, json!({}));
    for (payload, delay_ms) in [("late", 5), ("a", 0), ("b", 0), ("c", 0)] {
        host.call(node, "jobs.enqueue", json!(["mail", bytes(payload), delay_ms, payload]));
    }
    let attempts = advance(&mut host, node, 10, &json!("done"));
    assert_eq!(attempts, [(0, bytes("a")), (0, bytes("b")), (0, bytes("c")), (5, bytes("late"))]);
    assert_eq!(host.ok(json!({ "op": "jobs", "node": node })), json!([]));
}

#[test]
fn the_pauses_double_until_the_job_fails() {
    let mut host = Client::new();
    let node = node(&mut host, json!({ "queues": r#"{"mail": {"attempts": 3}}"# }));
    let id = host.call(node, "jobs.enqueue", json!(["mail", bytes("1"), 0, null]));
    let attempts = advance(&mut host, node, DAY_MS, &json!({ "tag": "retry", "val": "down" }));
    assert_eq!(Vec::from_iter(attempts.iter().map(|(time, _)| *time)), [0, 2000, 6000]);
    let failed = json!({
        "id": id, "queue": "mail", "key": null, "payload": bytes("1"),
        "state": "failed", "attempts": 3, "due": START_MS + 6000, "error": "down",
    });
    assert_eq!(host.ok(json!({ "op": "jobs", "node": node, "queue": "mail" })), json!([failed]));
}

#[test]
fn the_range_from_sunday_to_sunday_is_one_day() {
    let mut host = Client::new();
    let node = node(&mut host, json!({ "text": "[queues.sweep]\nschedule = '0 0 * * SUN-SUN'" }));
    let attempts = advance(&mut host, node, 14 * DAY_MS, &json!("done"));
    assert_eq!(Vec::from_iter(attempts.iter().map(|(time, _)| time / DAY_MS)), [5, 12]);
}

#[test]
fn a_job_that_always_returns_at_once_fails_the_test() {
    let mut host = Client::new();
    let node = node(&mut host, json!({}));
    host.call(node, "jobs.enqueue", json!(["mail", bytes("1"), 0, null]));
    let failure = loop {
        let reply = host.send(json!({ "op": "job", "node": node }));
        if let Some(failure) = reply["failed"].as_str() {
            break failure.to_owned();
        }
        host.ok(json!({ "op": "end", "session": reply["ok"]["session"], "outcome": { "tag": "later", "val": 0 } }));
    };
    assert!(failure.contains("still due"), "{failure}");
}
