//! `numax deploy` on three nodes.

use std::net::TcpListener;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use serde_json::{Value, json};

use super::support::{EMPTY, GRANTS, Node, Site, fetch, guest, until};

fn deploy(nodes: &[Node]) -> String {
    nodes
        .iter()
        .fold("deploy app.wasm --token-file token".to_owned(), |line, node| line + " --node " + &node.url)
}

fn field(nodes: &[Node], name: &str) -> Vec<Value> {
    nodes.iter().map(|node| node.get("modules")[0][name].clone()).collect()
}

#[test]
fn three_nodes_are_updated_under_load_without_a_failed_request() {
    let site = Site::new();
    let web = guest("examples/web");
    let nodes = ["a", "b", "c"].map(|data| site.serve(data, "--listen 127.0.0.1:0"));
    for node in &nodes[1..] {
        node.call("POST peers", json!({ "address": nodes[0].listener("cluster") }).to_string())
            .expect(202, "");
    }
    // A custom section gives the second version another hash. The dry runs compile each version once for all nodes.
    let second = [&web[..], b"\0\x03\x02v2"].concat();
    for component in [&second, &web] {
        site.write_app(component, "1");
        site.numax(&(deploy(&nodes[..1]) + " --dry-run")).expect(0, &["+ "]);
    }
    assert_eq!(nodes[0].get("modules"), json!([]));
    site.numax(&deploy(&nodes)).expect(0, &[]);
    let old = field(&nodes, "sha256");
    let visits = AtomicU64::new(0);

    site.write_app(&second, "2");
    let clients = std::sync::Barrier::new(2 * nodes.len() + 1);
    let deployed = std::sync::OnceLock::new();
    std::thread::scope(|scope| {
        for node in nodes.iter().chain(&nodes) {
            scope.spawn(|| {
                let url = node.listener("http");
                let visit = || {
                    fetch(&url, "/visit").expect(200, "");
                    visits.fetch_add(1, Relaxed);
                    fetch(&url, "/version").expect(200, "").body
                };
                let mut seen = vec![fetch(&url, "/version").body];
                clients.wait();
                while deployed.get().is_none() {
                    seen.push(visit());
                }
                seen.push(visit());
                seen.dedup();
                assert_eq!(seen, ["1", "2"]);
            });
        }
        clients.wait();
        deployed.get_or_init(|| site.numax(&deploy(&nodes)));
    });
    let summary = deployed.into_inner().unwrap().expect(0, &["switched (1/3)", "switched (3/3)"]).out;
    for ((node, new), old) in nodes.iter().zip(field(&nodes, "sha256")).zip(old) {
        assert_ne!(new, old);
        assert_eq!(summary, format!("app {} is deployed on 3 nodes\n", &new.as_str().unwrap()[..12]));
        until("every visit is counted", || node.get("keys/visits")[0]["value"] == visits.load(Relaxed));
    }
}

#[test]
fn a_failed_switch_rolls_back_every_node_even_with_signatures() {
    let site = Site::new();
    let signer = site.serve("signer", "").get("node")["id"].clone();
    site.write("numax.toml", format!("[policy]\nrequire_signature = true\ntrusted_keys = [{signer}]"));
    let sign = |serial: u32| {
        site.numax(&format!("policy sign app.wasm --data signer --serial {serial}")).expect(0, &[])
    };
    // The last node compiles an HTTP module like the others, but cannot open its port.
    let taken = TcpListener::bind("127.0.0.1:0").unwrap();
    let nodes = [
        site.serve("a", ""),
        site.serve("b", ""),
        site.serve("c", &format!("--http {}", taken.local_addr().unwrap())),
    ];

    site.write_app(EMPTY, "0");
    site.numax(&deploy(&nodes)).expect(1, &["numax policy sign", "no node was switched"]);
    sign(9);
    site.numax(&deploy(&nodes)).expect(1, &["switched (2/3)", "every node is back"]);
    assert!(field(&nodes, "name").iter().all(Value::is_null));

    site.write("app.wasm", guest("examples/reactor"));
    site.write("app.policy.toml", GRANTS);
    sign(1);
    site.numax(&(deploy(&nodes[..1]) + " --dry-run")).expect(0, &[]);
    site.numax(&deploy(&nodes)).expect(0, &[]);
    let old = field(&nodes, "version");
    site.write_app(EMPTY, "2");
    sign(2);
    site.numax(&deploy(&nodes)).expect(1, &["switched (2/3)", "every node is back"]);
    assert_eq!(field(&nodes, "version"), old);
    assert_eq!(field(&nodes, "state"), ["running"; 3]);

    // After a deployment has succeeded, the older signature is refused.
    site.numax(&deploy(&nodes[..2])).expect(0, &[]);
    nodes[0]
        .call("POST modules/app/activate", json!({ "version": old[0] }).to_string())
        .problem(422, "serial");
}

#[test]
fn a_node_that_dies_or_an_interrupt_leaves_the_old_version_everywhere() {
    let site = Site::new();
    let mut nodes = ["a", "b", "c"].map(|data| site.serve(data, ""));
    site.write_app(EMPTY, "1");
    site.numax(&deploy(&nodes)).expect(0, &[]);
    site.write_app(&guest("examples/reactor"), "2");
    site.numax(&(deploy(&nodes[..1]) + " --dry-run")).expect(0, &[]);
    let line = deploy(&nodes) + " --env WAIT_IN_INIT=yes";
    let wait_for_init = |node: &Node| until("init runs", || node.call("GET keys/initing", "").status == 200);

    let mut interrupted = site.spawn("interrupted", &line);
    wait_for_init(&nodes[0]);
    interrupted.signal("TERM");
    interrupted.line("shutting down");
    site.numax("set go now --data a").expect(0, &[]);
    interrupted.end().expect(1, &["interrupted", "every node is back"]);
    assert_eq!(nodes[0].page("/version").body, "1");

    let mut deploying = site.spawn("deploy", &line);
    wait_for_init(&nodes[1]);
    assert_eq!(nodes[0].page("/version").body, "2");
    nodes[1].process.signal("KILL");
    nodes[1].process.end();
    deploying.end().expect(
        1,
        &[&format!("{}: rolled back", nodes[0].url), &format!("may be active on {};", nodes[1].url)],
    );
    nodes[1] = site.serve("b", "");
    assert_eq!(nodes.map(|node| node.page("/version").body), ["1"; 3]);
}
