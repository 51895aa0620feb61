//! Who may open a live connection, and what ends it.

use super::client::{UPGRADE, open, policy, set, start};
use crate::client::{ask, get};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, engine, key, load, load_with, soon};
use crate::server::{serve, serve_with};
use numax_runtime::{Module, ModuleOptions};
use std::time::Duration;

#[tokio::test]
async fn revoked_access_closes_connections_and_refuses_new_ones() {
    let node = Node::new();
    let server = start(&node).await;
    let mut feed = open(&server, "feed", "").await.ready().await;
    let mut fragile = open(&server, "fragile", "").await.ready().await;
    let mut editor = open(&server, "doc", UPGRADE).await;
    editor.receive().await.unwrap();
    node.write(|draft| draft.set_add(&key("banned"), "ada".into()).unwrap()).await;
    set(&node, "a", "secret").await;
    assert_eq!(feed.receive().await.unwrap_err().0, 4403);
    assert_eq!(fragile.receive().await.unwrap_err().0, 1013);
    assert_eq!(editor.closed().await.0, 4403);
    assert_eq!(ask(server.addr(), "GET", "/live/doc", UPGRADE).await.status(), 403);
}

#[tokio::test]
async fn foreign_origins_and_bad_handshakes_are_refused() {
    let node = Node::new();
    let server = start(&node).await;
    let status = async |path, headers: String| ask(server.addr(), "GET", path, &headers).await.status();
    for origin in ["https://other.example", "http://test:81", "http://localhost", "null"] {
        assert_eq!(status("/live/feed", format!("{UPGRADE}origin: {origin}\r\n")).await, 403);
        assert_eq!(status("/live/feed", format!("origin: {origin}\r\n")).await, 403);
        assert_eq!(status("/", format!("origin: {origin}\r\n")).await, 200);
    }
    for origin in ["http://test", "https://friend.example"] {
        assert_eq!(status("/live/feed", format!("{UPGRADE}origin: {origin}\r\n")).await, 101);
    }
    let old_version = ask(server.addr(), "GET", "/live/feed", &UPGRADE.replace("13", "8")).await;
    assert_eq!((old_version.status(), old_version.head.header("sec-websocket-version")), (400, Some("13")));
    assert_eq!(status("/live/doc", String::new()).await, 426);
    let offer = format!("{UPGRADE}sec-websocket-protocol: a, b\r\n");
    assert_eq!(
        ask(server.addr(), "GET", "/live/doc", &offer).await.head.header("sec-websocket-protocol"),
        Some("a")
    );
}

#[tokio::test]
async fn the_policy_limits_feeds_and_a_denial_names_its_line() {
    let node = Node::new();
    let narrow = policy()
        .replace(r#"maps = ["*"]"#, "maps = ['live:a']")
        .replace(r#"docs = ["*"]"#, "docs = { read = ['*'] }");
    let server = serve(&node, load(Guest::Families, "live-narrow", &narrow)).await;
    set(&node, "a", "secret").await;
    let mut feed = open(&server, "feed", "").await;
    assert!(feed.rows().await.is_empty());
    set(&node, "b", "secret").await;
    node.write(|draft| draft.map_set(&key("live:a"), b"f", "open".into()).unwrap()).await;
    let event = feed.event().await.to_string();
    assert!(event.contains("open") && !event.contains("secret"), "{event}");
    assert!(ask(server.addr(), "GET", "/live/doc", UPGRADE).await.status() >= 400);
    let log = logs::of("live-narrow").join("\n");
    assert!(log.contains("docs = ") && log.contains("paper"), "{log}");
}

#[tokio::test]
async fn a_reload_closes_only_what_the_new_policy_forbids() {
    let node = Node::new();
    let first = load(Guest::Families, "live-reload", &policy());
    let next = |policy: &str| -> Module {
        let options = ModuleOptions { before: Some(first.clone()), ..ModuleOptions::default() };
        load_with(&engine(), Guest::Families, "live-reload", policy, options)
    };
    let server = serve(&node, first.clone()).await;
    let mut feed = open(&server, "feed", UPGRADE).await.ready().await;
    for value in ["1", "2", "3"] {
        server.replace(&next(&policy()));
        set(&node, "a", value).await;
        assert_eq!(feed.event().await["rows"][0]["value"], value);
    }
    server.replace(&next(&policy().replace(r#"maps = ["*"]"#, "maps = ['other']")));
    set(&node, "a", "secret").await;
    assert_eq!(feed.receive().await.unwrap_err().0, 4403);
}

#[tokio::test]
async fn a_shutdown_closes_live_connections_without_waiting_for_the_drain() {
    let node = Node::new();
    let server = start(&node).await;
    let all =
        [open(&server, "feed", "").await.ready().await, open(&server, "feed", UPGRADE).await.ready().await];
    soon("the shutdown", server.shutdown()).await;
    for mut connection in all {
        assert_eq!(connection.closed().await.0, 1012);
    }
}

#[tokio::test]
async fn live_connections_leave_the_connection_limit_to_requests() {
    let node = Node::new();
    let module = load(Guest::Families, "live-pool", &policy());
    let server = serve_with(&node, vec![module], |config| config.max_connections = 4).await;
    let mut feeds = Vec::new();
    for _ in 0..20 {
        feeds.push(soon("a slot", open(&server, "feed", "")).await.ready().await);
    }
    assert_eq!(get(server.addr(), "/").await.status(), 200);
    set(&node, "a", "1").await;
    for feed in &mut feeds {
        assert_eq!(feed.event().await["rows"][0]["value"], "1");
    }
}

#[tokio::test]
async fn a_client_that_never_reads_is_disconnected() {
    let node = Node::new();
    let module = load(Guest::Families, "live-stalled", &policy());
    let server = serve_with(&node, vec![module], |config| config.slow_timeout = Duration::from_secs(1)).await;
    set(&node, "a", "x".repeat(1_000_000)).await;
    let super::client::Connection::Events(lines) = open(&server, "feed", "").await else { unreachable!() };
    let socket = lines.into_inner().into_inner();
    let reset = async {
        while socket.take_error().unwrap().is_none() {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    soon("the reset", reset).await;
    assert_eq!(open(&server, "news", "").await.event().await["ready"], true);
}
