//! Keeps one database file up to date with the replica.
//!
//! A notice says only which rows have changed. The tracker reads their current content, which can already include later
//! batches. So a transaction ends only after a pause of the committer, in which the tracker has read every row that changed up
//! to that pause. The tables then equal the rows at one moment between two batches.
//!
//! A turn's rows are loaded into the scratch connection in the same way, together with the batches that the file still lacks.

use std::{
    collections::BTreeMap,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use bytes::Bytes;
use numax_crdt::{Batch, VersionVector};
use numax_replica::{Applied, Draft, Moment, Paused, Replica, Trouble};
use tokio::sync::broadcast::{Receiver, error::TryRecvError};

use crate::{
    changes::{Changes, RowId},
    columns::Content,
    error::Fault,
    scratch::Scratch,
    shared::{Rebuild, Shared},
    source,
    view::View,
    writer::{Committed, Record, Writer},
};

/// The most rows to read in the first pause of a transaction, about a millisecond's work. It doubles with each failed attempt,
/// so the tracker also finishes beside a stream of large batches.
const PAUSE_ROWS: usize = 512;

/// The memory for the names of changed rows, and for rows that are read but not yet written.
const CHANGES_BYTES: usize = 4 << 20;
const BUFFER_BYTES: usize = 8 << 20;

/// The bytes of log to read at once. The committer waits meanwhile.
const LOG_PAGE_BYTES: usize = 256 << 10;

/// How often the file records batches that changed no table. After a restart, the log supplies the later ones.
const RECORD_INTERVAL: Duration = Duration::from_secs(5);

/// The rows between two progress reports of a rebuild.
const PROGRESS_ROWS: u64 = 1024;

pub(crate) const REPLACED: Fault = Fault::Stale("the node's rows were replaced");

/// The outcome of a pause.
enum Pause {
    /// All changes up to this moment are noted, and they are few enough to read them in this pause.
    Complete(Moment),
    /// Too many rows have changed to read them in a pause.
    Busy,
    /// Notices of batches in this vector were lost.
    Gap(VersionVector),
}

/// The outcome of [`Tracker::load_scratch`].
pub(crate) struct Loaded {
    /// Whether the scratch connection has every applied batch. Otherwise it has at least those of the file.
    pub is_complete: bool,
    /// How many rows were loaded because the turn has changed them.
    pub own_rows: usize,
}

pub(crate) struct Tracker {
    pub path: Arc<Path>,
    /// Declared before the writer, so that the writer closes last and empties the write-ahead log.
    scratch: Option<Scratch>,
    /// The published rows that the scratch connection has, and the file lacks.
    in_scratch: Changes,
    /// The scratch connection has all batches up to here, or will when it begins a transaction.
    scratch_moment: Moment,
    /// The file has all batches up to here.
    file_moment: Moment,
    pub writer: Writer,
    /// The [`Moment::replacements`] of the rows that the file is derived from.
    pub replacements: u64,
    shared: Arc<Shared>,
    replica: Replica,
    declaration: String,
    draft: Draft,
    notices: Receiver<Arc<Applied>>,
    /// The batches whose rows are in the file, in `buffer`, in `in_scratch` or in `changes`.
    noted: VersionVector,
    /// All batches up to this log position are noted.
    noted_position: u64,
    changes: Changes,
    buffer: Vec<(RowId, Option<Content>)>,
    buffer_bytes: usize,
    generation: u64,
    /// The file's state row.
    recorded: Option<Record>,
    record_due: Instant,
}

impl Tracker {
    /// Continues with an existing file.
    pub(crate) fn open(path: &Path, shared: &Arc<Shared>, replica: &Replica) -> Result<Self, Fault> {
        let (writer, record) = Writer::open(path, shared)?;
        let mut tracker = Self::new(path, writer, shared, replica);
        if record.generation != tracker.generation {
            return Err(REPLACED);
        }
        if !tracker.noted.covers_vector(&record.vector) {
            return Err(Fault::Stale("they include writes that the node does not have"));
        }
        (tracker.noted, tracker.noted_position) = (record.vector.clone(), 0);
        tracker.recorded = Some(record);
        Ok(tracker)
    }

    /// Fills a new file from the rows. The first [`Tracker::catch_up`] completes it.
    pub(crate) fn build(path: &Path, shared: &Arc<Shared>, replica: &Replica) -> Result<Self, Fault> {
        let mut tracker = Self::new(path, Writer::create(path, shared)?, shared, replica);
        let mut rows = 0;
        for (index, table) in shared.tables.all.iter().enumerate() {
            let report = |rows| {
                let progress = Rebuild { table: table.name.clone(), tables_done: index, rows };
                shared.update_quietly(|state| state.status.rebuild = Some(progress));
                if replica.trouble() == Some(Trouble::DiskFull) {
                    return Err(Fault::Failed("the disk is low on space; free some".to_string()));
                }
                check_running(shared, replica)
            };
            report(rows)?;
            source::scan(&replica.reader(), table, |key, entry, content| {
                rows += 1;
                if rows % PROGRESS_ROWS == 0 {
                    report(rows)?;
                }
                let row = RowId { table: index, key: key.clone(), entry: Bytes::copy_from_slice(entry) };
                tracker.writer.write(&row, Some(&content))
            })?;
        }
        tracker.writer = tracker.writer.finish_building(path)?;
        Ok(tracker)
    }

    /// Starts from the current moment.
    fn new(path: &Path, writer: Writer, shared: &Arc<Shared>, replica: &Replica) -> Self {
        let notices = replica.applied();
        let (moment, noted) = replica.paused(|paused| (paused.moment, paused.vector.clone()));
        let mut draft = Draft::new(replica.reader(), 0);
        draft.load_inline(true);
        Self {
            path: path.into(),
            scratch: None,
            in_scratch: Changes::default(),
            scratch_moment: Moment::default(),
            file_moment: Moment::default(),
            writer,
            replacements: moment.replacements,
            shared: shared.clone(),
            replica: replica.clone(),
            declaration: shared.tables.declaration(),
            draft,
            notices,
            noted,
            noted_position: moment.position,
            changes: Changes::default(),
            buffer: Vec::new(),
            buffer_bytes: 0,
            generation: replica.generation(),
            recorded: None,
            record_due: Instant::now() + RECORD_INTERVAL,
        }
    }

    /// When the file next records batches that changed no table.
    pub(crate) fn record_due(&self) -> Instant {
        self.record_due
    }

    /// Whether [`Tracker::catch_up`] would probably write to the file, and so roll the scratch connection back.
    pub(crate) fn has_changes(&mut self) -> Result<bool, Fault> {
        self.receive(CHANGES_BYTES)?;
        Ok(self.changes.len() + self.in_scratch.len() > 0 || Instant::now() >= self.record_due)
    }

    /// Applies all batches up to now in one transaction, and returns the moment that the file has reached.
    pub(crate) fn catch_up(&mut self) -> Result<(Moment, Committed), Fault> {
        let is_record_due = Instant::now() >= self.record_due;
        if is_record_due {
            // The number also changes when the datastore compacts its files. The next pause detects a real replacement.
            self.generation = self.replica.generation();
            self.record_due = Instant::now() + RECORD_INTERVAL;
        }
        if self.in_scratch.len() > 0 {
            self.roll_back_scratch();
        }
        let replica = self.replica.clone();
        let mut pause_rows = PAUSE_ROWS;
        let moment = loop {
            check_running(&self.shared, &replica)?;
            let has_all = self.receive(CHANGES_BYTES)?;
            self.read_changes()?;
            if has_all {
                match replica.paused(|paused| self.read_in_pause(paused, pause_rows))? {
                    Pause::Complete(moment) => break moment,
                    Pause::Busy => pause_rows = pause_rows.saturating_mul(2),
                    Pause::Gap(vector) => self.read_log(&vector)?,
                }
            }
        };
        self.write_buffer()?;
        self.file_moment = moment;
        self.scratch_moment = moment;
        if !self.writer.in_transaction() && !is_record_due && self.recorded.is_some() {
            return Ok((moment, Committed::default()));
        }
        let record = Record { generation: self.generation, vector: self.noted.clone() };
        if self.recorded.as_ref() != Some(&record) {
            self.roll_back_scratch();
            self.writer.record(&self.declaration, &record)?;
            self.recorded = Some(record);
        }
        Ok((moment, if self.writer.in_transaction() { self.writer.commit()? } else { Committed::default() }))
    }

    fn read_in_pause(&mut self, paused: &Paused<'_>, max_rows: usize) -> Result<Pause, Fault> {
        let pause = self.note_in_pause(paused, max_rows)?;
        if matches!(pause, Pause::Complete(_)) {
            while let Some(row) = self.changes.pop() {
                self.read(row)?;
            }
        }
        Ok(pause)
    }

    fn note_in_pause(&mut self, paused: &Paused<'_>, max_rows: usize) -> Result<Pause, Fault> {
        if paused.moment.replacements != self.replacements {
            return Err(REPLACED);
        }
        self.receive(usize::MAX)?;
        let first_new = paused.unsent.partition_point(|notice| notice.position <= self.noted_position);
        paused.unsent.range(first_new..).try_for_each(|notice| self.note(notice))?;
        if self.noted != *paused.vector {
            if !self.noted.covers_vector(paused.vector) {
                return Ok(Pause::Gap(paused.vector.clone()));
            }
            // During a state transfer, a batch can have a notice and not be in the rows.
            self.noted.clone_from(paused.vector);
        }
        self.noted_position = paused.moment.position;
        Ok(if self.changes.len() > max_rows { Pause::Busy } else { Pause::Complete(paused.moment) })
    }

    /// Notes the waiting notices until the changes take `max_bytes`. Returns whether none is left.
    fn receive(&mut self, max_bytes: usize) -> Result<bool, Fault> {
        while self.changes.bytes() < max_bytes {
            match self.notices.try_recv() {
                Ok(notice) => self.note(&notice)?,
                // The next pause finds the gap.
                Err(TryRecvError::Lagged(_)) => {}
                Err(TryRecvError::Empty | TryRecvError::Closed) => return Ok(true),
            }
        }
        Ok(false)
    }

    fn note(&mut self, notice: &Applied) -> Result<(), Fault> {
        // A notice without a dot is a state transfer, which the next pause detects.
        if let Some(dot) = notice.dot.filter(|_| notice.position > self.noted_position) {
            self.changes.add_notice(&self.shared.tables.all, notice)?;
            self.noted.advance(dot);
        }
        Ok(())
    }

    /// Takes the batches of `wanted` that are not noted from the log.
    fn read_log(&mut self, wanted: &VersionVector) -> Result<(), Fault> {
        const TRIMMED: Fault = Fault::Stale("the log no longer has the writes that they lack");
        let from = self.noted.clone();
        let mut cursor = None;
        loop {
            check_running(&self.shared, &self.replica)?;
            let page = self.replica.batches_after(&from, cursor, LOG_PAGE_BYTES).map_err(|_| TRIMMED)?;
            for bytes in page.batches {
                let batch = Batch::decode(bytes)?;
                if wanted.covers(batch.dot()) {
                    self.noted.advance(batch.dot());
                    self.changes.add_batch(&self.shared.tables.all, &batch);
                }
            }
            if self.changes.bytes() >= CHANGES_BYTES {
                self.read_changes()?;
            }
            cursor = page.next;
            if cursor.is_none() || self.noted.covers_vector(wanted) {
                return if self.noted == from { Err(TRIMMED) } else { Ok(()) };
            }
        }
    }

    fn read_changes(&mut self) -> Result<(), Fault> {
        while let Some(row) = self.changes.pop() {
            self.read(row)?;
            if self.buffer_bytes >= BUFFER_BYTES {
                self.write_buffer()?;
            }
        }
        Ok(())
    }

    /// Reads a row into the buffer. Reading is much faster than writing, so the tracker gains on the committer meanwhile.
    fn read(&mut self, row: RowId) -> Result<(), Fault> {
        let content = source::read(&mut self.draft, &self.shared.tables.all[row.table], &row)?;
        self.buffer_bytes += row.bytes() + content.as_ref().map_or(0, Content::bytes);
        self.buffer.push((row, content));
        Ok(())
    }

    fn write_buffer(&mut self) -> Result<(), Fault> {
        if !self.buffer.is_empty() {
            self.roll_back_scratch();
        }
        self.buffer_bytes = 0;
        for (row, content) in std::mem::take(&mut self.buffer) {
            self.writer.write(&row, content.as_ref())?;
        }
        Ok(())
    }

    /// The scratch connection, if it is in a transaction.
    pub(crate) fn scratch(&mut self) -> Option<&mut Scratch> {
        self.scratch.as_mut().filter(|scratch| scratch.is_open())
    }

    pub(crate) fn has_open_scratch(&self) -> bool {
        self.scratch.as_ref().is_some_and(Scratch::is_open)
    }

    /// Ends the transaction of the scratch connection, so that the follower can write.
    pub(crate) fn roll_back_scratch(&mut self) {
        self.scratch.take_if(|scratch| scratch.roll_back().is_err());
        self.changes.append(&mut self.in_scratch);
        self.scratch_moment = self.file_moment;
    }

    pub(crate) fn close_scratch(&mut self) {
        self.scratch = None;
        self.roll_back_scratch();
    }

    /// Makes the scratch connection show what a turn sees now. After an error, call [`Tracker::close_scratch`].
    /// With a `patience`, it waits no longer than that for the committer.
    pub(crate) fn load_scratch(
        &mut self,
        view: &mut View<'_>,
        patience: Option<Duration>,
    ) -> Result<Loaded, Fault> {
        let mut scratch = self.begin_scratch()?;
        let (mut outdated, own_rows) = scratch.outdated_rows(view);
        let mut rows = BTreeMap::new();
        let mut bytes = 0;
        while let Some(row) = outdated.pop() {
            let content = scratch.read(view, &mut self.draft, &row)?;
            bytes += content.as_ref().map_or(0, Content::bytes);
            rows.insert(row, content);
            if bytes >= BUFFER_BYTES {
                scratch.load(std::mem::take(&mut rows))?;
                bytes = 0;
            }
        }
        // If no batch has arrived by now, the rows above were read at the moment of the others.
        let mut is_complete = self.shared.reader.moment() == self.scratch_moment;
        if !is_complete && self.receive(CHANGES_BYTES)? && self.changes.len() <= PAUSE_ROWS {
            let replica = self.replica.clone();
            let read = |paused: &Paused<'_>| self.read_for_scratch(paused, &scratch, view, &mut rows);
            is_complete = match patience {
                Some(patience) => replica.paused_within(patience, read).unwrap_or(Ok(false))?,
                None => replica.paused(read)?,
            };
        }
        scratch.load(rows)?;
        scratch.settle()?;
        self.scratch = Some(scratch);
        Ok(Loaded { is_complete, own_rows })
    }

    /// Takes the scratch connection out of the tracker, with an open transaction.
    fn begin_scratch(&mut self) -> Result<Scratch, Fault> {
        if let Some(scratch) = self.scratch.take_if(|scratch| scratch.is_open()) {
            return Ok(scratch);
        }
        self.roll_back_scratch();
        let target = self.shared.state.borrow().target.clone().ok_or(REPLACED)?;
        let mut scratch = match self.scratch.take() {
            Some(scratch) if scratch.connection.target == target => scratch,
            _ => Scratch::open(&target, &self.shared)?,
        };
        scratch.begin()?;
        Ok(scratch)
    }

    /// Reads the rows of all batches that the scratch connection lacks. Returns false if that needs the follower.
    fn read_for_scratch(
        &mut self,
        paused: &Paused<'_>,
        scratch: &Scratch,
        view: &mut View<'_>,
        rows: &mut BTreeMap<RowId, Option<Content>>,
    ) -> Result<bool, Fault> {
        let moment = match self.note_in_pause(paused, PAUSE_ROWS) {
            Ok(Pause::Complete(moment)) => moment,
            Ok(Pause::Busy | Pause::Gap(_)) | Err(Fault::Stale(_)) => return Ok(false),
            Err(fault) => return Err(fault),
        };
        while let Some(row) = self.changes.pop() {
            self.in_scratch.insert(row.clone());
            let content = scratch.read(view, &mut self.draft, &row)?;
            rows.insert(row, content);
        }
        self.scratch_moment = moment;
        Ok(true)
    }
}

pub(crate) fn check_running(shared: &Shared, replica: &Replica) -> Result<(), Fault> {
    if shared.is_stopping() || replica.is_closed() { Err(Fault::Stopped) } else { Ok(()) }
}
