//! The bases and logs that one node can read.

use std::{
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use numax_crdt::names::time;
use numax_crdt::{
    Batch, VersionVector,
    batch::{SkimmedOps, Skimmer},
};
use numax_replica::{
    Replica,
    at_rest::{PinnedSegment, StateView},
};
use numax_store::KvRead;

use crate::{Base, CheckpointTime, HistoryError, Progress, Scope, Source, cut::Cut, datastore::Datastore};

/// A batch that is dated further ahead of the wall clock proves that a clock is wrong. Nodes tolerate the same skew.
const MAX_SKEW_MS: u64 = 60_000;
/// Bytes of log between two reports of progress.
const REPORT_BYTES: u64 = 1 << 20;

/// The history of one node as of one moment. It holds the log's files open, so drop it after use. All calls block.
pub struct Timeline {
    pub(crate) datastore: Option<Datastore>,
    sources: Vec<Box<dyn Source>>,
    checkpoint: Arc<CheckpointTime>,
    pub(crate) now_ms: u64,
    pub(crate) scratch: PathBuf,
    cancelled: Arc<AtomicBool>,
}

/// A base that is open.
pub(crate) struct Opened {
    pub rows: Arc<dyn KvRead>,
    /// The batches of the base.
    pub vector: VersionVector,
    /// The batches that `rows` has. They are more if a state that was built on the base has taken its place.
    pub applied: VersionVector,
    pub time_ms: u64,
}

/// The result of following the log from a base.
pub(crate) struct Followed {
    pub cut: Cut,
    /// The time after which batches are missing, if any are.
    pub gap_after_ms: Option<u64>,
}

impl Timeline {
    /// The log and the checkpoint of an open datastore, with everything that was committed before the call. Large states
    /// and copies of snapshots go to the directory `scratch`.
    ///
    /// # Errors
    /// When the log cannot be opened.
    pub fn of(replica: &Replica, scratch: &Path) -> Result<Self, HistoryError> {
        let datastore = Some(Datastore::of(replica)?);
        Ok(Self { datastore, ..Self::detached(replica.now_ms(), scratch) })
    }

    /// A timeline without a datastore, which reads only its sources.
    #[must_use]
    pub fn detached(now_ms: u64, scratch: &Path) -> Self {
        let (datastore, sources, checkpoint, cancelled) = Default::default();
        Self { datastore, sources, checkpoint, now_ms, scratch: scratch.to_owned(), cancelled }
    }

    /// Adds a source. It is asked only if the datastore and the earlier sources cannot answer.
    #[must_use]
    pub fn with(mut self, source: Box<dyn Source>) -> Self {
        self.sources.push(source);
        self
    }

    /// Shares what is known of the checkpoint with other timelines of the same datastore.
    #[must_use]
    pub fn remembering(self, checkpoint: Arc<CheckpointTime>) -> Self {
        Self { checkpoint, ..self }
    }

    /// Makes reads end with [`HistoryError::Cancelled`] once the flag is set.
    #[must_use]
    pub fn cancelled_by(self, cancelled: Arc<AtomicBool>) -> Self {
        Self { cancelled, ..self }
    }

    /// The latest time that can be read: the wall clock, or the clock that dates this node's writes if that is ahead.
    #[must_use]
    pub fn latest_ms(&self) -> u64 {
        self.now_ms.max(self.datastore.as_ref().map_or(0, |datastore| datastore.recorded.clock_ms))
    }

    /// The bases of the datastore, and then those of each source, which is asked only when its item is taken.
    pub(crate) fn bases(&self) -> impl Iterator<Item = Result<Vec<Box<dyn Base>>, HistoryError>> {
        let own = self.datastore.iter().flat_map(|datastore| {
            let checkpoint = datastore.checkpoint(&self.checkpoint);
            [checkpoint, Ok(datastore.empty_start())].map(|base| base.map(Vec::from_iter))
        });
        let log_start_ms = self.datastore.as_ref().map(|datastore| datastore.log_start_ms);
        let has_log = move |base: &dyn Base| {
            base.archived().is_some() || log_start_ms.is_some_and(|ms| ms <= base.time_ms())
        };
        own.chain(
            self.sources
                .iter()
                .map(move |source| Ok(source.bases()?.into_iter().filter(|base| has_log(&**base)).collect())),
        )
    }

    /// Opens a base. Returns `None` for a snapshot with batches that a restore has taken from the datastore.
    pub(crate) fn open(
        &self,
        base: &dyn Base,
        progress: Progress<'_>,
    ) -> Result<Option<Opened>, HistoryError> {
        self.check_cancelled()?;
        let rows = base.open(&self.scratch, progress)?;
        let view = StateView::new(rows.clone())?;
        let is_ours = |datastore: &Datastore| datastore.recorded.vector.covers_vector(view.vector());
        if base.archived().is_none() && !self.datastore.as_ref().is_some_and(is_ours) {
            return Ok(None);
        }
        Ok(Some(Opened {
            rows,
            vector: view.vector().clone(),
            applied: view.vector().clone(),
            time_ms: base.time_ms().max(view.clock().ms()),
        }))
    }

    /// Passes the batches after a base that belong to the state at `until_ms` and touch the scope, each with its size in the
    /// log. The whole log is read, because a batch can arrive long after it was written.
    pub(crate) fn follow(
        &self,
        (base, opened): (&dyn Base, &Opened),
        until_ms: u64,
        scope: &Scope,
        progress: Progress<'_>,
        visit: &mut dyn FnMut(Batch, usize) -> Result<(), HistoryError>,
    ) -> Result<Followed, HistoryError> {
        let node = self.datastore.as_ref().map(|datastore| datastore.recorded.node);
        let mut cut = Cut::new(&opened.vector, opened.time_ms, until_ms, node);
        let mut skimmer = Skimmer::default();
        let mut take = |cut: &mut Cut, bytes: &[u8]| {
            self.check_cancelled()?;
            let (header, ops) = skimmer.read(bytes)?;
            if cut.take(header)
                && !opened.applied.covers(header.dot())
                && let Some(batch) = in_scope(bytes, ops, scope)?
            {
                visit(batch, bytes.len())?;
            }
            Ok(())
        };
        let archived = base.archived();
        if let Some(archived) = &archived {
            base.read_archived(until_ms, progress, &mut |bytes| take(&mut cut, bytes))?;
            // The node may have copied its log while it was cut off, so only a peer's batch shows how far the archive is complete.
            let is_continued = archived.is_current && self.datastore.is_some();
            cut.end_archive(&archived.vector, if is_continued { archived.heard_ms } else { archived.to_ms });
            if !archived.is_current || self.datastore.is_none() {
                return Ok(Followed { gap_after_ms: cut.gap_after_ms().or(Some(archived.to_ms)), cut });
            }
        }
        let segments = self.segments_after(archived.as_ref().map(|archived| &archived.vector));
        for segment in segments {
            cut.expect(segment.vector_before());
            read_segment(segment, segments, progress, |bytes| take(&mut cut, bytes))?;
        }
        if let Some(datastore) = &self.datastore {
            cut.expect(&datastore.recorded.vector);
        }
        Ok(Followed { gap_after_ms: cut.gap_after_ms(), cut })
    }

    /// The segments of the datastore's log, without the first ones that `known` covers.
    pub(crate) fn segments_after(&self, known: Option<&VersionVector>) -> &[PinnedSegment] {
        let all = self.datastore.as_ref().map_or(&[][..], |datastore| &datastore.recorded.segments);
        let first = known
            .and_then(|known| all.iter().rposition(|segment| known.covers_vector(segment.vector_before())));
        all.get(first.unwrap_or(0)..).unwrap_or_default()
    }

    pub(crate) fn check_cancelled(&self) -> Result<(), HistoryError> {
        if self.cancelled.load(Ordering::Relaxed) { Err(HistoryError::Cancelled) } else { Ok(()) }
    }

    /// A warning if batches are dated in the future.
    pub(crate) fn clock_note(&self, cut: &Cut) -> Option<String> {
        (cut.latest_ms > self.now_ms.saturating_add(MAX_SKEW_MS)).then(|| {
            format!(
                "some writes are dated in the future, up to {}, so a node's clock is or was wrong; each write counts from \
                 the time that it is dated",
                time(cut.latest_ms)
            )
        })
    }
}

/// Passes the batches of one of `all` segments, and reports the progress through them all.
pub(crate) fn read_segment(
    segment: &PinnedSegment,
    all: &[PinnedSegment],
    progress: Progress<'_>,
    mut visit: impl FnMut(&[u8]) -> Result<(), HistoryError>,
) -> Result<(), HistoryError> {
    let start = all.first().map_or(0, |first| first.positions().start);
    let total = all.last().map_or(0, |last| last.positions().end - start);
    let mut reported = 0;
    segment.batches(|position, bytes| {
        if position >= reported + REPORT_BYTES {
            reported = position;
            progress(position - start, total);
        }
        visit(bytes).map(|()| true)
    })
}

/// Decodes a batch if it touches the scope, and removes its other operations.
pub(crate) fn in_scope(
    bytes: &[u8],
    ops: SkimmedOps<'_>,
    scope: &Scope,
) -> Result<Option<Batch>, HistoryError> {
    if !ops.any_key(|key| scope.contains(key))? {
        return Ok(None);
    }
    let mut batch = Batch::decode(Bytes::copy_from_slice(bytes))?;
    batch.ops.retain(|op| scope.contains(op.key.as_bytes()));
    Ok(Some(batch))
}
