//! Lost disks and lost clusters: what a backup brings back, and what pruning keeps.

use std::fs;

use numax_crdt::names::time;
use numax_replica::at_rest::now_ms;
use serde_json::{Value, json};

use super::support::{EMPTY, Node, Site, until};

const HISTORY: &str = "--history 30d --snapshot-dir backups";
const RESTORE: &str = "snapshot restore --at latest --snapshots backups";

fn site_with_certificates(datastores: &[&str]) -> Site {
    let site = Site::new();
    ok(&site, "ca init");
    datastores.iter().for_each(|data| _ = ok(&site, &format!("ca issue --data {data}")));
    site
}

#[track_caller]
fn ok(site: &Site, line: &str) -> String {
    site.numax(line).expect(0, &[]).out
}

/// Starts a member that is named by the first letter of its datastore, and waits for its link with `peer`.
fn start(site: &Site, data: &str, peer: Option<&Node>, flags: &str) -> Node {
    let dial = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
    let node = site.serve(data, &format!("--listen 127.0.0.1:0 --node-name {} {dial} {flags}", &data[..1]));
    if let Some(peer) = peer {
        let path = format!("GET peers/{}", id(&node));
        until("the nodes are connected", || peer.call(&path, "").json()["transport"].is_string());
        until("the node has caught up", || node.get("node")["state"] == "ready");
    }
    node
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}

fn id(node: &Node) -> String {
    node.get("node")["id"].as_str().unwrap().to_owned()
}

fn troubles(node: &Node) -> String {
    node.get("node")["troubles"].to_string()
}

fn has(site: &Site, data: &str, key: &str) -> bool {
    site.numax(&format!("get {key} --data {data}")).code == Some(0)
}

/// Whether an import wins the vote on a claim.
fn claim(site: &Site, data: &str, key: &str, owner: &str) -> bool {
    site.write(
        "claim.jsonl",
        json!({ "family": "claims", "key": key, "value": { "owner": owner } }).to_string(),
    );
    site.numax(&format!("import claim.jsonl --data {data}")).code == Some(0)
}

#[test]
fn a_lost_cluster_comes_back_with_every_nodes_writes_and_its_name_members_and_voters() {
    let site = site_with_certificates(&["a", "b", "c", "a2", "b2"]);
    let flags = format!("{HISTORY} --cluster shop --voter a --voter b");
    let a = start(&site, "a", None, &flags);
    let b = start(&site, "b", Some(&a), &flags);
    let lost_b = id(&b);
    let address = a.listener("cluster");
    ok(&site, "set shared 1 --data a");
    until("b has the write", || has(&site, "b", "shared"));
    stop(b);
    ok(&site, "set only-a 1 --data a");
    stop(a);
    let b = start(&site, "b", None, &flags);
    ok(&site, "set only-b 1 --data b");
    stop(b);
    // A replacement that finds no peer has the archive that ends last.
    stop(start(&site, "c", None, &format!("{flags} --peer {address}")));

    let said = ["(a): ", "(b): ", "skipped: it has no writes", "cluster: shop", "voters: a, b", &lost_b[..8]];
    site.numax(&format!("{RESTORE} --data a2")).expect(0, &said);
    assert!(["shared", "only-a", "only-b"].iter().all(|key| has(&site, "a2", key)));
    assert!(!site.path().join("a2/voter.json").exists());
    let a = start(&site, "a2", None, "");
    let _b = start(&site, "b2", Some(&a), "--cluster shop --voter a --voter b");
    until("the voters vote", || claim(&site, "a2", "seat", "ada"));
    assert!(site.numax("retire b --data a2").expect(2, &[]).err.contains(&lost_b[..8]));
}

#[test]
fn a_revoked_node_stays_out_with_any_backup_and_any_certificate() {
    let site = site_with_certificates(&["a", "b", "early"]);
    let a = start(&site, "a", None, HISTORY);
    let b = start(&site, "b", Some(&a), "");
    let revoked = id(&b);
    ok(&site, "set k 1 --data a");
    let before = ok(&site, "snapshot create --data a");
    let moment = time(now_ms());
    stop(b);
    ok(&site, &format!("ca revoke {revoked} --data a"));
    stop(a);

    // The first gets the revocation from the archive, and the second with its certificate.
    ok(&site, &format!("snapshot restore --at {moment} --snapshots backups --data early"));
    ok(&site, "ca issue --data late");
    ok(&site, &format!("snapshot restore backups/{} --data late", before.trim()));
    for data in ["early", "late"] {
        let restored = start(&site, data, None, "");
        let b = start(&site, "b", None, &format!("--peer {}", restored.listener("cluster")));
        until("b is refused", || b.get("node")["state"] == "revoked");
        assert_ne!(restored.call(&format!("GET peers/{revoked}"), "").json()["state"], "alive");
        drop(b);
        for file in fs::read_dir(site.path().join("b/identity")).unwrap().map(|file| file.unwrap().path()) {
            if file.file_name().unwrap().to_string_lossy().starts_with("revoked") {
                fs::remove_file(file).unwrap();
            }
        }
    }
}

#[test]
fn a_restored_sole_voter_decides_nothing_before_it_has_its_members_claims() {
    let site = site_with_certificates(&["a", "b", "a2", "copy"]);
    let a = start(&site, "a", None, "--voter a");
    let b = start(&site, "b", Some(&a), "--voter a");
    let lost = id(&a);
    until("a votes", || claim(&site, "a", "first", "ada"));
    ok(&site, "snapshot create --data a");
    assert!(claim(&site, "a", "second", "ada"));
    stop(a);

    // An export carries the facts too.
    ok(&site, "snapshot export latest backup.numaxpak --data a");
    ok(&site, "snapshot import backup.numaxpak --data a2");
    ok(&site, "snapshot restore latest --data a2");
    let alone = site.serve("a2", "");
    assert!(!claim(&site, "a2", "second", "eve"));
    stop(alone);
    let a = start(&site, "a2", Some(&b), "--voter a");
    until("it says whom it waits for", || troubles(&a).contains("may hold later claims (a)"));
    assert!(!claim(&site, "a2", "third", "ada"));
    until("the lost voter is retired", || site.numax(&format!("retire {lost} --data a2")).code == Some(0));
    until("it votes", || claim(&site, "a2", "third", "ada"));
    assert!(!claim(&site, "a2", "second", "eve"));

    ok(&site, "snapshot restore a/snapshots/latest --data copy --other-cluster");
    let _copy = site.serve("copy", "--node-name test --voter test");
    until("the copy votes", || claim(&site, "copy", "second", "eve"));
}

#[test]
fn a_single_nodes_release_runs_on_another_machine_and_the_restore_says_so() {
    let site = Site::new();
    let flags = format!("--trusted-keys {} {HISTORY}", ok(&site, "policy keygen").trim());
    let node = site.serve("first", &flags);
    site.write_app(EMPTY, "1");
    ok(&site, "deploy app.wasm --cluster --key release.key --watch 0 --data first");
    stop(node);
    for data in ["second", "third"] {
        let restored: Value =
            serde_json::from_str(&ok(&site, &format!("{RESTORE} --data {data} --json"))).unwrap();
        assert_eq!(restored["releases"][0]["runs"]["number"], 1, "{restored}");
        let node = site.serve(data, &flags);
        until("the release runs", || node.get("modules")[0]["state"] == "running");
        assert_eq!(node.page("/version").body, "1");
        assert!(claim(&site, data, data, "ada"), "a node that was never in a cluster decides alone");
        stop(node);
    }
}

#[test]
fn a_node_that_lost_its_volume_keeps_its_last_good_snapshot() {
    let site = Site::new();
    let flags = "--snapshot-dir backups --snapshot-interval 1s --snapshot-keep 1";
    let snapshots = || {
        Vec::from_iter(ok(&site, "snapshot list --snapshots backups").lines().map(|it| it[..29].to_owned()))
    };
    let node = site.serve("a", "--snapshot-dir backups");
    ok(&site, "set order paid --data a");
    let good = ok(&site, "snapshot create --data a").trim().to_owned();
    stop(node);
    fs::rename(site.path().join("a"), site.path().join("lost")).unwrap();
    fs::create_dir(site.path().join("a")).unwrap();
    fs::rename(site.path().join("lost/identity"), site.path().join("a/identity")).unwrap();

    let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let node = start(&site, "a", None, &format!("{flags} --peer {}", silent.local_addr().unwrap()));
    until("status names the snapshot", || troubles(&node).contains(&good));
    std::thread::sleep(std::time::Duration::from_millis(2500));
    // The node stops waiting for its peers after a while, so its state is read after the snapshots.
    let count = snapshots().len();
    let state = node.get("node")["state"].clone();
    assert!(count == 1 || state != "catching-up", "a node that is catching up takes no snapshot");
    stop(node);

    let mut node = site.serve("a", flags);
    node.process.line("an old snapshot was removed");
    assert!(troubles(&node).contains(&good));
    stop(node);
    assert_eq!(snapshots()[0], good);
    assert_eq!(ok(&site, "snapshot restore backups/latest --data new").trim(), good);
}

#[test]
fn an_export_takes_the_snapshot_from_the_running_nodes_folder() {
    let site = Site::new();
    let node = site.serve("a", "");
    let older = ok(&site, "snapshot create --data a");
    assert!(ok(&site, "snapshot export latest older.numaxpak --data a --json").contains(older.trim()));
    stop(node);
    let _node = site.serve("a", "--snapshot-dir backups");
    let newer = ok(&site, "snapshot create --data a");
    assert!(ok(&site, "snapshot export latest newer.numaxpak --data a --json").contains(newer.trim()));
}

#[test]
fn status_reports_a_snapshot_that_has_disappeared() {
    let site = Site::new();
    let node = site.serve("a", "--snapshot-dir backups");
    let snapshot = ok(&site, "snapshot create --data a");
    fs::remove_file(site.path().join("backups").join(snapshot.trim()).join("facts.json")).unwrap();
    until("status reports it", || ok(&site, "status --data a").contains("missing"));
    ok(&site, "snapshot create --data a");
    assert_eq!(troubles(&node), "[]");
}
