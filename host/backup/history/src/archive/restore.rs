//! Builds a datastore for a past moment from the archives of a [`Plan`].

use std::{cmp::Reverse, fs, path::Path, sync::Arc};

use numax_crdt::NodeId;
use numax_replica::{
    Engine,
    at_rest::{Rebuilder, StateView, now_ms},
    engine_of, lock,
};
use numax_snapshots::{BeforeSwitch, Progress, RestoreOptions, Restored, SnapshotError};
use numax_store::{Filler, Table, for_each_row, mem::MemBackend};
use numax_store_tools::put::put;

use super::{
    ArchiveError, Plan,
    part::{Line, Part, Verdict},
};
use crate::{HistoryError, Past, Scope, Timeline, layered::Layered};

/// The outcome of [`Plan::restore`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredAt {
    /// The node whose archive was read first.
    pub node: NodeId,
    /// The id of the snapshot that its state was built from.
    pub snapshot: String,
    /// What happened to the datastore.
    pub restored: Restored,
    /// What was done with each period of each archive.
    pub archives: Vec<Line>,
    /// Warnings for the operator.
    pub notes: Vec<String>,
}

/// The merged states of some periods.
struct Merged {
    rows: StateView,
    /// The position of the first period.
    first: usize,
    /// The state whose node-local rows are restored: that of the node's own archive, or of the single node that it succeeds.
    own: Option<Past>,
}

impl Plan {
    /// Replaces the data of a stopped or new datastore with the merged state. `scratch` needs room for three copies of the data.
    ///
    /// # Errors
    /// An archive with writes that no other has is damaged, or the datastore is in use or belongs to another cluster. The datastore
    /// is then unchanged.
    pub fn restore(
        mut self,
        datastore: &Path,
        scratch: &Path,
        options: &RestoreOptions,
        before_switch: BeforeSwitch<'_>,
        progress: Progress<'_>,
    ) -> Result<RestoredAt, ArchiveError> {
        self.candidates().try_for_each(|part| options.check_cluster(part.archive.cluster()))?;
        // A running node is reported before the long work.
        drop(lock(datastore).map_err(SnapshotError::from)?);
        fs::create_dir_all(scratch).map_err(|error| SnapshotError::Io {
            what: format!("creating {}", scratch.display()),
            detail: error.to_string(),
        })?;
        let Merged { rows: state, first, own } = self.merge(options.node, scratch, progress)?;
        let node = self.parts[first].node();
        let base = self.parts[first].base.as_ref();
        let engine = options.engine.or(engine_of(datastore).map_err(SnapshotError::from)?);
        let engine = engine.or_else(|| Engine::from_name(&base?.engine)).unwrap_or_default();
        let replaced = put::<SnapshotError>(
            datastore,
            options.node,
            engine,
            |_| Ok(()),
            |rows| {
                let mut filler = Filler::new(rows);
                let mut written = 0;
                let shared = Vec::from_iter(Table::ALL.into_iter().filter(|table| *table != Table::Local));
                state.verify::<SnapshotError>(&shared, |(table, key, value)| {
                    written += (key.len() + value.len()) as u64;
                    progress(written, 0);
                    Ok(filler.put(table, key, value)?)
                })?;
                if let Some(own) = &own {
                    for_each_row(own.rows().rows(), Table::Local, |key, value| {
                        filler.put(Table::Local, key, value)
                    })?;
                }
                filler.finish()?;
                before_switch(&StateView::new(rows.view()?)?)
            },
        )?;
        Ok(RestoredAt {
            node,
            snapshot: base.map(|manifest| manifest.id.clone()).unwrap_or_default(),
            restored: Restored { replaced, other_node: node != options.node, local_skipped: own.is_none() },
            archives: self.lines(),
            notes: self.notes,
        })
    }

    /// Merges the states of the periods, and gives each its verdict. A period that can add nothing is not read.
    fn merge(
        &mut self,
        node: NodeId,
        scratch: &Path,
        progress: Progress<'_>,
    ) -> Result<Merged, ArchiveError> {
        let mut order = Vec::from_iter((0..self.parts.len()).filter(|at| self.parts[*at].is_candidate()));
        let own = order.iter().copied().rfind(|at| self.parts[*at].node() == node);
        let own = own.or_else(|| self.predecessor(&order));
        order.sort_by_key(|at| {
            Reverse((Some(*at) == own, self.parts[*at].line().batches, self.parts[*at].period.to_ms))
        });
        let mut merged = None::<Merged>;
        let mut failures = Vec::new();
        for at in order {
            let has_all = |writes| merged.as_ref().is_some_and(|it| it.rows.vector().covers_vector(writes));
            if has_all(&self.parts[at].writes) {
                self.parts[at].verdict = Some(Verdict::Covered);
                continue;
            }
            let past = match self.state_of(&self.parts[at], scratch, progress) {
                Ok(past) => past,
                Err(error) => {
                    failures.push((at, error));
                    continue;
                }
            };
            let is_admitted = self.admitted.as_ref().is_none_or(|all| all.covers_vector(past.vector()));
            let verdict = match has_all(past.vector()) {
                true => Verdict::Covered,
                false if self.parts[at].is_revoked && !is_admitted => Verdict::Revoked,
                false => Verdict::Used,
            };
            self.parts[at].verdict = Some(verdict);
            if verdict != Verdict::Used {
                continue;
            }
            self.notes.extend(
                past.notes().iter().filter(|it| !self.notes.contains(it)).cloned().collect::<Vec<_>>(),
            );
            let rows = StateView::new(past.rows().shared_rows()).map_err(HistoryError::from)?;
            merged = Some(match merged {
                Some(ours) => Merged { rows: merge_rows(&ours.rows, rows, scratch)?, ..ours },
                None => Merged { rows, first: at, own: (Some(at) == own).then_some(past) },
            });
        }
        for (at, error) in failures {
            if !self.has_intact_copy(at) {
                return Err(error.into());
            }
            self.notes.push(format!(
                "the archive of node {} is not needed, and cannot be read: {error}",
                self.parts[at].node().short()
            ));
            self.parts[at].verdict = Some(Verdict::Covered);
        }
        let is_in =
            |part: &&Part| matches!(part.verdict, Some(Verdict::Used | Verdict::Covered | Verdict::Empty));
        let is_covered = self.parts.iter().filter(is_in).any(|part| part.covers(self.at_ms));
        merged.filter(|_| is_covered).ok_or_else(|| {
            let advice = "To restore them all the same, name the node with --from NODE";
            self.refusal("the state at that time has writes that only revoked or retired nodes had", advice)
        })
    }

    /// The last of these periods, if they are all of single nodes.
    fn predecessor(&self, periods: &[usize]) -> Option<usize> {
        let is_single = |at: &usize| {
            let part = &self.parts[*at];
            part.facts.is_single_node(part.archive.cluster(), &part.node().to_string())
        };
        let last = periods.iter().copied().max_by_key(|at| self.parts[*at].period.to_ms);
        last.filter(|_| periods.iter().all(is_single))
    }

    /// Whether a period that was read has every write of this one, and covers the time if this one does.
    fn has_intact_copy(&self, at: usize) -> bool {
        let damaged = &self.parts[at];
        self.parts.iter().any(|part| {
            part.verdict == Some(Verdict::Used)
                && part.writes.covers_vector(&damaged.writes)
                && part.covers(self.at_ms)
        })
    }

    /// The state of one period at the restored time, or at its end if that is earlier.
    fn state_of(&self, part: &Part, scratch: &Path, progress: Progress<'_>) -> Result<Past, HistoryError> {
        // The latest state includes the writes of a clock that was ahead.
        let at_ms = self.at_ms.unwrap_or(u64::MAX);
        // This machine's clock may be behind the clocks that wrote the archive.
        let timeline = Timeline::detached(now_ms().max(at_ms), scratch);
        timeline.with(Box::new(part.archive.only(&part.spans, at_ms))).state_at(
            at_ms,
            &Scope::all(),
            progress,
        )
    }
}

fn merge_rows(ours: &StateView, theirs: StateView, scratch: &Path) -> Result<StateView, HistoryError> {
    let into = Arc::new(Layered::new(Arc::new(MemBackend::new()), scratch));
    let ours = Rebuilder::new(Arc::new(Layered::new(ours.shared_rows(), scratch)))?;
    Ok(ours.merge(theirs, into)?.view()?)
}
