//! Datastores that must not be migrated as they are.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
};

use numax_replica::at_rest::lock_any_format;
use numax_upgrade::{KEPT, Options, Progress, migrate_datastore};

use crate::support::{OPTIONS, expected_rows, files, migrate, old, rows};

fn last_segment(dir: &Path) -> PathBuf {
    fs::read_dir(dir.join("log")).unwrap().map(|entry| entry.unwrap().path()).max().unwrap()
}

fn edit(path: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(path).unwrap();
    change(&mut bytes);
    fs::write(path, bytes).unwrap();
}

#[track_caller]
fn assert_refused<T>(message: &str, prepare: impl FnOnce(&Path) -> T) {
    let dir = old("redb");
    let _guard = prepare(dir.path());
    let before = files(dir.path());
    let error = migrate(dir.path()).unwrap_err().to_string();
    assert!(error.contains(message), "{error}");
    assert_eq!(files(dir.path()), before);
}

#[test]
fn damage_and_obstacles_are_reported_and_change_nothing() {
    assert_refused("in use", |dir| lock_any_format(dir).unwrap());
    assert_refused("Move it away", |dir| fs::create_dir_all(dir.join(KEPT).join("mine")).unwrap());
    assert_refused("during a restore", |dir| fs::create_dir(dir.join("restore")).unwrap());
    assert_refused("does not reach back", |dir| fs::remove_dir_all(dir.join("rows")).unwrap());
    assert_refused("damaged", |dir| edit(&dir.join("rows/rows.redb"), |bytes| bytes.truncate(10_000)));
    assert_refused("meta.json", |dir| edit(&dir.join("meta.json"), Vec::clear));
    assert_refused("cannot be read at byte", |dir| {
        edit(&last_segment(dir), |bytes| *bytes.iter_mut().nth_back(200).unwrap() ^= 1);
    });
}

#[test]
fn an_incomplete_last_record_is_left_out_with_a_warning() {
    let dir = old("redb");
    let warnings = Cell::new(0);
    edit(&last_segment(dir.path()), |bytes| bytes.extend(b"\x40\0\0\0half a record"));
    let progress =
        |progress: Progress<'_>| warnings.update(|n| n + u32::from(matches!(progress, Progress::Warning(_))));
    migrate_datastore(dir.path(), &Options { progress: &progress, ..OPTIONS }).unwrap();
    assert_eq!((rows(dir.path()), warnings.get()), (expected_rows("redb"), 1));
}

#[test]
fn new_rows_that_the_disk_lost_fail_verification() {
    let dir = old("redb");
    let before = files(dir.path());
    let progress = |progress: Progress<'_>| {
        if !matches!(progress, Progress::Phase(name) if name.starts_with("verifying")) {
            return;
        }
        let folders =
            fs::read_dir(dir.path()).unwrap().map(|entry| entry.unwrap().path().join("content/files/rows"));
        folders.filter(|rows| rows.exists()).for_each(|rows| fs::remove_dir_all(rows).unwrap());
    };
    let error = migrate_datastore(dir.path(), &Options { progress: &progress, ..OPTIONS }).unwrap_err();
    assert!(error.to_string().contains("verification failed"), "{error}");
    assert_eq!(files(dir.path()), before);
}
