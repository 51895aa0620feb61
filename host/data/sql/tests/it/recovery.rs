//! Restarts, damage and a full disk.

use std::{
    fs::{self, File},
    io::{Seek, SeekFrom, Write},
    path::Path,
};

use numax_crdt::NodeId;
use numax_harness::until;
use numax_replica::{Ask, Replica, ReplicaConfig};
use numax_sql::{Database, Error};
use numax_store::Survives;
use tempfile::TempDir;

use crate::common::{
    Node, TABLES, bytes, commit, database_files, key, query, select, send_batches, send_state, tables, wait,
};

const COUNT: &str = "SELECT count(*) FROM articles";

#[test]
fn an_intact_file_catches_up_from_the_log() {
    let mut node = Node::new();
    node.add_articles(0..10);
    node.set("article:0", "score", "high");
    assert_eq!(node.select(COUNT), "10");
    node.reopen(|node| node.add_articles(10..30));
    assert_eq!(node.select(COUNT), "30");
    let after_kill = node.after_crash(Survives::Everything);
    assert_eq!(after_kill.select(COUNT), "30");
    for status in [node.database.status(), after_kill.database.status()] {
        assert_eq!((status.rebuilds, status.misfits), (0, 1));
    }
}

#[test]
fn a_file_that_is_ahead_of_the_log_is_rebuilt() {
    let node = Node::new();
    let before = node.copy();
    node.add_articles(0..10);
    assert_eq!(node.select(COUNT), "10");
    wait(node.database.close());
    let database = Database::open(&before.replica, node.folder.path(), tables(TABLES)).unwrap();
    assert_eq!((select(&database, COUNT), database.status().rebuilds), ("0".into(), 1));
    wait(database.close());
}

#[test]
fn a_file_of_another_generation_is_rebuilt_although_its_vector_is_current() {
    let home = TempDir::new().unwrap();
    let folder = TempDir::new().unwrap();
    let peer = Node::with(2, |_| ());
    let open_replica = || Replica::open(ReplicaConfig::new(home.path(), NodeId([1; 32]))).unwrap();
    let rebuilds = |replica: &Replica| {
        let database = Database::open(replica, folder.path(), tables(TABLES)).unwrap();
        assert_eq!(select(&database, COUNT), "1");
        wait(database.close());
        database.status().rebuilds
    };
    let replica = open_replica();
    commit(&replica, |draft| draft.map_set(&key("article:a"), b"title", bytes("x")));
    assert_eq!(rebuilds(&replica), 1);
    wait(replica.shutdown()).unwrap();
    let replica = open_replica();
    assert_eq!(rebuilds(&replica), 0);

    // Healing replaces all rows, and adds no batch.
    assert!(send_batches(&replica, &peer.replica));
    wait(replica.ask(Ask::Unite)).unwrap();
    send_state(&peer.replica, &replica);
    assert_eq!(rebuilds(&replica), 1);
    wait(replica.shutdown()).unwrap();
}

fn overwrite(file: &Path, from: u64) {
    let mut file = File::options().write(true).open(file).unwrap();
    let length = file.metadata().unwrap().len() - from;
    file.seek(SeekFrom::Start(from)).unwrap();
    file.write_all(&vec![0xaa; length as usize]).unwrap();
}

#[test]
fn a_file_that_is_missing_or_damaged_at_the_start_is_rebuilt() {
    let mut node = Node::new();
    node.add_articles(0..300);
    let damages: [fn(&Path); 5] = [
        |file| fs::remove_file(file).unwrap(),
        |file| fs::write(file, "").unwrap(),
        |file| overwrite(file, 0),
        |file| overwrite(file, 4096),
        |file| File::options().write(true).open(file).unwrap().set_len(10_000).unwrap(),
    ];
    for damage in damages {
        wait(node.database.caught_up()).unwrap();
        node.reopen(|node| {
            let file = &database_files(node.folder.path())[0];
            // SQLite would take intact pages from its log.
            let _ = fs::remove_file(file.with_extension("sqlite-wal"));
            damage(file);
        });
        assert_eq!((node.select(COUNT), node.database.status().rebuilds), ("300".into(), 1));
        until("the damaged file is removed", || database_files(node.folder.path()).len() == 1);
    }
}

/// A node whose article is in the database file, and in no cache of SQLite.
fn node_with_large_article() -> (Node, std::path::PathBuf) {
    let mut node = Node::new();
    node.reopen(|node| {
        node.set("article:a", "cover", &"x".repeat(500_000));
        numax_sql::remove(node.folder.path()).unwrap();
    });
    wait(node.database.ready()).unwrap();
    let file = database_files(node.folder.path()).remove(0);
    (node, file)
}

#[test]
fn damage_that_a_query_finds_starts_a_rebuild() {
    let damages: [fn(&Path); 2] = [|file| overwrite(file, 300_000), |file| fs::remove_file(file).unwrap()];
    for damage in damages {
        let (node, file) = node_with_large_article();
        damage(&file);
        let sql = "SELECT length(hex(cover)) FROM articles";
        let found = query(&node.database, sql, &[]);
        assert!(
            matches!(&found, Err(Error::Unavailable(message)) if message.contains("being rebuilt")),
            "{found:?}"
        );
        assert_eq!((node.select(sql), node.database.status().rebuilds), ("1000000".into(), 2));
    }
}

#[test]
fn damage_that_the_follower_finds_starts_a_rebuild() {
    let (node, file) = node_with_large_article();
    overwrite(&file, 300_000);
    node.set("article:a", "cover", "small");
    assert_eq!(
        (node.select("SELECT length(cover) FROM articles"), node.database.status().rebuilds),
        ("5".into(), 2)
    );
}

#[test]
fn a_kill_during_a_rebuild_leaves_nothing_that_is_used() {
    let mut node = Node::new();
    node.reopen(|node| {
        node.add_articles(0..2500);
        numax_sql::remove(node.folder.path()).unwrap();
    });
    let mut survivors = Vec::new();
    until("the rebuild ends", || {
        let status = node.database.status();
        let stage = status.rebuild.map_or(0, |progress| 1 + progress.rows / 1024) as usize;
        if survivors.len() < stage || status.ready {
            survivors.push(node.copy());
        }
        status.ready
    });
    for survivor in &survivors {
        assert_eq!(survivor.select(COUNT), "2500");
    }

    // This image does not depend on timing: all rows are in the file, but the state row never reached its log.
    let folder = TempDir::new().unwrap();
    let file = &database_files(node.folder.path())[0];
    fs::copy(file, folder.path().join(file.file_name().unwrap())).unwrap();
    let database = Database::open(&node.replica, folder.path(), tables(TABLES)).unwrap();
    assert_eq!((select(&database, COUNT), database.status().rebuilds), ("2500".into(), 1));
    wait(database.close());
}

#[test]
fn a_full_disk_fails_queries_until_there_is_space_again() {
    let node = Node::new();
    let fails_until_there_is_space = |expected: &str| {
        let failed = query(&node.database, COUNT, &[]);
        assert!(
            matches!(&failed, Err(Error::Unavailable(message)) if message.contains("disk is full")),
            "{failed:?}"
        );
        assert!(node.database.status().failure.is_some());
        node.set(&format!("article:during{expected}"), "title", "x");
        node.database.limit_file_size(u64::MAX);
        until("the follower recovers", || wait(node.database.caught_up()).is_ok());
        assert_eq!((&*node.select(COUNT), node.database.status().failure), (expected, None));
    };
    node.database.limit_file_size(300_000);
    node.set("article:a", "cover", &"x".repeat(500_000));
    fails_until_there_is_space("2");
    assert_eq!(node.database.status().rebuilds, 1);

    // A state transfer starts a rebuild, which does not fit either.
    let peer = Node::with(2, |_| ());
    peer.set("article:b", "title", "x");
    node.database.limit_file_size(300_000);
    send_state(&peer.replica, &node.replica);
    fails_until_there_is_space("4");
}
