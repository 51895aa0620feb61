//! The events by which a page knows that its feed is alive, and that it includes the page's writes.

use super::client::{Connection, HEARTBEAT, UPGRADE, open, set, start};
use super::queries::path;
use crate::node::{Node, soon};
use crate::server::serve;
use crate::sql::{NOTES, module, write_notes};
use bytes::Bytes;
use futures_util::StreamExt;
use serde_json::{Value, json};

/// The name and the bytes of the node's next batch.
async fn next_batch(node: &mut Node) -> (String, Bytes) {
    let applied = node.applied().await;
    let dot = applied.dot.unwrap();
    (format!("{}.{:x}.{}", dot.origin.node, dot.origin.start, dot.seq), applied.bytes.clone())
}

/// The events before the one that answers a name.
async fn events_before(client: &mut Connection, name: &str) -> Vec<Value> {
    let mut events = Vec::new();
    loop {
        let event = client.event().await;
        if event["includes"] == name {
            return events;
        }
        events.push(event);
    }
}

async fn ask(client: &mut Connection, name: &str) -> Vec<Value> {
    client.send(format!("numax-batch: {name}")).await;
    events_before(client, name).await
}

#[tokio::test]
async fn a_name_is_answered_after_the_result_that_includes_it() {
    let node = Node::new();
    let mut other = Node::elsewhere();
    let server = serve(&node, module("live-own-query", NOTES)).await;
    let query = path(&["SELECT title FROM notes WHERE id = 'a'"]);
    let mut client = open(&server, &query, UPGRADE).await.ready().await;
    for round in 0..10 {
        let title = round.to_string();
        write_notes(&other, ["a"], &title).await;
        let (name, batch) = next_batch(&mut other).await;
        client.send(format!("numax-batch: {name}")).await;
        // A batch that has not arrived holds up no other name.
        assert!(ask(&mut client, "no batch").await.is_empty());
        node.replica.ingest(vec![batch]).await.unwrap();
        let result = json!({ "query": 0, "result": [{ "title": title }] });
        assert_eq!(events_before(&mut client, &name).await, [result]);
    }

    // These change no result, and the second changes no table.
    write_notes(&other, ["b"], "unseen").await;
    set(&other, "field", "unseen").await;
    for _ in 0..2 {
        let (name, batch) = next_batch(&mut other).await;
        node.replica.ingest(vec![batch]).await.unwrap();
        assert!(ask(&mut client, &name).await.is_empty());
    }
}

#[tokio::test]
async fn a_name_is_answered_after_the_rows_that_include_it() {
    let mut node = Node::new();
    let server = start(&node).await;
    let mut client = open(&server, "feed", UPGRADE).await.ready().await;
    for round in 0..10 {
        set(&node, "field", round.to_string()).await;
        let (name, _) = next_batch(&mut node).await;
        let events = ask(&mut client, &name).await;
        assert_eq!(events.last().unwrap()["rows"][0]["value"], round.to_string());
    }

    for _ in 0..=100 {
        client.send(format!("numax-batch: {}.1.1", node.replica.node())).await;
    }
    assert_eq!(client.closed().await.0, 1013);
}

#[tokio::test]
async fn a_silent_feed_sends_a_heartbeat() {
    let node = Node::new();
    let server = start(&node).await;
    let events = open(&server, "feed", "").await.ready().await;
    let socket = open(&server, "feed", UPGRADE).await.ready().await;
    let (Connection::Events(mut lines), Connection::Socket(mut socket)) = (events, socket) else {
        panic!("other kinds of connections");
    };
    soon("a heartbeat", async {
        assert_eq!(socket.next().await.unwrap().unwrap().into_text().unwrap(), HEARTBEAT);
        while lines.next_line().await.unwrap().unwrap() != format!("data: {HEARTBEAT}") {}
    })
    .await;
}
