//! When a module's tables open and close, and what they cost it.

use super::{NOTES, assert_fails, module, query, write_notes};
use crate::families::tell;
use crate::guests::Guest;
use crate::node::{Node, OPEN, engine, load, load_with, soon};
use crate::server::serve;
use numax_runtime::{ModuleOptions, QueryError, Runtime, SqlValue};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;

#[tokio::test]
async fn a_module_without_tables_opens_no_database() {
    let node = Node::new();
    let module = module("sql-none", "");
    let server = serve(&node, module.clone()).await;
    server.runtime.prepare_tables(&module).await.unwrap();
    assert_fails(&query(&server, "SELECT 1").await, "invalid", "[tables]");
    let refused = server.runtime.query(&module, "SELECT 1".to_owned(), Vec::new()).await;
    assert!(matches!(refused, Err(QueryError::NoTables)));
    assert!(server.runtime.tables_status("sql-none").is_none());
}

#[tokio::test]
async fn a_command_has_its_tables_before_it_runs() {
    let node = Node::new();
    let runtime = Runtime::new(engine(), node.backend());
    let policy = format!("{OPEN}{NOTES}");
    let options = ModuleOptions { args: vec!["c".into(), "return".into()], ..Default::default() };
    let command = load_with(&engine(), Guest::Command, "sql-command", &policy, options);
    assert_eq!(runtime.run_command(&command).await.unwrap(), 0);
    assert!(runtime.tables_status("sql-command").unwrap().database.ready);
    drop(command);
    assert!(runtime.tables_status("sql-command").is_none());
}

#[tokio::test]
async fn two_versions_with_different_tables_both_follow_writes() {
    let node = Node::new();
    let old = module("sql-versions", NOTES);
    let new = module("sql-versions", &NOTES.replace("notes", "memos"));
    let server = serve(&node, old.clone()).await;
    server.runtime.prepare_tables(&old).await.unwrap();
    let query_time = server.runtime.tables_status("sql-versions").unwrap().query_time;
    server.runtime.prepare_tables(&new).await.unwrap();
    write_notes(&node, ["a"], "x").await;
    assert_eq!(query(&server, "SELECT title FROM notes").await, json!([{ "title": "x" }]));

    server.replace(&new);
    assert_eq!(query(&server, "SELECT title FROM memos").await, json!([{ "title": "x" }]));
    assert_fails(&query(&server, "SELECT title FROM notes").await, "invalid", "notes");
    assert!(Arc::ptr_eq(&query_time, &server.runtime.tables_status("sql-versions").unwrap().query_time));
}

#[tokio::test]
async fn a_module_can_come_back_while_its_removed_version_is_still_referenced() {
    let node = Node::new();
    write_notes(&node, ["a"], "x").await;
    let runtime = Runtime::new(engine(), node.backend());
    let [removed, again] = [(); 2].map(|()| load(Guest::Families, "sql-again", &format!("{OPEN}{NOTES}")));
    runtime.prepare_tables(&removed).await.unwrap();
    runtime.remove_tables("sql-again").await;
    let titles = |module| runtime.query(module, "SELECT title FROM notes".to_owned(), Vec::new());
    assert!(matches!(titles(&removed).await, Err(QueryError::Unavailable(_))));
    assert_eq!(titles(&again).await.unwrap().rows, [[SqlValue::Text("x".to_owned())]]);
}

#[tokio::test]
async fn tables_count_towards_the_storage_quota() {
    let node = Node::new();
    write_notes(&node, 0..6, &"x".repeat(100_000)).await;
    let write = json!([["maps.set", "other", "f", "v"]]);
    let quota = "[quotas]\nstorage_max_mb = 1\n";
    let without = serve(&node, module("sql-storage-none", quota)).await;
    assert_eq!(tell(&without, write.clone()).await, json!([null]));

    let server = serve(&node, module("sql-storage", &format!("{quota}{NOTES}"))).await;
    assert_eq!(query(&server, "SELECT count(*) AS n FROM notes").await, json!([{ "n": 6 }]));
    assert_fails(&tell(&server, write.clone()).await[0], "quota", "storage_max_mb = 1");
    write_notes(&node, 0..4, "short").await;
    soon("room for a write", async {
        while tell(&server, write.clone()).await != json!([null]) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    })
    .await;
}
