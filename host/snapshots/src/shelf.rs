//! What folders and buckets have in common.

use std::{
    fmt,
    fs::{self, File},
    path::{Path, PathBuf},
};

use crate::{Progress, Snapshot, SnapshotError, files, id, manifest::Manifest};

/// What a folder and a bucket do each in its own way.
pub(crate) trait Shelf: fmt::Debug + Send + Sync {
    /// What people call it.
    fn name(&self) -> String;

    /// The ids of what is whole, oldest first.
    fn ids(&self) -> Result<Vec<String>, SnapshotError>;

    /// One of them, or why it cannot be used.
    fn load(&self, id: &str) -> Result<Snapshot, SnapshotError>;

    /// Several of them; where loading takes long, at once.
    fn load_all(&self, ids: &[String]) -> Vec<Result<Snapshot, SnapshotError>> {
        ids.iter().map(|id| self.load(id)).collect()
    }

    /// Removes one, first from the list and then its files.
    fn remove(&self, id: &str) -> Result<(), SnapshotError>;

    /// [`SnapshotError::Exists`] when something whole has this id.
    fn absent(&self, id: &str) -> Result<(), SnapshotError>;

    /// A place to put a snapshot together, after what interrupted ones left was removed.
    fn begin(&self) -> Result<Draft, SnapshotError>;

    /// Takes in what was put together and sealed, as a whole or not at all.
    fn publish(
        &self,
        draft: Draft,
        manifest: Manifest,
        progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError>;
}

/// The right to write to a folder, and the place where a snapshot is made. Removes what is left there when dropped.
pub(crate) struct Draft {
    pub(crate) path: PathBuf,
    pub(crate) _lock: File,
}

impl Draft {
    /// Where to write.
    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Hashes and syncs what was written, and completes the manifest. One that has an id keeps it.
    pub(crate) fn seal(
        &self,
        mut manifest: Manifest,
        progress: Progress<'_>,
    ) -> Result<Manifest, SnapshotError> {
        files::sync_all(&self.path)?;
        manifest.chunk_bytes = files::CHUNK;
        manifest.files = files::hash(&self.path, progress)?;
        if manifest.id.is_empty() {
            manifest.id = id::new(manifest.created_ms, &manifest.content());
        }
        manifest.seal();
        Ok(manifest)
    }
}

impl Drop for Draft {
    fn drop(&mut self) {
        // After success there is nothing under this name any more.
        let _ = fs::remove_dir_all(&self.path);
    }
}
