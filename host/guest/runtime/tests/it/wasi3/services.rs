//! Turns, bodies and instances of a service, where they differ from those of WASI 0.2.

use super::{load_service, logged, named, service, substitute, until};
use crate::client::{Client, Cut, ask, get, post};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, key, load, soon};
use crate::server::serve;
use numax_crdt::CopyCount;
use numax_runtime::{CopiesConfig, Message, ModuleOptions, Runtime};
use std::time::Duration;
use tokio::sync::mpsc;

#[tokio::test]
async fn a_trap_after_a_stream_write_withholds_the_bytes_and_rolls_back() {
    let mut node = Node::new();
    let server = service(&node, "wasi3-write-trap", "").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/write-trap").await;
    assert_eq!(client.head().await.unwrap().status, 200);
    assert_eq!(client.next_chunk().await, Ok(Some(b"one".to_vec())));
    client.chunk("").await;
    assert_eq!(client.chunks().await, (vec![], Err(Cut)));
    logged("wasi3-write-trap", "after a write").await;
    assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new());
}

#[tokio::test]
async fn neither_preemption_nor_a_yield_ends_the_turn() {
    let mut node = Node::new();
    let server = service(&node, "wasi3-preempted", "").await;
    let answer = tokio::spawn(get(server.addr(), "/preempted"));
    logged("wasi3-preempted", "computes").await;
    // The only worker serves this while the first guest is preempted.
    assert_eq!(get(server.addr(), "/sleep").await.text(), "slept");
    assert_eq!(node.counter("first"), 0);
    node.write(|draft| draft.counter_increment(&key("go"), 1).unwrap()).await;
    assert_eq!(soon("an answer", answer).await.unwrap().status(), 200);
    assert_eq!(node.batches(2).await, [vec!["go+1"], vec!["first+1", "second+1"]]);
}

#[tokio::test]
async fn a_request_has_its_method_scheme_authority_and_query() {
    let node = Node::new();
    let server = service(&node, "wasi3-about", "").await;
    let answer = ask(server.addr(), "PUT", "/about?a=1", "").await;
    assert_eq!(answer.text(), r#"Method::Put Some(Scheme::Http) Some("test") a=1"#);
    let answer = ask(server.addr(), "HEAD", "/sleep", "").await;
    assert_eq!((answer.status(), answer.head.header("content-length")), (200, Some("5")));
    server.idle().await;
}

#[tokio::test]
async fn bodies_stream_in_both_directions() {
    let node = Node::new();
    let server = service(&node, "wasi3-upper", "").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/upper").await;
    let head = client.head().await.unwrap();
    for _ in 0..100 {
        client.chunk([b'a'; 10_000]).await;
        let mut echoed = Vec::new();
        while echoed.len() < 10_000 {
            echoed.extend(soon("a chunk", client.next_chunk()).await.unwrap().unwrap());
        }
        assert_eq!(echoed, [b'A'; 10_000]);
    }
    client.chunk("").await;
    assert_eq!(client.body(&head).await, Ok(Vec::new()));
}

#[tokio::test]
async fn a_partly_read_stream_that_the_guest_passes_on_loses_nothing() {
    let node = Node::new();
    let server = service(&node, "wasi3-skip", "").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", "/skip-one").await;
    client.chunk("abc").await;
    let head = client.head().await.unwrap();
    client.chunk("def").await;
    client.chunk("").await;
    assert_eq!(soon("the body", client.body(&head)).await, Ok(b"bcdef".to_vec()));
}

#[tokio::test]
async fn an_instance_is_reused_until_it_fails() {
    let node = Node::new();
    let server = service(&node, "wasi3-reused", "[http]\nreuse = { max = 1000, idle = '1h' }").await;
    node.write(|draft| draft.counter_increment(&key("a"), 7).unwrap()).await;
    assert_eq!(get(server.addr(), "/remember").await.text(), "7");
    // More requests than the instance has free entries for tasks and streams.
    for _ in 0..300 {
        assert_eq!(get(server.addr(), "/remembered").await.text(), "7");
    }
    assert_eq!(get(server.addr(), "/error-code").await.status(), 502);
    assert_eq!(get(server.addr(), "/remembered").await.text(), "0");
}

#[tokio::test]
async fn a_response_waits_for_the_copies_of_its_writes() {
    let node = Node::new();
    node.bus.copies().configure(CopiesConfig {
        copies: CopyCount::Nodes(2),
        refuse: true,
        timeout: Duration::from_secs(60),
    });
    node.bus.copies().set_available(2);
    let mut waits = node.bus.copies().waits();
    let server = service(&node, "wasi3-copies", "").await;
    for (stored, status) in [(1, 504), (2, 200)] {
        let answer = tokio::spawn(get(server.addr(), "/denied-then-ok"));
        soon("a wait for copies", waits.recv()).await.unwrap().reply.send(stored).unwrap();
        let answer = answer.await.unwrap();
        assert_eq!((answer.status(), answer.text() == "went on"), (status, stored == 2));
    }
    // Reads need no copies.
    assert_eq!(soon("an answer", get(server.addr(), "/read")).await.text(), "2");
}

#[tokio::test]
async fn a_reload_between_versions_of_wasi_lets_open_requests_finish() {
    let node = Node::new();
    let server = service(&node, "wasi3-reload", "").await;
    let mut open = Client::connect(server.addr()).await;
    open.begin("POST", "/upper").await;
    let head = open.head().await.unwrap();
    server.replace(&load(Guest::Turns, "wasi3-reload", OPEN));
    assert_eq!(post(server.addr(), "/upper", "new").await.status(), 404);
    open.chunk("old").await;
    open.chunk("").await;
    assert_eq!(open.body(&head).await, Ok(b"OLD".to_vec()));
    server.replace(&load_service("wasi3-reload", OPEN));
    assert_eq!(post(server.addr(), "/upper", "new").await.text(), "NEW");
}

#[tokio::test]
async fn a_reload_that_revokes_a_grant_stops_open_requests() {
    let node = Node::new();
    let server = service(&node, "wasi3-revoked", "").await;
    let mut open = Client::connect(server.addr()).await;
    open.begin("POST", "/upper").await;
    open.head().await.unwrap();
    server.replace(&load_service("wasi3-revoked", "capabilities.network.serve = true"));
    assert_eq!(soon("the end", open.chunks()).await, (vec![], Err(Cut)));
}

#[tokio::test]
async fn a_guest_of_wasi_0_2_keeps_its_commit_points_on_the_concurrent_engine() {
    let mut node = Node::new();
    let server = serve(&node, load(Guest::Turns, "wasi3-old", &format!("wasi = '0.3'\n{OPEN}"))).await;
    assert_eq!(get(server.addr(), "/seq").await.text(), "onetwothree");
    assert_eq!(node.batches(6).await, [["a+3"], ["b+1"], ["b+1"], ["b+1"], ["c+1"], ["e+1"]]);
}

#[tokio::test]
async fn event_handlers_run_on_the_concurrent_engine() {
    let node = Node::new();
    let policy = format!("wasi = '0.3'\n{OPEN}cluster = true\nmessaging.subscribe = ['>']");
    let handlers = crate::handlers::start(&node, load(Guest::Events, "wasi3-events", &policy)).await.unwrap();
    let from = node.replica.node();
    let topic = "news.a".to_owned();
    node.bus.deliver(&Message { module: 0, node: from, topic, payload: "hello".into() });
    until("the handler's write", || node.counter(&format!("news.a hello {from}")) == 1).await;
    soon("the end", handlers.shutdown()).await;
}

#[tokio::test]
async fn the_output_of_a_command_waits_for_its_reader() {
    let node = Node::new();
    let args = ["command", "print", "300000"].map(str::to_owned).into();
    let module = substitute(&engine(), Guest::Command, OPEN, ModuleOptions { args, ..named("wasi3-print") });
    let [(out, mut printed), (err, mut said)] = [(); 2].map(|()| mpsc::channel::<bytes::Bytes>(1));
    let runtime = Runtime::new(engine(), node.backend());
    let read = async {
        let mut bytes = 0;
        while let Some(chunk) = printed.recv().await {
            bytes += chunk.len();
        }
        bytes
    };
    let run = async { tokio::join!(runtime.run_command_for(&module, [out, err]), read) };
    let (code, bytes) = soon("the end", run).await;
    assert_eq!((code.unwrap(), bytes, said.recv().await.unwrap()), (0, 300_001, "done\n".into()));
    assert_eq!((node.counter("a"), node.counter("b")), (1, 1));
}

#[tokio::test]
async fn a_command_reads_standard_input_only_with_the_grant() {
    for (grant, expected) in [("stdin = true", "given\n"), ("", "")] {
        let args = ["command", "echo"].map(str::to_owned).into();
        let stdin = numax_runtime::Stdin::Given("given".into());
        let options = ModuleOptions { args, stdin, ..named("wasi3-stdin") };
        let module = substitute(&engine(), Guest::Command, &format!("{OPEN}{grant}"), options);
        let node = Node::new();
        let (out, mut stdout) = mpsc::channel(9);
        let (err, _stderr) = mpsc::channel(9);
        match Runtime::new(engine(), node.backend()).run_command_for(&module, [out, err]).await {
            Ok(code) => assert_eq!((grant, code), ("stdin = true", 0)),
            Err(error) => assert!(grant.is_empty() && error.to_string().contains("stdin = true"), "{error}"),
        }
        assert_eq!(stdout.try_recv().unwrap_or_default(), expected);
    }
}
