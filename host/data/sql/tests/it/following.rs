//! How the tables follow the rows.

use std::{
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    thread,
};

use numax_replica::Durability;
use numax_sql::{Database, Query};

use crate::common::{
    Node, TABLES, bytes, database_files, key, query, select, send_batches, send_state, show, tables, wait,
};

#[test]
fn a_query_sees_whole_batches_beside_busy_writers() {
    for (durability, notice_capacity) in
        [(Durability::default(), 16_384), (Durability::Fsync, 16_384), (Durability::None, 2)]
    {
        let node = Node::with(1, |config| {
            (config.core.durability, config.notice_capacity) = (durability, notice_capacity)
        });
        let is_done = AtomicBool::new(false);
        // Each batch moves one vote between two counters, so the sum is always 0.
        let write = |step: usize| {
            for number in (0..).step_by(step).take_while(|_| !is_done.load(Relaxed)) {
                node.commit(|draft| {
                    draft.pn_counter_increment(&key(&format!("votes:up{}", number % 50)), 1)?;
                    draft.pn_counter_decrement(&key(&format!("votes:down{}", number % 47)), 1)
                });
            }
        };
        let sums = thread::scope(|scope| {
            scope.spawn(|| write(1));
            scope.spawn(|| write(3));
            let sum = |_| {
                node.set("article:a", "title", "x");
                query(&node.database, "SELECT total(value) FROM votes", &[]).map(|answer| show(&answer))
            };
            let sums = Vec::from_iter((0..100).map(sum));
            is_done.store(true, Relaxed);
            sums
        });
        assert!(sums.iter().all(|sum| sum.as_deref() == Ok("0.0")), "{sums:?}");
        assert_ne!(node.select("SELECT count(*) FROM votes"), "0");
        assert_eq!(node.database.status().rebuilds, 1, "lost notices come from the log");
    }
}

#[test]
fn a_query_does_not_wait_for_a_notice_that_never_comes() {
    let node = Node::new();
    node.set("article:a", "title", "x");
    node.commit(|draft| draft.kv_set(b"node-local", bytes("1")));
    assert_eq!(node.select("SELECT id FROM articles"), "'a'");
}

#[test]
fn batches_with_more_entries_than_a_notice_lists_are_applied() {
    let node = Node::new();
    let fields = || (0..1500).map(|number| number.to_string());
    node.commit(|draft| {
        fields().try_for_each(|field| draft.map_set(&key("comments:a"), field.as_bytes(), bytes("{}")))
    });
    assert_eq!(node.select("SELECT count(*) FROM comments"), "1500");
    node.commit(|draft| {
        fields().skip(1).try_for_each(|field| draft.map_remove(&key("comments:a"), field.as_bytes()))
    });
    assert_eq!(node.select("SELECT field FROM comments"), "'0'");
}

#[test]
fn batches_and_state_of_peers_reach_the_tables() {
    let one = Node::new();
    let two = Node::with(2, |_| ());
    one.set("article:a", "title", "first");
    assert!(send_batches(&one.replica, &two.replica));
    assert_eq!(two.select("SELECT title FROM articles"), "'first'");
    one.commit(|draft| draft.map_remove(&key("article:a"), b"title"));
    one.set("article:b", "title", "second");
    two.set("article:c", "title", "third");
    send_state(&one.replica, &two.replica);
    assert_eq!(two.select("SELECT title FROM articles ORDER BY id"), "'second' 'third'");
}

#[test]
fn a_tables_version_grows_only_when_its_rows_change() {
    let node = Node::new();
    node.set("article:a", "title", "x");
    let answer = query(&node.database, "SELECT title FROM articles", &[]).unwrap();
    node.set("article:a", "title", "x");
    node.set("article:a", "undeclared", "y");
    node.set("comments:a", "one", "{}");
    wait(node.database.caught_up()).unwrap();
    assert_eq!(node.database.version(&answer.tables), answer.version);

    // No query hurries the follower here.
    node.set("article:a", "title", "z");
    wait(node.database.changed(&answer.tables, answer.version)).unwrap();
    let next = node.database.query(&Query::new("SELECT title FROM articles", &[]), || true).unwrap();
    assert_eq!(show(&next), "'z'");
    wait(node.replica.shutdown()).unwrap();
    assert!(wait(node.database.changed(&next.tables, next.version)).is_err());
}

#[test]
fn two_declarations_run_at_once_and_the_unused_file_is_removed() {
    let node = Node::new();
    node.set("article:a", "summary", "old");
    let foreign = node.folder.path().join("notes.sqlite3");
    std::fs::write(&foreign, "not ours").unwrap();
    let changed = tables(&TABLES.replace("cover = 'blob'", "summary = 'text'"));
    let new = Database::open(&node.replica, node.folder.path(), changed).unwrap();
    assert_eq!(select(&new, "SELECT summary FROM articles"), "'old'");
    node.set("article:b", "title", "x");
    for database in [&node.database, &new] {
        assert_eq!(select(database, "SELECT count(*) FROM articles"), "2");
    }
    assert_eq!(database_files(node.folder.path()).len(), 2);

    wait(node.database.close());
    numax_sql::remove(node.folder.path()).unwrap();
    assert_eq!(database_files(node.folder.path()).len(), 1);
    wait(new.close());
    assert_eq!(database_files(node.folder.path()).len(), 1);
    numax_sql::remove(node.folder.path()).unwrap();
    assert!(database_files(node.folder.path()).is_empty() && foreign.exists());
}

#[test]
fn the_file_shrinks_when_rows_are_removed() {
    let node = Node::new();
    let size = || wait(node.database.caught_up()).map(|()| node.database.status().quota_bytes()).unwrap();
    let empty = size();
    node.set("article:a", "cover", &"x".repeat(1 << 20));
    assert!(size() > empty + 1_000_000);
    node.commit(|draft| draft.map_remove(&key("article:a"), b"cover"));
    assert_eq!(size(), empty);
}
