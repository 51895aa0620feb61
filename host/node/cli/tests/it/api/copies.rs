//! `copies` on real nodes: responses, commands and API writes, with enough nodes and with too few.

use std::io::{Read, Write};
use std::net::TcpStream;

use super::support::{GRANTS, Node, Reply, Site, guest, send, until};

const REGISTER: &str = r#"{"family": "registers", "value": "kept"}"#;

fn site(policy: &str) -> Site {
    let site = Site::new();
    for (name, built) in [("app", "examples/web"), ("command", "command")] {
        site.write(&format!("{name}.wasm"), guest(built));
        site.write(&format!("{name}.policy.toml"), format!("{GRANTS}{policy}"));
    }
    site.write("app.toml", "[[module]]\npath = 'app.wasm'\n");
    site
}

fn post(node: &Node, path: &str) -> Reply {
    send(
        &node.listener("http"),
        &format!("POST {path} HTTP/1.0\r\nhost: test\r\ncontent-length: 0\r\n\r\n"),
        &[],
    )
}

/// What arrives of a response before the node resets its connection.
fn partial_response(node: &Node, path: &str) -> String {
    let mut stream = TcpStream::connect(node.listener("http").trim_start_matches("http://")).unwrap();
    write!(stream, "GET {path} HTTP/1.0\r\nhost: test\r\n\r\n").unwrap();
    let mut received = Vec::new();
    stream.read_to_end(&mut received).unwrap_err();
    String::from_utf8(received).unwrap()
}

fn copies(reply: &Reply) -> Option<&str> {
    reply.head.lines().find_map(|line| line.strip_prefix("numax-copies: "))
}

fn until_available(node: &Node, count: u64) {
    until("the number of available nodes is right", || node.get("node")["copies_available"] == count);
}

#[test]
fn confirmed_writes_survive_the_loss_of_their_node() {
    let site = site("");
    let a = site.serve("a", "--config app.toml --listen 127.0.0.1:0 --copies 2 --copies-wait 2m");
    let peer = format!("--peer {}", a.listener("cluster"));
    // This node would keep the writes in memory if nobody asked for receipts.
    let b = site.serve("b", &format!("{peer} --durability none"));
    let command =
        format!("run command.wasm --data c {peer} --copies 2 --copies-wait 2m --env ARGUMENTS=return");
    site.numax(&command).expect(0, &[]);
    until_available(&a, 2);
    a.call("PUT keys/note", REGISTER).expect(204, "");
    post(&a, "/visit-late?saved").expect(200, "saved");
    for _ in 0..20 {
        assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("2"));
    }
    drop((b, a));
    for (key, value) in [("visits", "21"), ("note", "kept"), ("a", "1")] {
        let found = site.numax(&format!("get {key} --data b")).expect(0, &[]).out;
        assert!(found.contains(value), "{key}: {found}");
    }
}

#[test]
fn by_default_a_write_has_two_copies_while_a_peer_is_available() {
    let site = site("");
    let status = || site.numax("status --data a").out;
    let a = site.serve("a", "--config app.toml --listen 127.0.0.1:0");
    assert_eq!(a.get("node")["durability"], "fsync");
    assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("1"));
    assert_eq!(a.get("node")["troubles"], serde_json::json!([]));

    let b = site.serve("b", &format!("--peer {}", a.listener("cluster")));
    until("a write has two copies", || copies(&post(&a, "/visit").expect(200, "")) == Some("2"));
    assert!(status().contains("2 wanted, 2 available"), "{}", status());
    let confirmed = site.numax("get visits --data a").expect(0, &[]).out;
    drop(b);
    assert_eq!(site.numax("get visits --data b").expect(0, &[]).out, confirmed);

    assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("1"));
    a.call("PUT keys/note", REGISTER).expect(204, "");
    post(&a, "/visit-late?saved").expect(200, "saved");
    assert!(status().contains("its writes have only one copy"), "{}", status());

    let _b = site.serve("b", &format!("--peer {}", a.listener("cluster")));
    until("writes have two copies again", || copies(&post(&a, "/visit").expect(200, "")) == Some("2"));
}

#[test]
fn the_headers_do_not_show_whether_a_post_has_written() {
    let site = site("");
    let a = site.serve("a", "--config app.toml --listen 127.0.0.1:0");
    let own_headers = |path| -> Vec<String> {
        let head = post(&a, path).expect(200, "").head;
        let name = head.lines().find_map(|line| line.strip_prefix("numax-batch: ")).unwrap();
        assert!(!name.contains('.'), "{name}");
        let own = head.lines().filter(|line| line.contains("numax-"));
        own.map(|line| line.replace(name, &name.len().to_string())).collect()
    };
    assert_eq!(own_headers("/visits"), own_headers("/visit"));
    let _b = site.serve("b", &format!("--peer {}", a.listener("cluster")));
    until("both have two copies", || {
        let written = own_headers("/visit");
        written.contains(&"numax-copies: 2".to_owned()) && own_headers("/visits") == written
    });
}

#[test]
fn a_module_can_ask_for_auto_copies_on_a_node_with_a_number() {
    let site = site("[storage]\ncopies = 'auto'\n");
    let a = site.serve("a", "--config app.toml --listen 127.0.0.1:0 --copies 2");
    assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("1"));
}

#[test]
fn too_few_nodes_refuse_writes_and_serve_reads() {
    let site = site("[http]\nreuse = { max = 100, idle = '1m' }\n");
    let flags = "--listen 127.0.0.1:0 --copies 2 --copies-wait 50ms";
    let a = site.serve("a", &format!("--config app.toml {flags}"));
    let refused = post(&a, "/visit").expect(503, "2 wanted, 1 available");
    assert!(refused.head.contains("retry-after: 1"), "{}", refused.head);
    a.page("/visits").expect(200, "0");
    a.call("PUT keys/note", REGISTER).problem(503, "nothing was written");
    a.call("PUT keys/note", REGISTER.replace("registers", "local")).expect(204, "");

    // A GET always runs, so its writes are found out only at the gate.
    a.page("/visit").expect(504, "only 1 of 2 copies");
    a.page("/visit-late").expect(504, "only 1 of 2 copies");
    let cut = partial_response(&a, "/visit-late?saved");
    assert!(!cut.contains("saved"), "{cut}");
    assert_eq!(copies(&a.page("/visits").expect(200, "3")), None);

    let status = site.numax("status --data a").out;
    assert!(status.contains("too few nodes for `copies`: 2 wanted, 1 available"), "{status}");
    a.call("GET metrics", "")
        .expect(200, "numax_copies_writes_total{result=\"refused\"} 2")
        .expect(200, "numax_copies_writes_total{result=\"unconfirmed\"} 3");
    site.numax(&format!("run command.wasm --data c {flags} --env ARGUMENTS=return"))
        .expect(4, &["only 1 of 2 copies"]);
}

#[test]
fn a_module_with_its_own_copies_reports_how_many_it_got() {
    let site = site("[storage]\ncopies = 2\n");
    let a =
        site.serve("a", "--config app.toml --listen 127.0.0.1:0 --copies-short answer --copies-wait 500ms");
    assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("1"));
    let b = site.serve("b", &format!("--peer {}", a.listener("cluster")));
    until("a write has two copies", || copies(&post(&a, "/visit").expect(200, "")) == Some("2"));
    drop(b);
    assert_eq!(copies(&post(&a, "/visit").expect(200, "")), Some("1"));
}

#[test]
fn impossible_copies_are_reported() {
    let site = site("[storage]\ncopies = 0\n");
    site.numax("serve --copies 0").expect(2, &["--copies", "from 1 to 7"]);
    site.numax("serve --copies 2").expect(2, &["--copies", "not in a cluster"]);
    let error = site.numax("run command.wasm").err;
    assert!(error.contains("storage.copies") && error.contains("command.policy.toml"), "{error}");
}

#[test]
fn nodes_with_different_congestion_control_confirm_each_others_writes() {
    let site = Site::new();
    let flags = "--listen 127.0.0.1:0 --transport quic --copies 2 --copies-wait 2m";
    let a = site.serve("a", &format!("{flags} --congestion-control bbr"));
    let b = site.serve("b", &format!("{flags} --peer {}", a.listener("cluster")));
    for node in [&a, &b] {
        until("the node is ready", || node.call("GET ready", "").status == 200);
        until_available(node, 2);
        node.call("PUT keys/note", REGISTER).expect(204, "");
    }
    site.numax("serve --data c --congestion-control reno").expect(2, &["cubic", "bbr"]);
}
