//! The jobs, schedule, receipts, lock and backups of a killed cluster. `fixtures/0.2.2/shop.rs` describes the guest's paths.

use std::fs;

use serde_json::{Value, json};

use super::{RELEASES, site_with};
use crate::api::support::{Node, Site, until};

/// The counter of the schedule's occurrence that was waiting when the nodes were killed.
const MISSED_OCCURRENCE: &str = "report:1799412720000";

/// A working directory with the cluster's files, for each release that has them.
fn sites() -> impl Iterator<Item = Site> {
    RELEASES[3..].iter().map(|release| site_with(release, &["components", "cluster"]))
}

/// Starts a datastore with the guest. The cluster's name comes only from the datastore.
fn start(site: &Site, data: &str, flags: &str) -> Node {
    let node = site.serve(data, &format!("shop.wasm --listen 127.0.0.1:0 {flags}"));
    until("the module responds", || node.page("/").body == "ready");
    node
}

#[track_caller]
fn json(site: &Site, line: &str) -> Value {
    serde_json::from_str(&site.numax(&format!("{line} --json")).expect(0, &[]).out).unwrap()
}

fn count(node: &Node, counter: &str) -> u64 {
    node.page(&format!("/count/{counter}")).expect(200, "").body.parse().unwrap()
}

/// Repeats a request while the node cannot take its lock, and returns the first other response.
fn with_lock(node: &Node, path: &str) -> String {
    let mut body = String::new();
    until("the node can take the lock", || {
        let reply = node.page(path);
        body = reply.body;
        reply.status != 503
    });
    body
}

fn retire(site: &Site, lost: &str, data: &str) {
    until("the node is retired", || site.numax(&format!("retire {lost} --data {data}")).code == Some(0));
}

/// No node takes over the hold of this release. An operator can release it once the node votes.
fn release(site: &Site, data: &str) {
    let line = format!("locks release seats --data {data}");
    site.numax(&line).expect(1, &["older version", "nothing was released"]);
    until("the name is released", || {
        site.numax(&format!("{line} --yes")).err.contains("warning: Writes that b")
    });
}

#[track_caller]
fn assert_held_by_b(site: &Site, data: &str) {
    let holds = json(site, &format!("locks --data {data}"));
    let [hold] = &holds.as_array().unwrap()[..] else { panic!("{holds}") };
    assert_eq!(["module", "kind", "name", "node"].map(|field| &hold[field]), ["shop", "lock", "seats", "b"]);
    assert_eq!(hold["can_be_taken_over"], false);
}

#[track_caller]
fn assert_receipts_stop_repeats(node: &Node) {
    assert_eq!(with_lock(node, "/once/order-1"), "false");
    assert_eq!(with_lock(node, "/once/order-2"), "false");
    assert_eq!(with_lock(node, "/once/order-3"), "true");
}

/// Checks that each stored job has kept its state, and then lets it finish.
fn finish_jobs(site: &Site, node: &Node, data: &str) {
    for path in ["/mail/finished", "/mail/failed", "/mail/running", "/held/paused"] {
        assert_eq!(node.page(path).body, "false", "the key of {path} is free");
    }
    node.page("/add/go").expect(200, "");
    until("the job that was running has finished", || count(node, "done:running") > 0);
    until("the missed occurrence has run", || count(node, MISSED_OCCURRENCE) > 0);
    assert_eq!(["done:finished", "done:failed", "done:paused"].map(|name| count(node, name)), [1, 0, 0]);

    let failed = json(site, &format!("jobs list mail --state failed --data {data}"));
    assert_eq!(failed[0]["error"], "bad address", "{failed}");
    site.numax(&format!("jobs retry --failed --queue mail --data {data}")).expect(0, &[]);
    until("the failed job has run", || count(node, "done:failed") > 0);
    site.numax(&format!("jobs resume held --data {data}")).expect(0, &[]);
    until("the paused job has run", || count(node, "done:paused") > 0);
}

#[test]
fn a_killed_cluster_keeps_its_receipts_and_its_lock_and_runs_its_jobs() {
    for site in sites() {
        let a = start(&site, "a", "--node-name a --voter a");
        assert_receipts_stop_repeats(&a);
        a.page("/sell/seats").expect(503, "node b took the lock with an older release");
        assert_held_by_b(&site, "a");
        let problem = "an older numax on b has left behind the lock seats of shop";
        until("the status reports the hold", || site.numax("status --data a").out.contains(problem));

        let b = start(&site, "b", &format!("--node-name b --voter a --peer {}", a.listener("cluster")));
        release(&site, "a");
        assert_eq!(with_lock(&a, "/sell/seats"), "3");
        assert_eq!(with_lock(&b, "/sell/seats"), "4");
        finish_jobs(&site, &a, "a");
    }
}

/// Replaces the lost cluster with one new node. The last of the commands restores its datastore.
fn recover_with(commands: &[&str]) {
    for site in sites() {
        // Otherwise the revocation would come with the certificate.
        fs::remove_file(site.path().join("ca/revoked.txt")).unwrap();
        site.numax("ca issue --data new").expect(0, &[]);
        let mut restored = Value::Null;
        for command in commands {
            restored = json(&site, &format!("snapshot {command} --data new"));
        }
        assert_eq!(restored["voters"], json!(["a"]), "{restored}");

        // Without `--voter`, locks work only if the node has adopted the backup's voters.
        let node = start(&site, "new", "--node-name a");
        assert_held_by_b(&site, "new");
        // Only a node of the cluster `shop` that has the revocation can tell c of it.
        let flags = format!("--node-name c --listen 127.0.0.1:0 --peer {}", node.listener("cluster"));
        let revoked = site.serve("c", &flags);
        until("c is refused", || revoked.get("node")["state"] == "revoked");

        let members = restored["members"].as_array().unwrap();
        for lost in members.iter().map(|member| member["id"].as_str().unwrap()).chain(["c"]) {
            retire(&site, lost, "new");
        }
        release(&site, "new");
        assert_eq!(with_lock(&node, "/sell/seats"), "3");
        assert_receipts_stop_repeats(&node);
        site.numax("jobs resume --data new").expect(0, &[]);
        finish_jobs(&site, &node, "new");
    }
}

#[test]
fn a_snapshot_brings_back_the_facts_jobs_receipts_and_lock() {
    recover_with(&["restore latest --snapshots backups"]);
}

#[test]
fn an_export_brings_back_the_facts_jobs_receipts_and_lock() {
    recover_with(&["import export.numaxpak", "restore latest"]);
}

#[test]
fn a_log_archive_brings_back_the_facts_jobs_receipts_and_lock() {
    recover_with(&["restore --at latest --snapshots backups"]);
}
