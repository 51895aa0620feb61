//! Helpers for tests that check what a command does to files.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use crate::program::{Ended, Running, run};

/// Runs a command line whose arguments have no spaces.
pub fn command(at: &Path, line: &str) -> Ended {
    run(at, &Vec::from_iter(line.split_whitespace()))
}

/// Runs a command line that must succeed, and returns its stdout.
pub fn ok(at: &Path, line: &str) -> String {
    command(at, line).expect(0, &[]).out
}

/// Starts a command line in the background.
pub fn start(at: &Path, name: &str, line: &str) -> Running {
    Running::start(at, name, &Vec::from_iter(line.split_whitespace()))
}

/// Creates files of another program. Each holds its own name.
pub fn put(at: &Path, names: &[&str]) {
    for name in names {
        fs::create_dir_all(at.join(name).parent().unwrap()).unwrap();
        fs::write(at.join(name), name).unwrap();
    }
}

/// Asserts that the files of [`put`] are unchanged.
#[track_caller]
pub fn assert_kept(at: &Path, names: &[&str]) {
    let lost = Vec::from_iter(
        names.iter().filter(|name| fs::read(at.join(name)).unwrap_or_default() != name.as_bytes()),
    );
    assert!(lost.is_empty(), "removed or overwritten: {lost:?}");
}

/// Every path below a folder, with the content of the files.
pub fn tree(at: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut found = BTreeMap::new();
    for entry in fs::read_dir(at).into_iter().flatten() {
        let path = entry.unwrap().path();
        found.extend(tree(&path));
        found.insert(path.clone(), fs::read(path).unwrap_or_default());
    }
    found
}

/// A new folder with a stopped datastore called `data`.
pub fn with_datastore() -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    ok(folder.path(), "run --data data --print-gcounter k");
    folder
}
