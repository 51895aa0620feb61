//! A folder of snapshots.

use std::{
    fs::{self, File, TryLockError},
    io::ErrorKind,
    path::PathBuf,
    sync::Arc,
};

use crate::{
    Progress, Snapshot,
    error::{SnapshotError, failed},
    files, id,
    manifest::{self, Manifest},
    shelf::{Draft, Shelf},
    source::FolderSource,
};

/// What names of snapshots begin with while they are made.
const TEMPORARY: &str = ".new-";
/// Held by whoever writes to the folder.
const LOCK: &str = ".lock";

/// A folder of snapshots.
#[derive(Debug, Clone)]
pub(crate) struct Folder {
    path: PathBuf,
}

impl Folder {
    pub(crate) fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into() }
    }
}

impl Shelf for Folder {
    fn name(&self) -> String {
        self.path.display().to_string()
    }

    fn ids(&self) -> Result<Vec<String>, SnapshotError> {
        let entries = match fs::read_dir(&self.path) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(failed("listing", &self.path))?,
        };
        let mut ids = Vec::new();
        for entry in entries {
            let entry = entry.map_err(failed("listing", &self.path))?;
            let Some(id) = entry.file_name().to_str().filter(|id| id::is_valid(id)).map(str::to_owned) else {
                continue;
            };
            if entry.path().join(manifest::FILE).exists() {
                ids.push(id);
            }
        }
        ids.sort_unstable();
        Ok(ids)
    }

    fn load(&self, id: &str) -> Result<Snapshot, SnapshotError> {
        Snapshot::open(&self.path.join(id))
    }

    fn remove(&self, id: &str) -> Result<(), SnapshotError> {
        // First out of the list, then file by file: nobody sees half a snapshot.
        let (path, gone) = (self.path.join(id), self.path.join(format!("{TEMPORARY}{id}")));
        fs::rename(&path, &gone).map_err(failed("renaming", &path))?;
        files::sync_dir(&self.path)?;
        fs::remove_dir_all(&gone).map_err(failed("removing", &gone))
    }

    fn absent(&self, id: &str) -> Result<(), SnapshotError> {
        let path = self.path.join(id);
        if path.exists() {
            return Err(SnapshotError::Exists { path: path.display().to_string() });
        }
        Ok(())
    }

    fn begin(&self) -> Result<Draft, SnapshotError> {
        fs::create_dir_all(&self.path).map_err(failed("creating", &self.path))?;
        let path = self.path.join(LOCK);
        let options = File::options().create(true).truncate(false).write(true).open(&path);
        let lock = options.map_err(failed("opening", &path))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => {
                return Err(SnapshotError::Busy { folder: self.path.display().to_string() });
            }
            Err(TryLockError::Error(error)) => return Err(failed("locking", &path)(error)),
        }
        for entry in fs::read_dir(&self.path).map_err(failed("listing", &self.path))? {
            let entry = entry.map_err(failed("listing", &self.path))?;
            if entry.file_name().to_string_lossy().starts_with(TEMPORARY) {
                fs::remove_dir_all(entry.path()).map_err(failed("removing", &entry.path()))?;
            }
        }
        let path = self.path.join(format!("{TEMPORARY}{}", std::process::id()));
        fs::create_dir(&path).map_err(failed("creating", &path))?;
        Ok(Draft { path, _lock: lock })
    }

    fn publish(
        &self,
        draft: Draft,
        manifest: Manifest,
        _progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError> {
        manifest.store(&draft.path)?;
        files::sync_dir(&draft.path)?;
        self.absent(&manifest.id)?;
        let path = self.path.join(&manifest.id);
        fs::rename(&draft.path, &path).map_err(failed("renaming", &draft.path))?;
        files::sync_dir(&self.path)?;
        Ok(Snapshot { source: Arc::new(FolderSource(path)), manifest })
    }
}
