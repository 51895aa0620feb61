//! The size of SQLite's write-ahead log.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::SeqCst},
        mpsc,
    },
    thread,
    time::{Duration, Instant},
};

use numax_harness::until;
use numax_sql::{Error, Query};

use crate::common::{Node, database_files, wait};

const ENDLESS: &str = "WITH RECURSIVE n(i) AS (SELECT count(*) FROM articles UNION ALL SELECT i + 1 FROM n) SELECT max(i) FROM n";

/// Holds a read transaction while `keep_going` returns true.
fn read_while(node: &Node, mut keep_going: impl FnMut() -> bool + Send + 'static) {
    let idle = move || {
        thread::sleep(Duration::from_millis(5));
        keep_going()
    };
    assert_eq!(node.database.query(&Query::new(ENDLESS, &[]), idle), Err(Error::Interrupted));
}

/// Adds about 1 MiB to the log.
fn write(node: &Node, round: u8) {
    node.set("article:a", "cover", &char::from(b'0' + round).to_string().repeat(1 << 20));
    wait(node.database.caught_up()).unwrap();
}

fn wal_bytes(node: &Node) -> u64 {
    database_files(node.folder.path())[0].with_extension("sqlite-wal").metadata().unwrap().len()
}

#[test]
fn the_log_stays_bounded_while_queries_overlap() {
    let node = Node::new();
    let done = AtomicBool::new(false);
    let largest = thread::scope(|scope| {
        for milliseconds in [70, 110, 130] {
            let node = &node;
            let done = &done;
            scope.spawn(move || {
                while !done.load(SeqCst) {
                    let end = Instant::now() + Duration::from_millis(milliseconds);
                    read_while(node, move || Instant::now() < end);
                }
            });
        }
        let sizes = (0..60).map(|round| {
            write(&node, round);
            wal_bytes(&node)
        });
        let largest = sizes.max();
        done.store(true, SeqCst);
        largest
    });
    assert!(largest < Some(30 << 20), "{largest:?}");
}

#[test]
fn a_slow_query_does_not_stop_updates_and_the_log_counts_as_disk_use() {
    let node = Node::new();
    let done = Arc::new(AtomicBool::new(false));
    let (started, has_started) = mpsc::channel();
    let (status, on_disk) = thread::scope(|scope| {
        let is_done = done.clone();
        let mut calls = 0;
        let keep_going = move || {
            // The first calls can come while the statement is compiled.
            calls += 1;
            if calls == 50 {
                started.send(()).unwrap();
            }
            !is_done.load(SeqCst)
        };
        scope.spawn(|| read_while(&node, keep_going));
        has_started.recv().unwrap();
        (0..20).for_each(|round| write(&node, round));
        let sizes = (node.database.status(), wal_bytes(&node));
        done.store(true, SeqCst);
        sizes
    });
    assert!(on_disk > 20 << 20 && status.file_bytes > on_disk, "{on_disk} {status:?}");
    assert_eq!(status.quota_bytes(), status.file_bytes - (16 << 20));
    until("the log is emptied without a further write", || node.database.status().file_bytes < 2 << 20);
}
