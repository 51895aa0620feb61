//! Applies batches to rows without a log, to rebuild an earlier state.

use std::sync::Arc;

use numax_crdt::{Batch, Hlc, NodeId, VersionVector};
use numax_store::KvBackend;

use super::generation::Generation;
use crate::{
    applied::Changes,
    config::CoreConfig,
    error::OpenError,
    rows::{notes::Notes, state_view::StateView},
};

/// Rows, and bytes of rows, that are kept in memory before they go to the engine.
const BUFFER_ROWS: usize = 16_384;
const BUFFER_BYTES: usize = 4 << 20;

/// Writes to an engine that holds a copy of some datastore's rows, or none.
pub struct Rebuilder {
    rows: Generation,
    clock: Hlc,
}

impl Rebuilder {
    /// Continues from the rows that the engine has.
    ///
    /// # Errors
    /// The engine's, as for every function here.
    pub fn new(engine: Arc<dyn KvBackend>) -> Result<Self, OpenError> {
        let config = CoreConfig {
            cache_rows: BUFFER_ROWS,
            cache_bytes: BUFFER_BYTES,
            ..CoreConfig::new(NodeId::default())
        };
        let (rows, notes) = Generation::load(engine, &config)?;
        Ok(Self { rows, clock: notes.clock })
    }

    /// Applies a batch after those that it depends on. A caller that needs only some keys may leave out the batches and
    /// operations of the others.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn apply(&mut self, batch: &Batch) -> Result<(), OpenError> {
        self.clock = self.clock.max(batch.hlc);
        // With batches left out, a head may never be named again, and the heads would grow without bound.
        self.rows.heads.retain(|head| head.origin != batch.origin);
        self.rows.apply(batch.dot(), &batch.heads, &batch.ops, None, &mut Changes::default())?;
        self.rows.stage_heads()?;
        self.rows.publish(0);
        let is_full = {
            let state = self.rows.shared.state();
            state.active.len() >= BUFFER_ROWS || state.overlay_bytes() >= BUFFER_BYTES as u64
        };
        if is_full { self.flush() } else { Ok(()) }
    }

    /// Adds batches that were left out to the version vector.
    pub fn cover(&mut self, vector: &VersionVector) {
        for (origin, seq) in vector.iter() {
            self.rows.know(*origin, seq, self.rows.unlogged.get(origin));
        }
        self.rows.publish(0);
    }

    /// The rows so far. They have no owner, so a node that opens a copy of them starts a new log.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn view(&mut self) -> Result<StateView, OpenError> {
        self.flush()?;
        Ok(StateView::new(self.rows.shared.engine().view()?)?)
    }

    fn flush(&mut self) -> Result<(), OpenError> {
        let frozen = self.rows.shared.freeze().unwrap_or_default();
        let notes = Notes { node: None, position: 1, clock: self.clock, sum: self.rows.sum, filled: None };
        self.rows.shared.engine().commit(notes.batch(&frozen, &self.rows.take_changed()))?;
        self.rows.shared.thaw();
        Ok(())
    }
}
