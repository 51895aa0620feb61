//! Statements on a `[database]`: its lock, the check of earlier queries, restarts and transactions. The lock's name is `writes`.

use super::{finish, increment, logged, policy, start};
use crate::client::{Client, get};
use crate::cluster::Cluster;
use crate::guests::Guest;
use crate::node::{Node, load, soon};
use crate::server::{Server, serve};

const DATABASE: &str = r#"
[database]
name = "shop"
schema = "schema.sql"
merge = ["visits"]
[inlined]
schema = """
CREATE TABLE stock (id INTEGER PRIMARY KEY, name TEXT UNIQUE, n INTEGER CHECK (n >= 0));
CREATE TABLE visits (id INTEGER PRIMARY KEY, n INTEGER);"""
"#;

const READ: &str = "db=SELECT n FROM stock WHERE id = 1";
/// It stores what the guest has read, plus 1.
const WRITE: &str = "db=UPDATE stock SET n = ? + 1 WHERE id = 1";

async fn shop(name: &str) -> (Server, Cluster, Node) {
    let (node, cluster) = Node::clustered();
    let server = serve(&node, load(Guest::Locks, name, &(policy() + DATABASE))).await;
    assert_eq!(
        run(
            &server,
            "db=INSERT INTO stock (name, n) VALUES ('nut', 10);db=INSERT INTO visits (n) VALUES (0)"
        )
        .await,
        ""
    );
    cluster.take();
    (server, cluster, node)
}

fn target(steps: &str) -> String {
    format!("/200?{}", steps.replace(' ', "~"))
}

async fn run(server: &Server, steps: &str) -> String {
    super::run(server, &steps.replace(' ', "~")).await
}

/// Runs `before`, lets another request add 1 to the stock, and runs `after`. Returns the status and the body.
async fn around_a_write(name: &str, before: &str, after: &str) -> (u16, String, Server, Cluster, Node) {
    let (server, cluster, node) = shop(name).await;
    let request = start(&server, &target(&format!("{before};print=waiting;until=go;{after}")));
    logged(name, "waiting").await;
    run(&server, "db=UPDATE stock SET n = n + 1").await;
    increment(&node, "go").await;
    let answer = finish(request).await;
    (answer.status(), answer.text(), server, cluster, node)
}

#[tokio::test]
async fn only_a_write_that_does_not_merge_takes_the_lock() {
    let (server, cluster, _node) = shop("database-lock").await;
    assert_eq!(
        run(&server, &format!("{READ};db=INSERT INTO visits (n) VALUES (?);db=SELECT sum(n) FROM visits"))
            .await,
        "10|10"
    );
    assert!(cluster.take().is_empty());
    assert_eq!(run(&server, &format!("{READ};{WRITE};{READ}")).await, "10|11");
    assert_eq!(cluster.take(), ["share writes", "finish+batch writes"]);

    cluster.set(|state| state.refused = Some("writes"));
    let said =
        run(&server, &format!("db=INSERT INTO visits (n) VALUES (1);{WRITE};db=BEGIN IMMEDIATE;{READ}"))
            .await;
    assert_eq!(said.matches("unavailable: there is no majority").count(), 2, "{said}");
    assert_eq!(get(server.addr(), &target(WRITE).replace("200", "500")).await.status(), 503);
    assert_eq!(run(&server, &format!("{READ};db=SELECT count(*) FROM visits")).await, "11|3");
}

#[tokio::test]
async fn a_request_whose_query_is_out_of_date_starts_again() {
    let (status, said, server, ..) =
        around_a_write("database-restart", &format!("incr=runs;{READ}"), WRITE).await;
    assert_eq!((status, &*said), (200, "11"));
    assert_eq!(run(&server, &format!("{READ};count=runs")).await, "12|1");
}

#[tokio::test]
async fn a_restart_takes_the_named_locks_before_the_databases() {
    let (status, said, _server, cluster, _node) =
        around_a_write("database-order", &format!("{READ};lock=a"), WRITE).await;
    assert_eq!((status, &*said), (200, "11"));
    let shares = Vec::from_iter(cluster.take().into_iter().filter(|event| event.starts_with("share")));
    assert_eq!(shares[shares.len() - 2..], ["share a", "share writes"]);
}

#[tokio::test]
async fn a_request_with_a_streamed_body_starts_again() {
    let (server, _cluster, node) = shop("database-body").await;
    let mut client = Client::connect(server.addr()).await;
    client.begin("POST", &target(&format!("{READ};read;{READ};print=waiting;until=go;once=k;{WRITE}"))).await;
    client.chunk(vec![b'x'; 200_000]).await;
    client.chunk("").await;
    logged("database-body", "waiting").await;
    run(&server, "db=UPDATE stock SET n = n + 1").await;
    increment(&node, "go").await;
    assert_eq!(soon("the response", client.answer()).await.unwrap().text(), "11|11|true");
    assert_eq!(run(&server, READ).await, "12");
}

#[tokio::test]
async fn a_request_that_has_had_an_effect_fails_instead() {
    for (name, effect) in [("database-committed", "incr=n;commit"), ("database-sent", "fetch")] {
        let (status, _, server, ..) =
            around_a_write(name, &format!("{effect};{READ};incr=lost"), WRITE).await;
        assert_eq!(status, 503);
        assert_eq!(run(&server, &format!("{READ};count=lost")).await, "11|0");
    }
}

#[tokio::test]
async fn a_post_that_cannot_start_again_queries_under_the_lock() {
    let (server, cluster, _node) = shop("database-post").await;
    let late_query = format!("fetch;{READ}");
    for (method, steps, locks) in
        [("GET", &*late_query, false), ("POST", READ, false), ("POST", &late_query, true)]
    {
        let mut client = Client::connect(server.addr()).await;
        client.begin(method, &target(steps)).await;
        client.chunk("").await;
        assert_eq!(soon("the response", client.answer()).await.unwrap().status(), 200);
        assert_eq!(cluster.take().iter().any(|event| event == "share writes"), locks, "{method} {steps}");
    }
}

#[tokio::test]
async fn the_turns_own_merging_writes_are_no_conflict() {
    let before = "fetch;db=SELECT count(*) FROM visits, stock;db=INSERT INTO visits (n) VALUES (5)";
    let (status, said, server, ..) = around_a_write("database-own", before, "db=DELETE FROM stock").await;
    assert_eq!((status, &*said), (200, "1"));
    assert_eq!(run(&server, "db=SELECT count(*), sum(n) FROM visits").await, "2,5");
}

#[tokio::test]
async fn the_queries_of_a_transaction_see_one_state() {
    let (_, said, ..) =
        around_a_write("database-snapshot", &format!("db=BEGIN;{READ}"), &format!("{READ};db=COMMIT")).await;
    assert_eq!(said, "11|11");
}

#[tokio::test]
async fn only_a_turn_with_the_lock_sees_an_undecided_write() {
    let (server, cluster, _node) = shop("database-undecided").await;
    cluster.set(|state| state.delays_confirmations = true);
    let first = start(&server, &target(&format!("{READ};{WRITE}")));
    cluster.seen("finish+batch writes", 1).await;
    let second = start(&server, &target(&format!("{READ};{WRITE}")));
    cluster.seen("finish+batch writes", 2).await;
    assert_eq!(run(&server, &format!("db=INSERT INTO visits (n) VALUES (1);{READ}")).await, "10");
    cluster.set(|state| state.delays_confirmations = false);
    assert_eq!([finish(first).await.text(), finish(second).await.text()], ["10", "11"]);
    assert_eq!(run(&server, READ).await, "12");
}

#[tokio::test]
async fn a_turn_that_waits_for_an_undecided_document_blocks_no_statement() {
    let (server, cluster, _node) = shop("database-document").await;
    cluster.set(|state| state.delays_confirmations = true);
    let first = start(&server, &target(&format!("{READ};{WRITE};edit=page")));
    cluster.seen("finish+batch writes", 1).await;
    let second = start(&server, &target("db=INSERT INTO visits (n) VALUES (1);print=editing;edit=page"));
    logged("database-document", "editing").await;
    assert_eq!(run(&server, "db=INSERT INTO visits (n) VALUES (2);db=SELECT sum(n) FROM visits").await, "2");
    cluster.set(|state| state.delays_confirmations = false);
    assert_eq!([finish(first).await.status(), finish(second).await.status()], [200, 200]);
    assert_eq!(run(&server, "db=SELECT sum(n) FROM visits;text=page").await, "3|xx");
}

#[tokio::test]
async fn a_turn_stores_what_it_saw_before_it_took_another_lock() {
    let (server, _cluster, node) = shop("database-copy").await;
    let total = "db=SELECT sum(n) FROM stock WHERE name = 'copy'";
    let copy = "db=INSERT INTO stock (name, n) SELECT 'copy', n FROM stock";
    let first = start(&server, &target(&format!("{copy};{total};print=waiting;until=go;once=k")));
    logged("database-copy", "waiting").await;
    let second = start(&server, &target("print=changing;db=UPDATE stock SET n = 99 WHERE id = 1"));
    logged("database-copy", "changing").await;
    increment(&node, "go").await;
    assert_eq!([finish(first).await.text(), finish(second).await.text()], ["10|true", ""]);
    assert_eq!(run(&server, &format!("{total};{READ}")).await, "10|99");
}

#[tokio::test]
async fn rows_commit_under_the_databases_lock_after_another_lock_has_failed() {
    let (server, cluster, _node) = shop("database-refused").await;
    cluster.set(|state| state.refused = Some("a"));
    let said = run(&server, &format!("{READ};{WRITE};lock=a")).await;
    assert!(said.starts_with("10|unavailable"), "{said}");
    let events = cluster.take();
    assert_eq!(events.iter().filter(|event| *event == "share writes").count(), 1, "{events:?}");
    assert!(events.iter().any(|event| event == "finish+batch writes"), "{events:?}");
}

#[tokio::test]
async fn transactions_and_savepoints_are_parts_of_the_turn() {
    let (server, _cluster, _node) = shop("database-savepoints").await;
    let add = "db=UPDATE stock SET n = n + 1";
    let steps = format!(
        "{add};db=BEGIN;{add};db=SAVEPOINT s;{add};db=ROLLBACK TO s;db=DELETE FROM stock;db=ROLLBACK TO s;{READ};db=COMMIT;\
         db=BEGIN;{add};db=ROLLBACK;db=BEGIN;{add};db=UPDATE OR ROLLBACK stock SET n = -1;db=COMMIT;{READ}"
    );
    let expected = "12|275: CHECK constraint failed: n >= 0|1: cannot commit - no transaction is active|12";
    assert_eq!(run(&server, &steps).await, expected);
    let committed = target(&format!("db=BEGIN;{add};db=COMMIT")).replace("200", "500");
    assert_eq!(get(server.addr(), &committed).await.status(), 500);

    for end in ["count=n", "sleep;db=COMMIT", "fetch;db=COMMIT", "commit;db=COMMIT"] {
        assert_eq!(
            get(server.addr(), &target(&format!("incr=n;db=BEGIN;{add};{end}"))).await.status(),
            500,
            "{end}"
        );
    }
    logged("database-savepoints", "inside a database transaction").await;
    // Outside a transaction, a commit point only releases the lock.
    assert_eq!(run(&server, &format!("count=n;{add};sleep;{READ}")).await, "0|13");
}

#[tokio::test]
async fn the_last_id_belongs_to_the_call() {
    let (server, _cluster, node) = shop("database-ids").await;
    let steps = "db=INSERT INTO stock (name) VALUES ('bolt');commit;print=waiting;until=go;db=SELECT last_insert_rowid(), changes()";
    let request = start(&server, &target(steps));
    logged("database-ids", "waiting").await;
    assert_eq!(
        run(&server, "db=SELECT last_insert_rowid();db=INSERT INTO stock (name) VALUES ('a'), ('b')").await,
        "0"
    );
    increment(&node, "go").await;
    assert_eq!(finish(request).await.text(), "2,1");
}
