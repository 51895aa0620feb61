//! The core: one datastore as a deterministic, synchronous machine. Time, randomness and I/O come in from outside, so
//! that the simulator runs what the node runs.
//!
//! A *group* of requests is committed at once: dots and times are assigned, rows staged, all records appended in one
//! write, and only then rows and vector become visible, in one step. A failed append drops the staged rows. A request
//! that fails is undone alone.
//!
//! - `generation`: rows, and exactly which batches are in them;
//! - `group`, `local`, `ingest`: what is written here, and what comes from peers;
//! - `proposals`, `undecided`: batches that take effect only after a decision;
//! - `durable`: what may leave this node, and rolling back after a failed sync;
//! - `flush`, `open`, `replay`, `recover`: moving rows to the engine, and recovering them from the log;
//! - `read`, `stored`: for peers; `give`, `receive`, `page`, `abridge`: state transfer; `tidy`, `age`: trimming the log;
//! - `reclaim`, `compact`: freeing the disk space of deleted rows;
//! - `fold`: compacting texts; `seed`: writing rows that come from no log;
//! - `past`, `rebuild`: for tools that read earlier states;
//! - `machine`: when all this happens.

mod abridge;
mod age;
mod clocks;
mod compact;
mod durable;
mod flush;
mod fold;
mod generation;
mod give;
mod group;
mod ingest;
mod inspect;
mod local;
mod low;
pub mod machine;
mod merge;
mod open;
mod page;
pub(crate) mod past;
mod pending;
mod prepare;
mod proposals;
mod read;
pub(crate) mod rebuild;
mod receive;
mod recent;
mod reclaim;
mod recover;
mod replay;
pub(crate) mod seed;
mod stored;
mod tidy;
mod undecided;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
};

pub use numax_crdt::{Ask, Ingested, LogPage, PageRequest, Read, Told, TransferState};
use numax_crdt::{Dot, HlcClock, Key, Origin, VersionVector};
use numax_store::{Disk, Generations, KvBackend};

pub use clocks::Clocks;
pub use compact::CompactJob;
pub use flush::{FlushJob, FlushOutcome, SyncJob};
pub use fold::FoldJob;
pub use group::{GroupOutcome, Request, Response};
pub(crate) use inspect::state_hash;
pub use prepare::Prepared;
pub use read::ReadJob;
pub use reclaim::{ReclaimJob, Reclaimed};
pub(crate) use recover::log_leads_on;
pub use tidy::SaveJob;

use crate::{
    config::CoreConfig,
    error::LogError,
    log::{Log, LogReader, LogStats},
    reader::Reader,
    rows::closed::ClosedEngine,
};
use flush::Flushed;
use generation::Generation;
use receive::Incoming;

/// How a datastore is.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Health {
    /// All is well.
    Ok,
    /// It takes no writes until the node is started again, for this reason. Reads go on.
    ReadOnly(String),
}

/// What is wrong with a datastore that may pass without a restart.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Trouble {
    /// Batches are refused for want of space.
    DiskFull,
    /// Rows are lost or damaged, and are asked of peers.
    RowsDamaged,
    /// Rows cannot be written to the engine.
    EngineFails,
    /// The same, and the log is so far ahead of the engine that batches are refused.
    EngineBlocksWrites,
}

/// A committed batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CommitTicket {
    /// The log position after it: compare with [`Durable`](crate::Durable).
    pub position: u64,
    /// Its name; none when it wrote nothing that is replicated.
    pub dot: Option<Dot>,
    /// What it costs a peer: its replicated bytes, or more if it touches far more of rows.
    pub bytes: usize,
    /// The name of the batch that was proposed. `dot` is then that of its last carrier.
    pub proposed: Option<Dot>,
}

impl CommitTicket {
    /// The ticket of a request that has written nothing.
    pub fn nothing(position: u64) -> Self {
        Self { position, dot: None, bytes: 0, proposed: None }
    }
}

/// One datastore. See the module's text.
pub struct Core {
    config: CoreConfig,
    disk: Arc<dyn Disk>,
    generations: Arc<dyn Generations>,
    log: Log,
    /// What readers see.
    now: Generation,
    flushed: Flushed,
    /// The generation that a state transfer builds.
    incoming: Option<Incoming>,
    /// An engine that was replaced, to be closed beside the core.
    retired: Option<Arc<dyn KvBackend>>,
    clock: HlcClock,
    /// Batches that may not be sent yet, by the log position after them.
    unadvertised: VecDeque<(u64, Dot)>,
    /// Around the records with node-local writes that are not synced.
    local_since: Option<(u64, u64)>,
    /// Readers were rolled back after the log failed.
    taken_back: bool,
    pending: pending::Pending,
    sessions: BTreeMap<Origin, undecided::Session>,
    /// The rows may decide proposals that no group has looked at: they were just opened, or replaced by a state transfer.
    are_decisions_due: bool,
    recent: recent::Recent,
    clocks: Clocks,
    low: low::LowSpace,
    pub(crate) write_guards: Vec<local::WriteGuard>,
    /// Origins under which two processes have written.
    doubled: BTreeSet<Origin>,
    /// Of each origin the last batch that has met more than [`CoreConfig::max_read_bytes`].
    oversized: VersionVector,
    giving: give::Giving,
    saved: tidy::Saved,
    reclaim: reclaim::Reclaim,
    compaction: compact::Compaction,
    /// The text whose fold was begun last.
    folded_last: Key,
}

impl Core {
    /// Committed rows.
    pub fn reader(&self) -> Reader {
        Reader { shared: self.now.shared.clone() }
    }

    /// The origin under which this process writes; none before it has written.
    pub fn origin(&self) -> Option<Origin> {
        self.now.shared.origin()
    }

    /// The version vector that peers see. During a state transfer it includes everything that will be here at its
    /// end.
    pub fn vector(&self) -> VersionVector {
        self.now.shared.advertised().clone()
    }

    /// The batches that are in the rows.
    pub fn rows_vector(&self) -> &VersionVector {
        &self.now.vector
    }

    /// Every batch that need not come again.
    fn knows(&self) -> &VersionVector {
        self.incoming.as_ref().map_or(&self.now.vector, |incoming| &incoming.rows.vector)
    }

    /// The log position after the last record.
    pub fn position(&self) -> u64 {
        self.log.end()
    }

    /// The log position up to which a power cut loses nothing. A sync that has run counts, also before it was handed
    /// back.
    pub fn synced_position(&self) -> u64 {
        self.log.synced()
    }

    /// Size of the log.
    pub(crate) fn log_bytes(&self) -> u64 {
        self.log.bytes()
    }

    /// What was written to the log since the datastore was opened.
    pub fn log_stats(&self) -> LogStats {
        self.log.stats()
    }

    /// How the datastore is.
    pub fn health(&self) -> Health {
        self.log.broken().map_or(Health::Ok, |reason| Health::ReadOnly(reason.to_string()))
    }

    /// What is wrong with its rows, if anything.
    pub(crate) fn trouble(&self) -> Option<Trouble> {
        let fails = self.flush_failure().map(|_| match self.disk.check_room(self.unwritten_bytes()) {
            Ok(()) if self.lag_bytes() > self.config.max_lag_bytes => Trouble::EngineBlocksWrites,
            Ok(()) => Trouble::EngineFails,
            Err(_) => Trouble::DiskFull,
        });
        // Readiness depends on the troubles that refuse writes, so they come first.
        let may_write = matches!(fails, None | Some(Trouble::EngineFails));
        if may_write && self.is_distrusted() { Some(Trouble::RowsDamaged) } else { fails }
    }

    /// How often a write was refused for lack of disk space.
    pub(crate) fn refusals_for_space(&self) -> u64 {
        self.low.refusals
    }

    /// Its disk.
    pub(crate) fn disk(&self) -> Arc<dyn Disk> {
        self.disk.clone()
    }

    /// Which clocks are known to be wrong, and by how much.
    pub fn clocks(&self) -> &Clocks {
        &self.clocks
    }

    /// The latest time that this node has given to a write or adopted from a peer, in Unix milliseconds.
    pub(crate) fn latest_time_ms(&self) -> u64 {
        self.clock.last().ms()
    }

    /// Whether the log takes no more writes.
    pub(crate) fn is_broken(&self) -> bool {
        self.log.broken().is_some()
    }

    /// Origins under which two processes have written, as was seen since the datastore was opened. It takes a copy of
    /// a running process's memory.
    pub fn doubled(&self) -> &BTreeSet<Origin> {
        &self.doubled
    }

    /// Remote batches that wait for batches before them.
    pub fn pending(&self) -> usize {
        self.pending.len()
    }

    /// What they take in memory, in bytes: at most [`CoreConfig::pending_bytes`].
    pub fn pending_bytes(&self) -> usize {
        self.pending.bytes()
    }

    /// Batches that `vector` lacks, in an order in which they can be applied, about `max_bytes` of them at once. A page may
    /// be empty and still have a next one.
    ///
    /// # Errors
    /// [`LogError::Behind`] when the log no longer reaches back that far.
    pub fn batches_after(
        &mut self,
        vector: &VersionVector,
        cursor: Option<u64>,
        max_bytes: usize,
    ) -> Result<LogPage, LogError> {
        self.write_buffer()?;
        let shown = self.now.shared.advertised();
        self.log.reader().batches_after(vector, &shown, cursor, max_bytes)
    }

    /// All batches that the log still has from a position on (none: from its start), and where to continue.
    ///
    /// # Errors
    /// When it cannot be read, or what was asked for is gone.
    pub fn log_page(&mut self, cursor: Option<u64>, max_bytes: usize) -> Result<LogPage, LogError> {
        self.write_buffer()?;
        self.log.reader().batches_from(cursor, max_bytes)
    }

    /// What had been applied before the first batch that the log still has.
    pub fn log_start_vector(&self) -> VersionVector {
        self.log.first_vector()
    }

    /// Writes buffered records to the file, for readers of the log.
    fn write_buffer(&mut self) -> Result<(), LogError> {
        // Readers must not see what a failed sync left in the file.
        if self.log.broken().is_none() {
            self.log.write_buffer()?;
            self.log.expose(self.leaves());
        }
        Ok(())
    }

    /// Takes the engine away from readers, who may outlive the datastore and must not keep its files open.
    pub(crate) fn close_engine(&mut self) -> Arc<dyn KvBackend> {
        self.incoming = None;
        self.retired = None;
        self.saved.stop();
        self.generations = Arc::new(ClosedEngine);
        self.giving = give::Giving::default();
        self.now.shared.close_engine()
    }

    pub(crate) fn generations(&self) -> Arc<dyn Generations> {
        self.generations.clone()
    }

    pub(crate) fn log_reader(&self) -> Arc<LogReader> {
        self.log.reader().clone()
    }
}
