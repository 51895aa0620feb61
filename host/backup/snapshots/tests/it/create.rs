//! Making snapshots: exact while writers write, whole or not there.

use std::{
    fs,
    sync::atomic::{AtomicBool, Ordering},
    thread,
};

use numax_snapshots::{CreateOptions, Repository, SnapshotError, quiet};
use numax_store::{ALL_KEYS, Engine, FsGenerations, Generations, Table, WriteBatch};
use tempfile::TempDir;

use crate::common::{Open, create, node, options};

#[test]
fn a_snapshot_under_writes_is_the_state_of_one_moment() {
    let dir = TempDir::new().unwrap();
    let open = Open::new(&dir.path().join("data"), 1);
    open.turns(0..300);
    let folder = Repository::folder(dir.path().join("snapshots"));
    let stop = AtomicBool::new(false);
    let (snapshot, written) = thread::scope(|scope| {
        let writer = scope.spawn(|| {
            let mut number = 300;
            while !stop.load(Ordering::Relaxed) {
                open.turn(number);
                number += 1;
            }
            number
        });
        // Not before the writer writes.
        while open.state().turns < 310 {
            thread::yield_now();
        }
        let snapshot = create(&folder, &open);
        stop.store(true, Ordering::Relaxed);
        (snapshot, writer.join().unwrap())
    });
    assert_eq!(snapshot.manifest().node, node(1).to_string());
    snapshot.verify(&quiet).unwrap();

    let copy = dir.path().join("copy");
    snapshot.restore(&copy, &options(1), &quiet).unwrap();
    let restored = Open::new(&copy, 1);
    let state = restored.state();
    // The number of batches, the counter, the counted and the listed elements, the local store: all of one moment.
    let batches: u64 = restored.replica.vector().iter().map(|(_, seq)| seq).sum();
    assert!(state.turns == batches && (310..=written).contains(&batches), "{batches} of {written}");
    assert_eq!(state.size, state.listed);
    assert_eq!(state.local, Some((batches - 1).to_string()));
    restored.pull(&open);
    assert_eq!(restored.state().turns, written);
    assert_eq!(restored.replica.state_hash().unwrap(), open.replica.state_hash().unwrap());
    restored.close();
    open.close();
}

#[test]
fn a_folder_lists_finds_and_prunes() {
    let dir = TempDir::new().unwrap();
    let open = Open::new(&dir.path().join("data"), 1);
    let folder = Repository::folder(dir.path().join("snapshots"));
    assert!(folder.list().unwrap().is_empty());
    assert!(matches!(folder.find("latest"), Err(SnapshotError::NotFound { .. })));
    let ids: Vec<String> = (0..3)
        .map(|number| {
            open.turn(number);
            create(&folder, &open).manifest().id.clone()
        })
        .collect();
    open.close();
    let listed: Vec<String> = folder.list().unwrap().into_iter().map(|found| found.id).collect();
    assert_eq!(listed, ids);
    assert_eq!(folder.find("latest").unwrap().manifest().id, ids[2]);
    assert_eq!(folder.find(&ids[0]).unwrap().manifest().id, ids[0]);
    assert!(matches!(folder.find("20"), Err(SnapshotError::Ambiguous { .. })));
    assert!(matches!(folder.find(""), Err(SnapshotError::NotFound { .. })));

    assert_eq!(folder.prune(2, None).unwrap(), ids[..1]);
    assert_eq!(fs::read_dir(dir.path().join("snapshots")).unwrap().count(), 2);

    // An interrupted removal is not listed, and the next snapshot finishes it.
    let left = dir.path().join("snapshots").join(&ids[1]);
    fs::rename(left.join("manifest.json"), left.join("manifest.removing.json")).unwrap();
    assert_eq!(folder.list().unwrap().len(), 1);
    let open = Open::new(&dir.path().join("data"), 1);
    create(&folder, &open);
    assert!(!left.exists());
    open.close();
}

#[test]
fn two_nodes_write_to_one_folder_at_once_and_a_failure_leaves_nothing() {
    let dir = TempDir::new().unwrap();
    let open = Open::new(&dir.path().join("data"), 1);
    open.turn(0);
    let folder = Repository::folder(dir.path().join("snapshots"));
    let tried = AtomicBool::new(false);
    let nested = |_: u64, _: u64| {
        if !tried.swap(true, Ordering::Relaxed) {
            let other = Open::new(&dir.path().join("other"), 2);
            create(&folder, &other).verify(&quiet).unwrap();
            other.close();
        }
    };
    folder.create(&open.replica, &CreateOptions::default(), &nested).unwrap().verify(&quiet).unwrap();
    assert!(tried.load(Ordering::Relaxed));
    let replica = open.replica.clone();
    open.close();
    assert!(folder.create(&replica, &CreateOptions::default(), &quiet).is_err());
    assert_eq!(folder.list().unwrap().len(), 2);
    assert_eq!(fs::read_dir(dir.path().join("snapshots")).unwrap().count(), 2);
}

#[test]
fn a_new_snapshot_folder_is_private_and_an_existing_one_keeps_its_mode() {
    let dir = TempDir::new().unwrap();
    let mode = |name: &str| numax_os::owner::mode(&dir.path().join(name).metadata().unwrap());
    let folder = |name: &str| Repository::folder(dir.path().join(name));
    let write_archive =
        |name: &str| folder(name).below("history").objects().write("file", Vec::new()).unwrap();
    let open = Open::new(&dir.path().join("data"), 1);
    open.turns(0..5);

    let file = dir.path().join("export.numaxpak");
    create(&folder("created"), &open).export(&file, dir.path(), &quiet).unwrap();
    folder("new/snapshots").import(&file, None, &quiet).unwrap();
    write_archive("archived");
    assert_eq!(["created", "new", "archived"].map(mode), [0o700; 3]);

    fs::create_dir(dir.path().join("shared")).unwrap();
    let usual = mode("shared");
    let snapshot = format!("shared/{}", create(&folder("shared"), &open).manifest().id);
    create(&folder("shared").below("span"), &open);
    write_archive("shared");
    assert_eq!(mode("shared"), usual);
    assert_eq!([snapshot.as_str(), "shared/span", "shared/history"].map(mode), [0o700; 3]);
    open.close();
}

#[test]
fn rows_of_which_one_is_lost_make_no_snapshot() {
    let dir = TempDir::new().unwrap();
    let data = dir.path().join("data");
    let folder = Repository::folder(dir.path().join("snapshots"));
    let open = Open::new(&data, 1);
    open.turns(0..5);
    create(&folder, &open);
    open.close();
    {
        let engine = FsGenerations::open(&data.join("rows"), Engine::default(), None).unwrap().current();
        let mut batch = WriteBatch::new();
        batch.delete(Table::Rows, engine.scan(Table::Rows, ALL_KEYS, true, 1).unwrap().remove(0).0);
        engine.commit(batch).unwrap();
        engine.sync().unwrap();
    }
    let open = Open::new(&data, 1);
    let error = folder.create(&open.replica, &CreateOptions::default(), &quiet).unwrap_err();
    assert!(error.to_string().contains("do not match their checksum"), "{error}");
    assert_eq!(folder.list().unwrap().len(), 1);
    open.close();
}
