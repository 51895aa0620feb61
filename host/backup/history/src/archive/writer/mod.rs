//! Writes one node's archive: copies the log and takes snapshots. Its children prune and verify the archive.
//!
//! Every step reads the index, changes it and writes it back. A step that fails at any point can therefore be repeated.

mod pruning;
mod verify;

use parking_lot::Mutex;
use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use numax_crdt::{BatchHeader, NodeId, Origin};
use numax_replica::{LogPage, Read, Replica, Told, at_rest::StateView};
use numax_snapshots::{CreateOptions, Facts, Repository};

pub use self::pruning::LastCopy;
use super::{
    ArchiveError, Period,
    facts_file::FactsFile,
    index::{Index, Span, Token, folder_of},
    log_file,
    reader::periods,
    schedule::{Schedule, millis},
};

/// The settings of a [`Writer`].
#[derive(Clone)]
pub struct WriterOptions {
    /// When snapshots are taken and pruned.
    pub schedule: Schedule,
    /// The node's cluster, if it has one.
    pub cluster: Option<String>,
    /// Reads what the node knows about its cluster now.
    pub facts: Arc<dyn Fn() -> Result<Facts, String> + Send + Sync>,
    /// Whether a node is retired, so that its archive is to be pruned. For this node: whether it has handed over its batches.
    pub is_retired: Arc<dyn Fn(NodeId) -> bool + Send + Sync>,
    /// A monotonic clock that starts at zero with the writer.
    pub uptime: Arc<dyn Fn() -> Duration + Send + Sync>,
}

/// The outcome of [`Writer::copy`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Copied {
    /// The archive has the log up to this position.
    All(u64),
    /// One file was written, and the log has more.
    Part,
    /// Nothing was copied, because the log does not continue the archive. [`Writer::snapshot`] starts a new period.
    NeedsSnapshot,
    /// Nothing was copied, because a state transfer is replacing the rows.
    InTransfer,
}

/// The writer of a datastore's archive. One thread may copy while another takes snapshots and prunes. All calls block.
pub struct Writer {
    replica: Replica,
    location: Repository,
    folder: Repository,
    options: WriterOptions,
    token: Token,
    /// Held from reading the index to writing it.
    session: Mutex<Session>,
    /// The index as it was last read or written.
    known: Mutex<Option<Index>>,
    /// The facts as they were last written.
    facts: Mutex<FactsFile>,
    losses: Mutex<verify::Losses>,
    /// What the last pruning of retired nodes' archives has kept.
    kept_of_retired: Mutex<Vec<LastCopy>>,
}

#[derive(Default)]
struct Session {
    /// [`Index::uptime_ms`] when this writer first read the index.
    earlier_uptime_ms: Option<u64>,
    has_written: bool,
    /// Whether the location has [`Writer::facts`].
    has_stored_facts: bool,
}

impl Writer {
    /// A writer for a snapshot folder or bucket. It does not block.
    #[must_use]
    pub fn new(replica: Replica, location: &Repository, options: WriterOptions) -> Self {
        let unique = format!("{} {} {:?}", replica.node(), std::process::id(), std::time::SystemTime::now());
        let mut token = Token::default();
        blake3::Hasher::new().update(unique.as_bytes()).finalize_xof().fill(&mut token);
        let folder = folder_of(location, replica.node());
        let (session, known, facts, losses, kept_of_retired) = Default::default();
        let location = location.clone();
        Self { replica, location, folder, options, token, session, known, facts, losses, kept_of_retired }
    }

    /// Keeps the whole log from being trimmed, within the limits of [`Replica::hold_log`]. Each copy releases what it has copied.
    pub fn hold_log(&self) {
        self.replica.hold_log(Some(self.replica.log_start_position()));
    }

    /// The periods that the archive covered after the last step. It does not block.
    #[must_use]
    pub fn periods(&self) -> Vec<Period> {
        self.known.lock().as_ref().map(periods).unwrap_or_default()
    }

    /// Whether the last of the [`periods`](Self::periods) still receives the log. If not, a gap is growing.
    #[must_use]
    pub fn is_current(&self) -> bool {
        let known = self.known.lock();
        let last = known.as_ref().and_then(|index| index.runs().last()?.last());
        last.is_some_and(|span| !span.is_cut)
    }

    /// Whether the datastore has ever been restored, as of the last step.
    #[must_use]
    pub fn was_restored(&self) -> bool {
        !self.facts.lock().cluster.restores.is_empty()
    }

    /// Whether the archive needed a snapshot after the last step.
    #[must_use]
    pub fn is_snapshot_due(&self) -> bool {
        self.known.lock().as_ref().is_some_and(|index| {
            self.options.schedule.is_snapshot_due(index, self.now_ms())
                || self.losses.lock().affect_latest(index)
        })
    }

    /// Copies the whole log, and takes a snapshot and prunes if those are due.
    ///
    /// # Errors
    /// Those of the steps.
    pub fn catch_up(&self) -> Result<(), ArchiveError> {
        while self.copy()? == Copied::Part {}
        if self.is_snapshot_due() {
            self.snapshot()?;
        }
        if self.is_pruning_due() { self.prune() } else { Ok(()) }
    }

    /// Copies the batches that the archive lacks, at most one file of them.
    ///
    /// # Errors
    /// The log or the index cannot be read, or the location cannot be written.
    pub fn copy(&self) -> Result<Copied, ArchiveError> {
        let (copied, hold) = self.update(|index| self.copy_into(index))?;
        if let Some(position) = hold {
            self.replica.hold_log(Some(position));
        }
        Ok(copied)
    }

    /// Starts a new span with a snapshot of the current rows. It does nothing during a state transfer. Takes long.
    ///
    /// # Errors
    /// The rows cannot be read, or the location cannot be written.
    pub fn snapshot(&self) -> Result<(), ArchiveError> {
        let Some((span, rows)) = self.update(|index| self.begin_span(index))? else { return Ok(()) };
        let engine = Some(self.replica.engine());
        let facts = Some(self.facts.lock().cluster.clone());
        let options = CreateOptions { engine, cluster: self.options.cluster.clone(), facts };
        let folder = span.folder(&self.folder);
        let is_closed = || self.replica.is_closed();
        let snapshot = folder.create_until(&rows, self.replica.node(), span.from_ms, &options, &is_closed)?;
        drop(rows);
        // Written again, so that a rule which deletes old objects does not reach the file.
        self.session.lock().has_stored_facts = false;
        self.update(|index| {
            let is_same = |other: &&mut Span| (other.number, other.from_ms) == (span.number, span.from_ms);
            if let Some(span) = index.spans.iter_mut().find(is_same) {
                span.snapshot = Some(snapshot.manifest().id.clone());
                span.row_bytes = snapshot.manifest().row_bytes;
            }
            Ok(())
        })
    }

    /// The datastore's time. No write of this node is dated later, even after the wall clock was set back.
    fn now_ms(&self) -> u64 {
        self.replica.clock_lead_ms().saturating_add(self.replica.now_ms())
    }

    /// Reads the index, lets `change` change it, and writes it.
    fn update<T>(
        &self,
        change: impl FnOnce(&mut Index) -> Result<T, ArchiveError>,
    ) -> Result<T, ArchiveError> {
        let mut session = self.session.lock();
        let mut index = match Index::load(&self.folder, self.replica.node())? {
            Some(index) if session.has_written && index.writer != self.token => {
                return Err(ArchiveError::OtherWriter { place: self.folder.to_string() });
            }
            Some(index) => index,
            None => {
                if std::mem::take(&mut session.has_written) {
                    self.losses.lock().lose_all((self.options.uptime)());
                    session.has_stored_facts = false;
                }
                Index::new(self.replica.node(), self.token)
            }
        };
        if session.earlier_uptime_ms.is_none() {
            // A damaged file costs only time, because the archives of retired nodes are noticed again.
            *self.facts.lock() = FactsFile::load(&self.folder).ok().flatten().unwrap_or_default();
        }
        let earlier = *session.earlier_uptime_ms.get_or_insert(index.uptime_ms);
        index.uptime_ms = earlier.saturating_add(millis((self.options.uptime)()));
        index.writer = self.token;
        index.cluster.clone_from(&self.options.cluster);
        // Pruning must become due even if the change fails, because it may free the space that the change needs.
        *self.known.lock() = Some(index.clone());
        let result = change(&mut index)?;
        index.store(&self.folder)?;
        session.has_written = true;
        *self.known.lock() = Some(index);
        self.store_facts(&mut session)?;
        Ok(result)
    }

    /// Writes the facts if they have changed.
    fn store_facts(&self, session: &mut Session) -> Result<(), ArchiveError> {
        let cluster = (self.options.facts)().map_err(ArchiveError::Datastore)?;
        let file = {
            let mut facts = self.facts.lock();
            let has_handed_over = facts.has_handed_over || (self.options.is_retired)(self.replica.node());
            session.has_stored_facts &= facts.cluster == cluster && facts.has_handed_over == has_handed_over;
            (facts.cluster, facts.has_handed_over) = (cluster, has_handed_over);
            facts.clone()
        };
        if !session.has_stored_facts {
            file.store(&self.folder)?;
            session.has_stored_facts = true;
        }
        Ok(())
    }

    /// Also returns the log position from which the archive still needs the log, if that has changed.
    fn copy_into(&self, index: &mut Index) -> Result<(Copied, Option<u64>), ArchiveError> {
        if self.replica.transfer_state().is_some() {
            return Ok((Copied::InTransfer, None));
        }
        let began_ms = self.now_ms();
        let position = self.replica.readable_position();
        let archive = index.id;
        let generation = self.replica.generation();
        let is_replaced = std::mem::replace(&mut index.generation, generation) != generation;
        let Some(span) = index.open_span() else { return Ok((Copied::NeedsSnapshot, Some(position))) };
        // After a restore or a power cut, the archive can have batches that the datastore has lost.
        if !self.replica.paused(|now| now.vector.covers_vector(&span.end)) {
            span.is_cut = true;
            return Ok((Copied::NeedsSnapshot, Some(position)));
        }
        let Some(page) = self.read_log(span)? else {
            // A transfer that has just begun may still be abandoned.
            if self.replica.transfer_state().is_some() {
                return Ok((Copied::InTransfer, None));
            }
            if is_replaced || self.replica.generation() != generation {
                // A transfer has brought writes from before the last copy, which the log never had.
                let is_missed = |(origin, seq): (&Origin, u64)| {
                    origin.node != self.replica.node() && seq > span.end.get(origin)
                };
                if self.replica.vector().iter().any(is_missed) {
                    span.to_ms = span.heard_ms;
                }
            }
            span.is_cut = true;
            return Ok((Copied::NeedsSnapshot, Some(position)));
        };
        let latest_ms = self.append(archive, span, &page.batches)?;
        if page.next.is_none() {
            // Not the maximum: the clock may have been set back from a wrong time.
            span.to_ms = latest_ms.max(span.heard_ms).max(began_ms);
        } else {
            span.to_ms = span.to_ms.max(latest_ms);
        }
        Ok(match page.next {
            None => (Copied::All(position), Some(position)),
            Some(next) => (Copied::Part, Some(next)),
        })
    }

    /// The next batches after a span. None if the log no longer has them.
    fn read_log(&self, span: &Span) -> Result<Option<LogPage>, ArchiveError> {
        let mut cursor = None;
        loop {
            let read = Read::Log { after: span.end.clone(), cursor, max_bytes: log_file::TARGET_BYTES };
            let Told::Log(page) = self.replica.read(read).map_err(ArchiveError::Datastore)? else {
                return Err(ArchiveError::datastore("it answered another request"));
            };
            let Some(page) = page else { return Ok(None) };
            let continues = |batch| BatchHeader::peek(batch).is_ok_and(|it| it.missing(&span.end).is_none());
            if page.next.is_none() || page.batches.iter().any(continues) {
                return Ok(Some(page));
            }
            cursor = page.next;
        }
    }

    /// Writes the next log file of a span. Returns the latest time of its batches, but no later one than now.
    fn append(&self, archive: Token, span: &mut Span, batches: &[Bytes]) -> Result<u64, ArchiveError> {
        let now_ms = self.now_ms();
        let mut latest_ms = 0;
        let mut taken = Vec::with_capacity(batches.len());
        for batch in batches {
            let header = BatchHeader::peek(batch).map_err(ArchiveError::datastore)?;
            // An abandoned state transfer leaves batches in the log that come again once their dependencies are there.
            if span.end.covers(header.dot()) || header.missing(&span.end).is_some() {
                continue;
            }
            let ms = header.hlc.ms();
            span.end.set_max(header.origin, header.seq);
            span.earliest_ms = Some(span.earliest_ms.map_or(ms, |earliest| earliest.min(ms)));
            latest_ms = latest_ms.max(ms.min(now_ms));
            if header.origin.node != self.replica.node() {
                span.heard_ms = span.heard_ms.max(ms.min(now_ms));
            }
            span.bytes += batch.len() as u64;
            taken.push(batch.clone());
        }
        if taken.is_empty() {
            return Ok(latest_ms);
        }
        let folder = span.folder(&self.folder);
        let file = span.file(archive, span.files);
        let content = file.encode(&taken)?;
        folder.objects().check_room(content.len() as u64)?;
        folder.objects().write(&file.name(), content)?;
        span.files += 1;
        span.batches += taken.len() as u64;
        Ok(latest_ms)
    }

    /// Adds a span for the current rows, and returns it with a view of them.
    fn begin_span(&self, index: &mut Index) -> Result<Option<(Span, StateView)>, ArchiveError> {
        let row_bytes =
            index.spans.iter().rev().find(|span| span.snapshot.is_some()).map(|span| span.row_bytes);
        self.folder.objects().check_room(row_bytes.unwrap_or(0))?;
        // The copy finds out whether the log still continues the archive.
        if self.copy_into(index)?.0 == Copied::InTransfer {
            return Ok(None);
        }
        let rows = self.replica.view().map_err(ArchiveError::datastore)?;
        let from_ms = self.now_ms();
        let before = index.open_span().cloned();
        let last = index.spans.iter().chain(&index.pruned).map(|span| span.number).max();
        let mut number = last.unwrap_or(0) + 1;
        // Failed attempts reuse their span if it has no log, so that the index does not grow.
        if let Some(empty) = index.spans.pop_if(|span| span.snapshot.is_none() && span.files == 0) {
            number = empty.number;
            if empty.is_cut
                && let Some(earlier) = index.spans.last_mut()
            {
                earlier.is_cut = true;
            }
        }
        let (end, to_ms, heard_ms) = match before {
            Some(before) => (before.end, before.to_ms, before.heard_ms),
            None => (rows.vector().clone(), from_ms, from_ms),
        };
        let span = Span {
            number,
            from_ms,
            uptime_ms: index.uptime_ms,
            generation: index.generation,
            start: rows.vector().clone(),
            end,
            to_ms,
            heard_ms,
            ..Span::default()
        };
        index.spans.push(span.clone());
        Ok(Some((span, rows)))
    }
}
