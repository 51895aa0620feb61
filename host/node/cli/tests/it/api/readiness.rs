//! `/ready` on nodes that are revoked, full or behind, and what a stopping node says about its writes.

use super::support::{GRANTS, Node, Reply, Site, guest, send, until};
use numax_testing::SmallDisk;

const REGISTER: &str = r#"{"family": "registers", "value": "text"}"#;
const UNCONFIRMED: &str = "no peer has confirmed";

fn until_state(node: &Node, state: &str) {
    until(state, || node.call("GET ready", "").json()["state"] == state);
}

fn until_connected(node: &Node) {
    until("a peer is connected", || node.call("GET peers", "").body.contains("alive"));
}

/// Stops a node, and returns its log.
fn stop(mut node: Node) -> String {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]).err
}

fn visit(node: &Node) -> Reply {
    send(&node.listener("http"), "POST /visit HTTP/1.0\r\nhost: test\r\ncontent-length: 0\r\n\r\n", &[])
}

/// Checks that the probes, the metric and a write agree.
#[track_caller]
fn rejects_writes(node: &Node, state: &str, reason: &str) {
    node.call("GET ready", "").expect(503, state);
    node.call("GET health", "").expect(200, state);
    node.call("GET metrics", "").expect(200, "\nnumax_read_only 1\n");
    node.call("PUT keys/refused", REGISTER).problem(503, reason);
}

#[track_caller]
fn accepts_writes(node: &Node) {
    until_state(node, "ready");
    node.call("GET metrics", "").expect(200, "\nnumax_read_only 0\n");
    node.call("PUT keys/accepted", REGISTER).expect(204, "");
}

#[test]
fn a_revoked_node_is_not_ready_and_refuses_replicated_writes() {
    let site = Site::new();
    site.write("app.wasm", guest("examples/web"));
    site.write("app.policy.toml", GRANTS);
    for command in ["ca init", "ca issue --data a", "ca issue --data b", "ca issue --data c"] {
        site.numax(command).expect(0, &[]);
    }
    let a = site.serve("a", "--listen 127.0.0.1:0");
    let peer = format!("--peer {}", a.listener("cluster"));
    let b = site.serve("b", &format!("app.wasm {peer}"));
    let c = site.serve("c", &peer);
    until_state(&b, "ready");
    visit(&b).expect(200, "");
    let ids = [&b, &c].map(|node| node.get("node")["id"].as_str().unwrap().to_owned());
    // This node is revoked while it is down.
    stop(c);
    for id in ids.iter().rev() {
        site.numax(&format!("ca revoke {id} --data a")).expect(0, &[]);
    }

    until_state(&b, "revoked");
    rejects_writes(&b, "revoked", "is revoked");
    visit(&b).expect(503, "");
    b.page("/visits").expect(200, "1");
    site.write("keys.jsonl", r#"{"key": "imported", "family": "registers", "value": "text"}"#);
    site.numax("import keys.jsonl --data b").expect(1, &["is revoked"]);
    b.call("PUT keys/local", r#"{"family": "local", "value": "text"}"#).expect(204, "");
    assert!(site.numax("status --data b").out.contains(" is revoked, since"));
    let c = site.serve("c", &peer);
    until_state(&c, "revoked");
    accepts_writes(&a);

    // Both remember it without a peer, until they get a certificate of another authority.
    drop(a);
    for (data, node) in [("b", b), ("c", c)] {
        stop(node);
        site.numax(&format!("import keys.jsonl --data {data}")).expect(1, &["is revoked"]);
        rejects_writes(&site.serve(data, "--listen 127.0.0.1:0"), "revoked", "is revoked");
    }
    for command in ["ca init other", "ca issue --ca other --data c --other-cluster"] {
        site.numax(command).expect(0, &[]);
    }
    accepts_writes(&site.serve("c", "--listen 127.0.0.1:0"));
}

#[test]
fn a_node_is_not_ready_while_its_disk_is_full() {
    let Some(disk) = SmallDisk::new(64) else { return };
    let site = Site::new();
    let data = disk.path().join("data").display().to_string();
    let node = site.serve(&data, "");
    accepts_writes(&node);
    disk.fill(0);
    until_state(&node, "disk-full");
    rejects_writes(&node, "disk-full", "nearly full");
    assert!(site.numax(&format!("status --data {data}")).out.contains(" is out of disk space"));
    disk.free();
    accepts_writes(&node);
}

#[test]
fn a_follower_whose_disk_is_full_of_files_recovers_when_they_are_deleted() {
    let Some(disk) = SmallDisk::new(48) else { return };
    let site = Site::new();
    let data = disk.path().join("data");
    let a = site.serve("a", "--listen 127.0.0.1:0");
    let mut b = site.serve(data.to_str().unwrap(), &format!("--peer {}", a.listener("cluster")));
    until_connected(&a);
    // 20 files of 3 MiB
    let file = format!(r#"{{"family": "blobs", "value": {{"data": "{}"}}}}"#, "AAAA".repeat(1 << 20));
    for number in 0..20 {
        a.call(&format!("PUT keys/file-{number}"), &file).expect(204, "");
    }
    b.process.line("the disk is nearly full");

    for number in 3..20 {
        site.numax(&format!("remove file-{number} --data a")).expect(0, &[]);
    }
    a.call("PUT keys/last", REGISTER).expect(204, "");
    until("the follower has caught up", || b.call("GET keys/last", "").status == 200);
    until("the follower accepts writes", || b.call("PUT keys/own", REGISTER).status == 204);
    let export = |data: &str| site.numax(&format!("export file- --data {data}")).expect(0, &[]).out;
    assert!(export("a") == export(data.to_str().unwrap()));
}

#[test]
fn a_restarted_node_catches_up_first_and_a_stopping_node_warns_of_unconfirmed_writes() {
    let site = Site::new();
    let a = site.serve("a", "--listen 127.0.0.1:0");
    accepts_writes(&a);
    assert!(!stop(a).contains(UNCONFIRMED), "it has never had a peer");

    let a = site.serve("a", "--listen 127.0.0.1:0");
    a.call("GET ready", "").expect(200, "");
    let address = a.listener("cluster");
    let b = site.serve("b", &format!("--peer {address}"));
    until_connected(&a);
    a.call("PUT keys/last", REGISTER).expect(204, "");
    assert!(!stop(a).contains(UNCONFIRMED));
    b.call("GET keys/last", "").expect(200, "text");

    // This node names no peer and has only its own batches, so it must remember that it had a peer.
    until_state(&b, "ready");
    b.call("PUT keys/missed", REGISTER).expect(204, "");
    let a = site.serve("a", &format!("--listen {address}"));
    until_state(&a, "ready");
    a.call("GET keys/missed", "").expect(200, "text");

    assert!(!stop(b).contains(UNCONFIRMED));
    a.call("PUT keys/alone", REGISTER).expect(204, "");
    assert!(stop(a).contains(UNCONFIRMED));
}
