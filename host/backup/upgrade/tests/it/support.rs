//! Datastores of commit 57b55d5, and ways to compare them.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use numax_store::{Fingerprint, fingerprint};
use numax_store_tools::store::Store;
use numax_upgrade::{Options, Outcome, STEPS, UpgradeError, migrate_datastore};
use tempfile::TempDir;

pub const OPTIONS: Options<'_> = Options { steps: &STEPS, engine: None, dry_run: false, progress: &|_| () };

pub fn migrate(dir: &Path) -> Result<Outcome, UpgradeError> {
    migrate_datastore(dir, &OPTIONS)
}

/// The datastore of a killed node.
pub fn old(engine: &str) -> TempDir {
    old_in(engine, &std::env::temp_dir())
}

pub fn old_in(engine: &str, parent: &Path) -> TempDir {
    let dir = tempfile::tempdir_in(parent).unwrap();
    let archive =
        format!("{}/../../node/cli/tests/fixtures/prerelease/{engine}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    let status =
        Command::new("tar").args(["-xzf", &archive, "--strip-components=1"]).current_dir(&dir).status();
    assert!(status.unwrap().success());
    dir
}

/// The checksums of the files in `meta.json`, `rows` and `log`.
pub fn files(dir: &Path) -> BTreeMap<PathBuf, blake3::Hash> {
    let mut found = BTreeMap::new();
    let mut names = Vec::from(["meta.json", "rows", "log"].map(PathBuf::from));
    while let Some(name) = names.pop() {
        if let Ok(entries) = fs::read_dir(dir.join(&name)) {
            names.extend(entries.map(|entry| name.join(entry.unwrap().file_name())));
        } else if let Ok(bytes) = fs::read(dir.join(&name)) {
            found.insert(name, blake3::hash(&bytes));
        }
    }
    found
}

pub fn rows(dir: &Path) -> Fingerprint {
    fingerprint(Store::open(dir, None).unwrap().rows().rows(), |_| ()).unwrap()
}

/// The rows after an undisturbed migration.
pub fn expected_rows(engine: &str) -> Fingerprint {
    let dir = old(engine);
    migrate(dir.path()).unwrap();
    rows(dir.path())
}
