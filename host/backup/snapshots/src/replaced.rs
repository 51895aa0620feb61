//! Keeps the data that a restore replaces.
//!
//! The copy is made before the restore, because the datastore cannot be opened once that has begun. It is removed again if the
//! restored rows have all of it, or if the restore fails before it replaces anything. It lies in a folder of its own, so that
//! `latest` never chooses it and no schedule prunes it.

use std::{
    cell::Cell,
    fs,
    path::{Path, PathBuf},
};

use numax_crdt::VersionVector;
use numax_replica::{
    at_rest::{LOG, ROWS, StateView, now_ms},
    engine_of, lock,
};
use numax_store::{KvError, Table, copy_dir, for_each_row};
use numax_store_tools::{scratch::Scratch, store::recover};

use crate::{CreateOptions, Repository, Snapshot, SnapshotError, error::failed, files, folder::Folder, id};

/// The folder of these copies, inside the datastore's own snapshot folder.
pub const REPLACED: &str = "replaced";

const META: &str = "meta.json";

/// A copy of a datastore that is about to be restored. Dropping it removes the copy, unless [`compare`](Self::compare) has found
/// that it is needed.
#[derive(Debug)]
pub struct Replaced {
    folder: PathBuf,
    copy: Kept,
    is_needed: Cell<bool>,
}

#[derive(Debug)]
enum Kept {
    Snapshot {
        snapshot: Box<Snapshot>,
        writes: VersionVector,
        local: Option<blake3::Hash>,
    },
    /// The files of a datastore of which no snapshot can be made.
    Files {
        path: PathBuf,
        damage: String,
    },
}

impl Replaced {
    /// Copies the data of a stopped datastore to [`REPLACED`] in the folder `snapshots`. Returns `None` if it has no data. Blocks.
    ///
    /// # Errors
    /// The datastore is in use, or the copy cannot be written.
    pub fn keep(
        datastore: &Path,
        snapshots: &Path,
        options: &CreateOptions,
    ) -> Result<Option<Self>, SnapshotError> {
        if !datastore.join(LOG).exists() && !datastore.join(ROWS).exists() {
            return Ok(None);
        }
        let _lock = lock(datastore)?;
        let folder = snapshots.join(REPLACED);
        let copy = match snapshot(datastore, &folder, options) {
            Ok(copy) => copy,
            Err(damage) => {
                let path = copy_files(datastore, &folder)
                    .map_err(|error| SnapshotError::CannotKeep { detail: error.to_string() })?;
                Some(Kept::Files { path, damage: damage.to_string() })
            }
        };
        Ok(copy.map(|copy| Self { folder, copy, is_needed: Cell::new(false) }))
    }

    /// Decides whether the copy stays. Call it just before the `restored` rows replace the old ones.
    ///
    /// # Errors
    /// The rows cannot be read.
    pub fn compare(&self, restored: &StateView) -> Result<(), SnapshotError> {
        let is_needed = match &self.copy {
            Kept::Snapshot { writes, local, .. } => {
                !restored.vector().covers_vector(writes) || local.is_some() && *local != local_hash(restored)?
            }
            Kept::Files { .. } => true,
        };
        self.is_needed.set(is_needed);
        Ok(())
    }

    /// The folder of the copy, if it stays.
    #[must_use]
    pub fn path(&self) -> Option<&Path> {
        let path = match &self.copy {
            Kept::Snapshot { snapshot, .. } => snapshot.path(),
            Kept::Files { path, .. } => Some(path.as_path()),
        };
        path.filter(|_| self.is_needed.get())
    }

    /// Why the copy has the datastore's files, and is not a snapshot.
    #[must_use]
    pub fn damage(&self) -> Option<&str> {
        match &self.copy {
            Kept::Snapshot { .. } => None,
            Kept::Files { damage, .. } => Some(damage),
        }
    }
}

impl Drop for Replaced {
    fn drop(&mut self) {
        if self.is_needed.get() {
            return;
        }
        // A copy that cannot be removed only takes space.
        match &self.copy {
            Kept::Snapshot { snapshot, .. } => drop(Repository::folder(&self.folder).remove(snapshot)),
            Kept::Files { path, .. } => drop(fs::remove_dir_all(path)),
        }
        let _ = fs::remove_dir(&self.folder);
    }
}

fn snapshot(datastore: &Path, folder: &Path, options: &CreateOptions) -> Result<Option<Kept>, SnapshotError> {
    let engine = engine_of(datastore)?.unwrap_or_default();
    // Opening would write a new one, for an owner that is not known.
    let meta = datastore.join(META);
    fs::metadata(&meta).map_err(failed("reading", &meta))?;
    let (node, rows) = recover(datastore, engine)?;
    let local = local_hash(&rows)?;
    if rows.vector().is_empty() && local.is_none() {
        return Ok(None);
    }
    let options = CreateOptions { engine: Some(engine), ..options.clone() };
    let snapshot = Repository::folder(folder).create_from(&rows, node, now_ms(), &options)?;
    Ok(Some(Kept::Snapshot { snapshot: Box::new(snapshot), writes: rows.vector().clone(), local }))
}

/// Copies the log and the rows as they are, and returns the folder of the copy.
fn copy_files(datastore: &Path, folder: &Path) -> Result<PathBuf, SnapshotError> {
    Folder::create(folder)?;
    let scratch = Scratch::make(folder).map_err(failed("writing to", folder))?;
    for name in [LOG, ROWS, META] {
        let from = datastore.join(name);
        let to = scratch.path().join(name);
        if from.is_dir() {
            copy_dir(&from, &to).map_err(numax_replica::OpenError::from)?;
        } else if from.exists() {
            fs::copy(&from, &to).map_err(failed("copying", &from))?;
        }
    }
    files::make_private(scratch.path());
    files::sync_all(scratch.path())?;
    let path = folder.join(format!("{}-damaged", id::time_part(now_ms())));
    fs::rename(scratch.path(), &path).map_err(failed("renaming", scratch.path()))?;
    files::sync_dir(folder)?;
    Ok(path)
}

/// A hash of all node-local rows, or `None` if there are none. No version vector counts their writes.
fn local_hash(view: &StateView) -> Result<Option<blake3::Hash>, KvError> {
    let mut hasher = None::<blake3::Hasher>;
    for_each_row(view.rows(), Table::Local, |key, value| {
        for part in [key, value] {
            hasher.get_or_insert_default().update(&(part.len() as u64).to_le_bytes()).update(&part);
        }
        Ok::<_, KvError>(())
    })?;
    Ok(hasher.map(|hasher| hasher.finalize()))
}
