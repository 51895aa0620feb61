//! A kill or a full disk at each phase and after each rename.

use std::{cell::Cell, collections::BTreeSet, env, fs, path::Path, process::Command};

use numax_replica::{OpenError, check_dir};
use numax_testing::SmallDisk;
use numax_upgrade::{KEPT, Options, Outcome, Progress, UpgradeError, migrate_datastore};

use crate::support::{OPTIONS, expected_rows, files, migrate, old, old_in, rows};

/// Six phases and seven renames.
const POINTS: u32 = 13;

fn migrate_with_fault(dir: &Path, point: u32, fault: impl Fn()) -> Result<Outcome, UpgradeError> {
    let passed = Cell::new(0);
    let progress = |_: Progress<'_>| {
        assert!(passed.get() < POINTS, "there are more points to test");
        if passed.replace(passed.get() + 1) == point {
            fault();
        }
    };
    migrate_datastore(dir, &Options { progress: &progress, ..OPTIONS })
}

#[test]
#[ignore = "runs as the child process of another test"]
fn child() {
    let (Ok(dir), Ok(point)) = (env::var("DATASTORE"), env::var("KILL_AT")) else { return };
    let kill = || drop(Command::new("kill").args(["-KILL", &std::process::id().to_string()]).status());
    migrate_with_fault(Path::new(&dir), point.parse().unwrap(), kill).unwrap();
}

#[test]
fn a_kill_at_any_point_loses_nothing() {
    let expected = expected_rows("redb");
    let mut states = BTreeSet::new();
    for point in 0..POINTS {
        let folder = old("redb");
        let dir = folder.path();
        let before = files(folder.path());
        let mut child = Command::new(env::current_exe().unwrap());
        child
            .args(["--ignored", "interrupted::child"])
            .env("DATASTORE", dir)
            .env("KILL_AT", point.to_string());
        assert_eq!(child.output().unwrap().status.code(), None, "not killed at {point}");

        // A node finds the old datastore, a refusal or the new datastore, and never a mixture.
        states.insert(match check_dir(dir) {
            Err(OpenError::Prerelease) if files(dir) == before => "old",
            Err(_) if fs::read_to_string(dir.join("meta.json")).unwrap().contains("unfinished") => "refused",
            Ok(()) if rows(dir) == expected => "new",
            other => panic!("after a kill at {point}: {other:?}"),
        });
        migrate(dir).unwrap();
        assert_eq!((rows(dir), files(&dir.join(KEPT))), (expected.clone(), before), "at {point}");
        let names = fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().file_name().into_string().unwrap());
        let names = Vec::from_iter(BTreeSet::from_iter(names));
        assert_eq!(names, [KEPT, "identity", "lock", "log", "meta.json", "rows"], "at {point}");
    }
    assert_eq!(states.len(), 3);
}

#[test]
fn a_full_disk_at_any_point_loses_nothing() {
    let Some(disk) = SmallDisk::new(64) else { return };
    for engine in ["redb", "sled"] {
        let expected = expected_rows(engine);
        let mut failures = 0;
        for point in 0..POINTS {
            let folder = old_in(engine, disk.path());
            let dir = folder.path();
            let before = files(folder.path());
            if let Err(error) = migrate_with_fault(dir, point, || disk.fill(0)) {
                assert!(error.to_string().contains("space"), "{engine} at {point}: {error}");
                assert_eq!(files(dir), before, "{engine} at {point}");
                failures += 1;
            }
            disk.free();
            migrate(dir).unwrap();
            assert_eq!(
                (rows(dir), files(&dir.join(KEPT))),
                (expected.clone(), before),
                "{engine} at {point}"
            );
        }
        assert!(failures >= 5, "{failures}");
    }
}
