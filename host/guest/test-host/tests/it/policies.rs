//! The policy of a node, and whom it binds.

use crate::client::{Client, call};
use serde_json::json;
use std::fs;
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

/// The policy that a node gets for these folders of a tree of files, or its error. Each file grants a variable of its own.
fn found(files: &[&str], near: &[&str]) -> String {
    let root = tempfile::tempdir().unwrap();
    let names: Vec<_> = (0..files.len()).map(|index| format!("FILE_{index}")).collect();
    for (file, name) in files.iter().zip(&names) {
        let mark = if file.starts_with("built/built.") { numax_policy::BUILT } else { "" };
        let path = root.path().join(file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, format!("{mark}\n[capabilities]\nenv = ['{name}']")).unwrap();
    }
    let near: Vec<_> = near.iter().map(|folder| root.path().join(folder)).collect();
    let mut host = Client::new();
    let reply = host.send(json!({ "op": "node", "policy": { "near": near } }));
    if let Some(error) = reply["failed"].as_str() {
        return error.to_owned();
    }
    let granted = host.ok(json!({ "op": "env", "node": reply["ok"]["node"], "names": names }));
    let index = names.iter().position(|name| granted == json!([name]));
    index.map_or("none", |index| files[index]).to_owned()
}

#[test]
fn a_node_finds_the_policy_of_its_project() {
    for policy in ["shop/policy.toml", "shop/shop.policy.toml"] {
        for marker in ["Cargo.toml", "go.mod", "package.json", "pyproject.toml", "app.py", "main.js"] {
            let files = [policy, &format!("shop/{marker}"), "shop/src/main.js", "policy.toml"];
            for near in [&["shop"][..], &["shop/src", "."], &["absent", "shop/src/.."]] {
                assert_eq!(found(&files, near), policy, "{marker}, {near:?}");
            }
        }
        assert_eq!(found(&[policy, "shop/README.md"], &["shop"]), policy);
    }
}

#[test]
fn a_node_does_not_take_the_policy_of_something_else() {
    assert_eq!(found(&["policy.toml", "go.mod", "shop/go.mod"], &["shop"]), "none");
    assert_eq!(found(&["policy.toml", "shop/app.py", "shop/other.policy.toml"], &["shop"]), "none");
}

#[test]
fn a_project_with_two_policies_is_refused_unless_a_build_wrote_one() {
    assert!(found(&["shop/policy.toml", "shop/shop.policy.toml"], &["shop"]).contains("two policies"));
    assert_eq!(found(&["built/policy.toml", "built/built.policy.toml"], &["built"]), "built/policy.toml");
}
