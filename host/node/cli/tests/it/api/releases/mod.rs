//! `numax deploy --cluster`, `releases`, `rollback` and `undeploy --cluster` on real nodes.

mod bad_input;
mod changes;
mod kills;
mod slow_link;

use serde_json::{Value, json};

use super::checks::{TYPO, under_load};
use super::support::{EMPTY, Node, Site, guest, policy, until};

const DEPLOY: &str = "deploy app.wasm --cluster --key release.key --node a";
const ROLLBACK: &str = "rollback app --key release.key --node a";

/// A site whose nodes trust `release.key`.
fn site() -> Site {
    let site = Site::new();
    let id = site.numax("policy keygen").expect(0, &["trusted_keys"]).out;
    site.write("numax.toml", format!("[policy]\ntrusted_keys = ['{}']\n", id.trim()));
    site
}

/// Starts a node, and waits until it is ready and has a link with its peer.
fn start(site: &Site, name: &str, peer: Option<&Node>, flags: &str) -> Node {
    let dial = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
    let node = site.serve(name, &format!("--listen 127.0.0.1:0 --node-name {name} {dial} {flags}"));
    until("the node has caught up", || node.get("node")["state"] != "catching-up");
    if let Some(peer) = peer {
        let is_linked = |it: &Value| it["name"] == name && it["transport"].is_string();
        until("the peer knows the node", || peer.get("peers").as_array().unwrap().iter().any(is_linked));
    }
    node
}

fn pair(site: &Site) -> [Node; 2] {
    let a = start(site, "a", None, "");
    let b = start(site, "b", Some(&a), "");
    [a, b]
}

fn versions(nodes: &[Node]) -> Vec<String> {
    nodes.iter().map(|node| node.page("/version").body).collect()
}

/// The number and kind of each release, newest first.
fn releases(node: &Node) -> Vec<String> {
    let list = node.get("releases");
    let all = list["modules"][0]["releases"].as_array().into_iter().flatten();
    all.map(|release| format!("{} {}", release["number"], release["kind"].as_str().unwrap())).collect()
}

fn parse(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

#[test]
fn a_release_is_deployed_listed_rolled_back_and_removed_through_one_node() {
    let site = site();
    let nodes = pair(&site);
    site.write_app(EMPTY, "1");
    assert!(site.numax(&format!("{DEPLOY} --dry-run")).expect(0, &["+ "]).out.contains("can be published"));
    assert_eq!((releases(&nodes[0]).len(), nodes[0].get("modules")), (0, json!([])));
    let deployed =
        site.numax(&format!("{DEPLOY} --check /version")).expect(0, &["sending 3 files", "b: switched"]);
    assert!(
        deployed.out.contains("release 1 of app") && deployed.out.contains("on 2 of 2 nodes"),
        "{}",
        deployed.out
    );
    site.numax(ROLLBACK).expect(1, &["no earlier version"]);

    site.write_app(EMPTY, "two");
    let second = parse(&site.numax(&format!("{DEPLOY} --json --watch 0")).expect(0, &[]).out);
    assert_eq!([&second["release"], &second["sent_files"], &second["sent_bytes"]], [2, 1, 3]);
    assert_eq!([&second["nodes"][0]["state"], &second["nodes"][1]["state"]], ["done"; 2]);
    assert_eq!(versions(&nodes), ["two"; 2]);
    site.numax("deploy app.wasm --node b").expect(1, &["release", "no node was switched"]);

    site.numax(&format!("{ROLLBACK} --dry-run")).expect(0, &[]);
    site.numax(&format!("{ROLLBACK} --to 9")).expect(1, &["is not kept"]);
    assert_eq!(versions(&nodes), ["two"; 2]);
    assert!(site.numax(ROLLBACK).expect(0, &[]).out.contains("a rollback to 1"));
    assert_eq!(versions(&nodes), ["1"; 2]);
    let table = site.numax("releases app --node b").expect(0, &[]).out;
    assert!(
        table.lines().nth(1).unwrap().contains("(rollback to 1)") && table.contains("current, active here"),
        "{table}"
    );

    let undeploy = "undeploy app --cluster --key release.key --node a";
    site.numax(undeploy).expect(0, &["b: switched"]);
    assert_eq!(nodes.each_ref().map(|node| node.get("modules")), [json!([]), json!([])]);
    site.numax(undeploy).expect(1, &["already removed"]);
    site.numax(&format!("{ROLLBACK} --to 2")).expect(0, &[]);
    assert_eq!(versions(&nodes), ["two"; 2]);
    site.numax(ROLLBACK).expect(0, &[]);
    assert_eq!(releases(&nodes[0]), ["6 rollback", "5 rollback", "4 removal", "3 rollback", "2 release"]);
}

#[test]
fn a_policy_with_a_typo_is_rolled_back_under_traffic() {
    let site = site();
    let nodes = pair(&site);
    site.write_app(&guest("examples/web"), "1");
    site.numax(DEPLOY).expect(0, &[]);
    site.write("app.policy.toml", TYPO);
    site.write("app.public/version", "2");
    // Only the second node has traffic, so the counts must come through its reports.
    let failed = under_load(&nodes[1], "/visit", || site.numax(&format!("{DEPLOY} --watch 300 --json")));
    let result = parse(&failed.expect(1, &["denials rose", "was rolled back by release 3"]).out);
    assert_eq!(result["rolled_back"]["by"]["restores"], 1);
    assert_eq!(versions(&nodes), ["1"; 2]);
    nodes[1].page("/visit").expect(200, "");

    site.write("app.policy.toml", policy("/*"));
    under_load(&nodes[1], "/visit", || site.numax(&format!("{DEPLOY} --watch 1")))
        .expect(0, &["and 0 denials"]);
    assert_eq!(versions(&nodes), ["2"; 2]);
}
