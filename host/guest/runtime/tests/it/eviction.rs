//! Which of its own requests a full module cancels.

use crate::client::{Client, get};
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, load_with, new_engine, soon};
use crate::server::serve_on;
use numax_runtime::{HttpConfig, ModuleOptions, Reactive};
use std::time::Duration;
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;

#[tokio::test]
async fn clients_that_keep_guests_waiting_give_way_to_others() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-waiting", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut deaf = Vec::new();
    let mut trickling = Vec::new();
    for _ in 0..10 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/bytes?60000000").await;
        deaf.push(client);
        let mut client = TcpStream::connect(server.addr()).await.unwrap();
        client.write_all(b"POST /echo HTTP/1.1\r\nhost: test\r\ncontent-length: 100\r\n\r\n").await.unwrap();
        trickling.push(client);
    }
    for _ in 0..10 {
        tokio::time::sleep(Duration::from_millis(300)).await;
        for client in &mut trickling {
            // Some were turned away.
            let _ = client.write_all(b"x").await;
        }
    }
    for _ in 0..3 {
        assert_eq!(soon("an answer", get(server.addr(), "/instance")).await.status(), 200);
    }
}

#[tokio::test]
async fn guests_that_fill_a_module_while_they_wait_for_a_lock_give_way_to_its_holder() {
    holder_of_a_full_module("/lock-grow").await;
    holder_of_a_full_module("/lock-edit").await;
}

async fn holder_of_a_full_module(target: &str) {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 48 << 20);
    let module = load_with(
        &engine,
        Guest::Turns,
        &format!("limits-convoy{}", target.replace('/', "-")),
        // The holder computes until it is told to go on.
        &format!("{OPEN}docs = ['*']\n[quotas]\ncpu_ms_per_run = 60000"),
        ModuleOptions::default(),
    );
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut clients = Vec::new();
    for index in 0..48 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", target).await;
        clients.push(client);
        tokio::time::sleep(Duration::from_millis(if index == 0 { 500 } else { 5 })).await;
    }
    node.write(|draft| draft.counter_increment(&crate::node::key("go"), 1).unwrap()).await;
    assert_eq!(clients[0].answer().await.unwrap().status(), 200, "{target}");
}

#[tokio::test]
async fn a_module_that_is_full_of_event_streams_can_be_reloaded() {
    let node = Node::new();
    let engine = new_engine(10);
    let old = load_with(&engine, Guest::Web, "limits-reload", OPEN, ModuleOptions::default());
    let server = serve_on(engine.clone(), &node, vec![old.clone()], |_| {}).await;
    let mut streams = Vec::new();
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/events").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        streams.push(client);
    }
    let policy = format!("{OPEN}cluster = true\nmessaging.subscribe = ['>']");
    let options = ModuleOptions { before: Some(old), ..ModuleOptions::default() };
    let new = load_with(&engine, Guest::Events, "limits-reload", &policy, options);
    Reactive::new(server.runtime.clone(), Duration::ZERO).prepare(&new).await.unwrap();
}

#[tokio::test]
async fn event_streams_leave_memory_for_a_request_that_grows() {
    let node = Node::new();
    let engine = engine_with(|config| config.max_memory = 128 << 20);
    let module = load_with(&engine, Guest::Web, "limits-growth", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    let mut clients = Vec::new();
    let mut statuses = Vec::new();
    for streams in [100, 10] {
        for _ in 0..streams {
            let mut client = Client::connect(server.addr()).await;
            client.request("GET", "/events").await;
            assert_eq!(client.head().await.unwrap().status, 200);
            clients.push(client);
        }
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/keep?16").await;
        statuses.push(client.head().await.unwrap().status);
    }
    assert_eq!(statuses, [200, 200], "they give way to the first, and leave room for the second");
}

#[tokio::test]
async fn event_streams_give_way_to_requests_of_their_module() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-events", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // As many as one module may have.
    let mut streams = Vec::new();
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", "/events").await;
        assert_eq!(client.head().await.unwrap().status, 200);
        assert_eq!(client.next_chunk().await, Ok(Some(b"data: 1\n\n".to_vec())));
        streams.push(client);
    }
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
    assert!(soon("the end of the oldest", streams.remove(0).rest()).await.is_empty());
    let mut newest = streams.remove(6);
    tokio::time::timeout(Duration::from_millis(10), newest.next_chunk()).await.unwrap_err();
}

#[tokio::test]
async fn guests_that_go_on_after_their_answer_give_way_to_requests_of_their_module() {
    let node = Node::new();
    let engine = new_engine(10);
    let module = load_with(&engine, Guest::Web, "limits-heads", OPEN, ModuleOptions::default());
    let server = serve_on(engine, &node, vec![module], |_| {}).await;
    // As many as one module may have.
    for _ in 0..8 {
        let mut client = Client::connect(server.addr()).await;
        client.request("HEAD", "/stall").await;
        assert_eq!(client.head().await.unwrap().status, 200);
    }
    tokio::time::sleep(Duration::from_secs(3)).await;
    assert_eq!(get(server.addr(), "/instance").await.status(), 200);
}

#[tokio::test]
async fn whatever_a_module_is_short_of_its_stalled_requests_give_way() {
    let node = Node::new();
    let hour = Duration::from_secs(3600);
    let gives_way = async |stalled: &str, count: usize, wanted: &str| {
        let engine = engine_with(|config| (config.max_memory, config.max_instances) = (100 << 20, 10));
        let module = load_with(&engine, Guest::Web, "limits-stalled", OPEN, ModuleOptions::default());
        let limits = |c: &mut HttpConfig| (c.max_connections, c.slow_timeout, c.timeout) = (5, hour, hour);
        let server = serve_on(engine, &node, vec![module], limits).await;
        let mut clients = Vec::new();
        for _ in 0..count {
            let mut client = Client::connect(server.addr()).await;
            client.begin("POST", stalled).await;
            client.head().await.unwrap();
            clients.push(client);
        }
        soon(stalled, async {
            while get(server.addr(), wanted).await.status() != 200 {
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        })
        .await;
    };
    tokio::join!(gives_way("/hold", 4, "/instance"), gives_way("/keep?50", 1, "/grow?45"),);
}

#[tokio::test]
async fn an_upload_cuts_none_that_moves_and_waits_for_none_that_is_silent() {
    let node = Node::new();
    let engine = new_engine(5);
    let module = load_with(&engine, Guest::Web, "limits-uploads", OPEN, ModuleOptions::default());
    let hour = Duration::from_secs(3600);
    let server = serve_on(engine, &node, vec![module], |c| (c.timeout, c.slow_timeout) = (hour, hour)).await;
    let begin = async || {
        let mut client = Client::connect(server.addr()).await;
        client.begin("POST", "/request").await;
        client
    };
    let mut moving = [begin().await, begin().await, begin().await, begin().await];
    let mut late = Vec::new();
    for tenth in 0..30 {
        for client in &mut moving {
            client.send(format!("1000\r\n{}\r\n", "x".repeat(0x1000))).await;
        }
        if tenth == 25 {
            late.extend([begin().await, begin().await, begin().await]);
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    for mut client in moving.into_iter().chain([begin().await]) {
        client.send("0\r\n\r\n").await;
        assert_eq!(client.head().await.unwrap().status, 200);
    }
}

#[tokio::test]
async fn a_request_that_waits_for_a_place_or_a_batch_is_answered_before_its_socket_gives_way() {
    let node = Node::new();
    for header in [String::new(), format!("numax-batch: {}.1.9\r\n", node.replica.node())] {
        let engine = new_engine(10);
        let module = load_with(&engine, Guest::Web, "limits-dismissed", OPEN, ModuleOptions::default());
        let server = serve_on(engine, &node, vec![module], |config| config.max_connections = 5).await;
        let mut clients = Vec::new();
        for _ in 0..4 {
            let mut client = Client::connect(server.addr()).await;
            client.request("GET", "/stall").await;
            assert_eq!(client.head().await.unwrap().status, 200);
            clients.push(client);
        }
        let mut last = Client::connect(server.addr()).await;
        last.send(format!("GET /stall HTTP/1.1\r\nhost: test\r\n{header}\r\n")).await;
        let _next = Client::connect(server.addr()).await;
        assert_eq!(last.head().await.unwrap().status, 503);
    }
}
