//! Where snapshots lie, folder or bucket alike.

use std::{
    fmt,
    path::{Path, PathBuf},
    sync::Arc,
};

use numax_crdt::NodeId;
use numax_replica::{Replica, at_rest::StateView};
use numax_store::Engine;

#[cfg(feature = "object-store")]
use crate::bucket::Bucket;
use crate::{
    AwsVariables, CreateOptions, Found, Location, Manifest, Objects, Progress, Snapshot, SnapshotError,
    create, folder::Folder, id, portable, quiet, shelf::Shelf,
};

/// Where snapshots lie. All calls block: not for an async worker.
#[derive(Debug, Clone)]
pub struct Repository(Arc<dyn Shelf>);

impl Repository {
    /// Opens what is at a location; nothing is asked of a server yet. `scratch` is a folder on a disk with room for a
    /// snapshot, where one for a bucket is put together before it is sent; it is made when it is needed.
    ///
    /// # Errors
    /// What is wrong with the location or the variables, and that this program has no object stores.
    pub fn open(
        location: &Location,
        variables: &AwsVariables,
        scratch: &Path,
    ) -> Result<Self, SnapshotError> {
        match location {
            Location::Folder(path) => Ok(Self::folder(path)),
            #[cfg(feature = "object-store")]
            Location::Bucket(url) => Ok(Self(Arc::new(Bucket::open(url, variables, scratch)?))),
            #[cfg(not(feature = "object-store"))]
            Location::Bucket(url) => {
                let _ = (variables, scratch);
                Err(SnapshotError::NoObjectStores { url: url.to_string() })
            }
        }
    }

    /// The folder at a path. It need not exist.
    #[must_use]
    pub fn folder(path: impl Into<PathBuf>) -> Self {
        Self(Arc::new(Folder::new(path)))
    }

    /// The repository in the subfolder `name`, which need not exist. Its snapshots are not listed or pruned by this one.
    #[must_use]
    pub fn below(&self, name: &str) -> Self {
        Self(self.0.below(name))
    }

    /// The plain files beside the snapshots.
    #[must_use]
    pub fn objects(&self) -> &dyn Objects {
        self.0.objects()
    }

    /// Removes what interrupted snapshots and removals have left, as creating a snapshot does.
    ///
    /// # Errors
    /// When the place cannot be read or written.
    pub fn remove_leftovers(&self) -> Result<(), SnapshotError> {
        self.0.begin().map(drop)
    }

    /// Writes a snapshot of a datastore: everything that was committed before the call, and nothing that comes in
    /// pieces after. Commits go on meanwhile.
    ///
    /// # Errors
    /// When rows cannot be read, written or uploaded. Then there is no snapshot, and what is left of it goes at once or
    /// with the next one.
    pub fn create(
        &self,
        replica: &Replica,
        options: &CreateOptions,
        progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError> {
        // A server first: what it refuses it should refuse before the work.
        let draft = self.0.begin()?;
        let manifest = create::write(&draft, replica, options, progress)?;
        let manifest = draft.seal(manifest, progress)?;
        let snapshot = self.0.publish(draft, manifest, progress)?;
        let manifest = snapshot.manifest();
        tracing::info!(
            id = manifest.id,
            rows = manifest.rows,
            bytes = manifest.bytes(),
            place = snapshot.place(),
            "created a snapshot"
        );
        Ok(snapshot)
    }

    /// Writes a snapshot of the rows that `node` had at `created_ms`, which is Unix time in milliseconds.
    ///
    /// # Errors
    /// As for [`create`](Self::create), and [`SnapshotError::Exists`].
    pub fn create_from(
        &self,
        rows: &StateView,
        node: NodeId,
        created_ms: u64,
        options: &CreateOptions,
    ) -> Result<Snapshot, SnapshotError> {
        self.create_until(rows, node, created_ms, options, &|| false)
    }

    /// Like [`create_from`](Self::create_from), but stops reading rows when `is_cancelled` returns true.
    ///
    /// # Errors
    /// As there, and when it was cancelled.
    pub fn create_until(
        &self,
        rows: &StateView,
        node: NodeId,
        created_ms: u64,
        options: &CreateOptions,
        is_cancelled: &dyn Fn() -> bool,
    ) -> Result<Snapshot, SnapshotError> {
        let draft = self.0.begin()?;
        let engine = options.engine.unwrap_or_default();
        let counts = create::write_rows(&draft, rows, engine, options, is_cancelled, &quiet)?;
        let manifest = Manifest::new(created_ms, options.cluster.clone(), node, engine, counts);
        let manifest = draft.seal(manifest, &quiet)?;
        self.0.absent(&manifest.id)?;
        self.0.publish(draft, manifest, &quiet)
    }

    /// Makes a snapshot of an exported file, under the id that it was exported with, in any engine (none: the one it was
    /// exported from). Whole or not at all.
    ///
    /// # Errors
    /// When the file is damaged, of a newer program or no exported snapshot; [`SnapshotError::Exists`] when the snapshot
    /// is there already.
    pub fn import(
        &self,
        file: &Path,
        engine: Option<Engine>,
        progress: Progress<'_>,
    ) -> Result<Snapshot, SnapshotError> {
        let begin = |id: &str| self.0.absent(id).and_then(|()| self.0.begin());
        let (draft, manifest) = portable::unpack_file(file, engine, begin, progress)?;
        let manifest = draft.seal(manifest, &quiet)?;
        self.0.publish(draft, manifest, progress)
    }

    /// What lies there, oldest first. Damaged ones are listed, with what is wrong.
    ///
    /// # Errors
    /// When the place cannot be read; that a folder does not exist is no error.
    pub fn list(&self) -> Result<Vec<Found>, SnapshotError> {
        let ids = self.0.ids()?;
        let loaded = self.0.load_all(&ids);
        let all = ids.into_iter().zip(loaded).map(|(id, snapshot)| Found { id, snapshot });
        // Other programs have a manifest.json too, and their folders are not damaged snapshots.
        Ok(all.filter(|found| found.snapshot.is_ok() || id::is_generated(&found.id)).collect())
    }

    /// The names of the snapshots, oldest first. It reads no manifest.
    ///
    /// # Errors
    /// The place cannot be read.
    pub fn ids(&self) -> Result<Vec<String>, SnapshotError> {
        self.0.ids()
    }

    /// The snapshot with exactly this id. Unlike [`find`](Self::find), it lists nothing.
    ///
    /// # Errors
    /// When it is missing or cannot be used.
    pub fn load(&self, id: &str) -> Result<Snapshot, SnapshotError> {
        if !id::is_valid(id) {
            return Err(self.not_found(id));
        }
        self.0.load(id)
    }

    pub(crate) fn not_found(&self, id: &str) -> SnapshotError {
        SnapshotError::NotFound { id: id.to_string(), folder: self.to_string() }
    }

    /// The snapshot whose id is or begins with `id`; `latest` is the newest one that is not damaged. A restore uses
    /// [`latest`](Self::latest) instead, which compares their writes.
    ///
    /// # Errors
    /// [`SnapshotError::NotFound`], [`SnapshotError::Ambiguous`], or why the one that was found, of all damaged ones the
    /// newest, cannot be used.
    pub fn find(&self, id: &str) -> Result<Snapshot, SnapshotError> {
        let mut ids = self.0.ids()?;
        let missing = || self.not_found(id);
        if id == "latest" {
            // A renamed copy such as `before-upgrade` sorts after every date, but is not the newest.
            ids.sort_by_key(|id| id::is_generated(id));
            let mut why = None;
            for id in ids.iter().rev() {
                match self.0.load(id) {
                    Ok(snapshot) => return Ok(snapshot),
                    // Of the newest: the one that was meant.
                    Err(error) => why = why.or(Some(error)),
                }
            }
            return Err(why.unwrap_or_else(missing));
        }
        if ids.iter().any(|found| found == id) {
            return self.0.load(id);
        }
        ids.retain(|found| !id.is_empty() && found.starts_with(id));
        match &ids[..] {
            [] => Err(missing()),
            [id] => self.0.load(id),
            _ => Err(SnapshotError::Ambiguous { id: id.to_string(), found: ids.join(", ") }),
        }
    }

    /// Removes the oldest snapshots until `keep` are left, and returns what was removed. With a node named, only
    /// those that it made count and go; damaged ones, renamed copies and links do neither.
    ///
    /// # Errors
    /// When one cannot be removed.
    pub fn prune(&self, keep: usize, node: Option<&str>) -> Result<Vec<String>, SnapshotError> {
        let removable = |Found { id, snapshot }| {
            snapshot.ok().filter(|it: &Snapshot| {
                it.is_original(&id) && node.is_none_or(|node| it.manifest.node == node)
            })
        };
        let mut snapshots = Vec::from_iter(self.list()?.into_iter().filter_map(removable));
        snapshots.truncate(snapshots.len().saturating_sub(keep));
        snapshots.into_iter().map(|snapshot| self.remove(&snapshot).map(|()| snapshot.manifest.id)).collect()
    }

    pub(crate) fn remove(&self, snapshot: &Snapshot) -> Result<(), SnapshotError> {
        self.0.remove(&snapshot.manifest)
    }
}

impl fmt::Display for Repository {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.name())
    }
}
