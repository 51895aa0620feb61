//! A node's ordinary snapshots as bases.

use std::{path::Path, sync::Arc};

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_snapshots::{OpenCopy, Repository, Snapshot, SnapshotError};
use numax_store::{Between, KvError, KvRead, Table};

use crate::{Base, HistoryError, Progress, Source};

/// The snapshots that one node has made. Only those count that the node's log still continues.
pub struct NodeSnapshots {
    /// Where they are.
    pub repository: Repository,
    /// The node.
    pub node: NodeId,
}

impl Source for NodeSnapshots {
    fn bases(&self) -> Result<Vec<Box<dyn Base>>, HistoryError> {
        let intact =
            self.repository.list().map_err(failed)?.into_iter().filter_map(|found| found.snapshot.ok());
        let own = intact.filter(|snapshot| snapshot.manifest().node == self.node.to_string());
        Ok(own.map(|snapshot| Box::new(snapshot) as Box<dyn Base>).collect())
    }
}

impl Base for Snapshot {
    fn time_ms(&self) -> u64 {
        self.manifest().created_ms
    }

    fn open(&self, scratch: &Path, progress: Progress<'_>) -> Result<Arc<dyn KvRead>, HistoryError> {
        open_snapshot(self, scratch, progress)
    }
}

/// Opens a verified copy of a snapshot in `scratch`. The copy is removed with the result.
///
/// # Errors
/// When the snapshot is damaged, or the copy does not fit.
pub fn open_snapshot(
    snapshot: &Snapshot,
    scratch: &Path,
    progress: Progress<'_>,
) -> Result<Arc<dyn KvRead>, HistoryError> {
    let copy = snapshot.open_copy(scratch, progress).map_err(failed)?;
    Ok(Arc::new(SnapshotRows { rows: copy.engine(), _copy: copy }))
}

fn failed(error: SnapshotError) -> HistoryError {
    HistoryError::Source(error.to_string())
}

struct SnapshotRows {
    rows: Arc<dyn KvRead>,
    _copy: OpenCopy,
}

impl KvRead for SnapshotRows {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        self.rows.get(table, key)
    }

    fn scan(
        &self,
        table: Table,
        keys: Between<'_>,
        back: bool,
        limit: usize,
    ) -> Result<Vec<(Bytes, Bytes)>, KvError> {
        self.rows.scan(table, keys, back, limit)
    }
}
