//! Damaged datastores are made whole, or it is said what would be lost.

use std::fs;

use numax_replica::{Engine, OpenError, Replica};
use numax_store_tools::{DatastoreError, put::put, repair::repair};

use crate::node::{Node, files, run, send};

fn would_lose(node: &Node) {
    let refused = repair(node.path(), node.id, false, |_| ());
    assert!(matches!(refused, Err(DatastoreError::Datastore(OpenError::WouldLose { .. }))), "{refused:?}");
}

#[test]
fn what_is_whole_stays_as_it_is() {
    for engine in Engine::ALL {
        let node = Node::new(1, engine);
        let hash = node.write(0..60);
        let report = repair(node.path(), node.id, false, |_| ()).unwrap();
        assert!(report.done.is_empty(), "{engine}: {report:?}");
        assert_eq!(node.write(0..0), hash);
    }
}

#[test]
fn damaged_rows_are_made_anew_of_the_log_node_local_ones_too() {
    for engine in Engine::ALL {
        let node = Node::new(1, engine);
        let hash = node.write(0..60);
        let rows = files(&node.path().join("rows")).into_iter().find(|path| path.is_dir()).unwrap();
        for file in files(&rows).into_iter().filter(|file| file.is_file()) {
            fs::write(file, [7; 5000]).unwrap();
        }
        let report = repair(node.path(), node.id, false, |_| ()).unwrap();
        assert_eq!(report.left_out, 0, "{engine}: {report:?}");
        assert_eq!(node.write(0..0), hash, "{engine}");
        assert_eq!(node.local("k59").unwrap(), "59");
        assert!(!format!("{:?}", files(node.path())).contains(".numax-tmp-"));
    }
}

#[test]
fn a_damaged_log_goes_with_what_the_rows_do_not_have_and_peers_bring_that_back() {
    let node = Node::new(1, Engine::Redb);
    let peer = Node::new(2, Engine::Redb);
    let hash = node.write(0..100);
    {
        let here = node.open();
        let there = peer.open();
        send(&here, &there);
        run(here.shutdown()).unwrap();
        run(there.shutdown()).unwrap();
    }
    let flip = |segment: usize| {
        let path = &node.segments()[segment];
        let mut bytes = fs::read(path).unwrap();
        let middle = bytes.len() / 2;
        bytes[middle] ^= 8;
        fs::write(path, bytes).unwrap();
    };
    assert!(node.segments().len() > 3);
    // The rows have all that stood there.
    flip(1);
    let report = repair(node.path(), node.id, false, |_| ()).unwrap();
    assert!(report.done.len() == 1 && report.left_out == 0, "{report:?}");
    assert_eq!(node.write(0..0), hash);

    // Without rows what stands behind the damage does not fit any more.
    let later = node.write(100..200);
    {
        let here = node.open();
        let there = peer.open();
        send(&here, &there);
        run(here.shutdown()).unwrap();
        run(there.shutdown()).unwrap();
    }
    flip(1);
    fs::remove_dir_all(node.path().join("rows")).unwrap();
    assert!(Replica::open(node.config.clone()).is_err());
    would_lose(&node);
    let report = repair(node.path(), node.id, true, |_| ()).unwrap();
    assert!(report.left_out > 0, "{report:?}");
    let here = node.open();
    let there = peer.open();
    assert_ne!(here.state_hash().unwrap(), later);
    send(&there, &here);
    assert_eq!(here.state_hash().unwrap(), later);
    run(here.shutdown()).unwrap();
    run(there.shutdown()).unwrap();
}

#[test]
fn a_log_that_is_gone_begins_anew_behind_the_rows() {
    let node = Node::new(1, Engine::Redb);
    let hash = node.write(0..30);
    fs::remove_dir_all(node.path().join("log")).unwrap();
    assert!(Replica::open(node.config.clone()).is_err());
    would_lose(&node);
    repair(node.path(), node.id, true, |_| ()).unwrap();
    assert_eq!(node.write(0..0), hash);
    assert_ne!(node.write(30..40), hash);
    let report = repair(node.path(), node.id, false, |_| ()).unwrap();
    assert!(report.done.is_empty(), "{report:?}");
}

#[test]
fn rows_that_were_put_back_are_whole_before_they_were_open() {
    let node = Node::new(1, Engine::Redb);
    let empty = node.write(0..0);
    assert_ne!(node.write(0..30), empty);
    put::<DatastoreError>(node.path(), node.id, Engine::Redb, |_| Ok(()), |_| Ok(())).unwrap();
    let report = repair(node.path(), node.id, false, |_| ()).unwrap();
    assert!(report.done.is_empty(), "{report:?}");
    assert_eq!(node.write(0..0), empty);
}

#[test]
fn rows_are_found_when_nothing_says_that_they_count() {
    let node = Node::new(1, Engine::Redb);
    let hash = node.write(0..100);
    fs::remove_file(node.path().join("rows/CURRENT")).unwrap();
    // Nor does the log lead to them.
    fs::remove_file(&node.segments()[0]).unwrap();
    assert!(Replica::open(node.config.clone()).is_err());
    let report = repair(node.path(), node.id, false, |_| ()).unwrap();
    assert!(report.done.len() == 1 && report.left_out == 0, "{report:?}");
    assert_eq!(node.write(0..0), hash);
}

#[test]
fn a_damaged_meta_json_is_written_anew() {
    let node = Node::new(1, Engine::Redb);
    let hash = node.write(0..5);
    fs::write(node.path().join("meta.json"), "{").unwrap();
    assert!(Replica::open(node.config.clone()).is_err());
    let report = repair(node.path(), node.id, false, |_| ()).unwrap();
    assert_eq!(report.done, ["recreated meta.json"]);
    assert_eq!(node.write(0..0), hash);
}

#[test]
fn rows_that_are_gone_are_not_whole_where_the_log_does_not_reach_back() {
    let node = Node::new(1, Engine::Redb);
    node.write(0..100);
    fs::remove_dir_all(node.path().join("rows")).unwrap();
    fs::remove_file(&node.segments()[0]).unwrap();
    would_lose(&node);
}

#[test]
fn a_missing_generation_is_not_taken_for_an_empty_one() {
    let node = Node::new(1, Engine::Redb);
    let hash = node.write(0..10);
    let rows = node.path().join("rows");
    fs::remove_dir_all(files(&rows).into_iter().find(|path| path.is_dir()).unwrap()).unwrap();
    let opened = numax_store::FsGenerations::open(&rows, Engine::Redb, None);
    assert!(matches!(opened, Err(numax_store::KvError::Corrupt { .. })));
    assert_eq!(node.write(0..0), hash);
}
