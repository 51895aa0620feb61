//! `sql.follow`.

use super::client::{Connection, UPGRADE, open};
use crate::client::get;
use crate::families::{FAMILIES, tell, told};
use crate::guests::Guest;
use crate::node::{Elsewhere, Node, engine, key, load_with};
use crate::server::{Server, serve};
use crate::sql::{ENDLESS, NOTES, module, write_notes};
use numax_harness::nonblocking::until;
use numax_runtime::{Module, ModuleOptions};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

const TITLES: &str = "SELECT title FROM notes WHERE id = 'a'";

pub fn path(statements: &[&str]) -> String {
    let pairs = statements.iter().map(|text| format!("q={}", utf8_percent_encode(text, NON_ALPHANUMERIC)));
    format!("sql?{}", Vec::from_iter(pairs).join("&"))
}

async fn follow(server: &Server, statement: &str) -> Connection {
    open(server, &path(&[statement]), "").await.ready().await
}

fn title(title: &str) -> Value {
    json!({ "query": 0, "result": [{ "title": title }] })
}

#[tokio::test]
async fn a_client_gets_the_result_and_then_each_different_one() {
    for headers in ["", UPGRADE] {
        let node = Node::new();
        let server = serve(&node, module("live-sql", NOTES)).await;
        let text = "<script>\n\ndata: \"x\"";
        write_notes(&node, ["a"], text).await;
        let mut client = open(&server, &path(&[TITLES]), headers).await;
        assert_eq!(client.event().await, title(text));
        assert_eq!(client.event().await["ready"], true);
        server.idle().await;

        // The query runs again for this write, and its result is the same.
        let query_time = server.runtime.tables_status("live-sql").unwrap().query_time;
        let runs = query_time.count();
        write_notes(&node, ["b"], "other").await;
        until("the query has run again", || query_time.count() != runs).await;
        write_notes(&node, ["a"], "second").await;
        assert_eq!(client.event().await, title("second"));
        node.write(|draft| draft.map_remove(&key("note:a"), b"title").unwrap()).await;
        assert_eq!(client.event().await, json!({ "query": 0, "result": [] }));
        Elsewhere::new()
            .write(&node, |draft| draft.map_set(&key("note:a"), b"title", "far".into()).unwrap())
            .await;
        assert_eq!(client.event().await, title("far"));
    }
}

#[tokio::test]
async fn a_number_that_json_would_change_is_a_string() {
    let node = Node::new();
    let server = serve(&node, module("live-sql-numbers", NOTES)).await;
    let numbers = "SELECT 9007199254740991 AS a, 9007199254740993 AS b, -9007199254740992 AS c, -1e999 AS d";
    let mut client = open(&server, &path(&[numbers]), "").await;
    let row = json!({
        "a": 9_007_199_254_740_991_i64, "b": "9007199254740993", "c": "-9007199254740992", "d": "-Infinity",
    });
    assert_eq!(client.event().await, json!({ "query": 0, "result": [row] }));
}

#[tokio::test]
async fn queries_are_numbered_and_keep_their_parameters_and_column_order() {
    let node = Node::new();
    let server = serve(&node, module("live-sql-values", NOTES)).await;
    let values = r#"SELECT NULL AS z, 1 AS y, 1.5 AS x, x'ff' AS "a""b""#;
    let target =
        format!("{}&p=%5B1%5D&{}&p=%5B2%5D", path(&[values, "SELECT ? AS n"]), "q=SELECT%20%3F%20AS%20n");
    let mut client = open(&server, &target, "").await;
    let mut events = Vec::new();
    for _ in 0..3 {
        events.push(client.receive().await.unwrap());
    }
    events.sort();
    assert_eq!(
        events,
        [
            r#"{"query":0,"result":[{"z":null,"y":1,"x":1.5,"a\"b":{"base64":"/w=="}}]}"#,
            r#"{"query":1,"result":[{"n":1}]}"#,
            r#"{"query":2,"result":[{"n":2}]}"#,
        ]
    );
    let ready = client.event().await;

    let resumed = format!("last-event-id: {}\r\n", ready["at"].as_str().unwrap());
    assert_eq!(
        open(&server, &path(&["SELECT 7 AS n"]), &resumed).await.event().await["result"],
        json!([{ "n": 7 }])
    );
}

#[tokio::test]
async fn clients_with_the_same_query_share_one_run() {
    let node = Node::new();
    let server = serve(&node, module("live-sql-shared", NOTES)).await;
    let mut clients = Vec::new();
    for _ in 0..5 {
        clients.push(follow(&server, TITLES).await);
    }
    let query_time = server.runtime.tables_status("live-sql-shared").unwrap().query_time;
    let runs = query_time.count();
    write_notes(&node, ["a"], "x").await;
    for client in &mut clients {
        assert_eq!(client.event().await, title("x"));
    }
    assert_eq!(query_time.count(), runs + 1);
}

#[tokio::test]
async fn a_bad_query_opens_no_connection_and_one_that_fails_later_closes_it() {
    let node = Node::new();
    let server =
        serve(&node, module("live-sql-bad", &format!("{NOTES}[quotas]\ncpu_ms_per_run = 300"))).await;
    let mut large = follow(&server, "SELECT id FROM notes").await;
    let mut malformed = follow(&server, "SELECT json(max(title)) AS value FROM notes").await;
    let mut endless = follow(&server, &format!("SELECT ({ENDLESS}) AS n FROM notes LIMIT 1")).await;
    write_notes(&node, 0..1001, "{not json").await;
    assert_eq!(
        [large.closed().await.0, malformed.closed().await.0, endless.closed().await.0],
        [4413, 4400, 1013]
    );
    for statement in ["SELECT id FROM notes", "DELETE FROM notes", "SELECT ?"] {
        let answer = get(server.addr(), &format!("/live/{}", path(&[statement]))).await;
        assert!(answer.status() >= 400, "{statement}");
    }
    follow(&server, TITLES).await;
}

#[tokio::test]
async fn a_live_query_moves_to_the_tables_of_a_new_version_or_closes() {
    let node = Node::new();
    let first = module("live-sql-reload", NOTES);
    let server = serve(&node, first.clone()).await;
    let mut client = follow(&server, TITLES).await;
    let reload = |before: Module, tables: &str| {
        let options = ModuleOptions { before: Some(before), ..ModuleOptions::default() };
        let policy = format!("{FAMILIES}{tables}");
        let next = load_with(&engine(), Guest::Families, "live-sql-reload", &policy, options);
        server.replace(&next);
        next
    };
    node.write(|draft| draft.map_set(&key("memo:a"), b"title", "moved".into()).unwrap()).await;
    let second = reload(first, &NOTES.replace("note:*", "memo:*"));
    assert_eq!(client.event().await, title("moved"));
    reload(second, "");
    assert_eq!(client.closed().await.0, 1012);
}

async fn log_in(server: &Server, ttl_ms: u64) {
    told!(server, ["expiring.set", "session", "ada", ttl_ms] => null);
}

#[tokio::test]
async fn a_repeated_request_switches_a_query_to_its_new_parameters() {
    let node = Node::new();
    let server = serve(&node, module("live-sql-switch", NOTES)).await;
    log_in(&server, 600_000).await;
    let mut client = open(&server, "session", "").await.ready().await;
    // The result for 1 equals that for 0, so it is not sent.
    told!(&server, ["counters.increment", "n", 1] => null);
    for tens in 1..=2 {
        told!(&server, ["counters.increment", "n", 10] => null);
        assert_eq!(client.event().await, json!({ "query": 0, "result": [{ "tens": tens }] }));
    }
}

#[tokio::test]
async fn a_connection_ends_when_its_session_is_removed_or_expires() {
    let node = Node::new();
    let server = serve(&node, module("live-session", NOTES)).await;
    log_in(&server, 600_000).await;
    let mut client = open(&server, "session?extend", "").await.ready().await;
    told!(&server, ["expiring.remove", "session"] => null);
    assert_eq!(client.closed().await.0, 4401);
    assert_eq!(node.counter("extended"), 1, "a check that a change has caused keeps no writes");

    log_in(&server, 600_000).await;
    let mut client = open(&server, "session", "").await.ready().await;
    // Nothing removes expired rows on this node.
    log_in(&server, 200).await;
    assert_eq!(client.closed().await.0, 4401);
}
