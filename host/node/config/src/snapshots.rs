//! Where the settings put snapshots.

use std::path::PathBuf;

use numax_snapshots::{Location, Repository, SnapshotError};

use crate::NodeConfig;

/// The folder's name in a datastore, when nobody names another.
const FOLDER: &str = "snapshots";

impl NodeConfig {
    /// Where snapshots go.
    ///
    /// # Errors
    /// What is wrong with the place, or with the variables that say how it is reached.
    pub fn snapshots(&self) -> Result<Repository, SnapshotError> {
        self.snapshots_at(&self.snapshot_location())
    }

    /// Snapshots at another place, reached as those of this node are.
    ///
    /// # Errors
    /// See [`snapshots`](Self::snapshots).
    pub fn snapshots_at(&self, location: &Location) -> Result<Repository, SnapshotError> {
        Repository::open(location, &self.aws, &self.snapshot_scratch())
    }

    /// Where snapshots go, as it was written.
    #[must_use]
    pub fn snapshot_location(&self) -> Location {
        let default = || Location::Folder(self.datastore.value.join(FOLDER));
        self.snapshot_dir.value.clone().unwrap_or_else(default)
    }

    /// A folder of the datastore with room for a snapshot that is on its way.
    #[must_use]
    pub fn snapshot_scratch(&self) -> PathBuf {
        self.datastore.value.join(FOLDER)
    }
}
