//! HTTP itself: connections, bodies, routes and instances.

use crate::client::{Client, ask, get, post};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, OPEN, load, soon};
use crate::server::{Server, serve, serve_with};
use numax_runtime::{HttpScript, Runtime, StartError};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

async fn web(node: &Node, name: &str) -> Server {
    serve(node, load(Guest::Web, name, OPEN)).await
}

/// A policy with an `[http]` section.
fn with_http(lines: &str) -> String {
    format!("{OPEN}\n[http]\n{lines}\n")
}

#[tokio::test]
async fn an_event_source_is_not_told_to_give_up_while_its_module_starts() {
    let awaited = vec![numax_policy::KeyPattern::parse("/later").unwrap()];
    let server = serve_with(&Node::new(), Vec::new(), |config| config.awaited = awaited).await;
    let listen = async |path| ask(server.addr(), "GET", path, "accept: text/event-stream\r\n").await;
    let empty = listen("/later").await;
    assert_eq!((empty.status(), empty.head.header("content-type")), (200, Some("text/event-stream")));
    assert!(empty.text().starts_with(':'));
    assert_eq!([listen("/never").await.status(), get(server.addr(), "/later").await.status()], [404, 503]);
}

#[tokio::test]
async fn a_connection_serves_many_requests() {
    let node = Node::new();
    let server = web(&node, "http-keep-alive").await;
    let mut client = Client::connect(server.addr()).await;
    for _ in 0..3 {
        client.request("GET", "/instance").await;
        assert_eq!(client.answer().await.unwrap().text(), "1");
    }
    // Also when they come all at once.
    client.send("GET /instance HTTP/1.1\r\nhost: test\r\n\r\n".repeat(2)).await;
    for _ in 0..2 {
        assert_eq!(client.answer().await.unwrap().status(), 200);
    }
    client.send("GET /instance HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n").await;
    client.answer().await.unwrap();
    assert!(client.rest().await.is_empty());
}

#[tokio::test]
async fn head_has_the_headers_and_no_body() {
    let node = Node::new();
    let server = web(&node, "http-head").await;
    let mut client = Client::connect(server.addr()).await;
    client.request("HEAD", "/bytes?5000").await;
    let head = client.head().await.unwrap();
    assert_eq!((head.status, head.header("content-length")), (200, Some("5000")));
    // The next answer begins where a body would have been.
    client.request("GET", "/instance").await;
    assert_eq!(client.answer().await.unwrap().text(), "1");
    server.idle().await;
}

#[tokio::test]
async fn a_guest_sees_the_request_as_it_was_sent() {
    let node = Node::new();
    let server = web(&node, "http-request").await;
    let mut client = Client::connect(server.addr()).await;
    let request = "POST /request?a=%20b&c HTTP/1.1\r\nhost: shop.example:8080\r\nx-one: 1\r\nx-two: a, b\r\n\
                   content-length: 3\r\n\r\nabc";
    client.send(request).await;
    let text = client.answer().await.unwrap().text();
    assert!(
        text.starts_with("Method::Post /request?a=%20b&c Some(Scheme::Http) Some(\"shop.example:8080\")\n"),
        "{text}"
    );
    assert!(
        text.contains("x-one: 1\n") && text.contains("x-two: a, b\n") && text.ends_with("3 bytes\n"),
        "{text}"
    );
}

/// Numbered bytes.
fn pattern(count: usize) -> Vec<u8> {
    (0..=250).cycle().take(count).collect()
}

#[tokio::test]
async fn large_answers_come_whole() {
    let node = Node::new();
    let server = web(&node, "http-large").await;
    let count = 10 << 20;
    let answer = soon("an answer", get(server.addr(), &format!("/bytes?{count}"))).await;
    assert_eq!(answer.body.len(), count);
    assert!(answer.body == pattern(count), "other bytes came");
}

#[tokio::test]
async fn large_requests_are_read_while_they_come() {
    let node = Node::new();
    let server = web(&node, "http-echo").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/echo").await;
    client.head().await.unwrap();
    let block = pattern(64 << 10);
    let total = 10 << 20;
    for sent in (0..total).step_by(block.len()) {
        client.chunk(&block).await;
        // The answer to this part is here before the next one is sent: nothing waits for the request's end.
        let mut back = Vec::new();
        while back.len() < block.len() {
            back.extend(soon("an echo", client.next_chunk()).await.unwrap().unwrap());
        }
        assert!(back == block, "at {sent}");
    }
    client.chunk("").await;
    assert_eq!(client.chunks().await, (vec![], Ok(())));
}

#[tokio::test]
async fn an_announced_body_over_the_limit_is_refused_before_a_guest_sees_it() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "http-body-limit", OPEN)], |c| c.max_body = 1000).await;
    assert_eq!(post(server.addr(), "/request", vec![b'x'; 1000]).await.status(), 200);
    let mut client = Client::connect(server.addr()).await;
    client.send("POST /request HTTP/1.1\r\nhost: test\r\ncontent-length: 1001\r\n\r\n").await;
    assert_eq!(client.answer().await.unwrap().status(), 413);
}

#[tokio::test]
async fn a_body_that_turns_out_too_long_is_cut_off() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "http-long-body", OPEN)], |c| c.max_body = 1000).await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/request").await;
    client.chunk(vec![b'x'; 600]).await;
    client.chunk(vec![b'x'; 600]).await;
    // The guest cannot read on and fails.
    assert_eq!(client.head().await.unwrap().status, 500);
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn heads_are_limited() {
    let node = Node::new();
    let module = load(Guest::Web, "http-head-limit", OPEN);
    let server = serve_with(&node, vec![module], |c| (c.max_head, c.max_headers) = (16 << 10, 20)).await;
    let mut long = Client::connect(server.addr()).await;
    long.send(format!("GET /instance HTTP/1.1\r\nhost: test\r\nx: {}\r\n\r\n", "x".repeat(32 << 10))).await;
    assert_eq!(long.head().await.unwrap().status, 431);
    let mut many = Client::connect(server.addr()).await;
    many.send(format!("GET /instance HTTP/1.1\r\nhost: test\r\n{}\r\n", "x: y\r\n".repeat(30))).await;
    assert_eq!(many.head().await.unwrap().status, 431);
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn what_is_not_http_is_refused_and_the_server_goes_on() {
    let node = Node::new();
    let server = web(&node, "http-garbage").await;
    for garbage in ["\0\x01\x02\x03\r\n\r\n", "GET\r\n\r\n", "GET / HTTP/9.9\r\n\r\n"] {
        let mut client = Client::connect(server.addr()).await;
        client.send(garbage).await;
        let answer = String::from_utf8_lossy(&client.rest().await).into_owned();
        assert!(answer.is_empty() || answer.starts_with("HTTP/1.1 400"), "{garbage:?}: {answer}");
    }
    let mut client = Client::connect(server.addr()).await;
    client.send("GET /instance HTTP/1.1\r\n\r\n").await;
    assert_eq!(client.answer().await.unwrap().status(), 400);
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn paths_go_to_the_module_that_has_them() {
    let node = Node::new();
    let modules = vec![
        load(Guest::Web, "http-route-a", &with_http("routes = [\"/instance\", \"/a/*\"]")),
        load(Guest::Turns, "http-route-b", &with_http("routes = [\"/seq\"]")),
    ];
    let server = serve_with(&node, modules, |_| {}).await;
    assert_eq!(get(server.addr(), "/instance?x").await.text(), "1");
    assert_eq!(get(server.addr(), "/a/b").await.text(), "the guest has no such path");
    assert_eq!(get(server.addr(), "/seq").await.text(), "onetwothree");
    let nobody = get(server.addr(), "/b").await;
    assert_eq!((nobody.status(), nobody.head.header("numax-refused")), (404, Some("module")));
    assert!(nobody.text().contains("no module"), "{}", nobody.text());
}

#[tokio::test]
async fn one_route_for_two_modules_does_not_start() {
    let node = Node::new();
    let modules = vec![load(Guest::Web, "http-first", OPEN), load(Guest::Turns, "http-second", OPEN)];
    let runtime = Runtime::new(crate::node::engine(), node.backend());
    let addr = SocketAddr::from(([127, 0, 0, 1], 0));
    let e = numax_runtime::HttpServer::start(&runtime, modules, addr).await.unwrap_err();
    assert!(matches!(&e, StartError::Route { .. }), "{e}");
    assert!(e.to_string().contains("http-first and http-second"), "{e}");
}

#[tokio::test]
async fn a_module_that_may_not_serve_is_not_reached() {
    let node = Node::new();
    let silent = OPEN.replace("network.serve = true", "");
    let server = serve(&node, load(Guest::Web, "http-silent", &silent)).await;
    let answer = get(server.addr(), "/visit").await;
    assert_eq!(answer.status(), 403);
    assert_eq!(node.counter("visits"), 0);
    let lines = logs::of("http-silent");
    assert!(lines.iter().any(|line| line.contains("network.serve = true")), "{lines:?}");
}

#[tokio::test]
async fn fresh_instances_share_nothing() {
    let node = Node::new();
    let server = web(&node, "http-fresh").await;
    for _ in 0..3 {
        assert_eq!(get(server.addr(), "/instance").await.text(), "1");
        assert_eq!(get(server.addr(), "/residue").await.text(), "0");
    }
    server.idle().await;
}

#[tokio::test]
async fn modules_with_the_same_code_share_neither_memory_nor_grants() {
    let node = Node::new();
    let first = web(&node, "http-twin-first").await;
    let only_serves = "version = 1\n[capabilities]\nnetwork.serve = true\n";
    let second = serve(&node, load(Guest::Web, "http-twin-second", only_serves)).await;
    for server in [&first, &second, &first, &second] {
        assert_eq!(get(server.addr(), "/instance").await.text(), "1");
        assert_eq!(get(server.addr(), "/residue").await.text(), "0");
        get(server.addr(), "/visit").await;
    }
    assert_eq!(node.counter("visits"), 2);
}

#[tokio::test]
async fn an_instance_is_used_again_as_often_as_the_policy_says() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 3, idle = \"1h\" }");
    let server = serve(&node, load(Guest::Web, "http-reuse", &policy)).await;
    let mut requests = Vec::new();
    for _ in 0..7 {
        requests.push(get(server.addr(), "/instance").await.text());
    }
    assert_eq!(requests.concat(), "1231231");
}

#[tokio::test]
async fn an_instance_that_keeps_the_bodies_of_its_requests_is_not_used_for_long() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 1000, idle = \"1h\" }");
    let server =
        serve_with(&node, vec![load(Guest::Web, "http-reuse-bodies", &policy)], |c| c.first_body = 64 << 10)
            .await;
    let mut client = Client::connect(server.addr()).await;
    let mut longest = async |query| {
        let mut most = 0;
        for _ in 0..40 {
            let head = format!("POST /body?{query} HTTP/1.1\r\nhost: x\r\ncontent-length: 60000\r\n\r\n");
            client.send(head + &"x".repeat(60_000)).await;
            most = client.answer().await.unwrap().text().parse::<u32>().unwrap().max(most);
        }
        most
    };
    assert!((2..20).contains(&longest("kept").await));
    assert!(longest("dropped").await >= 20);
}

#[tokio::test]
async fn a_body_that_is_kept_unread_does_not_hold_up_its_connection() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 1000, idle = \"1h\" }");
    let server = serve(&node, load(Guest::Web, "http-reuse-unread", &policy)).await;
    let mut client = Client::connect(server.addr()).await;
    client
        .send(
            "POST /body?kept HTTP/1.1\r\nhost: x\r\ncontent-length: 60000\r\n\r\n".to_owned()
                + &"x".repeat(60_000),
        )
        .await;
    client.request("GET", "/instance").await;
    assert_eq!(client.answer().await.unwrap().text(), "1");
    // It is answered, or the connection ends so that the client can ask on another.
    let next = tokio::time::timeout(Duration::from_secs(60), client.answer()).await.expect("it hangs");
    assert!(next.ok().is_none_or(|answer| answer.text() == "1"));
}

#[tokio::test]
async fn an_instance_that_failed_is_not_used_again() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 100, idle = \"1h\" }");
    let server = serve(&node, load(Guest::Web, "http-reuse-trap", &policy)).await;
    assert_eq!(get(server.addr(), "/instance").await.text(), "1");
    for failure in ["/trap", "/caught", "/abandoned", "/forget"] {
        assert_eq!(get(server.addr(), "/instance").await.text(), "2");
        assert_eq!(get(server.addr(), failure).await.status(), 500);
        assert_eq!(get(server.addr(), "/instance").await.text(), "1", "after {failure}");
    }
}

#[tokio::test]
async fn an_instance_serves_one_request_at_a_time() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 100, idle = \"1h\" }");
    let server = serve(&node, load(Guest::Web, "http-reuse-busy", &policy)).await;
    let mut held = Client::connect(server.addr()).await;
    held.begin("POST", "/hold").await;
    held.head().await.unwrap();
    assert_eq!(get(server.addr(), "/instance").await.text(), "1");
    held.chunk("").await;
    assert_eq!(held.chunks().await, (vec!["held".to_owned()], Ok(())));
}

#[tokio::test]
async fn idle_instances_are_let_go() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 100, idle = \"20ms\" }");
    let server = serve(&node, load(Guest::Web, "http-reuse-idle", &policy)).await;
    assert_eq!(get(server.addr(), "/instance").await.text(), "1");
    server.idle().await;
    assert_eq!(get(server.addr(), "/instance").await.text(), "1");
}

#[tokio::test]
async fn a_shutdown_lets_open_requests_end_and_takes_no_more() {
    let node = Node::new();
    let module = load(Guest::Web, "http-shutdown", OPEN);
    let server = serve_with(&node, vec![module], |config| config.drain = Duration::from_secs(60)).await;
    let addr = server.addr();
    let mut held = Client::connect(addr).await;
    held.begin("POST", "/hold").await;
    held.head().await.unwrap();
    assert_eq!(held.next_chunk().await, Ok(Some(b"held".to_vec())));
    let down = tokio::spawn(server.shutdown());
    // The listener is gone as soon as the shutdown is under way.
    soon("a refusal", async { while tokio::net::TcpStream::connect(addr).await.is_ok() {} }).await;
    held.chunk("").await;
    assert_eq!(held.chunks().await, (vec![], Ok(())));
    soon("the end", down).await.unwrap();
}

#[tokio::test]
async fn a_client_that_stops_in_the_middle_gives_its_instance_back() {
    let node = Node::new();
    let module = load(Guest::Web, "http-stalled", OPEN);
    let server = serve_with(&node, vec![module], |c| c.slow_timeout = Duration::from_millis(300)).await;
    let mut silent = Client::connect(server.addr()).await;
    silent.send("POST /echo HTTP/1.1\r\nhost: test\r\ncontent-length: 10\r\n\r\nabc").await;
    let mut deaf = Client::connect(server.addr()).await;
    deaf.request("GET", "/bytes?60000000").await;
    // Both are with their guests before anybody is given up.
    soon("two instances", async {
        while server.runtime.instances() < 2 {
            tokio::task::yield_now().await;
        }
    })
    .await;
    // A byte now and then is not enough.
    let mut trickling = Client::connect(server.addr()).await;
    trickling.begin("POST", "/echo").await;
    trickling.head().await.unwrap();
    let cut = async {
        loop {
            tokio::time::sleep(Duration::from_millis(50)).await;
            trickling.chunk("x").await;
            if !matches!(trickling.next_chunk().await, Ok(Some(_))) {
                return;
            }
        }
    };
    soon("the end of its patience", cut).await;
    server.idle().await;
}

#[tokio::test]
async fn a_small_request_is_there_before_a_guest_is_asked() {
    let node = Node::new();
    let module = load(Guest::Web, "http-first", OPEN);
    let server = serve_with(&node, vec![module], |c| {
        (c.first_body, c.max_body, c.slow_timeout) = (100, 1000, Duration::from_millis(300));
    })
    .await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/request").await;
    client.chunk("x".repeat(60)).await;
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert_eq!(server.runtime.instances(), 0);
    client.chunk("x".repeat(30)).await;
    client.chunk("").await;
    let answer = client.answer().await.unwrap();
    assert!(answer.text().ends_with("90 bytes\n"), "{}", answer.text());
    // What is longer comes while the guest reads it.
    assert!(post(server.addr(), "/request", vec![b'x'; 900]).await.text().ends_with("900 bytes\n"));
    let mut long = Client::connect(server.addr()).await;
    long.begin("POST", "/request").await;
    long.chunk("x".repeat(1001)).await;
    assert_eq!(long.head().await.unwrap().status, 413);
    let mut silent = Client::connect(server.addr()).await;
    silent.send("POST /request HTTP/1.1\r\nhost: test\r\ncontent-length: 90\r\n\r\nabc").await;
    assert_eq!(soon("an answer", silent.head()).await.unwrap().status, 408);
}

#[tokio::test]
async fn a_guest_has_its_time_for_the_answer_and_for_what_comes_after_it() {
    let node = Node::new();
    let modules = vec![
        load(Guest::Web, "http-goes-on", &with_http("routes = [\"/go-on\"]")),
        load(Guest::Turns, "http-late", OPEN),
    ];
    let server = serve_with(&node, modules, |c| c.timeout = Duration::from_millis(300)).await;
    assert_eq!(soon("an answer", get(server.addr(), "/wait")).await.status(), 504);
    for method in ["GET", "HEAD"] {
        let mut client = Client::connect(server.addr()).await;
        client.request(method, "/go-on").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        server.idle().await;
    }
    assert_eq!(node.counter("s"), 1, "what was committed before stays");
}

#[tokio::test]
async fn a_guest_goes_on_behind_an_answer_that_ends_with_trailers() {
    let node = Node::new();
    let server = web(&node, "http-trailers").await;
    assert_eq!(get(server.addr(), "/trailers").await.status(), 200);
    server.idle().await;
    assert_eq!(node.counter("behind"), 1);
}

#[tokio::test]
async fn a_guest_that_keeps_the_means_to_answer_has_not_answered() {
    let node = Node::new();
    let policy = with_http("reuse = { max = 100, idle = \"1h\" }");
    let module = load(Guest::Web, "http-forgets", &policy);
    let server = serve(&node, module.clone()).await;
    assert_eq!(soon("an answer", get(server.addr(), "/forget")).await.status(), 500);
    let script = HttpScript::new(&Runtime::new(crate::node::engine(), node.backend()), &[module]).unwrap();
    let request = http::Request::get("http://test/forget").body(bytes::Bytes::new()).unwrap();
    assert_eq!(soon("a script's answer", script.answer(request)).await.status(), 500);
}

#[tokio::test]
async fn a_port_has_one_server() {
    let node = Node::new();
    let server = web(&node, "http-port").await;
    let runtime = Runtime::new(crate::node::engine(), node.backend());
    let second = vec![load(Guest::Web, "http-port-second", OPEN)];
    let e = numax_runtime::HttpServer::start(&runtime, second, server.addr()).await.unwrap_err();
    assert!(matches!(&e, StartError::Listen { .. }), "{e}");
}

#[tokio::test]
async fn http_1_0_needs_no_host() {
    let node = Node::new();
    let server = web(&node, "http-1-0").await;
    let mut client = Client::connect(server.addr()).await;
    client.send("GET /instance HTTP/1.0\r\n\r\n").await;
    assert_eq!(client.answer().await.unwrap().status(), 200);
    let mut client = Client::connect(server.addr()).await;
    client.send("GET /instance HTTP/1.1\r\n\r\n").await;
    assert_eq!(client.answer().await.unwrap().status(), 400);
}

#[tokio::test]
async fn an_answer_of_http_1_0_that_breaks_off_does_not_look_whole() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Turns, "http-1-0-cut", OPEN)).await;
    for (path, end) in [("/seq", None), ("/trap", Some(std::io::ErrorKind::ConnectionReset))] {
        let mut client = tokio::net::TcpStream::connect(server.addr()).await.unwrap();
        client.write_all(format!("GET {path} HTTP/1.0\r\n\r\n").as_bytes()).await.unwrap();
        let read = soon("its end", client.read_to_end(&mut Vec::new())).await;
        assert_eq!(read.err().map(|error| error.kind()), end, "{path}");
    }
}

#[tokio::test]
async fn an_answer_comes_whole_although_its_request_was_not_read() {
    let node = Node::new();
    let server = web(&node, "http-unread").await;
    let mut client = Client::connect(server.addr()).await;
    let head = "POST /bytes?1000000 HTTP/1.1\r\nhost: test\r\ncontent-length: 1000000\r\n\r\n";
    client.send([head.as_bytes(), &[0; 300_000]].concat()).await;
    client.head().await.unwrap();
    // Slowly, so that the end waits in the server's socket.
    for _ in 0..100 {
        soon("a part", client.exactly(10_000)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn an_answer_comes_whole_although_the_rest_of_its_request_comes_late() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "http-late-rest", OPEN)], |c| c.first_body = 64 << 10).await;
    let mut client = Client::connect(server.addr()).await;
    let head = "POST /bytes?200000 HTTP/1.1\r\nhost: test\r\ncontent-length: 1000000\r\n\r\n";
    client.send([head.as_bytes(), &[0; 64 << 10]].concat()).await;
    client.head().await.unwrap();
    tokio::time::sleep(Duration::from_millis(100)).await;
    for _ in 0..20 {
        client.send([0; 100]).await;
        soon("a part", client.exactly(10_000)).await.unwrap();
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

#[tokio::test]
async fn a_request_names_one_host() {
    let node = Node::new();
    let server = web(&node, "http-hosts").await;
    for target in ["/instance", "http://test/instance"] {
        for hosts in ["host: test\r\nhost: other", "host: a b", "host: a/b", "host: a@b"] {
            let mut client = Client::connect(server.addr()).await;
            client.send(format!("GET {target} HTTP/1.1\r\n{hosts}\r\n\r\n")).await;
            assert_eq!(client.answer().await.unwrap().status(), 400, "{target} {hosts}");
        }
    }
    assert_eq!(get(server.addr(), "http://user@test/instance").await.status(), 400);
}

#[tokio::test]
async fn a_client_that_closes_its_sending_side_gets_its_answers_and_then_the_end() {
    let node = Node::new();
    let hour = Duration::from_secs(3600);
    let module = load(Guest::Web, "http-half-closed", OPEN);
    let server = serve_with(&node, vec![module], |c| (c.linger, c.slow_timeout) = (hour, hour)).await;
    for targets in [&["/visit"][..], &["/visit", "/bytes?3000000"]] {
        let mut client = Client::connect(server.addr()).await;
        for target in targets {
            client.request("GET", target).await;
        }
        client.half_close().await;
        for _ in targets {
            assert_eq!(soon("an answer", client.answer()).await.unwrap().status(), 200);
        }
        assert!(soon("the end", client.rest()).await.is_empty());
    }
}

#[tokio::test]
async fn a_client_that_leaves_behind_the_beginning_of_a_next_request_ends_its_guest() {
    let node = Node::new();
    let server = serve(&node, load(Guest::Web, "http-left-behind", OPEN)).await;
    for more in [1, 10_000] {
        let mut client = Client::connect(server.addr()).await;
        client.send(format!("GET /stall HTTP/1.1\r\nhost: test\r\n\r\n{}", "G".repeat(more))).await;
        assert_eq!(client.head().await.unwrap().status, 200);
        client.half_close().await;
        server.idle().await;
    }
}

#[tokio::test]
async fn nothing_behind_trailers_is_taken_for_a_request() {
    let node = Node::new();
    let module = load(Guest::Web, "http-smuggled", OPEN);
    let server = serve_with(&node, vec![module], |c| c.first_body = 1000).await;
    let hidden = "GET /visit HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\r\n";
    let first = "POST /body HTTP/1.1\r\nhost: test\r\ntransfer-encoding: chunked\r\n\r\n0\r\n\n";
    let mut client = Client::connect(server.addr()).await;
    client.send(format!("{first}POST / HTTP/1.1\r\ncontent-length: {}\r\n\r\n{hidden}", hidden.len())).await;
    soon("the end", client.rest()).await;
    assert_eq!(node.counter("visits"), 0);
}

#[tokio::test]
async fn a_500_has_the_id_under_which_the_log_has_the_stack() {
    let node = Node::new();
    for shown in [false, true] {
        let server =
            serve_with(&node, vec![load(Guest::Web, "http-id", OPEN)], |c| c.show_errors = shown).await;
        let text = get(server.addr(), "/trap").await.text();
        let id = text.lines().next().unwrap().split_once("the id ").unwrap().1;
        let lines = logs::of(id);
        assert!(lines.len() == 1 && lines[0].contains("at web::give_up; at "), "{lines:?}");
        assert!(lines[0].contains("as asked"), "{lines:?}");
        assert_eq!([text.contains("give_up"), text.contains("as asked")], [shown; 2], "{text}");
    }
}

#[tokio::test]
async fn a_request_that_names_a_batch_sees_it_or_is_told_that_it_has_not_come() {
    let mut here = Node::new();
    let there = Node::elsewhere();
    for node in [&here, &there] {
        node.bus.set_cluster_secret([7; 32]);
    }
    let first = web(&here, "http-here").await;
    let next = web(&there, "http-there").await;
    for visits in 1..=2 {
        let head = get(first.addr(), "/visit").await.head;
        let named = match visits {
            1 => {
                // A request that writes nothing passes the batch on.
                let named = format!("numax-batch: {}\r\n", head.header("numax-batch").unwrap());
                let head = ask(first.addr(), "POST", "/visits", &named).await.head;
                format!("numax-batch: {}\r\n", head.header("numax-batch").unwrap())
            }
            _ => {
                format!("cookie: a=ä; {}\r\n", head.header("set-cookie").unwrap().split(';').next().unwrap())
            }
        };
        let batch = here.applied().await.bytes.clone();
        let asked = std::time::Instant::now();
        let (answer, ()) = tokio::join!(ask(next.addr(), "GET", "/visits", &named), async {
            // Time enough for an answer that does not wait.
            tokio::time::sleep(Duration::from_millis(30)).await;
            assert_eq!(get(next.addr(), "/visits").await.text(), (visits - 1).to_string());
            there.replica.ingest(vec![batch]).await.unwrap();
        });
        // On a machine that stands still it may give up, but never early.
        let has_given_up = answer.head.header("set-cookie").is_some() && asked.elapsed().as_secs() > 0;
        assert!(answer.text() == visits.to_string() || has_given_up, "{answer:?}");
        for server in [&first, &next] {
            let answer = ask(server.addr(), "GET", "/visits", &named).await;
            assert_eq!((answer.text(), answer.head.header("set-cookie")), (visits.to_string(), None));
        }
    }
    let future = format!("{}.1.{}", here.replica.node(), u64::MAX);
    let required = |name: &str| format!("numax-batch: {name};required\r\n");
    let refusal =
        ask(next.addr(), "GET", "/visit", &(required(&future) + "origin: https://a.example\r\n")).await;
    assert_eq!((refusal.status(), refusal.head.header("numax-refused")), (503, Some("batch")));
    assert_eq!(refusal.head.header("access-control-allow-origin"), Some("https://a.example"));
    let present = get(next.addr(), "/visits").await.text();
    assert_eq!(ask(next.addr(), "GET", "/visits", &required("unreadable")).await.text(), present);
    for (name, taken) in [(future.as_str(), true), ("ä.x.-1", false), ("", false)] {
        let answer = ask(next.addr(), "GET", "/visits", &format!("cookie: numax-batch={name}\r\n")).await;
        let cookie = answer.head.header("set-cookie").unwrap_or_default();
        assert_eq!((answer.text().as_str(), cookie.contains("Max-Age=0")), ("2", taken), "{name}");
    }
}

#[tokio::test]
async fn a_repeat_that_writes_nothing_names_all_that_it_has_read() {
    let mut here = Node::new();
    let mut there = Node::elsewhere();
    for node in [&here, &there] {
        node.bus.set_cluster_secret([7; 32]);
    }
    let first = web(&here, "http-repeat-here").await;
    let next = web(&there, "http-repeat-there").await;
    let status_there = async || {
        let head = ask(first.addr(), "POST", "/visits", "idempotency-key: 1\r\n").await.head;
        let required = format!("numax-batch: {};required\r\n", head.header("numax-batch").unwrap());
        ask(next.addr(), "GET", "/visits", &required).await.status()
    };
    // These two batches are concurrent, so neither stands for both.
    get(first.addr(), "/visit").await;
    get(next.addr(), "/visit").await;
    let own = here.applied().await.bytes.clone();
    here.replica.ingest(vec![there.applied().await.bytes.clone()]).await.unwrap();
    here.applied().await;
    assert_eq!(status_there().await, 503);
    let joining = here.applied().await;
    assert!(joining.changes.is_empty());
    there.replica.ingest(vec![own, joining.bytes.clone()]).await.unwrap();
    // Now one batch stands for all, and nothing is committed.
    assert_eq!(status_there().await, 200);
    assert_eq!(here.replica.vector(), there.replica.vector());
}

#[tokio::test]
async fn a_page_of_an_allowed_origin_can_read_the_batch_header_and_send_it_back() {
    let node = Node::new();
    let server = web(&node, "http-cors").await;
    let preflight = "access-control-request-headers: content-type,Numax-Batch\r\n";
    for (method, request, field) in [
        ("POST", "", "access-control-expose-headers"),
        ("OPTIONS", preflight, "access-control-allow-headers"),
    ] {
        for (from_module, expected) in [
            (String::new(), "numax-batch"),
            (format!("{field}=etag&{field}=link"), "etag, link, numax-batch"),
            (format!("{field}=*"), "*, numax-batch"),
            (format!("{field}=Numax-Batch,etag"), "Numax-Batch,etag"),
        ] {
            let target = format!("/cors?access-control-allow-origin=*&{from_module}");
            assert_eq!(ask(server.addr(), method, &target, request).await.head.header(field), Some(expected));
        }
        assert_eq!(ask(server.addr(), method, "/cors", request).await.head.header(field), None);
    }
}

#[tokio::test]
async fn the_answer_to_a_head_announces_a_body_that_it_need_not_have() {
    let node = Node::new();
    let server = web(&node, "http-head").await;
    for method in ["GET", "HEAD"] {
        let mut client = Client::connect(server.addr()).await;
        client.request(method, "/head").await;
        let _ = client.head().await;
        server.idle().await;
    }
    assert_eq!(node.counter("heads"), 1, "the guest ends well with HEAD alone");
}

#[tokio::test]
async fn a_developer_is_shown_what_a_guest_has_logged_before_its_500() {
    let node = Node::new();
    for (shown, text) in [(false, "internal error"), (true, "the reason")] {
        let server =
            serve_with(&node, vec![load(Guest::Web, "http-caught", OPEN)], |c| c.show_errors = shown).await;
        let answer = get(server.addr(), "/caught").await;
        assert_eq!((answer.status(), answer.text().trim()), (500, text));
        let lines = logs::of(answer.head.header("numax-error-id").unwrap());
        assert!(
            lines.len() == 1 && lines[0].contains("/caught") && lines[0].contains("the reason"),
            "{lines:?}"
        );
    }
}

#[tokio::test]
async fn an_endless_answer_outlasts_reloads_but_not_the_loss_of_a_grant() {
    let node = Node::new();
    let server = web(&node, "http-withdrawn").await;
    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/events").await;
    client.head().await.unwrap();
    server.replace(&load(Guest::Web, "http-withdrawn", OPEN));
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
    assert_eq!(server.runtime.instances(), 1);
    server.replace(&load(Guest::Web, "http-withdrawn", "capabilities.network.serve = true"));
    server.idle().await;
}

#[tokio::test]
async fn endless_answers_keep_only_a_few_versions() {
    let node = Node::new();
    let mut clients = Vec::new();
    let server = web(&node, "http-versions").await;
    for pause in [0, 0, 0, 3] {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/events").await;
        client.head().await.unwrap();
        clients.push(client);
        tokio::time::sleep(Duration::from_secs(pause)).await;
        server.replace(&load(Guest::Web, "http-versions", OPEN));
    }
    soon("the end of the oldest", clients[0].rest()).await;
    assert!(server.runtime.instances() >= 3);
}

#[tokio::test]
async fn a_request_that_waits_for_its_body_does_not_outlast_the_loss_of_a_grant() {
    let node = Node::new();
    let server =
        serve_with(&node, vec![load(Guest::Web, "http-parked", OPEN)], |c| c.first_body = 1000).await;
    let mut parked = Client::connect(server.addr()).await;
    parked
        .send("POST /visit HTTP/1.1\r\nhost: test\r\nexpect: 100-continue\r\ncontent-length: 1\r\n\r\n")
        .await;
    assert_eq!(parked.head().await.unwrap().status, 100);
    let mut begun = Client::connect(server.addr()).await;
    begun.begin("POST", "/request").await;
    begun.chunk([0; 100_000]).await;
    soon("its guest", async {
        while server.runtime.instances() == 0 {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    })
    .await;
    server.replace(&load(Guest::Web, "http-parked", "capabilities.network.serve = true"));
    parked.send("!").await;
    assert_eq!(parked.answer().await.unwrap().status(), 503);
    server.idle().await;
    assert_eq!(node.counter("visits"), 0);
}

#[tokio::test]
async fn the_method_pri_is_no_preface() {
    let node = Node::new();
    let server = web(&node, "http-pri").await;
    assert_eq!(ask(server.addr(), "PRI", "/instance", "").await.text(), "1");
}
