//! The policy of a node, and whom it binds.

use crate::client::{Client, call};
use serde_json::json;
use std::path::Path;

#[test]
fn every_policy_that_a_real_node_refuses_is_refused() {
    let mut host = Client::new();
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../data/policy/tests/bad");
    let files = folder.read_dir().unwrap().map(|entry| entry.unwrap().path());
    let policies = Vec::from_iter(files.filter(|file| file.extension().is_some_and(|it| it == "toml")));
    assert!(!policies.is_empty());
    for file in policies {
        let reply = host.send(json!({ "op": "node", "policy": { "file": file } }));
        assert!(reply["failed"].is_string(), "{}: {reply}", file.display());
    }
}

#[test]
fn the_policy_binds_the_handlers_and_a_denial_binds_the_test_too() {
    let mut host = Client::new();
    let text = "[capabilities]\nsets = ['a']\nenv = ['SHOP_*']\nnetwork.outbound = ['https://example.org']";
    let node = host.node(json!({ "text": text }));
    let request = json!({ "method": "GET", "path": "/", "headers": [], "length": 0, "max-body": 1 });
    let refused = host.ok(json!({ "op": "begin", "node": node, "kind": "handler", "request": request }));
    assert_eq!(refused["response"]["status"], 403);
    assert_eq!(host.ok(json!({ "op": "env", "node": node, "names": ["HOME", "SHOP_A"] })), json!(["SHOP_A"]));

    let handler = host.begin(node, "handler");
    let fetch = |url: &str| json!({ "op": "wait", "session": handler, "reason": "fetch", "url": url });
    host.ok(fetch("https://example.org/a?b"));
    host.ok(fetch("http://localhost:8080"));
    let clock = json!({ "op": "check", "session": handler, "grants": ["time"] });
    for request in [fetch("https://example.com"), clock, call(handler, "sets.add", json!(["b", "x"]))] {
        assert_eq!(host.send(request)["error"]["tag"], "denied");
    }
    host.call(node, "sets.add", json!(["b", "x"]));

    host.ok(json!({ "op": "deny", "node": node, "grants": ["sets"] }));
    for session in [handler, node] {
        assert_eq!(host.send(call(session, "sets.add", json!(["a", "x"])))["error"]["tag"], "denied");
    }
}
