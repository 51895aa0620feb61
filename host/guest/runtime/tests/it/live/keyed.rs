//! `sql.follow-keyed`.

use super::client::{Connection, UPGRADE, open};
use super::queries::path;
use crate::client::get;
use crate::node::{Node, key};
use crate::server::{Server, serve};
use crate::sql::{NOTES, module, write_notes};
use rand::{RngExt, SeedableRng, rngs::StdRng};
use serde_json::{Value, json};
use std::collections::BTreeMap;

const BY_TITLE: &str = "SELECT id, title FROM notes ORDER BY title, id";

async fn follow(server: &Server, column: &str) -> (Connection, Vec<Value>) {
    let mut client = open(server, &format!("{}&key={column}", path(&[BY_TITLE])), UPGRADE).await;
    let first = client.event().await;
    assert_eq!(first["key"], column);
    (client.ready().await, first["result"].as_array().unwrap().clone())
}

/// Applies an event as the guide describes it.
fn apply(rows: &mut Vec<Value>, event: &Value) {
    if let Some(result) = event["result"].as_array() {
        return rows.clone_from(result);
    }
    let removed = event["removed"].as_array().unwrap();
    let put = event["put"].as_array().unwrap();
    rows.retain(|row| !removed.contains(&row["id"]) && put.iter().all(|new| new["row"]["id"] != row["id"]));
    for new in put {
        rows.insert(new["index"].as_u64().unwrap() as usize, new["row"].clone());
    }
}

#[tokio::test]
async fn one_change_among_ten_thousand_rows_sends_one_row() {
    let node = Node::new();
    let server = serve(&node, module("live-keyed", NOTES)).await;
    write_notes(&node, 10_000..20_000, "b").await;
    let (mut client, rows) = follow(&server, "id").await;
    assert_eq!(rows.len(), 10_000);

    write_notes(&node, [15_000], "a").await;
    let moved = json!({ "index": 0, "row": { "id": "15000", "title": "a" } });
    assert_eq!(client.event().await, json!({ "query": 0, "removed": [], "put": [moved] }));
    node.write(|draft| draft.map_remove(&key("note:12000"), b"title").unwrap()).await;
    assert_eq!(client.event().await, json!({ "query": 0, "removed": ["12000"], "put": [] }));
    write_notes(&node, [1, 2], "c").await;
    assert_eq!(client.closed().await.0, 4413);
}

#[tokio::test]
async fn the_rows_built_from_differences_equal_the_result() {
    let node = Node::new();
    let server = serve(&node, module("live-keyed-random", NOTES)).await;
    write_notes(&node, 0..40, "5").await;
    let mut titles: BTreeMap<_, _> = (0..40).map(|id| (id.to_string(), "5".to_owned())).collect();
    let mut random = StdRng::seed_from_u64(1);
    let mut clients = Vec::new();
    for round in 0..20 {
        if round % 7 == 0 {
            clients.push(follow(&server, "id").await);
        }
        for _ in 0..random.random_range(1..5) {
            let id = random.random_range(0..50).to_string();
            if random.random_bool(0.3) {
                titles.remove(&id);
                let name = key(&format!("note:{id}"));
                node.write(|draft| {
                    draft.map_set(&name, b"title", "gone".into()).unwrap();
                    draft.map_remove(&name, b"title").unwrap()
                })
                .await;
            } else {
                let title = random.random_range(0..10).to_string();
                write_notes(&node, [&id], &title).await;
                titles.insert(id, title);
            }
        }
        // Each round has another result.
        write_notes(&node, ["round"], &round.to_string()).await;
        titles.insert("round".to_owned(), round.to_string());
        let mut sorted: Vec<_> = titles.iter().map(|(id, title)| (title, id)).collect();
        sorted.sort();
        let expected: Vec<_> = sorted.iter().map(|(title, id)| json!({ "id": id, "title": title })).collect();
        for (client, rows) in &mut clients {
            while *rows != expected {
                apply(rows, &client.event().await);
            }
        }
    }
}

#[tokio::test]
async fn a_key_must_identify_each_row() {
    let node = Node::new();
    let server = serve(&node, module("live-keyed-bad", NOTES)).await;
    let (mut client, _) = follow(&server, "title").await;
    write_notes(&node, ["a", "b"], "secret").await;
    let (code, reason) = client.closed().await;
    assert_eq!(code, 4400);
    assert!(reason.contains(r#""title", is not unique"#) && !reason.contains("secret"), "{reason}");

    let bad = ["SELECT title AS id FROM notes", "SELECT 1", "SELECT NULL AS id", "SELECT 1 AS id, 2 AS id"];
    for statement in bad {
        let answer = get(server.addr(), &format!("/live/{}&key=id", path(&[statement]))).await;
        assert_eq!(answer.status(), 500, "{statement}");
    }
}
