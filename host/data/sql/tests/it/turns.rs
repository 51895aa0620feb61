//! What a query sees of its own turn, and of no other.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
};

use bytes::Bytes;
use numax_crdt::Kind;
use numax_fixture::draft;
use numax_replica::Draft;
use numax_sql::{Error, Query, View};

use crate::common::{Node, bytes, key, show, wait};

const TITLES: &str = "SELECT id, title FROM articles ORDER BY id";

fn try_select(node: &Node, draft: &mut Draft, sql: &str) -> Result<String, Error> {
    let answer = node.database.query_in(&mut View { draft, undecided: &[] }, &Query::new(sql, &[]), || true);
    answer.map(|answer| show(&answer))
}

fn select(node: &Node, draft: &mut Draft, sql: &str) -> String {
    try_select(node, draft, sql).unwrap()
}

#[test]
fn a_query_sees_its_turn_in_every_kind_of_table() {
    let node = Node::new();
    node.set("article:a", "title", "red owls");
    node.set("article:gone", "title", "red foxes");
    node.set("comments:a", "old", "{}");
    let mut turn = draft(&node.replica, 7);
    turn.map_set(&key("article:a"), b"tags", bytes(r#"["birds"]"#)).unwrap();
    turn.map_set(&key("article:b"), b"title", bytes("red hens")).unwrap();
    turn.map_remove(&key("article:gone"), b"title").unwrap();
    turn.map_set(&key("comments:a"), b"new", bytes(r#"{"body": "fine"}"#)).unwrap();
    turn.set_add(&key("follows:ada"), bytes("bob")).unwrap();
    turn.register_set(&key("user:ada"), bytes(r#"{"name": "Ada"}"#)).unwrap();
    turn.counter_increment(&key("views:a"), 2).unwrap();
    turn.pn_counter_decrement(&key("votes:a"), 3).unwrap();
    let cases = [
        (TITLES, "'a'|'red owls' 'b'|'red hens'"),
        ("SELECT id FROM articles_search('red') ORDER BY id", "'a' 'b'"),
        ("SELECT * FROM articles_tags", "'a'|'birds'"),
        ("SELECT field FROM comments ORDER BY field", "'new' 'old'"),
        ("SELECT name, element FROM users JOIN follows USING (id)", "'Ada'|'bob'"),
        ("SELECT views.value, votes.value FROM views JOIN votes USING (id)", "2|-3"),
    ];
    let published = cases.map(|(sql, _)| node.select(sql));
    let version = node.database.version(&[0, 1, 2, 3, 4, 5]);
    for ((sql, expected), published) in cases.into_iter().zip(&published) {
        assert_eq!(select(&node, &mut turn, sql), expected);
        assert_eq!(node.select(sql), *published);
    }

    // Another turn gets the same connection. It sees no trace of the first, not even a counter of 0.
    let mut other = draft(&node.replica, 8);
    other.map_set(&key("article:a"), b"score", bytes("1")).unwrap();
    let all = "SELECT count(*), (SELECT count(*) FROM views), (SELECT count(*) FROM votes) FROM articles_search('red') WHERE id != 'b'";
    assert_eq!(select(&node, &mut other, all), "2|0|0");
    assert_eq!(node.database.version(&[0, 1, 2, 3, 4, 5]), version);

    wait(node.replica.commit(turn.take())).unwrap();
    for (sql, expected) in cases {
        assert_eq!(node.select(sql), expected);
    }
}

#[test]
fn a_query_follows_further_writes_a_rollback_and_other_commits() {
    let node = Node::new();
    let mut turn = draft(&node.replica, 7);
    let sql = "SELECT id, title, created FROM articles ORDER BY id";
    for title in ["one", "two"] {
        turn.map_set(&key("article:a"), b"title", bytes(title)).unwrap();
        assert_eq!(select(&node, &mut turn, sql), format!("'a'|'{title}'|null"));
    }
    node.set("article:a", "created", "5");
    node.set("article:b", "title", "theirs");
    assert_eq!(select(&node, &mut turn, sql), "'a'|'two'|5 'b'|'theirs'|null");

    // More rows than a turn loads for the follower.
    node.add_articles(0..2000);
    assert_eq!(select(&node, &mut turn, "SELECT count(*), min(title) FROM articles"), "2002|'theirs'");

    turn.rollback();
    turn.map_set(&key("article:b"), b"title", bytes("mine")).unwrap();
    assert_eq!(
        select(&node, &mut turn, "SELECT id, title FROM articles WHERE id >= 'a'"),
        "'a'|null 'b'|'mine'"
    );
    assert_eq!(node.select("SELECT id, title FROM articles WHERE id >= 'a'"), "'a'|null 'b'|'theirs'");
}

#[test]
fn listed_rows_are_read_even_if_the_draft_has_not_written_them() {
    let node = Node::new();
    node.set("article:a", "title", "published");
    let undecided =
        [(Kind::Map, key("article:a"), bytes("title")), (Kind::Counter, key("views:none"), Bytes::new())];
    let mut turn = draft(&node.replica, 7);
    let mut view = View { draft: &mut turn, undecided: &undecided };
    assert!(node.database.differs_in(&view));
    let query = Query::new("SELECT title, (SELECT count(*) FROM views) FROM articles", &[]);
    assert_eq!(show(&node.database.query_in(&mut view, &query, || true).unwrap()), "'published'|0");

    turn.map_set(&key("elsewhere"), b"title", bytes("x")).unwrap();
    assert!(!node.database.differs_in(&View { draft: &mut turn, undecided: &[] }));
}

#[test]
fn the_guards_hold_and_a_failed_query_loses_nothing() {
    let node = Node::new();
    let mut turn = draft(&node.replica, 7);
    // With this many rows the turn has a lease, and all its queries use the connection that can write.
    for number in 0..50 {
        turn.map_set(&key(&format!("article:{number}")), b"title", bytes("x")).unwrap();
    }
    let count = "SELECT count(*) FROM articles";
    let endless = "WITH RECURSIVE n(i) AS (SELECT count(*) FROM articles UNION ALL SELECT i + 1 FROM n)";
    let too_large = format!("{endless} SELECT zeroblob(1000000) FROM n ORDER BY i DESC");
    for sql in ["DELETE FROM articles RETURNING id", "COMMIT", "SELECT * FROM _state", &too_large] {
        assert_eq!(select(&node, &mut turn, count), "50");
        assert!(matches!(try_select(&node, &mut turn, sql), Err(Error::Invalid(_))), "{sql}");
    }
    let sql = format!("{endless} SELECT max(i) FROM n");
    let mut view = View { draft: &mut turn, undecided: &[] };
    assert_eq!(node.database.query_in(&mut view, &Query::new(&sql, &[]), || false), Err(Error::Interrupted));
    assert_eq!(select(&node, &mut turn, count), "50");
    assert_eq!(node.select(count), "0");
}

#[test]
fn a_row_can_be_larger_than_a_result() {
    let node = Node::new();
    let large = "x".repeat(1 << 20);
    for field in ["title", "created", "score", "cover"] {
        node.set("article:a", field, &large);
    }
    let mut turn = draft(&node.replica, 7);
    turn.map_set(&key("article:a"), b"tags", bytes("[1]")).unwrap();
    assert_eq!(select(&node, &mut turn, "SELECT tags FROM articles"), "'[1]'");
}

#[test]
fn turns_that_alternate_writes_and_queries_see_only_their_own_rows_and_whole_batches() {
    let node = Node::new();
    let is_done = AtomicBool::new(false);
    let alternate = |writer: u64| {
        let mut turn = draft(&node.replica, writer);
        // The other batches keep the sum of the votes at 0. This turn adds one to a counter that they change too.
        turn.pn_counter_increment(&key("votes:up"), 1).unwrap();
        let sql = "SELECT count(*), (SELECT sum(value) FROM votes) FROM comments";
        (1..=300).all(|number| {
            turn.map_set(&key(&format!("comments:{writer}")), number.to_string().as_bytes(), bytes("{}"))
                .unwrap();
            try_select(&node, &mut turn, sql) == Ok(format!("{number}|1"))
        })
    };
    let results = thread::scope(|scope| {
        scope.spawn(|| {
            while !is_done.load(Relaxed) {
                node.commit(|draft| {
                    draft.pn_counter_increment(&key("votes:up"), 1)?;
                    draft.pn_counter_decrement(&key("votes:down"), 1)
                });
                assert_eq!(
                    node.select("SELECT count(*), (SELECT sum(value) FROM votes) FROM comments"),
                    "0|0"
                );
            }
        });
        let turns = [7, 8].map(|writer| scope.spawn(move || alternate(writer)));
        let results = turns.map(|turn| turn.join().ok());
        is_done.store(true, Relaxed);
        results
    });
    assert_eq!(results, [Some(true); 2]);
}
