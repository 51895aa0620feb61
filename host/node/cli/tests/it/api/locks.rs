//! `numax locks`, its routes, and what the status, the metrics and the data commands say of locks, on real nodes.

use std::io::Write;
use std::net::TcpStream;

use numax_api_types::format::now_ms;
use numax_crdt::names::time;
use serde_json::Value;

use super::support::{GRANTS, Node, Site, TOKEN, guest, head, send, until};

/// Starts a node with the modules `shop` and `blog`. Each runs the steps in a request's query.
fn start(site: &Site, name: &str, flags: &str) -> Node {
    let node = site.serve(name, &format!("--node-name {name} {flags}"));
    site.write("locks.wasm", guest("examples/locks"));
    for module in ["shop", "blog"] {
        let path = path(module);
        let rest = format!("locks = true\n[http]\nroutes = ['{path}']\n[quotas]\ncpu_ms_per_run = 120000\n");
        site.write("locks.policy.toml", format!("{GRANTS}{rest}"));
        site.numax(&format!("deploy locks.wasm --name {module} --watch 0 --data {name}")).expect(0, &[]);
    }
    node
}

/// The guest takes its path as the status of its response.
fn path(module: &str) -> &'static str {
    if module == "shop" { "/200" } else { "/201" }
}

fn request(module: &str, steps: &str) -> String {
    format!("GET {}?{steps} HTTP/1.0\r\nhost: test\r\n\r\n", path(module))
}

fn run(node: &Node, module: &str, steps: &str) -> String {
    send(&node.listener("http"), &request(module, steps), &[]).body
}

/// Starts a turn that takes locks, and runs until a counter is incremented.
fn hold(node: &Node, module: &str, steps: &str, counter: &str) -> TcpStream {
    let mut client = TcpStream::connect(node.listener("http").trim_start_matches("http://")).unwrap();
    client.write_all(request(module, &format!("{steps};until={counter}")).as_bytes()).unwrap();
    client
}

/// Waits for the response to [`hold`].
fn status_of(client: TcpStream) -> u16 {
    let response = std::io::read_to_string(client).unwrap();
    response.split(' ').nth(1).unwrap().parse().unwrap()
}

fn stop(mut node: Node) {
    node.process.signal("TERM");
    node.process.end().expect(0, &[]);
}

/// The module, kind, name, node and state of each hold, sorted.
fn listed(site: &Site, data: &str) -> Vec<String> {
    let out = site.numax(&format!("locks --json --data {data}")).expect(0, &[]).out;
    let line = |hold: &Value| {
        ["module", "kind", "name", "node", "state"].map(|field| hold[field].as_str().unwrap()).join(" ")
    };
    let mut lines = Vec::from_iter(serde_json::from_str::<Vec<Value>>(&out).unwrap().iter().map(line));
    lines.sort();
    lines
}

fn metric(node: &Node, series: &str) -> f64 {
    let page = node.call("GET metrics", "").body;
    page.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' ')?.parse().ok()).unwrap()
}

#[test]
fn holds_are_listed_and_are_taken_over_for_an_operator_or_after_a_kill() {
    let site = Site::new();
    site.write("read", "read-token-for-tests");
    let flags = "--listen 127.0.0.1:0 --voter a";
    let mut a = start(&site, "a", &format!("{flags} --api-read-token-file read"));
    let b = start(&site, "b", &format!("{flags} --peer {}", a.listener("cluster")));
    until("b can lock", || run(&b, "shop", "lock=x/y;next=n") == "1");
    assert_eq!(metric(&b, r#"numax_lock_calls_total{module="shop",result="acquired"}"#), 1.0);
    assert_eq!(metric(&b, r#"numax_lock_hold_duration_seconds_count{module="shop"}"#), 1.0);

    let clients = [hold(&b, "shop", "lock=x/y;once=x/y;next=n", "go"), hold(&b, "blog", "lock=x/y", "go")];
    let all = ["blog lock x/y b held", "shop lock x/y b held", "shop once x/y b held"];
    until("a lists the holds", || listed(&site, "a") == all && metric(&a, "numax_locks_held") == 3.0);
    assert!(metric(&a, "numax_lock_oldest_hold_seconds") > 0.0);
    assert_eq!(a.get("node")["last_takeover"], Value::Null);

    for command in ["claims", "keys --family claims", "export --family claims"] {
        assert!(!site.numax(&format!("{command} --data a")).expect(0, &[]).out.contains("x/y"), "{command}");
    }
    site.numax("claims release __nx/locks/shop/x/y owner --data a").expect(2, &["numax locks"]);
    site.numax("undo --from 1970-01-02T00:00:00Z --prefix __nx/locks/ --data a").expect(2, &["the system"]);
    let as_reader = |request| send(&a.url, &head(request, 0).replace(TOKEN, "read-token-for-tests"), &[]);
    as_reader("GET locks").expect(200, "held");
    as_reader("DELETE locks/shop/x%2Fy").problem(403, "read-only");
    a.call("DELETE locks/shop/other", "").problem(404, "not locked");
    a.call("DELETE locks/shop/x%2Fy?kind=other", "").problem(400, "kind");

    let release = |flags: &str| site.numax(&format!("locks release x/y {flags} --node {}", a.url));
    release("--yes").expect(2, &["--module"]);
    release("--yes --module shop").expect(2, &["--kind"]);
    let preview = release("--module blog").expect(1, &["all locks of b", "nothing was released"]);
    assert!(preview.err.lines().all(|line| line.chars().count() <= 80), "{}", preview.err);
    assert_eq!(listed(&site, "a"), all);
    let released = release("--module blog --yes").expect(0, &[]);
    assert_eq!(released.out, "released the lock x/y of blog from b\n");
    assert!(!released.err.contains("warning"), "{}", released.err);
    release("--kind once --yes").expect(1, &["no such hold"]);
    run(&b, "shop", "incr=go");
    assert_eq!(clients.map(status_of), [503, 503]);
    assert_eq!(run(&b, "shop", "lock=x/y;once=x/y;next=n"), "true|2");

    let _client = hold(&b, "shop", "lock=z;next=n", "never");
    until("a lists the hold", || listed(&site, "a") == ["shop lock z b held"]);
    let takeovers = metric(&a, "numax_lock_takeovers_total");
    drop(b);
    until("a has taken the lock over", || metric(&a, "numax_lock_takeovers_total") > takeovers);
    assert_eq!(run(&a, "shop", "lock=z;next=n"), "3");
    a.process.line("took over the locks of node b");
    let status = site.numax("status --data a").out;
    assert!(status.contains("\ntook over  the locks of b, ") && !status.contains("still holds"), "{status}");
}

/// Both the restored cluster and the one that it leaves behind publish the turn. That must not look as if they had met.
#[test]
fn a_rollback_to_an_undecided_turn_is_kept_by_a_later_restore() {
    let site = Site::new();
    let ok = |line: &str| site.numax(line).expect(0, &[]).out;
    ok("ca init");
    for data in ["a", "b", "new"] {
        ok(&format!("ca issue --data {data}"));
    }
    let flags = "--listen 127.0.0.1:0 --voter a --history 30d --snapshot-dir backups";
    let a = start(&site, "a", flags);
    let b = start(&site, "b", &format!("{flags} --peer {}", a.listener("cluster")));
    until("b can lock", || run(&b, "shop", "lock=x;next=n") == "1");
    let client = hold(&b, "shop", "lock=y;next=n", "go");
    until("b holds the name", || listed(&site, "b") == ["shop lock y b held"]);
    stop(a);
    run(&b, "shop", "incr=go");
    assert_eq!(status_of(client), 504);
    assert_eq!(run(&b, "shop", "get=n"), "1");
    let snapshot: Value = serde_json::from_str(&ok("snapshot create --json --data b")).unwrap();
    let snapshot = snapshot["id"].as_str().unwrap();

    let decide = |b: Node, key: &str| {
        let a = site.serve("a", &format!("--node-name a {flags} --peer {}", b.listener("cluster")));
        until("the turn is published", || ok("get n --data a") == "registers n = 2\n");
        ok(&format!("set {key} 1 --data a"));
        stop(a);
        stop(b);
    };
    decide(b, "wrong");
    for data in ["a", "b"] {
        ok(&format!("snapshot restore {snapshot} --snapshots backups --data {data}"));
    }
    decide(site.serve("b", &format!("--node-name b {flags}")), "right");

    ok("snapshot restore --at latest --snapshots backups --data new");
    let has = |key| site.numax(&format!("get {key} --data new")).code == Some(0);
    assert_eq!(["right", "wrong"].map(has), [true, false]);
}

#[test]
fn receipts_move_with_an_export_and_are_undone_or_removed_only_by_name() {
    let site = Site::new();
    let old = start(&site, "old", "");
    let new = start(&site, "new", "");
    let from = time(now_ms());
    assert_eq!(run(&old, "shop", "once=order-1,3600000;next=__orders"), "true|1");
    site.write("all.jsonl", site.numax("export --data old").expect(0, &[]).out);
    site.numax("import all.jsonl --data new").expect(0, &[]);
    assert_eq!(run(&new, "shop", "once=order-1"), "false");
    assert_eq!(run(&new, "blog", "once=order-1"), "true");
    site.numax("remove __nx/once/shop/order-1 --data new").expect(0, &[]);
    assert_eq!(run(&new, "shop", "once=order-1"), "true");

    let undo = |prefixes: &str| site.numax(&format!("undo --from {from} {prefixes} --yes --data old"));
    undo("--prefix __").expect(0, &[]);
    assert_eq!(run(&old, "shop", "once=order-1;get=__orders"), "false|none");
    undo("--prefix __orders --prefix __nx/once/shop/").expect(0, &[]);
    assert_eq!(run(&old, "shop", "once=order-1"), "true");
}
