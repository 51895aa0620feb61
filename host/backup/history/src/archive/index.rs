//! `index.json`: the list of everything in one node's archive.
//!
//! A file counts only once the index names it, and the index is replaced atomically. Readers therefore never list the
//! location, never see half of a copy, and notice every missing file.

use numax_crdt::{NodeId, VersionVector};
use numax_snapshots::{ARCHIVES, Repository, Snapshot, SnapshotError, facts::dots};
use serde::{Deserialize, Serialize};

use super::{ArchiveError, VERSION, log_file::LogFile};

pub(super) const FILE: &str = "index.json";
/// Bounds what is read: years of spans, each with thousands of origins.
const MAX_BYTES: u64 = 256 << 20;

/// The content of the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Index {
    #[serde(rename = "numax_archive")]
    pub version: u32,
    pub node: String,
    pub cluster: Option<String>,
    /// The token of the process that created the archive. Log files carry it.
    pub id: Token,
    /// The token of the process that wrote this file.
    pub writer: Token,
    /// How long archivers have run in total, by the monotonic clock.
    pub uptime_ms: u64,
    /// The datastore's generation at the last copy.
    pub generation: u64,
    /// Oldest first.
    pub spans: Vec<Span>,
    /// Spans that were pruned, and whose files may still exist.
    pub pruned: Vec<Span>,
    /// BLAKE3 of this index as compact JSON with this field empty.
    pub check: String,
}

/// A unique value of one writer.
pub(super) type Token = [u8; 16];

/// A snapshot and the log files that follow it, in one folder.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Span {
    pub number: u64,
    /// The time of the snapshot's rows.
    pub from_ms: u64,
    /// [`Index::uptime_ms`] at that time.
    pub uptime_ms: u64,
    /// The datastore's generation at that time.
    pub generation: u64,
    /// The snapshot's id. None until it is complete: the span then only continues the one before it.
    pub snapshot: Option<String>,
    /// Bytes of the snapshot's keys and values.
    pub row_bytes: u64,
    /// The batches in the snapshot.
    #[serde(with = "dots")]
    pub start: VersionVector,
    /// The batches in the archive up to the last log file.
    #[serde(with = "dots")]
    pub end: VersionVector,
    /// The time up to which the log was copied.
    pub to_ms: u64,
    /// The log after this span is lost, so the next span begins a new period.
    pub is_cut: bool,
    pub files: u64,
    pub batches: u64,
    /// Bytes of the batches before compression.
    pub bytes: u64,
    /// The earliest time of a batch. A batch that arrives late is older than the snapshot.
    pub earliest_ms: Option<u64>,
    /// The latest time of another node's batch, but not later than its copy. A state transfer can bring batches of any later time.
    #[serde(rename = "latest_ms")]
    pub heard_ms: u64,
}

/// The folder of a node's archive.
pub(super) fn folder_of(location: &Repository, node: NodeId) -> Repository {
    location.below(ARCHIVES).below(&node.to_string())
}

impl Span {
    /// The span's folder inside its archive's.
    pub(super) fn folder(&self, archive: &Repository) -> Repository {
        archive.below(&format!("{:06}", self.number))
    }

    /// The span's snapshot, if it has one.
    pub(super) fn load_snapshot(&self, archive: &Repository) -> Option<Result<Snapshot, SnapshotError>> {
        Some(self.folder(archive).load(self.snapshot.as_deref()?))
    }

    pub(super) fn file(&self, archive: Token, number: u64) -> LogFile {
        LogFile { archive, span: self.number, number }
    }
}

impl Index {
    pub(super) fn new(node: NodeId, writer: Token) -> Self {
        Self {
            version: VERSION,
            node: node.to_string(),
            cluster: None,
            id: writer,
            writer,
            uptime_ms: 0,
            generation: 0,
            spans: Vec::new(),
            pruned: Vec::new(),
            check: String::new(),
        }
    }

    /// Reads the index in a node's folder. Returns none if there is no archive.
    pub(super) fn load(folder: &Repository, node: NodeId) -> Result<Option<Self>, ArchiveError> {
        let objects = folder.objects();
        let path = format!("{folder}/{FILE}");
        let mut text = objects.read(FILE, MAX_BYTES)?;
        if text.is_none() {
            if !objects.names()?.iter().any(|name| name.parse::<u64>().is_ok()) {
                return Ok(None);
            }
            // The writer creates the index before the first span, and may have done both since the read.
            text = objects.read(FILE, MAX_BYTES)?;
        }
        let index = Self::parse(&text.ok_or_else(|| ArchiveError::damaged(&path, "it is missing"))?, &path)?;
        if index.node != node.to_string() {
            return Err(ArchiveError::damaged(&path, "it belongs to another node"));
        }
        Ok(Some(index))
    }

    pub(super) fn parse(text: &[u8], path: &str) -> Result<Self, ArchiveError> {
        #[derive(Deserialize)]
        struct Version {
            numax_archive: u32,
        }
        let unreadable = |error| ArchiveError::damaged(path, format!("it cannot be read: {error}"));
        let found = serde_json::from_slice::<Version>(text).map_err(unreadable)?.numax_archive;
        if found > VERSION {
            return Err(ArchiveError::Newer { file: path.to_owned(), found, want: VERSION });
        }
        let mut index: Self = serde_json::from_slice(text).map_err(unreadable)?;
        if std::mem::take(&mut index.check) != index.checksum() {
            return Err(ArchiveError::damaged(path, "its checksum does not match"));
        }
        Ok(index)
    }

    fn checksum(&self) -> String {
        blake3::hash(&serde_json::to_vec(self).unwrap_or_default()).to_hex().to_string()
    }

    /// The content of the file, with its checksum.
    pub(super) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(&Self { check: self.checksum(), ..self.clone() }).unwrap_or_default()
    }

    pub(super) fn store(&self, folder: &Repository) -> Result<(), ArchiveError> {
        Ok(folder.objects().write(FILE, self.encode())?)
    }

    /// The span that receives the log. None if the log does not continue the archive.
    pub(super) fn open_span(&mut self) -> Option<&mut Span> {
        self.spans.last_mut().filter(|span| !span.is_cut)
    }

    /// Runs of spans without a gap, oldest first. Each begins with a span that has a snapshot.
    pub(super) fn runs(&self) -> impl Iterator<Item = &[Span]> {
        self.spans.split_inclusive(|span| span.is_cut).filter_map(|run| {
            let first = run.iter().position(|span| span.snapshot.is_some())?;
            run.get(first..)
        })
    }
}

/// The batches that a run of spans has.
pub(super) fn writes(run: &[Span]) -> VersionVector {
    let mut writes = run.last().map(|last| last.end.clone()).unwrap_or_default();
    // The copies of the log can lag behind a snapshot.
    if let Some(span) = run.iter().rfind(|span| span.snapshot.is_some()) {
        writes.merge(&span.start);
    }
    writes
}
