//! Prunes a node's own archive and those of retired nodes. It never removes the last copy of a write.

use numax_crdt::{NodeId, VersionVector};
use numax_snapshots::Repository;

use super::Writer;
use crate::archive::{
    Archive, ArchiveError,
    facts_file::{self, FactsFile, Noticed},
    index::{self, Index, Span, writes},
    prune,
    schedule::{last_copies, millis},
};

/// A part of an archive with writes that this node lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LastCopy {
    /// The node that wrote it.
    pub node: NodeId,
    /// The folder or URL of its newest snapshot's span. Pruning stops keeping it once that is deleted.
    pub place: String,
    /// The time up to which it reaches, in Unix milliseconds.
    pub to_ms: u64,
}

impl LastCopy {
    fn of(node: NodeId, folder: &Repository, spans: &[Span]) -> Option<Self> {
        let first = spans.first()?;
        let last = spans.last()?;
        Some(Self { node, place: first.folder(folder).to_string(), to_ms: last.to_ms.max(first.from_ms) })
    }
}

/// The batches of an archive's newest period, which pruning never removes.
fn newest_writes(index: &Index) -> VersionVector {
    index.runs().last().map(writes).unwrap_or_default()
}

/// Whether an operator has deleted the span's folder.
fn is_deleted(folder: &Repository, span: &Span) -> Result<bool, ArchiveError> {
    Ok(span.folder(folder).objects().names()?.is_empty())
}

impl Writer {
    /// Whether the archive had something to prune after the last step.
    #[must_use]
    pub fn is_pruning_due(&self) -> bool {
        self.known
            .lock()
            .as_ref()
            .is_some_and(|index| !index.pruned.is_empty() || !self.removable(index).is_empty())
    }

    /// The numbers of the expired spans that hold no last copy.
    fn removable(&self, index: &Index) -> Vec<u64> {
        let kept = last_copies(index, newest_writes(index)).concat();
        let expired = index.spans.iter().take(self.options.schedule.expired(index, self.now_ms()));
        expired.filter(|span| !kept.contains(span)).map(|span| span.number).collect()
    }

    /// Removes the spans that the period no longer needs.
    ///
    /// # Errors
    /// The index cannot be updated, or a file cannot be removed. The next call continues.
    pub fn prune(&self) -> Result<(), ArchiveError> {
        // Readers stop seeing the spans before their files go.
        let (archive, pruned) = self.update(|index| {
            let removable = self.removable(index);
            let spans = Vec::from_iter(index.spans.extract_if(.., |span| removable.contains(&span.number)));
            index.pruned.extend(spans);
            Ok((index.id, index.pruned.clone()))
        })?;
        for span in &pruned {
            prune::remove(&self.folder, archive, self.replica.node(), span)?;
        }
        self.update(|index| {
            index.pruned.retain(|span| !pruned.contains(span));
            Ok(())
        })
    }

    /// Gives up the last copies whose folder an operator has deleted.
    pub(super) fn forget_deleted(&self, index: &Index) -> Result<(), ArchiveError> {
        let mut numbers = Vec::new();
        for spans in last_copies(index, newest_writes(index)) {
            if let Some(first) = spans.first()
                && is_deleted(&self.folder, first)?
            {
                let run = index.runs().find(|run| run.contains(first)).unwrap_or(spans);
                numbers.extend(run.iter().map(|span| span.number));
            }
        }
        if numbers.is_empty() {
            return Ok(());
        }
        self.update(|index| {
            let spans = Vec::from_iter(index.spans.extract_if(.., |span| numbers.contains(&span.number)));
            index.pruned.extend(spans);
            Ok(())
        })
    }

    /// The parts of archives that an operator should decide about, newest first. It does not block.
    ///
    /// What a rollback has left out is listed only once it would have been pruned.
    #[must_use]
    pub fn last_copies(&self) -> Vec<LastCopy> {
        let mut found = Vec::new();
        if let Some(index) = &*self.known.lock() {
            let expired =
                index.spans.get(..self.options.schedule.expired(index, self.now_ms())).unwrap_or_default();
            let facts = self.facts.lock();
            for spans in last_copies(index, self.replica.vector()) {
                let is_overdue = spans.iter().any(|span| expired.contains(span));
                let copy = LastCopy::of(self.replica.node(), &self.folder, spans);
                found.extend(copy.filter(|copy| is_overdue || !facts.cluster.has_rollback_after(copy.to_ms)));
            }
        }
        found.extend_from_slice(&self.kept_of_retired.lock());
        found
    }

    /// Prunes the archives of retired nodes, as those nodes would have done, and removes each once its end is a period old.
    ///
    /// Several nodes may do this at once, so none of them writes to such an archive's index.
    ///
    /// # Errors
    /// An archive cannot be read, or a file cannot be removed. The other archives are pruned all the same.
    pub fn prune_retired(&self) -> Result<(), ArchiveError> {
        let Some(own) = self.known.lock().clone() else { return Ok(()) };
        let mut nodes = Archive::nodes(&self.location)?;
        nodes.retain(|node| *node != self.replica.node() && (self.options.is_retired)(*node));
        self.facts.lock().retired.retain(|id, _| nodes.iter().any(|node| node.to_string() == *id));
        let mut kept = Vec::new();
        let mut result = Ok(());
        for node in nodes {
            // Another node may have removed a file between two steps of the first attempt.
            match self.prune_archive_of(node, &own).or_else(|_| self.prune_archive_of(node, &own)) {
                Ok(copies) => kept.extend(copies),
                Err(error) => result = Err(error),
            }
        }
        *self.kept_of_retired.lock() = kept;
        result
    }

    /// Returns the expired parts that it keeps.
    fn prune_archive_of(&self, node: NodeId, own: &Index) -> Result<Vec<LastCopy>, ArchiveError> {
        let Some(Archive { folder, mut index, .. }) = Archive::open(&self.location, node)? else {
            return Ok(Vec::new());
        };
        let safe = newest_writes(own);
        // Clusters can share an authority, and with it the list of retired nodes.
        if index.cluster != own.cluster && !safe.covers_vector(&newest_writes(&index)) {
            return Ok(Vec::new());
        }
        let retired_ms = self.uptime_since_retirement(node, &index, own);
        index.uptime_ms = index.uptime_ms.saturating_add(retired_ms);
        let schedule = self.options.schedule;
        let now_ms = self.now_ms();
        let end_ms = index.spans.iter().map(|span| span.to_ms.max(span.from_ms)).max().unwrap_or(0);
        let has_ended = retired_ms.min(now_ms.saturating_sub(end_ms)) >= millis(schedule.period);
        let count = if has_ended { index.spans.len() } else { schedule.expired(&index, now_ms) };
        let expired = index.spans.get(..count).unwrap_or_default();

        let mut kept = Vec::new();
        let mut named = Vec::new();
        for spans in last_copies(&index, safe) {
            if spans.first().is_some_and(|first| expired.contains(first)) && !is_deleted(&folder, &spans[0])?
            {
                kept.extend(spans);
                named.extend(LastCopy::of(node, &folder, spans));
            }
        }
        for span in expired.iter().filter(|span| !kept.contains(span)).chain(&index.pruned) {
            if !is_deleted(&folder, span)? {
                prune::remove(&folder, index.id, node, span)?;
            }
        }
        let objects = folder.objects();
        // A folder of a span that remains has other people's files. Without the index, the archive would look damaged.
        if has_ended && !objects.names()?.iter().any(|name| name.parse::<u64>().is_ok()) {
            if FactsFile::load(&folder).is_ok() {
                objects.delete(facts_file::FILE)?;
            }
            objects.delete(index::FILE)?;
            objects.remove_if_empty();
        }
        Ok(named)
    }

    /// For how long this node has run since it found the other retired and its archive at rest. The wall clock plays no part.
    fn uptime_since_retirement(&self, node: NodeId, theirs: &Index, own: &Index) -> u64 {
        let now = Noticed { own_uptime_ms: own.uptime_ms, their_uptime_ms: theirs.uptime_ms };
        let noticed = self.facts.lock().retired.get(&node.to_string()).copied();
        match noticed.filter(|it| it.their_uptime_ms == theirs.uptime_ms && it.own_uptime_ms <= own.uptime_ms)
        {
            Some(noticed) => own.uptime_ms - noticed.own_uptime_ms,
            None => {
                self.facts.lock().retired.insert(node.to_string(), now);
                self.session.lock().has_stored_facts = false;
                0
            }
        }
    }
}
