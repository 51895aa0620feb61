//! Calls, their values, and the turns and requests around them.

use crate::client::{Client, bytes, call, end, int};
use serde_json::json;

#[test]
fn values_name_their_types() {
    let mut host = Client::new();
    let node = host
        .node(json!({ "tables": r#"{"notes": {"maps": "note:*", "columns": {"z": "text", "a": "real"}}}"# }));
    host.call(node, "counters.increment", json!(["big", { "$int": "18446744073709551615" }]));
    let range = json!({ "prefix": "", "backwards": false, "limit": 0 });
    let page = json!({ "entries": [["big", { "$int": "18446744073709551615" }]], "next": null });
    assert_eq!(host.call(node, "counters.entries", json!([range])), page);
    let id = host.call(node, "lists.insert", json!(["list", "last", bytes("b")]));
    host.call(node, "lists.insert", json!(["list", { "tag": "before", "val": id }, bytes("a")]));
    assert_eq!(host.call(node, "lists.entries", json!(["list", range]))["entries"][0][1], bytes("a"));

    host.call(node, "maps.set", json!(["note:1", "a", bytes("1.5")]));
    let row = json!([{ "tag": "text", "val": "1" }, { "tag": "null" }, { "tag": "real", "val": { "$float": "1.5" } }]);
    let rows = host.call(node, "sql.query", json!(["SELECT * FROM notes", []]));
    assert_eq!(rows, json!({ "columns": ["id", "z", "a"], "rows": [row] }));
}

#[test]
fn a_wrong_request_says_what_is_wrong_and_the_host_goes_on() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    for (request, words) in [
        (json!("text"), "cannot read the request"),
        (json!({ "op": "exit" }), "only a forked task"),
        (json!({ "op": "link", "nodes": [node, 99] }), "there is no node 99"),
        (json!({ "op": "deny", "node": node, "grants": ["set"] }), "cannot deny \"set\""),
        (call(99, "counters.get", json!(["a"])), "session 99 has ended"),
        (call(node, "counters.got", json!(["a"])), "no such function"),
        (call(node, "counters.get", json!([])), "expected 1 arguments"),
        (call(node, "counters.increment", json!(["a", -1])), "a number of the type u64"),
    ] {
        let reply = host.send(request);
        assert!(reply["failed"].as_str().is_some_and(|text| text.contains(words)), "{reply}");
    }
    assert_eq!(host.send(call(node, "counters.get", json!(["__nx/a"])))["error"]["tag"], "invalid");
}

#[test]
fn a_response_commits_unless_it_is_a_server_error_and_can_name_a_file() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    let begin = |length: u64| {
        let headers = [["range", "bytes=1-"]];
        let request =
            json!({ "method": "GET", "path": "/", "headers": headers, "length": length, "max-body": 10 });
        json!({ "op": "begin", "node": node, "kind": "handler", "request": request })
    };
    assert_eq!(host.ok(begin(11))["response"]["status"], 413);
    for status in [409, 500] {
        let session = host.ok(begin(10))["session"].as_u64().unwrap();
        host.call(session, "counters.increment", json!(["visits", 1]));
        host.ok(json!({ "op": "respond", "session": session, "status": status, "headers": [] }));
        host.ok(end(session));
        assert_eq!(host.call(node, "counters.get", json!(["visits"])), int(1));
    }

    let upload = host.call(node, "blobs.begin", json!(["file", "text/plain"]));
    host.call(node, "blobs.append", json!([upload, bytes("tea")]));
    host.call(node, "blobs.finish", json!([upload]));
    let session = host.ok(begin(0))["session"].as_u64().unwrap();
    let token = host.call(session, "blobs.serve", json!(["file", { "inline": true }]));
    let sent = host.ok(
        json!({ "op": "respond", "session": session, "status": 200, "headers": [["Numax-Blob", token]] }),
    );
    assert_eq!(sent["status"], 206);
    assert_eq!(sent["body"], bytes("ea"));
}

#[test]
fn a_wait_under_a_cluster_lock_stops_the_guest_and_frees_the_lock() {
    let mut host = Client::new();
    let node = host.node(json!({}));
    let session = host.begin(node, "handler");
    host.call(session, "turn.lock", json!([["seats"]]));
    host.call(session, "counters.increment", json!(["sold", 1]));
    let reply = host.send(json!({ "op": "wait", "session": session, "reason": "sleep" }));
    assert_eq!(reply["stopped"]["response"]["status"], 500);
    assert_eq!(host.send(call(session, "counters.get", json!(["sold"]))), reply);
    host.call(node, "turn.lock", json!([["seats"]]));
    assert_eq!(host.call(node, "counters.get", json!(["sold"])), int(0));
    host.ok(end(session));
}
