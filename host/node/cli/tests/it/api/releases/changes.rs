//! Releases across a new key, a new cluster id, and changes of the members.

use super::super::support::{EMPTY, Node, Site, until};
use super::{DEPLOY, ROLLBACK, pair, parse, releases, site, start, versions};

fn status(site: &Site, node: &str) -> String {
    site.numax(&format!("status --data {node}")).out
}

fn deploy(site: &Site, line: &str, version: &str) -> String {
    site.write_app(EMPTY, version);
    site.numax(&format!("{line} --watch 0")).expect(0, &[]).out
}

#[track_caller]
fn until_status(site: &Site, node: &str, words: &[&str]) {
    until(&format!("{node} says {words:?}"), || {
        let status = status(site, node);
        words.iter().all(|word| status.contains(word))
    });
}

fn assert_serving(site: &Site, nodes: &[Node; 2], version: &str) {
    assert_eq!(versions(nodes), [version; 2]);
    for name in ["a", "b"] {
        until("the problem is gone", || {
            let status = status(site, name);
            status.contains("is ready") && !status.contains("release")
        });
    }
}

#[test]
fn a_new_key_is_reported_and_numbers_keep_rising_through_a_new_node() {
    let site = site();
    let a = start(&site, "a", None, "");
    deploy(&site, DEPLOY, "1");
    deploy(&site, DEPLOY, "2");
    drop(a);
    let old = site.numax("policy keygen release.key --show").out;
    let new = site.numax("policy keygen new.key").out;
    site.write("numax.toml", format!("[policy]\ntrusted_keys = ['{}']\n", new.trim()));
    let nodes = pair(&site);
    until_status(&site, "a", &["is ready", "it ignores release 2", "installed copy"]);
    until_status(&site, "b", &["is unavailable", "it ignores release 2", old.trim()]);

    let third = deploy(&site, "deploy app.wasm --cluster --key new.key --node b", "3");
    assert!(third.contains("release 3 of app") && third.contains("on 2 of 2"), "{third}");
    assert_serving(&site, &nodes, "3");
    let rollback = "rollback app --key new.key --node b";
    site.numax(rollback).expect(3, &["cannot restore release 2", &format!("--signed-by {}", old.trim())]);
    site.numax(&format!("{rollback} --signed-by {}", old.trim())).expect(0, &[]);
    assert_serving(&site, &nodes, "2");
}

#[test]
fn the_release_of_a_single_node_is_signed_again_for_its_cluster() {
    let site = site();
    let alone = site.serve("a", "");
    deploy(&site, DEPLOY, "1");
    deploy(&site, DEPLOY, "2");
    drop(alone);
    let nodes = pair(&site);
    until_status(&site, "b", &["is unavailable", "it ignores release 2", "another cluster id"]);
    assert!(site.numax("releases --data a").out.contains("ignored, active here"));
    site.numax(ROLLBACK).expect(3, &["cannot restore release 1", "--other-cluster"]);

    let status = status(&site, "b");
    let advice = status.split('`').find_map(|part| part.strip_prefix("numax rollback")).unwrap();
    site.numax(&format!("rollback {} --data b", advice.replace("FILE", "release.key"))).expect(0, &[]);
    assert_eq!(releases(&nodes[0]), ["3 rollback"]);
    assert_serving(&site, &nodes, "2");
    site.numax(&format!("{ROLLBACK} --other-cluster")).expect(0, &[]);
    assert_serving(&site, &nodes, "1");
}

#[test]
fn a_node_without_keys_is_named_and_a_removal_clears_its_problem() {
    let site = site();
    site.write("empty.toml", "");
    let a = start(&site, "a", None, "");
    let _b = start(&site, "b", Some(&a), "--config empty.toml");
    site.write_app(EMPTY, "1");
    site.numax(DEPLOY).expect(1, &["b: it ignores the release", "is not in `trusted_keys`"]);
    until_status(&site, "b", &["is unavailable", "it ignores release 1"]);
    site.numax("undeploy app --cluster --key release.key --node a").expect(0, &[]);
    let status = status(&site, "b");
    assert!(status.contains("is ready") && !status.contains("release"), "{status}");
}

#[test]
fn a_finished_command_holds_up_neither_a_deployment_nor_an_undo() {
    let site = site();
    let a = start(&site, "a", None, "");
    let peer = a.listener("cluster");
    let alone = site.serve("c", "");
    site.numax("set k 1 --family pn-counters --data c").expect(0, &[]);
    drop(alone);
    site.numax(&format!("run --data c --peer {peer} --print-gcounter k --settle-for 1s")).expect(0, &[]);
    until("the command has left", || a.get("peers") == serde_json::json!([]));
    let summary = deploy(&site, DEPLOY, "1");
    assert!(summary.contains("on 1 of 1 node") && !summary.contains("unreachable"), "{summary}");

    let undo_on = |node: &str| {
        let from = numax_crdt::names::time(numax_api_types::format::now_ms());
        site.numax(&format!("set {node}:stock 5 --family pn-counters --data {node}")).expect(0, &[]);
        let undone = site.numax(&format!("undo --from {from} --prefix {node}: --yes --data {node}"));
        assert!(undone.expect(0, &[]).out.contains("restored 1 entry"));
    };
    undo_on("a");
    // This node has the command's write, but has never met the command.
    let _b = start(&site, "b", Some(&a), "");
    undo_on("b");
}

#[test]
fn a_member_counts_until_it_is_retired_even_if_it_was_down_at_the_start() {
    let site = site();
    let [a, b] = pair(&site);
    site.write_app(EMPTY, "0");
    site.numax("deploy app.wasm --node a").expect(0, &["do not get this version: b"]);
    site.numax("stop app --data a").expect(0, &[]);
    let stopped = deploy(&site, &DEPLOY.replace("--node a", "--node b"), "1");
    assert!(stopped.contains("on 1 of 2 nodes") && stopped.contains("stopped: a"), "{stopped}");
    site.numax("start app --data a").expect(0, &[]);
    drop((a, b));

    let _a = site.serve("a", "--listen 127.0.0.1:0 --node-name a");
    let summary = deploy(&site, DEPLOY, "2");
    assert!(summary.contains("on 1 of 2 nodes") && summary.contains("unreachable: b"), "{summary}");
    site.numax("retire b --data a").expect(0, &[]);
    let result = parse(&site.numax(&format!("{ROLLBACK} --json")).expect(0, &[]).out);
    assert_eq!(result["nodes"].as_array().unwrap().len(), 1);
}
