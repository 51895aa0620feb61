//! `numax retire`, and names in place of node ids.

use std::thread;

use super::support::{Node, Site, until};

/// Starts a node, and waits until it is connected with `peer`.
fn start(site: &Site, data: &str, name: &str, peer: Option<&Node>) -> Node {
    let flag = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
    let node = site.serve(data, &format!("--node-name {name} --listen 127.0.0.1:0 {flag}"));
    if let Some(peer) = peer {
        let path = format!("GET peers/{}", id(&node));
        until("the nodes are connected", || peer.call(&path, "").json()["transport"].is_string());
    }
    until("the node is ready", || node.call("GET ready", "").status == 200);
    node
}

fn id(node: &Node) -> String {
    node.get("node")["id"].as_str().unwrap().to_owned()
}

/// Whether the node acknowledges a replicated write.
fn write(node: &Node, key: &str) -> bool {
    node.call(&format!("PUT keys/{key}"), r#"{"family":"registers","value":"v"}"#).status < 300
}

fn has(node: &Node, key: &str) -> bool {
    node.call(&format!("GET keys/{key}"), "").status == 200
}

fn until_forgotten(node: &Node, retired: &str) {
    for path in ["GET peers", "GET metrics"] {
        until("the retired node is forgotten", || !node.call(path, "").body.contains(retired));
    }
    assert_eq!(node.get("node")["troubles"].to_string(), "[]");
}

#[test]
fn a_running_node_hands_over_every_acknowledged_write() {
    let site = Site::new();
    for line in ["init", "init other", "issue --data a", "issue --data b", "issue --data c"] {
        site.numax(&format!("ca {line}")).expect(0, &[]);
    }
    let one = start(&site, "a", "one", None);
    let two = start(&site, "b", "two", Some(&one));
    let three = start(&site, "c", "three", Some(&one));
    let retired = id(&three);
    site.numax("retire four --data a").expect(2, &["no node has the name or id \"four\""]);
    site.numax("retire three --data a --ca other").expect(1, &["not signed by this cluster's authority"]);

    assert!(write(&three, "first"));
    let acknowledged = thread::scope(|scope| {
        let writer = scope.spawn(|| (0..100_000).take_while(|n| write(&three, &format!("k{n}"))).count());
        let ended = site.numax(&format!("retire three --node {} --json", one.url)).expect(0, &[]);
        assert!(ended.out.contains("handed-over"), "{}", ended.out);
        writer.join().unwrap()
    });
    assert_eq!(three.call("GET ready", "").status, 503);
    drop(three);
    // A node applies a writer's batches in order, so the last one stands for all.
    let last = acknowledged.checked_sub(1).map_or("first".to_owned(), |n| format!("k{n}"));
    assert!(has(&one, &last) || has(&two, &last));
    for node in [&one, &two] {
        until("both nodes have the last write", || has(node, &last));
        until_forgotten(node, &retired);
    }
    site.numax("compare --data a").expect(0, &[]);
    site.numax("ca issue --data c").expect(1, &["revoked"]);

    // The retirement outlasts restarts, also that of the retired node while it reaches no peer.
    assert!(!write(&site.serve("c", "--listen 127.0.0.1:0"), "late"));
    drop(two);
    let two = start(&site, "b", "two", Some(&one));
    until_forgotten(&two, &retired);
    assert!(site.numax("retire three --data b").expect(0, &[]).out.contains("three is already retired"));
    assert!(site.numax("log export --origin three --data b").expect(0, &[]).out.contains("first"));

    // A node can be asked to retire itself. The other has its address as a peer, and does not miss it.
    assert!(site.numax("retire one --data a").expect(0, &[]).out.contains("a peer has all its writes"));
    site.numax("retire two --data a").expect(1, &["this node is revoked"]);
    let retired = id(&one);
    drop(one);
    until_forgotten(&two, &retired);
    site.numax("retire two --data b").expect(1, &["it is the last node"]);
    assert!(write(&two, "alone"));
}

#[test]
fn a_failed_hand_over_revokes_nothing_and_a_lost_node_is_forgotten() {
    let site = Site::new();
    let one = start(&site, "a", "one", None);
    let mut old = start(&site, "b", "two", Some(&one));
    let lost = id(&old);
    assert!(write(&old, "kept"));
    until("the write has replicated", || has(&one, "kept"));

    old.process.signal("STOP");
    let failed = site.numax("retire one --data a --timeout 200ms");
    old.process.signal("CONT");
    failed.expect(1, &["one was not retired", "no peer confirmed its writes", "Nothing was revoked"]);
    assert!(write(&one, "again"));
    until("the nodes still replicate", || has(&old, "again"));

    old.process.signal("TERM");
    old.process.end().expect(0, &[]);
    until("the node has left", || one.get("peers/two")["state"] == "left");
    let new = start(&site, "c", "two", Some(&one));
    for line in ["retire two --data a", "log export --origin two --data a"] {
        site.numax(line).expect(2, &["matches 2 nodes", &lost, &id(&new)]);
    }
    one.call("GET peers/two", "").problem(409, "matches 2 nodes");
    let ended =
        site.numax(&format!("retire {} --data a", &lost[..8])).expect(0, &["only on that node's disk"]);
    assert!(ended.out.contains("two is retired"), "{}", ended.out);
    for node in [&one, &new] {
        until_forgotten(node, &lost);
        until("the lost node's write stays", || has(node, "kept"));
    }

    // Two nodes must not hand their writes to each other and both leave.
    thread::scope(|scope| {
        scope.spawn(|| site.numax("retire one --data a"));
        site.numax("retire two --data c");
    });
    assert!(write(&one, "x") || write(&new, "x"));

    drop(one);
    assert!(site.numax("log export --origin one --data a").expect(0, &[]).out.contains("again"));
    let one = site.serve("a", "--listen 127.0.0.1:0");
    assert_eq!(one.get(&format!("nodes/{lost}"))["state"], "retired");
}

#[test]
fn a_node_is_revoked_by_its_name_and_then_retired_without_a_hand_over() {
    let site = Site::new();
    for line in ["init", "issue --data a", "issue --data b"] {
        site.numax(&format!("ca {line}")).expect(0, &[]);
    }
    let one = start(&site, "a", "one", None);
    let two = start(&site, "b", "two", Some(&one));
    assert!(site.numax("ca revoke two --data a").expect(0, &[]).out.contains(&id(&two)));
    until("the node is revoked", || one.get("peers/two")["revoked"] == true);
    assert!(site.numax("retire two --data a").expect(0, &[]).out.contains("it was revoked"));
    until_forgotten(&one, &id(&two));
}

/// Starts a node of a cluster with voters. Its datastore is named after it.
fn start_voter(site: &Site, name: &str, voters: &str, peer: Option<&Node>) -> Node {
    let flag = peer.map(|peer| format!("--peer {}", peer.listener("cluster"))).unwrap_or_default();
    site.serve(name, &format!("--node-name {name} --listen 127.0.0.1:0 --voter {voters} {flag}"))
}

fn three_voters(site: &Site) -> [Node; 3] {
    for line in ["init", "issue --data a", "issue --data b", "issue --data c"] {
        site.numax(&format!("ca {line}")).expect(0, &[]);
    }
    let a = start_voter(site, "a", "a,b,c", None);
    let [b, c] = ["b", "c"].map(|name| start_voter(site, name, "a,b,c", Some(&a)));
    for data in ["a", "b"] {
        until("all vote", || {
            site.numax(&format!("status --data {data}")).out.contains("a, b, c; a majority")
        });
    }
    [a, b, c]
}

#[test]
fn a_running_voter_that_the_majority_needs_is_retired_only_with_the_override() {
    let site = Site::new();
    let [a, b, _c] = three_voters(&site);
    site.numax("retire c --data a").expect(0, &["c is still in the voter list"]);
    for data in ["a", "b"] {
        let steps = [
            "b was not retired",
            "1. restart every node, also b, with --voter a --voter b",
            "--ignore-voters",
        ];
        until("the retirement of c is known", || b.get("nodes/c")["state"] == "retired");
        site.numax(&format!("retire b --data {data}")).expect(1, &steps);
    }
    assert!(write(&b, "still"));
    assert_eq!(a.get("node")["majority_reachable"], true);
    site.numax("retire b --data a --ignore-voters").expect(0, &["claims fail without b"]);
}

#[test]
fn revoking_a_voter_and_retiring_a_lost_one_say_that_claims_fail() {
    let site = Site::new();
    let [a, b, mut c] = three_voters(&site);
    c.process.signal("TERM");
    c.process.end().expect(0, &[]);
    until("c is missed", || a.get("node")["voters"][2]["state"] == "unreachable");
    site.numax(&format!("ca revoke {} --data a", id(&b))).expect(0, &["claims fail without b"]);
    until("b is revoked", || a.get("nodes/b")["state"] == "revoked");
    site.numax("retire c --data a").expect(0, &["claims fail without c", "missing voters (b, c)"]);
}

#[test]
fn a_lost_namesake_counts_although_only_a_peer_remembers_it() {
    let site = Site::new();
    for line in ["init", "issue --data a", "issue --data b", "issue --data c"] {
        site.numax(&format!("ca {line}")).expect(0, &[]);
    }
    let one = start(&site, "a", "one", None);
    let old = start(&site, "b", "two", Some(&one));
    let lost = id(&old);
    let file = site.path().join("a/known-nodes.json");
    until("the name is saved", || std::fs::read_to_string(&file).is_ok_and(|text| text.contains(&lost)));
    drop((one, old));
    let one = site.serve("a", "--node-name one --listen 127.0.0.1:0");
    let new = start(&site, "c", "two", Some(&one));
    for line in ["retire two", "ca revoke two", "log export --origin two"] {
        let listed = [&format!("{lost}  absent\n    last seen"), &format!("{}  alive", id(&new))];
        site.numax(&format!("{line} --data c")).expect(2, &listed.map(String::as_str));
    }
    new.call("GET nodes/two", "").problem(409, &lost);
    site.numax(&format!("retire {lost} --data c")).expect(0, &[]);
    until("the retirement is known", || one.get(&format!("nodes/{lost}"))["state"] == "retired");
    site.numax("log export --origin two --data a").expect(2, &[&lost, &id(&new)]);
}
