//! Replays the log into rows.

use std::sync::Arc;

use numax_crdt::{Batch, HlcClock, VersionVector};
use numax_store::KvBackend;

use super::{generation::Generation, receive::Incoming};
use crate::{
    applied::Changes,
    config::CoreConfig,
    error::CoreError,
    log::{Record, Source},
    planted::Planted,
    rows::{name, notes::Notes},
};

/// Rows after which a replay writes to the engine: a lost engine is rebuilt from the whole log in bounded memory.
const WRITE_AT: usize = 65_536;

/// Applies the log's records after what engines include.
pub(super) struct Replay<'a> {
    config: &'a CoreConfig,
    now_ms: u64,
    pub clock: HlcClock,
    pub now: Generation,
    /// What the engine's notes say.
    pub notes: Notes,
    /// The rows that a state transfer is making, and the position that they include.
    pub incoming: Option<(Incoming, u64)>,
    /// Whether rows may be written to the engine in between.
    pub writes: bool,
}

/// Whether everything that a batch depends on was applied.
fn is_ready(batch: &Batch, vector: &VersionVector) -> bool {
    vector.get(&batch.origin) + 1 == batch.seq && batch.heads.iter().all(|head| vector.covers(*head))
}

impl<'a> Replay<'a> {
    /// From the current engine, and perhaps that of a state transfer.
    pub(super) fn begin(
        engine: Arc<dyn KvBackend>,
        next: Option<Arc<dyn KvBackend>>,
        config: &'a CoreConfig,
        now_ms: u64,
    ) -> Result<Self, CoreError> {
        let (now, notes) = Generation::load(engine, config)?;
        let incoming = match next {
            Some(engine) => Incoming::load(engine, config)?,
            None => None,
        };
        let clock = HlcClock::starting_after(notes.clock);
        Ok(Self { config, now_ms, clock, now, notes, incoming, writes: false })
    }

    /// The log positions that the engines include, the least and the greatest.
    pub(super) fn positions(&self) -> (u64, u64) {
        let now = self.notes.position;
        let next = self.incoming.as_ref().map(|(_, position)| *position);
        (now.min(next.unwrap_or(now)), now.max(next.unwrap_or(now)))
    }

    pub(super) fn record(&mut self, end: u64, record: Record) -> Result<(), CoreError> {
        let batch = record.batch.map(Batch::decode).transpose()?;
        if let Some(batch) = &batch {
            match record.source {
                Source::Own => self.clock = HlcClock::starting_after(self.clock.last().max(batch.hlc)),
                _ => _ = self.clock.observe(batch.hlc, self.now_ms, self.config.max_skew_ms),
            }
        }
        if let Some((incoming, _)) = self.incoming.as_mut().filter(|(_, position)| end > *position) {
            if let Some(batch) = batch.as_ref().filter(|batch| is_ready(batch, &incoming.rows.vector)) {
                incoming.take(batch, false)?;
            }
            incoming.take_local(&record.local);
            incoming.rows.stage_heads()?;
            incoming.rows.publish(end);
        }
        if end <= self.notes.position {
            return Ok(());
        }
        if let Some(batch) = batch.filter(|batch| !self.now.vector.covers(batch.dot())) {
            let ready = is_ready(&batch, &self.now.vector) || self.config.has_bug(Planted::NoCausality);
            if ready {
                self.now.apply(batch.dot(), &batch.heads, &batch.ops, None, &mut Changes::default())?;
            } else if record.source != Source::Transfer {
                // The log has everything before this batch, unless that came by a state transfer whose rows are lost.
                let detail =
                    format!("the log continues with batch {}, but earlier batches are missing", batch.dot());
                return Err(CoreError::RowsLost(detail));
            }
        }
        for (key, value) in record.local {
            self.now.staging.put_unread(&name::local(&key), value);
        }
        self.now.stage_heads()?;
        self.now.publish(end);
        // Few rows can be large.
        let lag = self.now.shared.state().overlay_bytes().max(end - self.notes.position);
        let lags = lag > self.config.max_lag_bytes;
        if self.writes && (lags || self.now.shared.state().active.len() >= WRITE_AT) {
            self.write(end)?;
        }
        Ok(())
    }

    /// Writes what was replayed to the engine. The log is synced as far as it is read.
    fn write(&mut self, end: u64) -> Result<(), CoreError> {
        let Some(frozen) = self.now.shared.freeze() else { return Ok(()) };
        let node = Some(self.config.node);
        let clock = self.clock.last();
        let sum = self.now.sum;
        let notes = Notes { node, position: end, clock, sum, filled: None };
        self.now.shared.engine().commit(notes.batch(&frozen, &self.now.take_changed()))?;
        self.now.shared.thaw();
        self.notes = notes;
        Ok(())
    }
}
