//! Fills an empty engine with rows that come from no log, such as those of a migration.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{
    Dot, Hlc, Key, Kind, NodeId, VersionVector, Write, apply, family::text::Union, row, text::State,
};
use numax_store::KvBackend;

use super::generation::Generation;
use crate::{
    config::CoreConfig,
    error::{CoreError, OpenError},
    rows::{name, notes::Notes, staging::StagedRows},
};

/// Rows, and bytes of rows, that are kept in memory before they go to the engine.
const BUFFER_ROWS: usize = 4096;
const BUFFER_BYTES: usize = 1 << 20;

/// Writes rows with their heads, indexes and checksum, in bounded memory. Each row may be given only once.
pub struct Seeder {
    rows: Generation,
    clock: Hlc,
}

impl Seeder {
    /// Starts on an empty engine. The rows must include exactly the batches that `vector` covers.
    ///
    /// # Errors
    /// The engine's, as for every function here.
    pub fn new(engine: Arc<dyn KvBackend>, vector: &VersionVector, clock: Hlc) -> Result<Self, OpenError> {
        let config = CoreConfig {
            cache_rows: BUFFER_ROWS,
            cache_bytes: BUFFER_BYTES,
            ..CoreConfig::new(NodeId::default())
        };
        let (mut rows, _) = Generation::load(engine, &config)?;
        for (origin, seq) in vector.iter() {
            rows.know(*origin, seq, seq);
        }
        rows.publish(0);
        Ok(Self { rows, clock })
    }

    /// Adds a replicated row of any family except documents.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn row(&mut self, kind: Kind, key: &Key, sub: &[u8], writes: Vec<Write>) -> Result<(), OpenError> {
        if let Some(last) = writes.first().map(|write| write.dot) {
            let mut rows = StagedRows::new(&self.rows.shared, &mut self.rows.staging, kind, key);
            let row = row::encode(&mut rows, writes);
            apply::replace(&mut rows, kind, sub, None, row, last).map_err(CoreError::from)?;
        }
        self.flush_if_full()
    }

    /// Adds a document, whose last edit is attributed to the batch `last`.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn document(&mut self, key: &Key, state: State, last: Dot) -> Result<(), OpenError> {
        {
            let mut rows = StagedRows::new(&self.rows.shared, &mut self.rows.staging, Kind::Doc, key);
            let union = Union::of(None, state).map_err(CoreError::from)?;
            union.write(None, &mut rows, key, last).map_err(CoreError::from)?;
        }
        self.flush_if_full()
    }

    /// Adds a node-local value.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn local(&mut self, key: &[u8], value: Bytes) -> Result<(), OpenError> {
        self.rows.staging.put_unread(&name::local(key), Some(value));
        self.flush_if_full()
    }

    /// Writes and syncs the rest. The first node to open the rows owns them, and starts a new log.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn finish(mut self) -> Result<(), OpenError> {
        self.flush()
    }

    fn flush_if_full(&mut self) -> Result<(), OpenError> {
        self.rows.publish(0);
        let is_full = {
            let state = self.rows.shared.state();
            state.active.len() >= BUFFER_ROWS || state.overlay_bytes() >= BUFFER_BYTES as u64
        };
        if is_full { self.flush() } else { Ok(()) }
    }

    fn flush(&mut self) -> Result<(), OpenError> {
        let frozen = self.rows.shared.freeze().unwrap_or_default();
        // A position without an owner marks rows as handed over.
        let notes = Notes { node: None, position: 1, clock: self.clock, sum: self.rows.sum, filled: None };
        let engine = self.rows.shared.engine();
        engine.commit(notes.batch(&frozen, &self.rows.take_changed()))?;
        self.rows.shared.thaw();
        Ok(engine.sync()?)
    }
}
