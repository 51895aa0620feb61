//! `live.follow` and `live.listen`.

use super::client::{UPGRADE, open, set, start};
use crate::client::Client;
use crate::node::{Elsewhere, Node, key, soon};
use numax_replica::Place;
use numax_runtime::Message;
use serde_json::{Value, json};
use std::io::Write;
use tokio::io::AsyncReadExt;

fn row(field: &str, value: Value) -> Value {
    json!({ "family": "maps", "key": "live:m", "field": field, "value": value })
}

#[tokio::test]
async fn a_feed_sends_rows_and_then_changes_without_an_instance() {
    for headers in ["", UPGRADE] {
        let node = Node::new();
        let server = start(&node).await;
        let text = "<script>\n\ndata: \"x\"";
        set(&node, "a", text).await;
        let mut feed = open(&server, "feed", headers).await;
        assert_eq!(feed.event().await, json!({ "begin": true }));
        assert_eq!(feed.rows().await, [row("a", text.into())]);
        server.idle().await;
        node.write(|draft| {
            draft.map_set(&key("private"), b"a", "x".into()).unwrap();
            draft.map_remove(&key("live:m"), b"a").unwrap();
            draft.map_set(&key("live:m"), b"b", vec![255].into()).unwrap();
        })
        .await;
        assert_eq!(
            feed.event().await["rows"],
            json!([row("a", Value::Null), row("b", json!({ "base64": "/w==" }))])
        );
        Elsewhere::new()
            .write(&node, |draft| draft.map_set(&key("live:m"), b"c", "far".into()).unwrap())
            .await;
        assert_eq!(feed.event().await["rows"], json!([row("c", "far".into())]));
    }
}

#[tokio::test]
async fn a_feed_is_compressed_for_a_client_that_accepts_it_and_each_event_arrives_at_once() {
    let node = Node::new();
    let server = start(&node).await;
    let text = "in stock, ".repeat(20_000);
    set(&node, "a", text.clone()).await;
    let mut client = Client::connect(server.addr()).await;
    client.send("GET /live/feed HTTP/1.1\r\nhost: test\r\naccept-encoding: br, gzip\r\n\r\n").await;
    assert_eq!(client.head().await.unwrap().header("content-encoding"), Some("gzip"));
    let mut stream = client.into_stream();
    let mut decoder = flate2::write::GzDecoder::new(Vec::new());
    let mut bytes_until = async |wanted: &str| {
        let mut bytes = 0;
        while !String::from_utf8_lossy(decoder.get_ref()).contains(wanted) {
            let mut piece = Vec::with_capacity(4_096);
            assert!(soon(wanted, stream.read_buf(&mut piece)).await.unwrap() > 0);
            bytes += piece.len();
            decoder.write_all(&piece).unwrap();
            decoder.flush().unwrap();
        }
        bytes
    };
    assert!(bytes_until("\"ready\":true").await < text.len() / 10);
    set(&node, "b", "sold out").await;
    bytes_until("\"sold out\"}]}\n\n").await;
    assert!(String::from_utf8_lossy(decoder.get_ref()).contains(&text));
}

#[tokio::test]
async fn a_counter_that_json_would_round_is_a_string() {
    let node = Node::new();
    let server = start(&node).await;
    let mut feed = open(&server, "all", "").await.ready().await;
    node.write(|draft| {
        draft.counter_increment(&key("live:x"), u64::MAX).unwrap();
        draft.pn_counter_decrement(&key("live:x"), (1 << 53) + 1).unwrap();
    })
    .await;
    let event = feed.event().await;
    assert_eq!(event["rows"][0]["value"], "18446744073709551615");
    assert_eq!(event["rows"][1]["value"], "-9007199254740993");
}

#[tokio::test]
async fn every_family_has_the_same_rows_as_changes_and_at_the_start() {
    let node = Node::new();
    let name = key("live:x");
    let server = start(&node).await;
    let mut feed = open(&server, "all", "").await.ready().await;
    node.write(|draft| {
        draft.counter_increment(&name, 2).unwrap();
        draft.pn_counter_decrement(&name, 3).unwrap();
        draft.register_set(&name, "r".into()).unwrap();
        draft.set_add(&name, "s".into()).unwrap();
        draft.list_insert(&name, &Place::Last, "one".into()).unwrap();
        draft.list_insert(&name, &Place::Last, "two".into()).unwrap();
        draft.text_insert(&name, 0, "t").unwrap();
    })
    .await;
    let mut rows = feed.event().await["rows"].as_array().unwrap().clone();
    assert_eq!(
        Value::from_iter(rows.iter().map(|row| row["value"].clone())),
        json!([2, -3, "r", true, "one", "two", true])
    );
    let id = rows[5]["field"].as_str().unwrap().parse().unwrap();
    node.write(|draft| draft.list_move(&name, &id, &Place::First).unwrap()).await;
    rows[5] = feed.event().await["rows"][0].clone();
    assert!(rows[5]["position"].as_str().unwrap() < rows[4]["position"].as_str().unwrap());
    assert_eq!(open(&server, "all", "").await.rows().await, rows);
}

#[tokio::test]
async fn a_known_event_id_resumes_and_another_begins_again() {
    let node = Node::new();
    let server = start(&node).await;
    let mut feed = open(&server, "feed", "").await.ready().await;
    set(&node, "a", "1").await;
    let id = feed.event().await["at"].as_str().unwrap().to_owned();
    set(&node, "b", "2").await;
    feed.event().await;
    drop(feed);
    let lacking = [row("b", "2".into())];
    assert_eq!(open(&server, "feed", &format!("last-event-id: {id}\r\n")).await.rows().await, lacking);
    assert_eq!(open(&server, &format!("feed?at={id}"), UPGRADE).await.rows().await, lacking);
    for unknown in ["0-1", "junk", &format!("{id}99")] {
        assert_eq!(open(&server, &format!("feed?at={unknown}"), "").await.rows().await.len(), 2);
    }
}

#[tokio::test]
async fn a_huge_change_is_sent_in_pages_and_reported_as_missed_news() {
    let node = Node::new();
    let server = start(&node).await;
    set(&node, "old", "v").await;
    let mut feed = open(&server, "feed", UPGRADE).await.ready().await;
    let mut news = open(&server, "news", "").await;
    assert_eq!(news.event().await["ready"], true);
    node.write(|draft| {
        (0..2000).for_each(|n| draft.map_set(&key("live:m"), n.to_string().as_bytes(), "v".into()).unwrap());
        (0..200).for_each(|n| draft.map_set(&key(&format!("live:{n}")), b"", "v".into()).unwrap());
    })
    .await;
    assert_eq!(feed.event().await, json!({ "begin": true }));
    assert_eq!(feed.rows().await.len(), 2201);
    assert_eq!(news.event().await, json!({ "missed": true }));
}

#[tokio::test]
async fn a_slow_reader_skips_to_the_current_state_and_delays_nobody() {
    let node = Node::new();
    let server = start(&node).await;
    let mut slow = open(&server, "feed", "").await.ready().await;
    let mut fast = open(&server, "feed", UPGRADE).await.ready().await;
    let value = |round: u32| format!("{round}{}", "x".repeat(600_000));
    for round in 0..10 {
        set(&node, "a", value(round)).await;
        assert!(fast.event().await["rows"][0]["value"] == value(round));
    }
    while slow.event().await["begin"] != true {}
    assert!(slow.rows().await == [row("a", value(9).into())]);
}

#[tokio::test]
async fn topics_reach_the_client_and_its_messages_become_requests() {
    let node = Node::new();
    let server = start(&node).await;
    let mut feed = open(&server, "feed", UPGRADE).await.ready().await;
    let id = node.replica.node();
    for topic in ["private.a", "chat.a"] {
        node.bus.deliver(&Message { node: id, module: 1, topic: topic.to_owned(), payload: "hi".into() });
    }
    assert_eq!(feed.event().await, json!({ "topic": "chat.a", "payload": "hi", "node": id.to_string() }));
    feed.send(r#"[{"call":"counters.increment","args":["n",5]}]"#).await;
    feed.send(r#"[{"call":"counters.get","args":["n"]}]"#).await;
    assert_eq!(feed.event().await["status"], 200);
    assert_eq!(feed.event().await, json!({ "status": 200, "body": r#"[{"gives":5}]"# }));
    feed.send(vec![0; 65_537]).await;
    assert_eq!(feed.closed().await.0, 4413);

    let mut without_send = open(&server, "news", UPGRADE).await;
    without_send.send("[]").await;
    assert_eq!(without_send.closed().await.0, 4403);
}

#[tokio::test]
async fn a_feed_works_over_http_2() {
    let node = Node::new();
    let server = start(&node).await;
    let stream = tokio::net::TcpStream::connect(server.addr()).await.unwrap();
    let (mut client, connection) = h2::client::handshake(stream).await.unwrap();
    tokio::spawn(connection);
    let request = http::Request::get("http://test/live/feed").body(()).unwrap();
    let mut body = client.send_request(request, true).unwrap().0.await.unwrap().into_body();
    let mut text = String::new();
    for wanted in ["ready", "-1\ndata: ", "milk"] {
        while !text.contains(wanted) {
            text += str::from_utf8(&soon(wanted, body.data()).await.unwrap().unwrap()).unwrap();
        }
        set(&node, "a", "milk").await;
    }
    assert!(text.starts_with("id: \ndata: {\"begin\":true}\n\n"), "{text}");
}
