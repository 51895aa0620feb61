//! Several nodes: replication, events, and majorities.

use crate::client::{Client, bytes, call, end, int};
use serde_json::{Value, json};

/// Ends each event that waits. Returns them with their nodes.
fn events(host: &mut Client, node: u64) -> Vec<(u64, Value)> {
    let mut events = Vec::new();
    while let Value::Object(next) = host.ok(json!({ "op": "event", "node": node })) {
        host.ok(end(next["session"].as_u64().unwrap()));
        events.push((next["node"].as_u64().unwrap(), next["event"].clone()));
    }
    events
}

#[test]
fn an_instance_hears_of_other_writers_and_of_linked_nodes() {
    let mut host = Client::new();
    let [a, b] = [(); 2].map(|()| host.node(json!({})));
    for node in [a, b] {
        let init = host.begin(node, "init");
        host.call(init, "changes.watch", json!(["sets", "tags"]));
        host.call(init, "messaging.subscribe", json!(["news"]));
        host.ok(end(init));
    }
    host.ok(json!({ "op": "link", "nodes": [a, b] }));
    assert_eq!(events(&mut host, a)[0].1["val"]["state"], json!({ "$enum": "alive" }));

    let tick = host.begin(a, "event");
    host.call(tick, "sets.add", json!(["tags", "tea"]));
    // A batch with a local write leaves its node only after a sync.
    host.call(tick, "local.set", json!(["mine", bytes("")]));
    host.call(tick, "messaging.publish", json!(["news", bytes("hello")]));
    host.ok(end(tick));
    let heard = events(&mut host, a);
    let kinds = Vec::from_iter(heard.iter().map(|(node, event)| (*node, event["tag"].as_str().unwrap())));
    assert_eq!(kinds, [(a, "message"), (b, "changes"), (b, "message")]);
    assert_eq!(heard[1].1["val"]["changes"][0]["entries"], json!(["tea"]));
    assert_eq!(heard[1].1["val"]["remote-ops"][0][2], "add");
}

#[test]
fn only_a_majority_locks_and_claims_and_the_others_catch_up() {
    let mut host = Client::new();
    let [a, b, c] = [(); 3].map(|()| host.node(json!({})));
    host.ok(json!({ "op": "link", "nodes": [a, b] }));
    host.ok(json!({ "op": "link", "nodes": [b, c] }));
    host.ok(json!({ "op": "cut", "nodes": [b, c] }));
    assert_eq!(host.send(call(c, "turn.lock", json!([["seats"]])))["error"]["tag"], "unavailable");
    assert_eq!(
        host.send(call(c, "claims.claim", json!(["name", "eve", null])))["error"]["tag"],
        "unavailable"
    );
    assert_eq!(host.call(a, "claims.claim", json!(["name", "ada", null])), true);
    host.call(a, "turn.lock", json!([["seats"]]));
    host.call(a, "counters.increment", json!(["sold", 1]));

    host.ok(json!({ "op": "link", "nodes": [b, c] }));
    assert_eq!(host.call(c, "claims.claim", json!(["name", "eve", null])), false);
    host.call(c, "turn.lock", json!([["seats"]]));
    assert_eq!(host.call(c, "counters.get", json!(["sold"])), int(1));
}

#[test]
fn deadlines_follow_the_clock_of_the_node() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    host.ok(json!({ "op": "clock", "node": node, "now": 1000 }));
    host.call(node, "expiring.set", json!(["session", bytes("ada"), 500]));
    host.call(node, "claims.claim", json!(["name", "ada", 500]));
    for (now, is_there) in [(1499, true), (1500, false)] {
        host.ok(json!({ "op": "clock", "node": node, "now": now }));
        assert_eq!(host.call(node, "expiring.get", json!(["session"])).is_object(), is_there);
        assert_eq!(host.call(node, "claims.owner", json!(["name"])).is_string(), is_there);
    }
}
