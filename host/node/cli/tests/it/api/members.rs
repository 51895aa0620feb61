//! A member never acts as if it were alone, and the other members miss it when it is down.

use serde_json::json;

use super::support::{EMPTY, GRANTS, Node, Site, guest, until};

fn start(site: &Site, name: &str, flags: &str) -> Node {
    site.serve(name, &format!("--node-name {name} {flags}"))
}

/// Starts a node that listens and dials `peer`, and waits until it is ready.
fn start_member(site: &Site, name: &str, peer: &Node) -> Node {
    let node = start(site, name, &format!("--listen 127.0.0.1:0 --peer {}", peer.listener("cluster")));
    until_ready(&node);
    node
}

fn until_ready(node: &Node) {
    until("the node is ready", || node.call("GET ready", "").status == 200);
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}

fn until_has(node: &Node, key: &str) {
    until("the write has replicated", || node.call(&format!("GET keys/{key}"), "").status == 200);
}

fn status(site: &Site, data: &str) -> String {
    site.numax(&format!("status --data {data}")).expect(0, &[]).out
}

/// Starts the first node of a cluster with certificates.
fn first_node(site: &Site) -> Node {
    site.numax("ca init").expect(0, &[]);
    site.numax("ca issue --data a").expect(0, &[]);
    start(site, "a", "--listen 127.0.0.1:0")
}

fn join(site: &Site, data: &str, invite_flags: &str) {
    let mut invite = site.spawn("invite", &format!("ca invite --listen 127.0.0.1:0 {invite_flags}"));
    let command = invite.first_line();
    site.numax(&format!("{} --data {data}", command.strip_prefix("numax ").unwrap())).expect(0, &[]);
}

#[test]
fn a_joined_node_replicates_without_flags_and_is_missed_after_it_stops() {
    let site = Site::new();
    let a = first_node(&site);
    join(&site, "b", &format!("--peer {}", a.listener("cluster")));
    let b = start(&site, "b", "");
    until_ready(&b);
    site.numax("set order paid --data b").expect(0, &[]);
    until_has(&a, "order");
    site.write(
        "claim.jsonl",
        json!({ "family": "claims", "key": "k", "value": { "owner": "ada" } }).to_string(),
    );
    let refusal = site.numax("import claim.jsonl --data b").expect(1, &["1 claim was refused"]).out;
    assert!(refusal.contains("claims need voters"), "{refusal}");

    let known = || std::fs::read_to_string(site.path().join("a/known-nodes.json")).unwrap();
    until("b has introduced itself", || known().contains("is_server"));
    stop(b);
    until("a misses b", || status(&site, "a").contains("! the member b has stopped"));
}

#[test]
fn a_former_member_dials_the_members_that_it_remembers_or_does_not_start() {
    let site = Site::new();
    let a = start(&site, "a", "--listen 127.0.0.1:0");
    let b = start(&site, "b", &format!("--peer {}", a.listener("cluster")));
    until_ready(&b);
    site.numax("set first 1 --data b").expect(0, &[]);
    until_has(&a, "first");
    stop(b);

    let b = site.serve("b", "");
    site.numax("set second 1 --data b").expect(0, &[]);
    until_has(&a, "second");
    stop(b);
    site.write_app(EMPTY, "1");
    site.numax("run app.wasm --deterministic --data b").expect(2, &["belongs to a cluster"]);

    // The only other member has no listener.
    stop(a);
    site.numax("serve --data a").expect(2, &["belongs to a cluster", "--listen"]);
}

#[test]
fn an_empty_node_that_expects_a_peer_waits_until_it_has_met_one() {
    let site = Site::new();
    let a = first_node(&site);
    let address = a.listener("cluster");
    site.numax("set visits 7 --data a").expect(0, &[]);
    join(&site, "joined", &format!("--peer {address}"));
    join(&site, "uninformed", "");
    for data in ["wiped", "command"] {
        site.numax(&format!("ca issue --data {data}")).expect(0, &[]);
    }
    a.process.signal("STOP");

    site.numax("serve --data uninformed").expect(2, &["belongs to a cluster", "--peer"]);
    let uninformed = start(&site, "uninformed", "--listen 127.0.0.1:0");
    site.write("web.wasm", guest("examples/web"));
    site.write("web.policy.toml", GRANTS);
    let wiped = start(&site, "wiped", &format!("--peer {address} --http 127.0.0.1:0 web.wasm"));
    let mut nodes = [start(&site, "joined", ""), wiped];
    let read = format!("run --data command --peer {address} --print-gcounter visits");
    assert_eq!(site.numax(&read).expect(1, &["none of its peers responds"]).out, "");
    for node in &mut nodes {
        node.process.line("none of its peers responds");
        node.call("GET ready", "").expect(503, "catching-up");
    }
    uninformed.call("GET ready", "").expect(503, "catching-up");
    assert!(status(&site, "wiped").contains("is not ready until it has met a peer"));
    nodes[1].page("/visit").expect(503, "no data yet");
    for request in ["GET keys", "GET keys/visits", "POST snapshot"] {
        nodes[1].call(request, "").expect(503, "no data yet");
    }
    stop(uninformed);

    a.process.signal("CONT");
    for node in &nodes {
        until_ready(node);
        node.call("GET keys/visits", "").expect(200, "7");
    }
}

#[test]
fn a_member_that_is_down_is_a_problem_until_it_is_retired() {
    let site = Site::new();
    let a = start(&site, "a", "--listen 127.0.0.1:0");
    let b = start_member(&site, "b", &a);
    let stopped = start_member(&site, "c", &a);
    let killed = start_member(&site, "d", &a);
    let command = format!("run --data command --peer {} --print-gcounter k", a.listener("cluster"));
    site.numax(&command).expect(0, &[]);
    let states = |node: &Node| {
        let peers = node.get("peers");
        let mut states: Vec<_> =
            peers.as_array().unwrap().iter().map(|it| format!("{} {}", it["name"], it["state"])).collect();
        states.sort();
        states.join(", ").replace('"', "")
    };

    stop(stopped);
    until("only the command is forgotten", || states(&a) == "b alive, c left, d alive");
    let overview = a.get("overview");
    assert_eq!(overview["summary"], "c is stopped");
    assert_eq!([&overview["alive"], &overview["nodes"]], [3, 4]);
    assert!(site.numax("compare --data a").expect(2, &[]).out.contains("! c is unknown: it is down"));

    let late = start_member(&site, "late", &a);
    until("a new node misses c too", || states(&late) == "a alive, b alive, c left, d alive");
    assert!(site.numax("compare --data late").expect(2, &[]).out.contains("! c is unknown: it is down"));
    site.numax("retire late --data a").expect(0, &[]);
    drop(late);

    // No running node has seen the two lost ones since its start.
    drop(killed);
    drop(b);
    stop(a);
    let a = start(&site, "a", "--listen 127.0.0.1:0");
    let _b = start_member(&site, "b", &a);
    until("a lists both", || states(&a) == "b alive, c left, d dead");
    let problems = status(&site, "a");
    for problem in ["! the member d does not respond\n  next: start it;", "! the member c has stopped"] {
        assert!(problems.contains(problem), "{problems}");
    }
    let compared = site.numax("compare --data a").expect(2, &[]).out;
    assert!(compared.starts_with("2 members not compared"), "{compared}");
    assert!(compared.lines().all(|line| line.len() <= 80), "{compared}");

    for name in ["c", "d"] {
        site.numax(&format!("retire {name} --data a")).expect(0, &[]);
    }
    assert_eq!(states(&a), "b alive");
    assert_eq!(a.get("node")["troubles"], json!([]));
    assert_eq!(a.get("convergence")["last"]["not_compared"], json!([]));
    site.numax("compare --data a").expect(0, &[]);
}
