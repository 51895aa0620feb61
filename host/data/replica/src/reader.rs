//! A handle on a datastore's committed rows.

use std::sync::Arc;

use numax_crdt::{NodeId, Origin, Range, VersionVector};

use crate::proposals::{BrokenSession, Proposal, guard_key};
use crate::rows::{
    layer::Layer,
    name,
    shared::Shared,
    stored::{Keys, stored},
};
use crate::uploads::{UploadGuard, UploadId};

/// Committed rows, for a [`Draft`](crate::Draft) to read. Cheap to clone; every thread may have one.
#[derive(Clone)]
pub struct Reader {
    pub(crate) shared: Arc<Shared>,
}

/// Taken before something is read; see [`Reader::seen`]. The default is the moment when the datastore was opened.
#[derive(Debug, Default, Clone, Copy, PartialEq, Eq)]
pub struct Mark(u64);

impl Reader {
    /// A mark to be taken before something is read.
    pub fn mark(&self) -> Mark {
        Mark(self.shared.times_taken_back())
    }

    /// The log position after everything that can have been seen since a mark. Under `fsync` rows are visible before
    /// they are durable, so output that depends on them waits for this position. [`u64::MAX`], which no log reaches,
    /// if rows were rolled back since the mark.
    pub fn seen(&self, since: Mark) -> u64 {
        let visible = self.shared.visible();
        if self.mark() == since { visible } else { u64::MAX }
    }

    /// The node whose datastore it is.
    pub fn node(&self) -> NodeId {
        self.shared.node()
    }

    /// The origin under which this process writes; none before it has written.
    pub fn origin(&self) -> Option<Origin> {
        self.shared.origin()
    }

    /// What this node shows others of what it has.
    pub fn vector(&self) -> VersionVector {
        self.shared.advertised().clone()
    }

    /// Bytes of the rows under these keys, with their names, of which long ones [count more](numax_store::footprint); they are
    /// counted until there are `enough`. Blocks.
    ///
    /// # Errors
    /// When storage cannot be read.
    pub fn stored(&self, keys: &[Keys], enough: u64) -> Result<u64, numax_store::KvError> {
        stored(&self.shared, keys.iter().flat_map(Keys::ranges).collect(), enough)
    }

    /// The same of all rows.
    ///
    /// # Errors
    /// When storage cannot be read.
    pub fn stored_in_all(&self, enough: u64) -> Result<u64, numax_store::KvError> {
        let range = |from, to| Range { from, to: Some(to), back: false };
        let tables =
            vec![range(name::first_row(), name::end_of_rows()), range(name::end_of_rows(), name::end())];
        stored(&self.shared, tables, enough)
    }

    /// Bytes of the engine's files, which have all rows but the latest. Blocks.
    pub fn engine_bytes(&self) -> u64 {
        self.shared.engine().disk_bytes()
    }

    /// Whether the log is on its way to stopping all writers: it grows into the room of the next checkpoint, or far ahead of the
    /// engine. Those who write much had better go slowly then.
    pub fn is_crowded(&self) -> bool {
        self.shared.is_crowded()
    }

    /// How many times more slowly still, because the disk's last room has to outlast a state transfer. Mostly 1.
    pub fn scarcity(&self) -> usize {
        usize::try_from(self.shared.scarcity()).unwrap_or(usize::MAX)
    }

    /// Begins an upload with a new id. Keep the guard until the last batch of the upload is visible, or never will be.
    pub fn begin_upload(&self) -> UploadGuard {
        loop {
            if let Some(guard) = self.shared.uploads.write(self.shared.draw_upload_id()) {
                return guard;
            }
        }
    }

    /// Locks an upload for clean-up. None while this process writes or removes it.
    pub fn lock_upload(&self, id: UploadId) -> Option<UploadGuard> {
        self.shared.uploads.remove(id)
    }

    /// The last undecided proposal of a session. That session's drafts can have read it and all before it.
    ///
    /// # Errors
    /// See [`BrokenSession`].
    pub fn undecided(&self, session: Origin) -> Result<Option<Proposal>, BrokenSession> {
        match self.shared.state().layers.get(&session) {
            Some(layer) if layer.is_broken => Err(BrokenSession),
            layer => Ok(layer.and_then(|layer| layer.last)),
        }
    }

    /// Whether an undecided proposal of this datastore [guards](crate::LocalBatch::guard) a name.
    pub fn is_guarded(&self, guarded: &[u8]) -> bool {
        let has_guard = |layer: &Layer| layer.rows.get(&name::local(&guard_key(guarded))).is_some();
        self.shared.state().layers.values().any(has_guard)
    }

    /// Whether reads see a batch. What a state transfer brings counts only at its end.
    pub fn has(&self, batch: numax_crdt::Dot) -> bool {
        self.shared.has(batch)
    }
}

impl std::fmt::Debug for Reader {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Reader").field("node", &self.node()).finish_non_exhaustive()
    }
}
