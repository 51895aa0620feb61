//! What a query sees, what it waits for, and what stops it.

use super::{ENDLESS, NOTES, assert_fails, module, query, write_notes};
use crate::client::post;
use crate::families::{calls, tell};
use crate::logs;
use crate::node::{Elsewhere, Node, key, soon};
use crate::server::serve;
use numax_replica::Durability;
use numax_runtime::{QueryError, Quota, SqlValue};
use serde_json::json;
use std::time::Duration;

const COUNT: &str = "SELECT count(*) AS n FROM notes";

#[tokio::test]
async fn a_query_sees_every_batch_that_the_node_has_applied() {
    let node = Node::new();
    write_notes(&node, ["before"], "x").await;
    let server = serve(&node, module("sql-applied", NOTES)).await;
    let mut elsewhere = Elsewhere::new();
    for round in 0..10 {
        assert_eq!(query(&server, COUNT).await, json!([{ "n": 1 + 2 * round }]));
        write_notes(&node, [round], "here").await;
        let far = key(&format!("note:far{round}"));
        elsewhere.write(&node, |draft| draft.map_set(&far, b"title", "far".into()).unwrap()).await;
    }
    assert_eq!(server.runtime.tables_status("sql-applied").unwrap().query_time.count(), 10);
}

#[tokio::test]
async fn a_statement_that_has_been_quick_can_still_take_long() {
    let node = Node::new();
    let server = serve(&node, module("sql-quick", NOTES)).await;
    let count = "WITH RECURSIVE n(i) AS (SELECT 1 UNION ALL SELECT i + 1 FROM n LIMIT ?) \
                 SELECT count(*) + (SELECT count(*) FROM notes) AS n FROM n";
    let mut calls = vec![json!(["maps.set", "note:own", "title", "x"])];
    calls.extend([1; 40].into_iter().chain([300_000, 1]).map(|rows| json!(["sql.query", count, [rows]])));
    let answers = tell(&server, calls.into()).await;
    assert_eq!([&answers[41], &answers[42]], [&json!([{ "n": 300_001 }]), &json!([{ "n": 2 }])]);
}

#[tokio::test]
async fn a_query_sees_the_writes_of_its_turn_until_they_are_rolled_back() {
    let node = Node::new();
    write_notes(&node, ["old"], "x").await;
    let server =
        serve(&node, module("sql-turn", &format!("{NOTES}[tables.views]\ncounters = 'views:*'"))).await;
    let join = "SELECT id, value FROM notes LEFT JOIN views USING (id)";
    let query = json!(["sql.query", join, []]);
    let calls = json!([
        ["maps.set", "note:new", "title", "x"],
        ["maps.clear", "note:old", {}],
        ["counters.increment", "views:new", 2],
        query,
        ["turn.rollback"],
        query,
    ]);
    let answers = tell(&server, calls).await;
    assert_eq!(answers[3], json!([{ "id": "new", "value": 2 }]));
    assert_eq!(answers[5], json!([{ "id": "old", "value": null }]));

    // The draft returns from the query, and is committed.
    tell(&server, json!([["counters.increment", "views:old", 3], query])).await;
    assert_eq!(tell(&server, json!([query])).await, json!([[{ "id": "old", "value": 3 }]]));
}

#[tokio::test]
async fn a_result_waits_until_its_rows_are_durable() {
    let (node, _faults, hold) = Node::held(|config| config.core.durability = Durability::Fsync);
    let module = module("sql-gate", NOTES);
    let server = serve(&node, module.clone()).await;
    assert_eq!(query(&server, COUNT).await, json!([{ "n": 0 }]));
    hold.set(true);
    write_notes(&node, ["a"], "x").await;
    let mut guest = Box::pin(query(&server, COUNT));
    let mut operator = Box::pin(server.runtime.query(&module, COUNT.to_owned(), Vec::new()));
    let either = futures_util::future::select(&mut guest, &mut operator);
    let was_held = tokio::time::timeout(Duration::from_millis(300), either).await.is_err();
    hold.set(false);
    assert!(was_held);
    assert_eq!(soon("the guest's result", guest).await, json!([{ "n": 1 }]));
    assert_eq!(operator.await.unwrap().rows, [[SqlValue::Integer(1)]]);
}

#[tokio::test]
async fn the_cpu_quota_stops_a_query_and_the_module_keeps_serving() {
    let node = Node::new();
    write_notes(&node, 0..200, "x").await;
    let module = module("sql-cpu", &format!("{NOTES}[quotas]\ncpu_ms_per_run = 300"));
    let server = serve(&node, module.clone()).await;
    for statement in [ENDLESS, "SELECT count(*) FROM notes a, notes b, notes c, notes d, notes e"] {
        assert_fails(&query(&server, statement).await, "quota", "cpu_ms_per_run");
    }
    let cpu = module.quotas().into_iter().find(|it| it.quota == Quota::Cpu).unwrap();
    assert_eq!(cpu.exceeded, 2);

    // The queries of one call share its quota, so a guest that ignores the errors is stopped.
    // That happens at the engine's next tick. A fast guest can get its remaining errors before then, so the request is repeated.
    let endless = calls(&json!(vec![json!(["sql.query", ENDLESS, []]); 1000])).to_string();
    let stopped = async { while post(server.addr(), "/", endless.clone()).await.status() < 500 {} };
    soon("the guest to be stopped", stopped).await;
    assert!(logs::of("sql-cpu").iter().any(|line| line.contains("the guest used up its CPU quota")));
    assert_eq!(query(&server, COUNT).await, json!([{ "n": 200 }]));
}

#[tokio::test]
async fn a_module_cannot_name_the_tables_of_another() {
    let node = Node::new();
    write_notes(&node, ["a"], "secret").await;
    let server = serve(&node, module("sql-other", "[tables.views]\ncounters = 'views:*'")).await;
    let owner = module("sql-owner", NOTES);
    server.runtime.prepare_tables(&owner).await.unwrap();
    assert_fails(&query(&server, "SELECT title FROM notes").await, "invalid", "notes");
}

#[tokio::test]
async fn invalid_json_in_a_json_column_is_null_and_counted() {
    let node = Node::new();
    write_notes(&node, ["a"], "{not json").await;
    let server = serve(&node, module("sql-misfit", &NOTES.replace("text", "json"))).await;
    assert_eq!(query(&server, "SELECT * FROM notes").await, json!([{ "id": "a", "title": null }]));
    assert_eq!(server.runtime.tables_status("sql-misfit").unwrap().database.misfits, 1);
}

#[tokio::test]
async fn a_scan_of_a_large_table_is_logged_once() {
    let node = Node::new();
    write_notes(&node, 0..1200, "x").await;
    let server = serve(&node, module("sql-scan", NOTES)).await;
    let scan = "SELECT id FROM notes WHERE title = 'y'";
    for statement in [scan, "SELECT title FROM notes WHERE id = 'y'", scan] {
        assert_eq!(query(&server, statement).await, json!([]));
    }
    let lines = Vec::from_iter(logs::of("sql-scan").into_iter().filter(|line| line.contains("scanned_rows")));
    assert!(matches!(&lines[..], [line] if line.contains(scan)), "{lines:?}");
}

#[tokio::test]
async fn an_operator_has_the_same_guards_and_can_abandon_a_query() {
    let node = Node::new();
    let module = module("sql-operator", NOTES);
    let server = serve(&node, module.clone()).await;
    let run = |statement: &str| server.runtime.query(&module, statement.to_owned(), Vec::new());
    assert!(matches!(run("DELETE FROM notes").await, Err(QueryError::Invalid(_))));
    // There are more of these than the module has permits.
    for _ in 0..9 {
        tokio::time::timeout(Duration::from_millis(20), run(ENDLESS)).await.unwrap_err();
    }
    assert_eq!(run(COUNT).await.unwrap().rows, [[SqlValue::Integer(0)]]);
    let plan =
        server.runtime.explain(&module, "SELECT * FROM notes WHERE id = ?".to_owned(), Vec::new()).await;
    assert!(plan.as_ref().unwrap()[0].contains("SEARCH notes"), "{plan:?}");
}
