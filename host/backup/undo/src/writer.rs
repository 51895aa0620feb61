//! Collects an undo's writes into batches, and reports each entry once its outcome is known.

use bytes::Bytes;
use numax_api_types::{UndoEntry, UndoOutcome, UndoSummary};
use numax_crdt::names::time;
use numax_crdt::{Key, Kind, Put, Write};
use numax_replica::{Draft, DraftError, LocalBatch, Mark, Replica, WriterId};
use tokio::runtime::Handle;

use crate::{Claim, Host, Options, UndoError, report};

/// The id of the operator's writes. Guest instances count from 1, so every watcher is notified.
pub(crate) const OPERATOR: WriterId = WriterId::MAX;

/// A batch with this many entries or bytes is committed. Other writers wait while it is applied, so it stays well below the limits.
const BATCH_ENTRIES: usize = 500;
const BATCH_BYTES: usize = 512 << 10;

/// Replaces the writes `seen` of a row.
pub(crate) struct RowWrite {
    pub name: Bytes,
    pub seen: Vec<Write>,
    pub put: Option<Put>,
}

/// An entry in the open batch.
struct Pending {
    entry: UndoEntry,
    /// The values that its rows have after the commit, unless another write came first.
    expected: Vec<(Kind, Key, Bytes, Option<Bytes>)>,
}

pub(crate) struct Writer<'a> {
    replica: &'a Replica,
    options: &'a Options,
    host: &'a mut dyn Host,
    draft: Draft,
    pending: Vec<Pending>,
    /// Taken before the first write.
    mark: Mark,
    /// No batch of this undo is dated earlier.
    first_write_ms: Option<u64>,
    compared: u64,
    summary: UndoSummary,
}

impl<'a> Writer<'a> {
    pub(crate) fn new(replica: &'a Replica, options: &'a Options, host: &'a mut dyn Host) -> Self {
        let mut draft = Draft::new(replica.reader(), OPERATOR);
        draft.load_inline(true);
        Self {
            replica,
            options,
            host,
            draft,
            pending: Vec::new(),
            mark: replica.reader().mark(),
            first_write_ms: None,
            compared: 0,
            summary: UndoSummary::default(),
        }
    }

    pub(crate) fn replica(&self) -> &'a Replica {
        self.replica
    }

    pub(crate) fn options(&self) -> &'a Options {
        self.options
    }

    pub(crate) fn progress(&mut self) -> Result<(), UndoError> {
        self.compared += 1;
        self.host.progress(self.compared)
    }

    pub(crate) fn report(&mut self, entry: UndoEntry) -> Result<(), UndoError> {
        self.summary.count(entry.outcome);
        self.host.report(entry)
    }

    /// Reads or writes in the open batch. The prefix has decided which reserved keys may be named.
    pub(crate) fn step<T>(
        &mut self,
        mut step: impl FnMut(&mut Draft) -> Result<T, DraftError>,
    ) -> Result<T, UndoError> {
        loop {
            match self.draft.as_system(&mut step) {
                Err(DraftError::Busy(busy)) => self.draft.admit(Handle::current().block_on(busy.wait())),
                result => return Ok(result?),
            }
        }
    }

    /// Adds the rows of one entry to the batch. The committer skips a row that has changed since it was read.
    pub(crate) fn restore(
        &mut self,
        entry: UndoEntry,
        kind: Kind,
        key: &Key,
        rows: Vec<RowWrite>,
    ) -> Result<(), UndoError> {
        let value = |row: &RowWrite| row.put.as_ref().map(|put| put.value.clone());
        let expected = rows.iter().map(|row| (kind, key.clone(), row.name.clone(), value(row))).collect();
        self.add(Pending { entry, expected }, |draft| {
            rows.iter()
                .try_for_each(|row| draft.restore_row(kind, key, &row.name, &row.seen, row.put.clone()))
        })
    }

    /// Adds the writes of one entry to the batch. If `write` fails, it must leave the draft unchanged.
    pub(crate) fn write(
        &mut self,
        entry: UndoEntry,
        write: impl FnMut(&mut Draft) -> Result<(), DraftError>,
    ) -> Result<(), UndoError> {
        self.add(Pending { entry, expected: Vec::new() }, write)
    }

    fn add(
        &mut self,
        pending: Pending,
        write: impl FnMut(&mut Draft) -> Result<(), DraftError>,
    ) -> Result<(), UndoError> {
        if !self.options.write {
            return self.report(pending.entry);
        }
        match self.step(write) {
            Ok(()) => self.pending.push(pending),
            Err(UndoError::Invalid(reason)) => self.report(report::not_restored(pending.entry, reason))?,
            Err(error) => return Err(error),
        }
        self.make_room()
    }

    /// Commits the batch if another entry might not fit.
    pub(crate) fn make_room(&mut self) -> Result<(), UndoError> {
        let is_full = self.pending.len() >= BATCH_ENTRIES || self.draft.bytes() >= BATCH_BYTES;
        if is_full || self.draft.is_nearly_full() { self.commit() } else { Ok(()) }
    }

    /// Takes the open batch, for a caller that commits it.
    pub(crate) fn take(&mut self) -> LocalBatch {
        let batch = self.draft.take();
        if !batch.is_empty() {
            self.note_write();
        }
        batch
    }

    /// Drops what was written since the last commit, which must have included all pending entries.
    pub(crate) fn rollback(&mut self) {
        self.draft.rollback();
    }

    pub(crate) fn commit(&mut self) -> Result<(), UndoError> {
        let batch = self.take();
        Handle::current().block_on(self.replica.commit(batch))?;
        for Pending { mut entry, expected } in std::mem::take(&mut self.pending) {
            for (kind, key, name, value) in expected {
                let writes = self.step(|draft| draft.committed_writes(kind, &key, &name))?;
                if writes.first().map(|write| &write.value) != value.as_ref() {
                    entry.outcome = UndoOutcome::ChangedAgain;
                    entry.current = writes.first().map(|write| report::shown(&write.value));
                }
            }
            self.report(entry)?;
        }
        Ok(())
    }

    pub(crate) fn check_voters(&mut self) -> Result<(), String> {
        self.host.check_voters()
    }

    /// Commits the open batch, and then puts claims to the vote.
    pub(crate) fn vote(&mut self, claims: &[Claim]) -> Result<Vec<Result<bool, String>>, UndoError> {
        self.commit()?;
        self.note_write();
        Ok(self.host.vote(claims))
    }

    /// The time of a batch that is committed now. It is ahead of the wall clock if a peer's clock is.
    fn batch_ms(&self) -> u64 {
        self.replica.now_ms() + self.replica.clock_lead_ms()
    }

    fn note_write(&mut self) {
        self.first_write_ms = self.first_write_ms.or_else(|| Some(self.batch_ms()));
    }

    /// Commits the rest, and waits until everything is durable.
    pub(crate) fn finish(mut self) -> Result<UndoSummary, UndoError> {
        self.commit()?;
        let Some(first_ms) = self.first_write_ms else { return Ok(self.summary) };
        let last_ms = self.batch_ms();
        let position = self.replica.reader().seen(self.mark);
        let mut durable = self.replica.durable();
        let reached =
            durable.wait_for(|it| position == u64::MAX || it.position >= position || it.failed.is_some());
        if !Handle::current().block_on(reached).is_ok_and(|it| it.position >= position) {
            return Err(UndoError::Write("they were rolled back, because the disk failed".to_owned()));
        }
        Ok(UndoSummary {
            written_from: Some(time(first_ms)),
            written_to: Some(time(last_ms)),
            ..self.summary
        })
    }
}
