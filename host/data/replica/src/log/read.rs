//! Reading the log: record by record, and the batches that a peer lacks.

use parking_lot::{Mutex, RwLock};
use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering},
};

use bytes::Bytes;
use numax_crdt::{BatchHeader, Dot, LogPage, Origin, VersionVector};
use numax_store::{Disk, DiskError, DiskFile};

use super::{
    frame::{self, FRAME_HEAD, Parsed},
    index::Index,
    record::{self, Record, Source},
    segment::Segment,
};
use crate::error::{CoreError, LogError};

/// Bytes read from a segment at once.
const CHUNK: usize = 256 << 10;
/// Bytes of log after which a page of batches ends even if it is not full, so that one call stays short when the
/// reader has nearly everything already.
const MAX_SCAN: u64 = 16 << 20;

/// What stands at the place where a [`Scanner`] is.
pub(super) enum Step {
    /// A record that ends at this position.
    Record { end: u64, bytes: Bytes },
    /// The end of the part to be read.
    End,
    /// No whole frame.
    Bad { detail: &'static str },
}

/// Reads frames of one segment in order.
pub(super) struct Scanner {
    file: Arc<dyn DiskFile>,
    /// Where the segment begins.
    start: u64,
    /// The position of the next frame.
    at: u64,
    /// The position to stop at.
    until: u64,
    /// What was read of the file from `at` on.
    buffer: Bytes,
}

impl Scanner {
    pub(super) fn new(file: Arc<dyn DiskFile>, start: u64, at: u64, until: u64) -> Self {
        Self { file, start, at, until, buffer: Bytes::new() }
    }

    pub(super) fn position(&self) -> u64 {
        self.at
    }

    pub(super) fn step(&mut self) -> Result<Step, LogError> {
        if self.at >= self.until {
            return Ok(Step::End);
        }
        loop {
            match frame::parse(&self.buffer, self.at) {
                Parsed::Record(len) => {
                    let whole = self.buffer.split_to(FRAME_HEAD + len);
                    self.at += whole.len() as u64;
                    return Ok(Step::Record { end: self.at, bytes: whole.slice(FRAME_HEAD..) });
                }
                Parsed::Bad(detail) => return Ok(Step::Bad { detail }),
                Parsed::Partial(need) => {
                    let left = usize::try_from(self.until - self.at).unwrap_or(usize::MAX);
                    if need > left || !self.fill(need.max(CHUNK).min(left))? {
                        return Ok(Step::Bad { detail: "the record is truncated" });
                    }
                }
            }
        }
    }

    /// Reads on; `false` when the file has nothing more.
    fn fill(&mut self, want: usize) -> Result<bool, LogError> {
        let before = self.buffer.len();
        self.buffer = self.file.read_at(self.at - self.start, want)?;
        Ok(self.buffer.len() > before)
    }
}

/// The side of the log that readers share with the writer.
pub(crate) struct LogReader {
    disk: Arc<dyn Disk>,
    segments: RwLock<Vec<Arc<Segment>>>,
    index: Mutex<Index>,
    /// The last batch of each origin that came by a state transfer: the log lacks it and those before it.
    unlogged: RwLock<VersionVector>,
    /// Up to here others may read records.
    readable: AtomicU64,
}

impl LogReader {
    pub(super) fn new(disk: Arc<dyn Disk>, segments: Vec<Arc<Segment>>, readable: u64) -> Self {
        let segments = RwLock::new(segments);
        let readable = AtomicU64::new(readable);
        Self { disk, segments, index: Mutex::default(), unlogged: RwLock::default(), readable }
    }

    /// Indexes batches, each with the position where it begins.
    pub(crate) fn add(&self, batches: impl IntoIterator<Item = (Dot, u64)>) {
        let mut index = self.index.lock();
        batches.into_iter().for_each(|(dot, at)| index.add(dot, at));
    }

    /// Says which batches came by rows.
    pub(crate) fn set_unlogged(&self, unlogged: &VersionVector) {
        self.unlogged.write().clone_from(unlogged);
    }

    /// All segments, oldest first.
    pub(crate) fn segments(&self) -> Vec<Arc<Segment>> {
        self.segments.read().clone()
    }

    /// The first segment.
    pub(super) fn first(&self) -> Option<Arc<Segment>> {
        self.segments.read().first().cloned()
    }

    /// The first two segments, if there are two.
    pub(super) fn first_two(&self) -> Option<(Arc<Segment>, Arc<Segment>)> {
        let segments = self.segments.read();
        match segments.as_slice() {
            [first, next, ..] => Some((first.clone(), next.clone())),
            _ => None,
        }
    }

    /// Forgets the first segment, which begins at `start`; with `bare` also that there was one.
    pub(super) fn drop_first(&self, start: u64, bare: bool) {
        let mut segments = self.segments.write();
        if segments.first().is_some_and(|first| first.start == start) {
            segments.remove(0);
        }
        if let Some(first) = segments.first_mut().filter(|_| bare) {
            *first = Arc::new(Segment { vector: VersionVector::new(), ..(**first).clone() });
        }
        let start = segments.first().map_or(0, |first| first.start);
        drop(segments);
        self.index.lock().trim(start);
    }

    pub(super) fn push_segment(&self, segment: Segment) {
        self.segments.write().push(Arc::new(segment));
    }

    pub(super) fn set_readable(&self, position: u64) {
        self.readable.store(position, Ordering::Release);
    }

    /// A position before which there is nothing that `vector` lacks of what is `known`.
    fn begin(&self, vector: &VersionVector, known: &VersionVector) -> Result<u64, LogError> {
        if !vector.covers_vector(&self.unlogged.read()) {
            return Err(LogError::Behind);
        }
        let lacking = known.iter().filter(|(origin, seq)| vector.get(origin) < *seq);
        let places = {
            let index = self.index.lock();
            let find = |(origin, _): (&Origin, u64)| {
                index.find(Dot { origin: *origin, seq: vector.get(origin) + 1 })
            };
            lacking.map(find).collect::<Option<Vec<u64>>>()
        };
        if let Some(places) = places {
            return Ok(places.into_iter().min().unwrap_or_else(|| self.readable.load(Ordering::Acquire)));
        }
        let segments = self.segments.read();
        let segment = segments.iter().rev().find(|segment| vector.covers_vector(&segment.vector));
        Ok(segment.ok_or(LogError::Behind)?.first)
    }

    /// The segment that holds the frame at a position, and the position where it ends.
    fn segment_at(&self, position: u64) -> Option<(Arc<Segment>, Option<u64>)> {
        let segments = self.segments.read();
        let next = segments.partition_point(|segment| segment.start <= position);
        let segment = segments.get(next.checked_sub(1)?)?;
        Some((segment.clone(), segments.get(next).map(|segment| segment.start)))
    }

    /// Reads records between two positions, until `visit` (which gets the record and the position after it) answers
    /// `false`. Returns the position to go on at, none at the end.
    pub(crate) fn read(
        &self,
        from: u64,
        readable: u64,
        mut visit: impl FnMut(u64, Record) -> bool,
    ) -> Result<Option<u64>, LogError> {
        let mut at = from;
        while at < readable {
            let (segment, end) = self.segment_at(at).ok_or(LogError::Behind)?;
            let until = end.unwrap_or(readable).min(readable);
            let file = match self.disk.open_append(&segment.file()) {
                // Removed since it was looked up.
                Err(DiskError::NotFound { .. }) if segment.start < readable => return Err(LogError::Behind),
                other => other?,
            };
            let mut scanner = Scanner::new(file, segment.start, at.max(segment.first), until);
            loop {
                match scanner.step()? {
                    Step::Record { end, bytes } => {
                        let record = record::decode(bytes)
                            .map_err(|error| damaged(&segment, scanner.position(), &error.to_string()))?;
                        if !visit(end, record) {
                            return Ok((end < readable).then_some(end));
                        }
                    }
                    Step::End => break,
                    Step::Bad { detail } => return Err(damaged(&segment, scanner.position(), detail)),
                }
            }
            at = until.max(at + 1);
        }
        Ok(None)
    }

    /// All batches from a position on (none: from the first that is there), and where to go on.
    pub(crate) fn batches_from(&self, cursor: Option<u64>, max_bytes: usize) -> Result<LogPage, LogError> {
        let first = || self.first().map_or(0, |first| first.start);
        let from = cursor.unwrap_or_else(first);
        self.page(from, max_bytes, |_, _| true)
    }

    /// Batches that `vector` lacks, in an order in which they can be applied, and where to go on. `known` is what is known
    /// here.
    ///
    /// An abandoned state transfer leaves batches in the log that `known` does not cover, and they are skipped. A peer cannot ask
    /// to omit them, so they could fill the first page of every request and hide the batches that it lacks.
    pub(crate) fn batches_after(
        &self,
        vector: &VersionVector,
        known: &VersionVector,
        cursor: Option<u64>,
        max_bytes: usize,
    ) -> Result<LogPage, LogError> {
        let from = match cursor {
            Some(at) => at,
            None => self.begin(vector, known)?,
        };
        let is_abandoned = |dot, source| source == Source::Transfer && !known.covers(dot);
        self.page(from, max_bytes, |dot, source| !vector.covers(dot) && !is_abandoned(dot, source))
    }

    /// The same for this datastore itself: hands over what `vector` lacks of `known`, also what may not leave yet, until
    /// `take` fails.
    pub(crate) fn lacking(
        &self,
        vector: &VersionVector,
        known: &VersionVector,
        until: u64,
        mut take: impl FnMut(Bytes) -> Result<(), CoreError>,
    ) -> Result<(), CoreError> {
        let mut result = Ok(());
        self.read(self.begin(vector, known)?, until, |_, record| {
            if let Some(batch) = record.batch
                && BatchHeader::peek(&batch).is_ok_and(|header| !vector.covers(header.dot()))
            {
                result = take(batch);
            }
            result.is_ok()
        })?;
        result
    }

    fn page(
        &self,
        from: u64,
        max_bytes: usize,
        is_wanted: impl Fn(Dot, Source) -> bool,
    ) -> Result<LogPage, LogError> {
        let mut batches = Vec::new();
        let mut bytes = 0;
        let next = self.read(from, self.readable.load(Ordering::Acquire), |end, record| {
            if let Some(batch) = record.batch
                && BatchHeader::peek(&batch).is_ok_and(|header| is_wanted(header.dot(), record.source))
            {
                bytes += batch.len();
                batches.push(batch);
            }
            bytes < max_bytes && end - from < MAX_SCAN
        })?;
        Ok(LogPage { batches, next })
    }
}

pub(super) fn damaged(segment: &Segment, position: u64, detail: &str) -> LogError {
    LogError::Corrupt {
        file: segment.file(),
        offset: position.saturating_sub(segment.start),
        detail: detail.to_string(),
    }
}
