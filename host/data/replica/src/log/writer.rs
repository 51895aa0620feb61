//! Writing the log.

use std::sync::Arc;

use numax_crdt::VersionVector;
use numax_store::{Disk, DiskError, DiskFile};

use super::{
    DIR,
    frame::{self, MAX_RECORD},
    read::LogReader,
    record::{self, LocalWrite, Source},
    segment::{self, Segment},
    sync::{LogSync, Syncs},
};
use crate::error::LogError;

/// Room that is set aside ahead of the end, so that a sync need not allocate: measured 1.3 to 2.5 times the commits a
/// second under `fsync`. In steps, because a small datastore should stay small.
const RESERVE: u64 = 8 << 20;
/// Bytes that `Durability::None` may keep in memory before they are handed to the operating system.
const MAX_BUFFER: usize = 256 << 10;

/// The unit in which a disk writes: a sync writes the last page of a file anew when more was appended to it.
const PAGE: u64 = 4096;

/// What was written to the log since it was opened.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LogStats {
    /// Records.
    pub records: u64,
    /// Their bytes, frames included.
    pub record_bytes: u64,
    /// Bytes handed to the operating system: records, and headers of segments.
    pub written_bytes: u64,
    /// Syncs.
    pub syncs: u64,
    /// Bytes of the pages that the syncs had to write, the file system's own not counted: a page that several groups
    /// share counts once for each sync.
    pub synced_bytes: u64,
}

/// The writing end of the log. One at a time.
pub(crate) struct Log {
    pub(super) disk: Arc<dyn Disk>,
    pub(super) reader: Arc<LogReader>,
    /// The last segment's file.
    pub(super) file: Arc<dyn DiskFile>,
    /// Where the last segment begins.
    pub(super) start: u64,
    /// The position after the last record, buffered ones included.
    pub(super) end: u64,
    /// The position after the last record in the file.
    pub(super) written: u64,
    /// Room set aside in the file, as a length.
    pub(super) reserved: u64,
    /// Records that wait in memory; their frames are made for their positions.
    pub(super) buffer: Vec<u8>,
    pub(super) segment_bytes: u64,
    /// The last segment takes no more records. A failed rotation may have left a file at its end, which only a retry replaces.
    pub(super) is_sealed: bool,
    /// Groups say how much before them is synced. That is another number each time a run is repeated.
    pub(crate) says_synced: bool,
    /// Why the log takes no more writes.
    pub(super) broken: Option<String>,
    pub(super) syncs: Arc<Syncs>,
    /// Up to here a sync was begun.
    pub(super) sync_begun: u64,
    pub(super) stats: LogStats,
    /// Memory for the next group's frames.
    pub(super) spare: Vec<u8>,
}

/// Bytes of memory that are kept for the next group.
const MAX_SPARE: usize = 1 << 20;

/// Frames of a group, made for the place where the log ends.
pub(crate) struct Frames {
    base: u64,
    bytes: Vec<u8>,
    records: u64,
    /// Bytes before the group that are not synced, if it is to say so.
    unsynced: Option<u64>,
}

/// What a group's frames were at some moment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FramesMark(usize, u64);

impl Frames {
    /// Adds a record; returns the position after it, or none when it is too large for a record.
    pub(crate) fn push(&mut self, batch: Option<&[u8]>, source: Source, local: &[LocalWrite]) -> Option<u64> {
        let before = self.bytes.len();
        let unsynced = self.unsynced.filter(|_| before == 0);
        frame::put(&mut self.bytes, self.base, |out| record::encode(out, batch, source, local, unsynced));
        if self.bytes.len() - before > MAX_RECORD {
            self.bytes.truncate(before);
            return None;
        }
        self.records += 1;
        Some(self.end())
    }

    /// The position after the last record.
    pub(crate) fn end(&self) -> u64 {
        self.base + self.bytes.len() as u64
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    pub(crate) fn mark(&self) -> FramesMark {
        FramesMark(self.bytes.len(), self.records)
    }

    /// Drops what was added since.
    pub(crate) fn back_to(&mut self, FramesMark(bytes, records): FramesMark) {
        self.bytes.truncate(bytes);
        self.records = records;
    }
}

impl Log {
    /// The shared reading end.
    pub(crate) fn reader(&self) -> &Arc<LogReader> {
        &self.reader
    }

    /// The position after the last record.
    pub(crate) fn end(&self) -> u64 {
        self.end
    }

    /// Everything before this position is synced.
    pub(crate) fn synced(&self) -> u64 {
        self.syncs.synced()
    }

    /// Makes later syncs fail, after waiting for one that runs. Returns up to where all is synced.
    pub(crate) fn end_syncs(&self) -> u64 {
        self.syncs.end()
    }

    /// Takes no more writes.
    pub(crate) fn give_up(&mut self, reason: &str) {
        self.broken.get_or_insert_with(|| reason.to_string());
    }

    /// Why the log takes no more writes, if so.
    pub(crate) fn broken(&self) -> Option<&str> {
        self.broken.as_deref()
    }

    /// Begins a group: starts a new segment if the last one is full. `vector` is everything known so far.
    pub(crate) fn begin(&mut self, vector: &VersionVector) -> Result<Frames, LogError> {
        if self.is_sealed || self.end - self.start >= self.segment_bytes {
            self.rotate(vector)?;
        }
        let unsynced = self.says_synced.then(|| self.end.saturating_sub(self.synced()));
        Ok(Frames { base: self.end, bytes: std::mem::take(&mut self.spare), records: 0, unsynced })
    }

    /// Starts a new segment if the last one has records, so that they can be trimmed. `vector` is everything known so far.
    pub(crate) fn seal(&mut self, vector: &VersionVector) -> Result<(), LogError> {
        self.is_sealed = self.reader.segments().last().is_some_and(|last| last.first < self.end);
        if self.is_sealed { self.rotate(vector) } else { Ok(()) }
    }

    /// Writes a group as a whole, or changes nothing. With `buffered` it may stay in memory for now.
    pub(crate) fn append(&mut self, frames: &Frames, buffered: bool) -> Result<(), LogError> {
        if buffered {
            if self.buffer.len() + frames.bytes.len() > MAX_BUFFER {
                self.write_buffer()?;
            }
            self.buffer.extend_from_slice(&frames.bytes);
            self.end += frames.bytes.len() as u64;
        } else {
            self.write_buffer()?;
            self.write(&frames.bytes)?;
            self.end = self.written;
        }
        self.stats.records += frames.records;
        self.stats.record_bytes += frames.bytes.len() as u64;
        Ok(())
    }

    /// Takes the memory of frames that were written.
    pub(crate) fn reuse(&mut self, frames: Frames) {
        self.spare = frames.bytes;
        self.spare.clear();
        self.spare.shrink_to(MAX_SPARE);
    }

    /// What was written since the log was opened.
    pub(crate) fn stats(&self) -> LogStats {
        self.stats
    }

    /// Hands what waits in memory to the operating system.
    pub(crate) fn write_buffer(&mut self) -> Result<(), LogError> {
        if self.buffer.is_empty() {
            return Ok(());
        }
        let mut buffer = std::mem::take(&mut self.buffer);
        let result = self.write(&buffer);
        if result.is_ok() {
            buffer.clear();
        }
        self.buffer = buffer;
        result
    }

    fn write(&mut self, bytes: &[u8]) -> Result<(), LogError> {
        let len = self.written - self.start;
        let need = len + bytes.len() as u64;
        if need > self.reserved {
            // What a closed segment has not used is never given back.
            self.reserved = (need + RESERVE).min(self.segment_bytes).max(need);
            // Only a hint: without it syncs are slower, and a full disk shows at the append.
            let _ = self.file.reserve(self.reserved);
        }
        if let Err(error) = self.file.append(bytes) {
            if let Err(cut) = self.file.truncate(len) {
                self.broken = Some(format!("{error}; truncating the incomplete record also failed: {cut}"));
            }
            return Err(error.into());
        }
        self.written += bytes.len() as u64;
        self.stats.written_bytes += bytes.len() as u64;
        Ok(())
    }

    /// Lets readers see what has been written, up to a position.
    pub(crate) fn expose(&self, until: u64) {
        self.reader.set_readable(until.min(self.written));
    }

    /// Starts a new segment. The old one is synced first, so that only the last segment can have a torn end.
    fn rotate(&mut self, vector: &VersionVector) -> Result<(), LogError> {
        self.write_buffer()?;
        self.sync_now()?;
        let (file, segment) = match create(&self.disk, self.end, vector) {
            Ok(created) => created,
            Err(error) => {
                // After any other error nobody knows what reached the disk.
                if !matches!(&error, LogError::Disk(error) if error.passes()) {
                    self.broken = Some(format!("cannot create a log segment: {error}"));
                }
                return Err(error);
            }
        };
        self.stats.written_bytes += segment.first - segment.start;
        self.stats.synced_bytes += pages(0, segment.first - segment.start);
        self.file = file;
        self.start = segment.start;
        self.end = segment.first;
        self.written = segment.first;
        self.syncs.reached(segment.first);
        self.sync_begun = segment.first;
        self.reserved = 0;
        self.is_sealed = false;
        self.reader.push_segment(segment);
        // All of it is synced.
        self.expose(self.written);
        Ok(())
    }

    /// Syncs everything written, here and now.
    pub(crate) fn sync_now(&mut self) -> Result<(), LogError> {
        self.write_buffer()?;
        let job = self.sync_job();
        let result = job.run();
        self.sync_done(&result);
        Ok(result?)
    }

    /// What to do, on any thread, to sync what has been written so far.
    pub(crate) fn sync_job(&mut self) -> LogSync {
        if self.written > self.sync_begun {
            self.stats.syncs += 1;
            self.stats.synced_bytes += pages(self.sync_begun - self.start, self.written - self.start);
            self.sync_begun = self.written;
        }
        LogSync::new(self.file.clone(), self.written, self.syncs.clone())
    }

    /// Records the outcome of a job.
    pub(crate) fn sync_done(&mut self, result: &Result<(), DiskError>) {
        if let Err(error) = result {
            // After a failed sync the kernel may have dropped the pages and call the file clean: trying again would
            // succeed and prove nothing.
            self.broken.get_or_insert_with(|| format!("syncing the log failed: {error}"));
        }
    }
}

/// Bytes of the pages of a file that hold its bytes between two offsets.
fn pages(from: u64, until: u64) -> u64 {
    (until.div_ceil(PAGE) - from / PAGE) * PAGE
}

/// Makes the segment that begins at `start`, durable with its name.
pub(super) fn create(
    disk: &Arc<dyn Disk>,
    start: u64,
    vector: &VersionVector,
) -> Result<(Arc<dyn DiskFile>, Segment), LogError> {
    let name = segment::file_name(start);
    let header = segment::encode_header(start, vector);
    let file = match disk.create(&name) {
        // Left by a rotation that failed after making the file: nothing refers to it.
        Err(DiskError::Exists { .. }) => {
            disk.remove(&name)?;
            disk.create(&name)?
        }
        other => other?,
    };
    file.append(&header)?;
    file.sync()?;
    disk.sync_dir(DIR)?;
    Ok((file, Segment { start, first: start + header.len() as u64, vector: vector.clone() }))
}
