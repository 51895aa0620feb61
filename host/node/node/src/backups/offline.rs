//! Imports into a datastore that no node has open.

use std::path::Path;

use bytes::Bytes;
use numax_api_types::problem::unavailable;
use numax_api_types::{ImportOptions, Imported, Problem};
use numax_replica::{CoreConfig, Meta, OpenError, Replica, ReplicaConfig, engine_of};
use numax_store::FsDisk;
use numax_store_tools::import::{OpenFiles, import_offline};

use crate::NodeError;

/// A datastore that is open without a node. Its peers receive the writes when the node starts again.
pub struct OfflineDatastore {
    replica: Replica,
    files: OpenFiles,
}

impl OfflineDatastore {
    /// Opens the datastore in a directory. Returns `None` if the directory holds none. Blocks.
    ///
    /// # Errors
    /// The datastore is in use or damaged, or needs a migration.
    pub fn open(path: &Path) -> Result<Option<Self>, NodeError> {
        let open = || -> Result<Option<Self>, OpenError> {
            if !path.join("meta.json").exists() {
                return Ok(None);
            }
            let Some(meta) = Meta::load(&FsDisk::open(path)?)? else { return Ok(None) };
            let node = meta.owner()?;
            let engine = engine_of(path)?.unwrap_or_default();
            let core = CoreConfig::new(node).resized(numax_os::memory::for_storage);
            let replica = Replica::open(ReplicaConfig { engine, core, ..ReplicaConfig::new(path, node) })?;
            if let Some(revocation) = numax_net::OwnRevocation::read(path) {
                crate::cluster::refuse_writes_if_revoked(&replica, revocation);
            }
            Ok(Some(Self { replica, files: OpenFiles::default() }))
        };
        open().map_err(|source| NodeError::Datastore { path: path.to_owned(), source })
    }

    pub(crate) fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Imports JSON lines, as a running node does. Claims are refused, because they need a vote.
    ///
    /// # Errors
    /// A line is invalid, or the datastore cannot be written.
    pub async fn import(&self, text: Bytes, options: ImportOptions) -> Result<Imported, Problem> {
        import_offline(self.replica.clone(), self.files.clone(), text, options).await
    }

    /// Syncs and closes the datastore.
    ///
    /// # Errors
    /// The datastore cannot be written.
    pub async fn close(self) -> Result<(), Problem> {
        self.files.abort().await;
        self.replica.shutdown().await.map_err(unavailable)
    }
}
