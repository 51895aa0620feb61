//! Notices files of the archive that have disappeared, such as by a bucket's lifecycle rule.
//!
//! The index goes on naming them, because they may be put back. A new snapshot makes the present restorable again.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use numax_snapshots::SnapshotError;

use super::Writer;
use crate::archive::{
    ArchiveError,
    index::{Index, Span},
};

/// What is missing from the archive.
#[derive(Default)]
pub(super) struct Losses {
    /// A missing file of each span that has one, by the span's number.
    files: BTreeMap<u64, String>,
    /// The writer's uptime when it found the whole archive gone.
    all_at: Option<Duration>,
}

/// The spans that a restore of the latest state reads.
fn latest(index: &Index) -> &[Span] {
    let first = index.spans.iter().rposition(|span| span.snapshot.is_some());
    first.and_then(|first| index.spans.get(first..)).unwrap_or_default()
}

impl Losses {
    pub(super) fn lose_all(&mut self, uptime: Duration) {
        *self = Self { all_at: Some(uptime), ..Self::default() };
    }

    pub(super) fn affect_latest(&self, index: &Index) -> bool {
        latest(index).iter().any(|span| self.files.contains_key(&span.number))
    }
}

impl Writer {
    /// Checks that the files of the latest state exist, or with `all` those of the whole archive. It reads only manifests. Call
    /// it on the thread that prunes.
    ///
    /// # Errors
    /// The location cannot be read.
    pub fn verify(&self, all: bool) -> Result<(), ArchiveError> {
        let Some(index) = self.known.lock().clone() else { return Ok(()) };
        self.forget_deleted(&index)?;
        for span in if all { &index.spans } else { latest(&index) } {
            let missing = self.missing_file(&index, span)?;
            let files = &mut self.losses.lock().files;
            match missing {
                Some(file) => files.insert(span.number, file),
                None => files.remove(&span.number),
            };
        }
        Ok(())
    }

    fn missing_file(&self, index: &Index, span: &Span) -> Result<Option<String>, ArchiveError> {
        let folder = span.folder(&self.folder);
        let names = BTreeSet::from_iter(folder.objects().names()?);
        let mut wanted =
            span.snapshot.iter().cloned().chain((0..span.files).map(|it| span.file(index.id, it).name()));
        if let Some(name) = wanted.find(|name| !names.contains(name)) {
            return Ok(Some(format!("{folder}/{name}")));
        }
        let Some(id) = &span.snapshot else { return Ok(None) };
        if !folder.ids()?.contains(id) {
            return Ok(Some(format!("{folder}/{id}")));
        }
        match folder.load(id).and_then(|snapshot| snapshot.check_present()) {
            Err(SnapshotError::Damaged { file, .. }) => Ok(Some(file)),
            other => Ok(other.map(|()| None)?),
        }
    }

    /// The path or URL of a missing file that the period needs, or of the archive if all of it has gone. It does not block.
    #[must_use]
    pub fn missing(&self) -> Option<String> {
        let known = self.known.lock();
        let mut losses = self.losses.lock();
        let index = known.as_ref()?;
        losses.files.retain(|number, _| index.spans.iter().any(|span| span.number == *number));
        let is_recent =
            |at: &Duration| (self.options.uptime)() < at.saturating_add(self.options.schedule.period);
        let all = losses.all_at.filter(is_recent).map(|_| self.folder.to_string());
        losses.files.values().next_back().cloned().or(all)
    }
}
