//! Awareness states: who owns them, and that they never keep an edit from being saved.

use super::client::{Connection, UPGRADE, open, policy, start};
use super::editors::{Editor, stored};
use crate::guests::Guest;
use crate::logs;
use crate::node::{Node, load, soon};
use crate::server::{Server, serve};
use bytes::Bytes;
use numax_yjs_protocols::{Cursor, Frame, MAX_STATE};
use std::time::Duration;
use yrs::Doc;

/// A state as the guest passes it on, with `bytes` of padding.
fn named(bytes: usize) -> Option<String> {
    Some(format!(r#"{{"pad":"{}","user":{{"name":"Ada"}}}}"#, "x".repeat(bytes)))
}

fn message(client: u64, clock: u64, state: Option<String>) -> Bytes {
    Frame::Cursors(vec![Cursor { client, clock, state }]).encode()
}

/// The next state or removal of a client.
async fn next_of(socket: &mut Connection, client: u64) -> Cursor {
    loop {
        if let Frame::Cursors(cursors) = Frame::decode(socket.receive().await.unwrap()).unwrap()
            && let Some(cursor) = cursors.into_iter().find(|cursor| cursor.client == client)
        {
            return cursor;
        }
    }
}

/// Two nodes whose links take the same messages as real ones.
async fn two_nodes() -> ([Node; 2], [Server; 2]) {
    let nodes = [Node::new(), Node::elsewhere()];
    for (from, to) in [(0, 1), (1, 0)] {
        let mut link = nodes[from].bus.outgoing();
        let bus = nodes[to].bus.clone();
        tokio::spawn(async move {
            while let Some(message) = link.recv().await {
                assert!(message.payload.len() <= 64 << 10);
                bus.deliver(&message);
            }
        });
    }
    let servers = [start(&nodes[0]).await, start(&nodes[1]).await];
    (nodes, servers)
}

#[tokio::test]
async fn a_bad_state_is_dropped_and_logged_and_the_connection_goes_on() {
    logs::start();
    let node = Node::new();
    let server = serve(&node, load(Guest::Families, "bad-presence", &policy())).await;
    let mut watcher = open(&server, "view", UPGRADE).await;
    let small = |client| Cursor { client, clock: 1, state: Some("{}".to_owned()) };
    for (client, path) in [(1, "doc"), (2, "view")] {
        let mut editor = Editor::join(&server, path, Doc::new()).await;
        for bad in [
            message(client, 1, named(MAX_STATE)),
            message(client, 2, named(5 << 20)),
            message(client, 3, Some("{".to_owned())),
            message(client, 4, Some("[]".to_owned())),
            message(client, 5, Some(format!(r#"{{"a":{}{}}}"#, "[".repeat(9999), "]".repeat(9999)))),
            message(client, u64::MAX, named(0)),
            message(client, 6, named(0)).slice(..9),
            Bytes::from_static(&[1]),
            Bytes::from_static(&[1, 3, 0, 0, 0]),
            Frame::Cursors((100..30_000).map(small).collect()).encode(),
        ] {
            editor.socket.send(bad).await;
        }
        // One bad state does not drop the others in its message.
        let bad = Cursor { client: 9, clock: 1, state: Some("{".to_owned()) };
        editor
            .socket
            .send(Frame::Cursors(vec![bad, Cursor { client, clock: 7, state: named(0) }]).encode())
            .await;
        assert_eq!(next_of(&mut watcher, client).await, Cursor { client, clock: 7, state: named(0) });
        editor.socket.send(Frame::Cursors((100..1000).map(small).collect()).encode()).await;
        if path == "doc" {
            editor.write("saved").await;
        }
        editor.sync().await;
        assert_eq!(stored(&node), "saved");
    }
    let mut lines = logs::of("bad-presence");
    lines.retain(|line| line.contains("dropped an awareness state"));
    assert!(lines[0].starts_with("WARN") && lines[0].contains("document=paper"), "{lines:?}");
    assert!(lines[0].contains("the limit is 524288") && lines.len() < 10, "{lines:?}");
}

#[tokio::test]
async fn a_client_that_does_not_read_cursors_still_saves_and_then_gets_the_latest() {
    let node = Node::new();
    let server = start(&node).await;
    let mut slow = Editor::join(&server, "doc", Doc::new()).await;
    let mut busy = Editor::join(&server, "view", Doc::new()).await;
    // More than the buffers of a socket hold.
    for clock in 1..=1500 {
        busy.socket.send(message(7, clock, named(15_000))).await;
        if clock % 10 == 0 {
            busy.sync().await;
        }
    }
    slow.write("saved").await;
    soon("the edit", async {
        while stored(&node) != "saved" {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await;
    let mut outdated = 0;
    while next_of(&mut slow.socket, 7).await.clock < 1500 {
        outdated += 1;
    }
    assert!(outdated < 10, "{outdated} outdated states were queued");
}

#[tokio::test]
async fn cursors_of_any_size_cross_nodes_with_the_guests_name_and_are_never_stored() {
    let (mut nodes, servers) = two_nodes().await;
    let mut here = Editor::join(&servers[0], "doc", Doc::new()).await;
    here.socket.send(message(7, 1, Some(r#"{"pad":"","user":{"name":"forged"}}"#.to_owned()))).await;
    let mut there = open(&servers[1], "view", UPGRADE).await;
    assert_eq!(next_of(&mut there, 7).await.state, named(0));
    let largest = MAX_STATE - named(0).unwrap().len();
    for (clock, bytes) in [(2, 20_000), (3, largest), (4, 0)] {
        here.socket.send(message(7, clock, named(bytes))).await;
        assert!(next_of(&mut there, 7).await.state == named(bytes), "{bytes} bytes");
    }
    drop(here);
    assert_eq!(next_of(&mut there, 7).await, Cursor { client: 7, clock: 4, state: None });
    for node in &mut nodes {
        assert!(node.pending().await.is_empty());
    }
}

#[tokio::test]
async fn a_connection_owns_what_it_introduces_and_not_what_it_echoes() {
    let node = Node::new();
    let server = start(&node).await;
    let mut watcher = open(&server, "view", UPGRADE).await;
    let mut ada = Editor::join(&server, "doc", Doc::new()).await;
    let mut bo = Editor::join(&server, "doc", Doc::new()).await;
    ada.socket.send(message(7, 1, named(0))).await;
    next_of(&mut watcher, 7).await;
    for state in [message(7, 1, named(0)), message(7, 9, None), message(8, 1, named(0))] {
        bo.socket.send(state).await;
    }
    assert_eq!(next_of(&mut watcher, 8).await.state, named(0));
    drop(bo);
    assert_eq!(next_of(&mut watcher, 8).await.state, None);
    ada.socket.send(message(7, 2, named(1))).await;
    assert_eq!(next_of(&mut watcher, 7).await, Cursor { client: 7, clock: 2, state: named(1) });
}

#[tokio::test]
async fn a_client_gets_its_cursor_back_on_another_node_while_its_old_connection_is_silent() {
    let (_nodes, servers) = two_nodes().await;
    let mut watcher = open(&servers[0], "view", UPGRADE).await;
    let mut old = open(&servers[0], "doc", UPGRADE).await;
    old.send(message(7, 5, named(0))).await;
    next_of(&mut watcher, 7).await;
    let mut new = open(&servers[1], "doc", UPGRADE).await;
    new.send(message(7, 5, named(1))).await;
    // The new connection responds to pings only while it is read.
    let reading = tokio::spawn(async move { while new.receive().await.is_ok() {} });
    while next_of(&mut watcher, 7).await.state != named(1) {}
    reading.abort();
    assert_eq!(next_of(&mut watcher, 7).await.state, None);
    drop(old);
}
