//! Reads one node's archive.

use std::{path::Path, sync::Arc, thread};

use bytes::Bytes;
use numax_crdt::{BatchHeader, NodeId, VersionVector};
use numax_snapshots::{ARCHIVES, Progress, Repository, Snapshot};
use numax_store::KvRead;

use super::{
    ArchiveError,
    index::{Index, Span, Token, folder_of, writes},
    log_file::{self, LogFile},
};
use crate::{Archived, Base, HistoryError, Source, open_snapshot};

/// The most log files that are fetched at once. A quiet node writes many small ones, and each is a request to a bucket.
const MAX_FETCHES: u64 = 16;

/// A time in which every moment can be read. Times are Unix milliseconds, and both are included.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Period {
    /// The time of its first snapshot.
    pub from_ms: u64,
    /// The time up to which its log was copied.
    pub to_ms: u64,
}

impl Period {
    pub(super) fn of(run: &[Span]) -> Option<Self> {
        // The minimum, because a wrong clock may have dated the first snapshot in the future.
        let from_ms = run.iter().filter(|span| span.snapshot.is_some()).map(|span| span.from_ms).min()?;
        Some(Self { from_ms, to_ms: run.last()?.to_ms.max(from_ms) })
    }
}

pub(super) fn periods(index: &Index) -> Vec<Period> {
    index.runs().filter_map(Period::of).collect()
}

/// A node's archive, as it was when it was opened. All calls block.
#[derive(Debug, Clone)]
pub struct Archive {
    pub(super) folder: Repository,
    node: NodeId,
    pub(super) index: Index,
}

impl Archive {
    /// Opens the archive of `node` in a snapshot folder or bucket. Returns none if it has no archive there.
    ///
    /// # Errors
    /// The location cannot be read, or the index is damaged.
    pub fn open(location: &Repository, node: NodeId) -> Result<Option<Self>, ArchiveError> {
        let folder = folder_of(location, node);
        Ok(Index::load(&folder, node)?.map(|index| Self { folder, node, index }))
    }

    /// The nodes that have an archive in a snapshot folder or bucket.
    ///
    /// # Errors
    /// The location cannot be read.
    pub fn nodes(location: &Repository) -> Result<Vec<NodeId>, ArchiveError> {
        let names = location.below(ARCHIVES).objects().names()?;
        let mut nodes: Vec<NodeId> = names.iter().filter_map(|name| name.parse().ok()).collect();
        nodes.sort_unstable();
        Ok(nodes)
    }

    /// The node that wrote it.
    #[must_use]
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// That node's cluster, if it had one.
    #[must_use]
    pub fn cluster(&self) -> Option<&str> {
        self.index.cluster.as_deref()
    }

    /// The periods that it covers, oldest first. There is a gap between two of them.
    #[must_use]
    pub fn periods(&self) -> Vec<Period> {
        periods(&self.index)
    }

    /// The batches of its newest period.
    #[must_use]
    pub fn writes(&self) -> VersionVector {
        self.index.runs().last().map(writes).unwrap_or_default()
    }

    /// A view with only one run of spans, which counts as complete up to `to_ms`.
    pub(super) fn only(&self, run: &[Span], to_ms: u64) -> Self {
        let mut spans = run.to_vec();
        if let Some(last) = spans.last_mut() {
            last.to_ms = last.to_ms.max(to_ms);
        }
        Self { folder: self.folder.clone(), node: self.node, index: Index { spans, ..self.index.clone() } }
    }
}

fn load_snapshot(folder: &Repository, id: &str) -> Result<Snapshot, ArchiveError> {
    Ok(folder.load(id)?)
}

impl Source for Archive {
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError> {
        let mut bases: Vec<Box<dyn Base>> = Vec::new();
        for run in self.index.runs() {
            let spans: Arc<[Span]> = run.into();
            for (first, span) in run.iter().enumerate() {
                let Some(snapshot) = span.snapshot.clone() else { continue };
                let folder = self.folder.clone();
                let archive = self.index.id;
                bases.push(Box::new(ArchivedBase { folder, archive, snapshot, spans: spans.clone(), first }));
            }
        }
        Ok(bases)
    }
}

/// A snapshot of the archive, and the log from it to the end of its period.
struct ArchivedBase {
    folder: Repository,
    archive: Token,
    snapshot: String,
    /// All spans of the period.
    spans: Arc<[Span]>,
    /// The position of the snapshot's span among them.
    first: usize,
}

fn source_error(error: ArchiveError) -> HistoryError {
    HistoryError::Source(error.to_string())
}

impl ArchivedBase {
    fn span(&self) -> &Span {
        &self.spans[self.first]
    }

    /// Passes each log file of a span to `visit`.
    fn read_span(
        &self,
        span: &Span,
        mut visit: impl FnMut(Vec<Bytes>) -> Result<(), HistoryError>,
    ) -> Result<(), HistoryError> {
        let folder = span.folder(&self.folder);
        let file_bytes = (span.bytes / span.files.max(1)).max(1);
        let at_once = (log_file::TARGET_BYTES as u64 / file_bytes).clamp(1, MAX_FETCHES);
        let mut found = 0;
        for first in (0..span.files).step_by(at_once as usize) {
            let numbers = first..span.files.min(first + at_once);
            let files: Vec<LogFile> = numbers.map(|number| span.file(self.archive, number)).collect();
            for (file, content) in files.iter().zip(fetch(&folder, &files)) {
                let path = format!("{folder}/{}", file.name());
                let batches =
                    content.and_then(|content| file.decode(&content, &path)).map_err(source_error)?;
                found += batches.len() as u64;
                visit(batches)?;
            }
        }
        if found != span.batches {
            let detail = format!("its log files have {found} batches instead of {}", span.batches);
            return Err(source_error(ArchiveError::damaged(&folder.to_string(), detail)));
        }
        Ok(())
    }
}

/// Reads some log files concurrently.
fn fetch(folder: &Repository, files: &[LogFile]) -> Vec<Result<Bytes, ArchiveError>> {
    let read = |file: &LogFile| {
        let content = folder.objects().read(&file.name(), log_file::MAX_BYTES)?;
        content.ok_or_else(|| ArchiveError::damaged(&format!("{folder}/{}", file.name()), "it is missing"))
    };
    thread::scope(|scope| {
        let threads: Vec<_> =
            files.iter().map(|file| thread::Builder::new().spawn_scoped(scope, move || read(file))).collect();
        let results = threads.into_iter().map(|thread| thread.ok()?.join().ok());
        results.zip(files).map(|(result, file)| result.unwrap_or_else(|| read(file))).collect()
    })
}

impl Base for ArchivedBase {
    fn time_ms(&self) -> u64 {
        self.span().from_ms
    }

    fn open(&self, scratch: &Path, progress: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError> {
        let snapshot =
            load_snapshot(&self.span().folder(&self.folder), &self.snapshot).map_err(source_error)?;
        open_snapshot(&snapshot, scratch, progress)
    }

    fn archived(&self) -> Option<Archived> {
        let last = self.spans.last()?;
        let mut vector = last.end.clone();
        vector.merge(&self.span().start);
        Some(Archived {
            to_ms: last.to_ms.max(self.time_ms()),
            heard_ms: last.heard_ms,
            vector,
            is_current: !last.is_cut,
        })
    }

    fn read_archived(
        &self,
        until_ms: u64,
        progress: Progress<'_>,
        visit: &mut dyn FnMut(&[u8]) -> Result<(), HistoryError>,
    ) -> Result<(), HistoryError> {
        let is_needed = |span: &&Span| span.earliest_ms.is_some_and(|earliest| earliest <= until_ms);
        let needed = || self.spans.iter().skip(self.first).filter(is_needed);
        let mut done = 0;
        let total = needed().map(|span| span.bytes).sum();
        let snapshot = &self.span().start;
        // The log begins slightly before the snapshot. The batches that both have are a prefix of it.
        let mut overlaps = true;
        for span in needed() {
            self.read_span(span, |batches| {
                for batch in &batches {
                    done += batch.len() as u64;
                    overlaps = overlaps
                        && BatchHeader::peek(batch).is_ok_and(|header| snapshot.covers(header.dot()));
                    if !overlaps {
                        visit(batch)?;
                    }
                }
                progress(done, total);
                Ok(())
            })?;
        }
        Ok(())
    }
}
