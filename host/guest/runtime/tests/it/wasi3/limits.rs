//! Grants, quotas, and guests that never end.

use super::{load_service, logged, service};
use crate::client::{Client, Cut, get};
use crate::node::{Node, OPEN, soon};
use crate::server::{serve, serve_with};
use std::time::Duration;

#[tokio::test]
async fn randomness_and_waits_need_their_grants() {
    let node = Node::new();
    let server = serve(&node, load_service("wasi3-ungranted", "capabilities.network.serve = true")).await;
    for (path, line) in [("/random", "random = true"), ("/sleep", "time = true")] {
        assert_eq!(get(server.addr(), path).await.status(), 403, "{path}");
        logged("wasi3-ungranted", line).await;
    }
    let server = service(&node, "wasi3-granted", "random = true").await;
    assert_eq!(get(server.addr(), "/random").await.text(), "8");
}

#[tokio::test]
async fn headers_are_limited_and_hop_by_hop_ones_are_ignored() {
    let node = Node::new();
    let server = service(&node, "wasi3-headers", "").await;
    assert_eq!(get(server.addr(), "/headers?500").await.text(), "500");
    assert_eq!(get(server.addr(), "/headers?501").await.status(), 500);
    logged("wasi3-headers", "more than 500 headers").await;
}

#[tokio::test]
async fn a_guest_that_never_ends_is_stopped_at_the_timeout() {
    let node = Node::new();
    let stops = async |path: &str, is_complete: bool, message: &str| {
        let name = format!("wasi3{}", path.replace('/', "-"));
        let modules = vec![load_service(&name, OPEN)];
        let server = serve_with(&node, modules, |config| config.timeout = Duration::from_secs(2)).await;
        let mut client = Client::connect(server.addr()).await;
        client.request("GET", path).await;
        let head = client.head().await.unwrap();
        assert_eq!(
            (head.status, soon("the end", client.body(&head)).await.is_ok()),
            (200, is_complete),
            "{path}"
        );
        logged(&name, message).await;
        server.idle().await;
    };
    tokio::join!(
        stops("/leak-body", false, "its body stream was silent for 2s"),
        stops("/stall-body", false, "its body stream was silent for 2s"),
        stops("/outlive", true, "stopped after the timeout"),
    );
}

#[tokio::test]
async fn an_endless_body_ends_with_its_client() {
    let node = Node::new();
    let server = service(&node, "wasi3-endless-body", "").await;
    let mut client = Client::connect(server.addr()).await;
    client.request("GET", "/endless-body").await;
    client.head().await.unwrap();
    for _ in 0..100 {
        assert_ne!(client.next_chunk().await, Err(Cut));
    }
    drop(client);
    server.idle().await;
}

#[tokio::test]
async fn tasks_without_end_meet_a_limit_and_leave_nothing() {
    let mut node = Node::new();
    for (path, quota, message) in [
        ("/endless-timers", "cpu_ms_per_run = 60000", "limit of 20000 handles"),
        ("/endless-streams", "cpu_ms_per_run = 60000", "limit of 20000 handles"),
        ("/endless-tasks", "memory_max_mb = 4", "raise memory_max_mb"),
        ("/endless-yields", "cpu_ms_per_run = 100", "raise cpu_ms_per_run"),
    ] {
        let name = format!("wasi3{}", path.replace('/', "-"));
        let server = service(&node, &name, &format!("[quotas]\n{quota}")).await;
        assert_eq!(soon(path, get(server.addr(), path)).await.status(), 500, "{path}");
        logged(&name, message).await;
        assert_eq!(node.batches(0).await, Vec::<Vec<String>>::new(), "{path}");
        assert_eq!(get(server.addr(), "/sleep").await.text(), "slept");
    }
}
