//! Ordinary bursts that a small node must serve without an error.

use crate::client::Client;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine_with, key, load_with, soon};
use crate::protocols::{connect, text};
use crate::server::{Server, serve_on};
use http::Request;
use numax_runtime::{HttpConfig, ModuleOptions};
use std::time::Duration;
use tokio::task::JoinSet;

/// A server with 96 MiB for running guests, which allows 256 connections.
async fn small_server(node: &Node, guest: Guest, name: &str) -> Server {
    let engine = engine_with(|config| config.max_memory = 128 << 20);
    let module = load_with(&engine, guest, name, OPEN, ModuleOptions::default());
    serve_on(engine, node, vec![module], |config| config.first_body = HttpConfig::default().first_body).await
}

#[tokio::test]
async fn four_pages_of_a_hundred_assets_arrive_whole() {
    let node = Node::new();
    let server = small_server(&node, Guest::Web, "burst-pages").await;
    let mut assets = JoinSet::new();
    for _ in 0..4 {
        let page = connect(server.addr()).await;
        for _ in 0..100 {
            let request = Request::get("http://test/bytes?20000").body(()).unwrap();
            let (response, _) = page.clone().send_request(request, true).unwrap();
            assets.spawn(async move {
                let response = response.await.unwrap();
                (response.status().as_u16(), text(response).await.is_ok())
            });
        }
    }
    assert_eq!(soon("all assets", assets.join_all()).await, [(200, true); 400]);
}

#[tokio::test]
async fn thirty_uploads_on_one_connection_all_arrive() {
    let node = Node::new();
    let server = small_server(&node, Guest::Web, "burst-uploads").await;
    let client = connect(server.addr()).await;
    let begin =
        |()| client.clone().send_request(Request::post("http://test/request").body(()).unwrap(), false);
    let mut uploads = [(); 30].map(begin).map(Result::unwrap);
    for chunk in 1..=10 {
        for (_, body) in &mut uploads {
            body.send_data(vec![0; 30_000].into(), chunk == 10).unwrap();
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    for (response, _) in uploads {
        let text = text(soon("a response", response).await.unwrap()).await.unwrap();
        assert!(text.ends_with("300000 bytes\n"), "{text}");
    }
}

#[tokio::test]
async fn two_hundred_requests_on_one_lock_all_commit() {
    let node = Node::new();
    let server = small_server(&node, Guest::Turns, "burst-lock").await;
    let mut clients = Vec::new();
    for _ in 0..200 {
        clients.push(Client::connect(server.addr()).await);
    }
    for client in &mut clients {
        client.request("GET", "/lock").await;
    }
    // The first guest holds the lock until `go` is set, so the others pile up behind it.
    soon("a queue at the lock", async {
        while server.runtime.instances() < 20 {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    })
    .await;
    node.write(|draft| draft.counter_increment(&key("go"), 1).unwrap()).await;
    for client in &mut clients {
        assert_eq!(soon("a response", client.answer()).await.unwrap().status(), 200);
    }
    assert_eq!(node.counter("locked"), 200);
}
