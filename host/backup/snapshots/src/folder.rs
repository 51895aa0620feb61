//! A folder of snapshots. Several processes may write to it at once: each builds in a directory of its own.

use std::{
    fs,
    io::ErrorKind,
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::{
    Objects, Progress, Snapshot,
    error::{SnapshotError, failed},
    files, id,
    manifest::{self, Manifest},
    shelf::{Draft, Shelf},
    source::FolderSource,
};

/// The manifest's name while its snapshot is being removed. It tells a later process which files are left to remove.
const REMOVING: &str = "manifest.removing.json";

/// A folder of snapshots.
#[derive(Debug, Clone)]
pub(crate) struct Folder {
    path: PathBuf,
}

impl Folder {
    pub(crate) fn new(path: impl Into<PathBuf>) -> Self {
        Self { path: path.into() }
    }

    /// Creates `dir` and the folders above it, so that they survive a power cut. A new folder is private, like
    /// the datastore whose rows it gets.
    pub(crate) fn create(dir: &Path) -> Result<(), SnapshotError> {
        if dir.is_dir() {
            return Ok(());
        }
        let parent = dir.parent().filter(|parent| !parent.as_os_str().is_empty());
        parent.map(Self::create).transpose()?;
        numax_os::owner::create_private_dir(dir).map_err(failed("creating", dir))?;
        files::sync_dir(parent.unwrap_or(Path::new(".")))
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    /// Finishes interrupted removals. A failure here must not prevent a new snapshot.
    fn finish_removals(&self) {
        for entry in fs::read_dir(&self.path).into_iter().flatten().flatten() {
            if entry.file_type().is_ok_and(|kind| kind.is_dir())
                && let Ok(manifest) = Manifest::read(&entry.path().join(REMOVING))
                && entry.file_name() == *manifest.id
                && !entry.path().join(manifest::FILE).exists()
                && let Err(error) = remove_files(&entry.path(), &manifest)
            {
                tracing::warn!("an old snapshot cannot be removed: {error}");
            }
        }
    }
}

impl Shelf for Folder {
    fn name(&self) -> String {
        self.path.display().to_string()
    }

    fn below(&self, name: &str) -> Arc<dyn Shelf> {
        Arc::new(Self::new(self.path.join(name)))
    }

    fn objects(&self) -> &dyn Objects {
        self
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

    fn remove(&self, manifest: &Manifest) -> Result<(), SnapshotError> {
        let dir = self.path.join(&manifest.id);
        let listed = dir.join(manifest::FILE);
        fs::rename(&listed, dir.join(REMOVING)).map_err(failed("renaming", &listed))?;
        remove_files(&dir, manifest)
    }

    fn absent(&self, id: &str) -> Result<(), SnapshotError> {
        let path = self.path.join(id);
        if path.exists() {
            return Err(SnapshotError::Exists { path: path.display().to_string() });
        }
        Ok(())
    }

    fn begin(&self) -> Result<Draft, SnapshotError> {
        self.finish_removals();
        Self::create(&self.path)?;
        Draft::new(&self.path, None)
    }

    fn publish(
        &self,
        draft: Draft,
        manifest: Manifest,
        _progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError> {
        manifest.store(draft.path())?;
        files::sync_dir(draft.path())?;
        self.absent(&manifest.id)?;
        let path = self.path.join(&manifest.id);
        fs::rename(draft.path(), &path).map_err(failed("renaming", draft.path()))?;
        files::sync_dir(&self.path)?;
        Ok(Snapshot { source: Arc::new(FolderSource(path)), manifest })
    }
}

/// Removes the files that a manifest names, then the manifest, then the directories that are left empty.
fn remove_files(dir: &Path, manifest: &Manifest) -> Result<(), SnapshotError> {
    for name in manifest.files.iter().map(|file| file.name.as_str()).chain([REMOVING]) {
        let path = dir.join(name);
        // numax writes no links, so whatever is behind one is somebody else's.
        if path.ancestors().take_while(|step| *step != dir).any(Path::is_symlink) {
            continue;
        }
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => {
                return Err(failed("removing", &path)(error));
            }
            _ => {}
        }
    }
    remove_empty_dirs(dir);
    Ok(())
}

/// Engines also create directories without files, which no manifest names.
fn remove_empty_dirs(dir: &Path) {
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            remove_empty_dirs(&entry.path());
        }
    }
    let _ = fs::remove_dir(dir);
}
