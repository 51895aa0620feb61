//! A connection is checked again when something that its handler has read changes.

use super::client::{Connection, open, set};
use crate::node::{Elsewhere, Node, key};
use crate::server::{Server, serve};
use crate::sql::{NOTES, module, write_notes};
use numax_replica::Draft;
use std::time::Instant;

const NAME: &str = "live-reads";

async fn start(node: &Node) -> Server {
    node.write(|draft| draft.set_add(&key("members"), "ada".into()).unwrap()).await;
    serve(node, module(NAME, NOTES)).await
}

async fn follow_if(server: &Server, read: &str) -> Connection {
    open(server, &format!("if/{read}"), "").await.ready().await
}

/// The handler makes one query in each run.
fn queries(server: &Server) -> u64 {
    server.runtime.tables_status(NAME).unwrap().query_time.count()
}

/// A change arrives only after the checks that earlier writes have caused.
async fn assert_is_served(node: &Node, feed: &mut Connection, value: &str) {
    set(node, "a", value.to_owned()).await;
    assert_eq!(feed.event().await["rows"][0]["value"], value);
}

#[tokio::test]
async fn a_change_of_any_kind_of_read_ends_the_feed_before_later_data() {
    type Revoke = fn(&mut Draft);
    let revocations: [(&str, Revoke); 5] = [
        ("entry", |draft| draft.set_remove(&key("members"), b"ada").unwrap()),
        ("listing", |draft| draft.map_set(&key("ban:ada"), b"why", "spam".into()).unwrap()),
        ("many", |draft| draft.counter_increment(&key("ban:299"), 1).unwrap()),
        ("local", |draft| draft.kv_set(b"closed", "yes".into()).unwrap()),
        ("query", |draft| draft.map_set(&key("note:a"), b"title", "ban".into()).unwrap()),
    ];
    for (read, revoke) in revocations {
        let node = Node::new();
        let server = start(&node).await;
        let mut feed = follow_if(&server, read).await;
        assert_is_served(&node, &mut feed, "open").await;
        node.write(revoke).await;
        set(&node, "a", "secret").await;
        assert_eq!(feed.receive().await.map_err(|close| close.0), Err(4403), "{read}");
    }
}

#[tokio::test]
async fn a_revocation_from_another_node_hides_the_rest_of_its_batch() {
    let node = Node::new();
    let server = start(&node).await;
    let mut feed = follow_if(&server, "listing").await;
    let revoke = |draft: &mut Draft| {
        draft.map_set(&key("live:m"), b"a", "secret".into()).unwrap();
        draft.map_set(&key("ban:ada"), b"why", "spam".into()).unwrap();
    };
    Elsewhere::new().write(&node, revoke).await;
    assert_eq!(feed.receive().await.unwrap_err().0, 4403);
}

#[tokio::test]
async fn a_change_between_the_read_and_the_start_of_the_feed_counts() {
    let node = Node::new();
    let server = start(&node).await;
    // The handler itself removes the member that it has found.
    let mut feed = open(&server, "if/ticket", "").await;
    assert_eq!(feed.receive().await.unwrap_err().0, 4403);
}

#[tokio::test]
async fn other_entries_and_unchanged_results_do_not_run_the_handler() {
    for read in ["entry", "named"] {
        let node = Node::new();
        let server = start(&node).await;
        let mut feed = follow_if(&server, read).await;
        let before = queries(&server);
        node.write(|draft| draft.set_add(&key("members"), "bob".into()).unwrap()).await;
        assert_is_served(&node, &mut feed, "1").await;
        assert_eq!(queries(&server), before);

        write_notes(&node, ["a"], "harmless").await;
        assert_is_served(&node, &mut feed, "2").await;
        assert_eq!(queries(&server), before + 1, "only the node repeats the query");

        node.write(|draft| draft.set_add(&key("members"), "ada".into()).unwrap()).await;
        node.write(|draft| draft.set_remove(&key("members"), b"ada").unwrap()).await;
        set(&node, "a", "3").await;
        assert_eq!(feed.receive().await.is_ok(), read == "named");
        assert!(queries(&server) > before + 1);
    }
}

#[tokio::test]
async fn a_busy_value_neither_stops_a_feed_nor_runs_its_handler_for_each_change() {
    let node = Node::new();
    let server = start(&node).await;
    let began = Instant::now();
    let mut first = follow_if(&server, "visits").await;
    let mut second = follow_if(&server, "visits").await;
    let mut changes = 0;
    let busy = async {
        loop {
            changes += 1;
            node.write(|draft| draft.counter_increment(&key("visits"), 1).unwrap()).await;
            tokio::task::yield_now().await;
        }
    };
    let served = async {
        for value in ["1", "2", "3"] {
            assert_is_served(&node, &mut first, value).await;
            assert_eq!(second.event().await["rows"][0]["value"], value);
        }
    };
    tokio::select! {
        _ = busy => {}
        () = served => {}
    }

    // Each connection has its request, its first two checks, and then ten checks a second at most.
    let runs = queries(&server);
    assert!(u128::from(runs) <= 2 * (3 + began.elapsed().as_millis() / 100), "{runs} runs");
    assert!(node.counter("visits") <= changes + 2, "a check has kept its increment");
}
