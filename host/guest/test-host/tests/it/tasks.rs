//! Concurrent calls: forked tasks, and lazy sessions.

use crate::client::{Client, call, end, int};
use serde_json::{Value, json};
use std::collections::BTreeMap;

/// Runs each list of requests as a task. Returns the replies of each.
fn concurrently(host: &mut Client, scripts: [Vec<Value>; 2]) -> [Vec<Value>; 2] {
    let mut scripts = scripts.map(Vec::into_iter);
    let mut replies = BTreeMap::<u64, Vec<Value>>::new();
    let mut reply = host.send(json!({ "op": "fork", "tasks": [1, 2] }));
    while let Some(task @ 1..) = reply["task"].as_u64() {
        replies.entry(task).or_default().push(reply);
        reply = host.send(scripts[task as usize - 1].next().unwrap_or(json!({ "op": "exit" })));
    }
    // The first reply starts the task.
    [1, 2].map(|task| replies[&task][1..].to_vec())
}

fn sell(session: u64, lock: &str) -> Vec<Value> {
    vec![
        call(session, "turn.lock", json!([[lock]])),
        call(session, "counters.get", json!(["sold"])),
        call(session, "counters.increment", json!(["sold", 1])),
        end(session),
    ]
}

#[test]
fn tasks_see_each_other_only_under_one_lock_also_on_two_nodes() {
    for (locks, is_on_two_nodes, seen) in
        [(["a", "b"], false, 0), (["a", "a"], false, 1), (["a", "a"], true, 1)]
    {
        let mut host = Client::new();
        let [a, b] = [(); 2].map(|()| host.node(json!({})));
        host.ok(json!({ "op": "link", "nodes": [a, b] }));
        let first = sell(host.begin(a, "handler"), locks[0]);
        let second = sell(host.begin(if is_on_two_nodes { b } else { a }, "handler"), locks[1]);
        let replies = concurrently(&mut host, [first, second]);
        assert_eq!(replies.map(|replies| replies[1]["ok"].clone()), [int(0), int(seen)]);
    }
}

#[test]
fn a_deadlock_fails_one_task_and_a_lock_that_nobody_frees_times_out() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    let scripts = [["a", "b"], ["b", "a"]].map(|names| {
        let session = host.begin(node, "handler");
        let mut script = names.map(|name| call(session, "turn.lock-here", json!([name]))).to_vec();
        script.push(end(session));
        script
    });
    let replies = concurrently(&mut host, scripts);
    assert_eq!(
        replies.map(|replies| replies[1]["error"]["tag"].clone()),
        [Value::Null, json!("unavailable")]
    );

    let [holder, waiter] = [(); 2].map(|()| host.begin(node, "handler"));
    host.call(holder, "turn.lock-here", json!(["a"]));
    assert_eq!(host.send(call(waiter, "turn.lock-here", json!(["a"])))["error"]["tag"], "unavailable");
}

#[test]
fn a_lazy_session_commits_when_its_lock_is_needed_or_at_a_flush() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    let seen = ["a", "b", "a"].map(|lock| {
        let begun = host.ok(json!({ "op": "begin", "node": node, "kind": "handler", "lazy": true }));
        let script = sell(begun["session"].as_u64().unwrap(), lock);
        Vec::from_iter(script.into_iter().map(|request| host.ok(request))).swap_remove(1)
    });
    assert_eq!(seen, [int(0), int(0), int(1)]);
    host.ok(json!({ "op": "flush" }));
    assert_eq!(host.call(node, "counters.get", json!(["sold"])), int(3));
}
