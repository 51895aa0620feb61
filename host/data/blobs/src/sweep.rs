//! Removes the chunks that one turn has left unused.

use std::collections::BTreeMap;

use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError, LocalBatch, Replica, UploadGuard, UploadId, UploadMarker};
use tokio::{runtime::Handle, sync::oneshot, task::JoinHandle};

use crate::{
    batches,
    manifest::{MANIFEST_ROW, Manifest},
    read::uploads_in_use,
};

/// The versions of files that a turn has uploaded, replaced or removed.
///
/// When the turn has ended, the chunks of each version are removed unless a committed manifest names it. The same rule
/// serves a commit, a rollback and a trap. Dropping a sweep starts it, so [`start`](Self::start) it before the turn is
/// committed.
#[derive(Debug)]
pub struct Sweep {
    replica: Replica,
    /// The committer's thread can drop a sweep, and has no runtime of its own.
    runtime: Option<Handle>,
    versions: BTreeMap<UploadId, Key>,
    uploads: Vec<UploadGuard>,
}

/// Keeps a started sweep waiting. Drop it when the turn's batch is visible, or never will be.
#[derive(Debug)]
pub struct TurnGuard {
    _ended: oneshot::Sender<()>,
}

impl Sweep {
    /// An empty sweep. Outside a tokio runtime it removes nothing.
    pub fn new(replica: Replica) -> Self {
        Self { replica, runtime: Handle::try_current().ok(), versions: BTreeMap::new(), uploads: Vec::new() }
    }

    pub(crate) fn replica(&self) -> &Replica {
        &self.replica
    }

    /// Begins an upload that this sweep will examine.
    pub(crate) fn begin_upload(&mut self, key: Key) -> UploadId {
        let guard = self.replica.reader().begin_upload();
        let id = guard.id();
        self.versions.insert(id, key);
        self.uploads.push(guard);
        id
    }

    /// Takes over all that another sweep was to examine.
    pub(crate) fn append(&mut self, other: &mut Self) {
        self.versions.append(&mut other.versions);
        self.uploads.append(&mut other.uploads);
    }

    /// Adds the committed versions of a file. A manifest that cannot be read is left out, so that the file can be replaced.
    pub(crate) fn add_committed(&mut self, draft: &Draft, key: &Key) -> Result<(), DraftError> {
        for write in draft.named_writes(Kind::BLOBS, key, MANIFEST_ROW)? {
            if let Ok(Manifest { upload, .. }) = Manifest::decode(&write.value) {
                self.versions.insert(upload, key.clone());
            }
        }
        Ok(())
    }

    /// Removes a file in the turn of `draft`. Its chunks go when the turn has been committed.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn remove(&mut self, draft: &mut Draft, key: &Key) -> Result<(), DraftError> {
        self.add_committed(draft, key)?;
        draft.named_remove(Kind::BLOBS, key, MANIFEST_ROW)
    }

    /// Starts the task that sweeps once the guard is dropped. There is no task if there is nothing to examine.
    pub fn start(mut self) -> (TurnGuard, Option<JoinHandle<()>>) {
        let (sender, ended) = oneshot::channel();
        (TurnGuard { _ended: sender }, self.spawn(Some(ended)))
    }

    /// Commits the batch of the turn, and then sweeps.
    ///
    /// # Errors
    /// The batch was refused.
    pub async fn commit(self, batch: LocalBatch) -> Result<(), DraftError> {
        let replica = self.replica.clone();
        let (guard, task) = self.start();
        let committed = replica.commit_then(batch, move |_| drop(guard)).await;
        if let Some(task) = task {
            // The task logs its own failures.
            let _ = task.await;
        }
        committed.map(drop).map_err(batches::refused)
    }

    /// Sweeps now, after a turn that was not committed.
    pub async fn run(mut self) {
        if let Some(task) = self.spawn(None) {
            // The task logs its own failures.
            let _ = task.await;
        }
    }

    fn spawn(&mut self, turn: Option<oneshot::Receiver<()>>) -> Option<JoinHandle<()>> {
        let runtime = self.runtime.as_ref().filter(|_| !self.versions.is_empty())?;
        let versions = std::mem::take(&mut self.versions);
        let uploads = std::mem::take(&mut self.uploads);
        let replica = self.replica.clone();
        Some(runtime.spawn(async move {
            if let Some(turn) = turn {
                // Nothing is sent: the guard is dropped.
                let _ = turn.await;
            }
            drop(uploads);
            for (id, key) in versions {
                if let Err(error) = remove_if_unused(&replica, key.clone(), id).await
                    && !replica.is_closed()
                {
                    tracing::warn!(%key, %error, "cannot remove the unused chunks of a file; the node will try again later");
                }
            }
        }))
    }
}

impl Drop for Sweep {
    fn drop(&mut self) {
        self.spawn(None);
    }
}

async fn remove_if_unused(replica: &Replica, key: Key, id: UploadId) -> Result<(), DraftError> {
    // A turn under a cluster lock sees the manifests of undecided turns. Their own sweeps examine those after the decision.
    if replica.reader().lock_upload(id).is_none() {
        return Ok(());
    }
    let marker = UploadMarker { id, kind: Kind::BLOB_CHUNKS, key: key.clone() };
    if !batches::run(replica, move |draft| Ok(uploads_in_use(draft, &key)?.contains(&id))).await? {
        batches::remove_upload(replica, &marker).await?;
    }
    Ok(())
}

/// Removes a file and its chunks, outside a guest's turn. The key may be reserved.
///
/// # Errors
/// Storage cannot be read or written.
pub async fn remove_file(replica: &Replica, key: Key) -> Result<(), DraftError> {
    let mut sweep = Sweep::new(replica.clone());
    let (sweep, batch) =
        batches::prepare(replica, move |draft| sweep.remove(draft, &key).map(|()| sweep)).await?;
    sweep.commit(batch).await
}
