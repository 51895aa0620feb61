//! Gives tools the log and the checkpoint of an open datastore, to read its past beside the core.

use std::sync::Arc;

use numax_crdt::{NodeId, VersionVector};
use numax_store::Generations;

use super::Core;
use crate::{
    error::LogError,
    log::{self, PinnedSegment},
};

/// What a datastore had recorded at one moment.
pub struct Recorded {
    /// The node whose datastore it is.
    pub node: NodeId,
    /// The log, oldest segment first.
    pub segments: Vec<PinnedSegment>,
    /// The batches that were in the rows.
    pub vector: VersionVector,
    /// The latest time that the node had given to a write or adopted from a peer, in Unix milliseconds.
    pub clock_ms: u64,
    /// For the checkpoint. The datastore's files stay open while this is held.
    pub generations: Arc<dyn Generations>,
}

impl Core {
    /// Begins to list everything that was committed so far. The job opens the files, and may run beside the core.
    pub fn begin_recorded(&mut self) -> impl FnOnce() -> Result<Recorded, LogError> + use<> {
        let written = self.write_buffer();
        let end = if self.is_broken() { self.log.synced() } else { self.log.end() };
        let disk = self.disk();
        let segments = self.log.reader().segments();
        let recorded = Recorded {
            node: self.config.node,
            segments: Vec::new(),
            vector: self.now.vector.clone(),
            clock_ms: self.latest_time_ms(),
            generations: self.generations(),
        };
        move || {
            written?;
            Ok(Recorded { segments: log::pin(&*disk, segments, end)?, ..recorded })
        }
    }
}
