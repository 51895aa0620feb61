//! What folders and buckets have in common.

use std::{fmt, fs::File, path::Path, sync::Arc};

use numax_store_tools::scratch::Scratch;

use crate::{Objects, Progress, Snapshot, SnapshotError, error::failed, files, id, manifest::Manifest};

/// What a folder and a bucket do each in its own way.
pub(crate) trait Shelf: fmt::Debug + Send + Sync {
    /// What people call it.
    fn name(&self) -> String;

    /// The subfolder or longer prefix with this name.
    fn below(&self, name: &str) -> Arc<dyn Shelf>;

    /// Its plain files.
    fn objects(&self) -> &dyn Objects;

    /// The ids of what is whole, oldest first.
    fn ids(&self) -> Result<Vec<String>, SnapshotError>;

    /// One of them, or why it cannot be used.
    fn load(&self, id: &str) -> Result<Snapshot, SnapshotError>;

    /// Several of them; where loading takes long, at once.
    fn load_all(&self, ids: &[String]) -> Vec<Result<Snapshot, SnapshotError>> {
        ids.iter().map(|id| self.load(id)).collect()
    }

    /// Removes one, first from the list and then the files that its manifest names. Other files stay.
    fn remove(&self, manifest: &Manifest) -> Result<(), SnapshotError>;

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

/// The directory in which a snapshot is built. Unless it was published, it is removed on drop.
pub(crate) struct Draft {
    scratch: Scratch,
    _upload_lock: Option<File>,
}

impl Draft {
    /// Creates one inside `folder`, which is created if needed. `upload_lock` is held as long as the draft.
    pub(crate) fn new(folder: &Path, upload_lock: Option<File>) -> Result<Self, SnapshotError> {
        numax_os::owner::create_private_dir(folder).map_err(failed("creating", folder))?;
        let scratch = Scratch::make(folder).map_err(failed("writing to", folder))?;
        Ok(Self { scratch, _upload_lock: upload_lock })
    }

    /// Where to write.
    pub(crate) fn path(&self) -> &Path {
        self.scratch.path()
    }

    /// Hashes and syncs what was written, and completes the manifest. One that has an id keeps it.
    pub(crate) fn seal(
        &self,
        mut manifest: Manifest,
        progress: Progress<'_>,
    ) -> Result<Manifest, SnapshotError> {
        files::make_private(self.path());
        files::sync_all(self.path())?;
        manifest.chunk_bytes = files::CHUNK;
        manifest.files = files::hash(self.path(), progress)?;
        if manifest.id.is_empty() {
            manifest.id = id::new(manifest.created_ms, &manifest.content());
        }
        manifest.seal();
        Ok(manifest)
    }
}
