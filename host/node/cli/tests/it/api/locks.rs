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

/// Starts a turn that takes locks and never ends.
fn hold(node: &Node, module: &str, steps: &str) -> TcpStream {
    let mut client = TcpStream::connect(node.listener("http").trim_start_matches("http://")).unwrap();
    client.write_all(request(module, &format!("{steps};until=never")).as_bytes()).unwrap();
    client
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
fn the_names_of_a_killed_holder_are_reported_until_an_operator_releases_each() {
    let site = Site::new();
    site.write("read", "read-token-for-tests");
    let flags = "--listen 127.0.0.1:0 --voter a";
    let a = start(&site, "a", &format!("{flags} --api-read-token-file read"));
    let b = start(&site, "b", &format!("{flags} --peer {}", a.listener("cluster")));
    until("b can lock", || run(&b, "shop", "lock=x/y;next=n") == "1");
    assert_eq!(metric(&b, r#"numax_lock_calls_total{module="shop",result="acquired"}"#), 1.0);
    assert_eq!(metric(&b, r#"numax_lock_hold_duration_seconds_count{module="shop"}"#), 1.0);

    let _clients = [hold(&b, "shop", "lock=x/y;once=x/y"), hold(&b, "blog", "lock=x/y")];
    let all = |state| ["blog lock", "shop lock", "shop once"].map(|start| format!("{start} x/y b {state}"));
    until("a lists the holds", || listed(&site, "a") == all("held"));
    drop(b);
    let status = || site.numax("status --data a").out;
    until("the status names b", || status().contains("b is down or cut off, so 3 names stay locked"));
    assert!(status().contains("numax retire") && status().contains("numax locks release"), "{}", status());
    assert_eq!(listed(&site, "a"), all("holder-down"));
    assert_eq!(metric(&a, "numax_locks_held"), 3.0);
    assert!(metric(&a, "numax_lock_oldest_hold_seconds") > 0.0);

    for command in ["claims", "keys --family claims", "export --family claims"] {
        assert!(!site.numax(&format!("{command} --data a")).expect(0, &[]).out.contains("x/y"), "{command}");
    }
    site.numax("claims release __nx/locks/shop/x/y owner --data a").expect(2, &["numax locks"]);
    site.numax("undo --from 1970-01-02T00:00:00Z --prefix __nx/locks/ --data a").expect(2, &["the system"]);
    let as_reader = |request| send(&a.url, &head(request, 0).replace(TOKEN, "read-token-for-tests"), &[]);
    as_reader("GET locks").expect(200, "holder-down");
    as_reader("DELETE locks/shop/x%2Fy").problem(403, "read-only");
    a.call("DELETE locks/shop/other", "").problem(404, "not locked");
    a.call("DELETE locks/shop/x%2Fy?kind=other", "").problem(400, "kind");

    let release = |flags: &str| site.numax(&format!("locks release x/y {flags} --node {}", a.url));
    release("--yes").expect(2, &["--module"]);
    release("--yes --module shop").expect(2, &["--kind"]);
    let preview = release("--module blog").expect(1, &["is not safe", "nothing was released"]);
    assert!(preview.err.lines().all(|line| line.chars().count() <= 80), "{}", preview.err);
    assert_eq!(listed(&site, "a"), all("holder-down"));
    assert_eq!(release("--module blog --yes").expect(0, &[]).out, "released the lock x/y of blog from b\n");
    release("--module blog --yes").expect(1, &["no such hold"]);
    release("--kind once --yes").expect(0, &["second time"]);
    assert_eq!(listed(&site, "a"), ["shop lock x/y b holder-down"]);
    release("--yes").expect(0, &[]);
    assert_eq!(run(&a, "shop", "lock=x/y;once=x/y;next=n"), "true|2");
    until("the report ends", || !status().contains("locked") && metric(&a, "numax_locks_held") == 0.0);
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
