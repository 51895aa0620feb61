//! Restores a snapshot.

use std::{cell::RefCell, fs, path::Path, path::PathBuf};

use numax_crdt::NodeId;
use numax_replica::{at_rest::StateView, engine_of};
use numax_store::{Engine, Filler};
use numax_store_tools::put::{put, remove_local};

use crate::{Progress, Snapshot, SnapshotError, error::failed, facts, files};

/// Room that is left beside what a restore needs.
const SPARE: u64 = 16 << 20;

/// How a snapshot is put back.
#[derive(Debug, Clone)]
pub struct RestoreOptions {
    /// The node whose datastore it goes to. A datastore keeps its identity, whatever is restored into it.
    pub node: NodeId,
    /// The engine that the datastore is to use; none: its own, or the snapshot's if it is new. Another one than the
    /// snapshot's is written row by row.
    pub engine: Option<Engine>,
    /// The cluster that the node belongs to, if that is known.
    pub cluster: Option<String>,
    /// Takes a snapshot of another cluster, too.
    pub other_cluster: bool,
}

impl RestoreOptions {
    /// Refuses a backup of another cluster, unless that is allowed.
    ///
    /// # Errors
    /// [`SnapshotError::OtherCluster`].
    pub fn check_cluster(&self, found: Option<&str>) -> Result<(), SnapshotError> {
        match (found, &self.cluster) {
            (Some(found), Some(want)) if found != want && !self.other_cluster => {
                Err(SnapshotError::OtherCluster { found: found.to_owned(), want: want.clone() })
            }
            _ => Ok(()),
        }
    }
}

/// Called with the new rows when they are complete, and before they replace the old ones. The datastore is locked.
/// An error cancels the restore.
pub type BeforeSwitch<'a> = &'a dyn Fn(&StateView) -> Result<(), SnapshotError>;

/// The outcome of a restore.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Restored {
    /// The datastore had data before.
    pub replaced: bool,
    /// The backup is another node's.
    pub other_node: bool,
    /// The backup's node-local rows were left out, because they belong to another member of a cluster.
    pub local_skipped: bool,
}

impl Snapshot {
    /// Restores the snapshot into a stopped datastore, or a new one. What it lacks comes from peers. Blocks.
    ///
    /// # Errors
    /// Whatever happens, a damaged file, a full disk or the end of the process, leaves the datastore as it was, until the new data
    /// takes the place of the old in one step.
    pub fn restore(
        &self,
        datastore: &Path,
        options: &RestoreOptions,
        progress: Progress<'_>,
    ) -> Result<Restored, SnapshotError> {
        self.restore_with(datastore, options, &|_| Ok(()), progress)
    }

    /// Like [`restore`](Self::restore), with a step that restores what a datastore keeps beside its rows.
    ///
    /// # Errors
    /// As there, and those of `before_switch`.
    pub fn restore_with(
        &self,
        datastore: &Path,
        options: &RestoreOptions,
        before_switch: BeforeSwitch<'_>,
        progress: Progress<'_>,
    ) -> Result<Restored, SnapshotError> {
        let manifest = &self.manifest;
        manifest.check_schema()?;
        options.check_cluster(manifest.cluster.as_deref())?;
        // The facts are not copied with the engine's files, so they are verified here.
        let recorded = self.contents()?.and_then(|contents| contents.cluster);
        let engine = match options.engine {
            Some(engine) => engine,
            None => engine_of(datastore)?.map_or_else(|| manifest.engine(), Ok)?,
        };
        let converts = manifest.engine()? != engine;
        let other_node = manifest.node != options.node.to_string();
        fs::create_dir_all(datastore).map_err(failed("creating", datastore))?;
        // Converted rows take about as much again.
        let need = manifest.bytes().saturating_mul(if converts { 2 } else { 1 }).saturating_add(SPARE);
        files::check_room(datastore, need)?;
        // What is left there when the process ends is cleared away with the rest.
        let scratch = RefCell::<PathBuf>::default();
        let copy = |to: &Path| {
            if converts {
                *scratch.borrow_mut() = to.join("source");
                return Ok(());
            }
            let mut of_engine = manifest.clone();
            of_engine.files.retain(|file| file.name != facts::FILE);
            files::copy(&of_engine, &*self.source, to, progress)
        };
        let mut local_skipped = false;
        let replaced = put::<SnapshotError>(datastore, options.node, engine, copy, |to| {
            if converts {
                let scratch = scratch.borrow();
                let mut filler = Filler::new(to);
                self.each_row(&scratch, progress, |(table, key, value)| Ok(filler.put(table, key, value)?))?;
                filler.finish()?;
                fs::remove_dir_all(&*scratch).map_err(failed("removing", &scratch))?;
            }
            let writes = StateView::new(to.view()?)?.vector().clone();
            let facts = recorded.unwrap_or_else(|| self.inferred_facts(&writes));
            local_skipped = other_node && !facts.is_single_node(manifest.cluster.as_deref(), &manifest.node);
            if local_skipped {
                remove_local(to)?;
            }
            before_switch(&StateView::new(to.view()?)?)
        })?;
        let id = &manifest.id;
        let engine = engine.name();
        tracing::info!(id, datastore = %datastore.display(), engine, "a snapshot was restored");
        Ok(Restored { replaced, other_node, local_skipped })
    }
}
