//! Replaces a datastore's rows by those of a snapshot or a repair.
//!
//! The rows are a new generation, which becomes current in one step. They are marked as never opened here, so that
//! the next opening restarts the log after them. The datastore keeps its identity.

use std::path::Path;

use numax_crdt::NodeId;
use numax_replica::{
    Engine, Meta, OpenError,
    at_rest::{LOG, ROWS, hand_over, log_end},
    lock,
};
use numax_store::{
    Disk, DiskError, FsDisk, FsGenerations, KvBackend, KvError, Table, WriteBatch, for_each_row,
};

/// Replaces all rows of the datastore at `dir`, which is made if there is none: `files` may put an engine's files
/// into a directory, `rows` may write into the engine that is opened there. Returns whether there was a datastore.
/// Blocks.
///
/// # Errors
/// When the datastore is in use or another node's, and those of both functions: then it is as it was.
pub fn put<E: From<OpenError> + From<KvError>>(
    dir: &Path,
    node: NodeId,
    engine: Engine,
    files: impl FnOnce(&Path) -> Result<(), E>,
    rows: impl FnOnce(&dyn KvBackend) -> Result<(), E>,
) -> Result<bool, E> {
    let _lock = lock(dir)?;
    let replaced = put_held(dir, node, engine, files, rows)?;
    if !replaced {
        // Tools recognise a datastore by this file, and may run before a node has opened the new one.
        Meta::new(node).store(&FsDisk::open(dir).map_err(OpenError::from)?).map_err(OpenError::from)?;
    }
    Ok(replaced)
}

/// The same for a caller that holds the datastore's lock.
pub(crate) fn put_held<E: From<OpenError> + From<KvError>>(
    dir: &Path,
    node: NodeId,
    engine: Engine,
    files: impl FnOnce(&Path) -> Result<(), E>,
    rows: impl FnOnce(&dyn KvBackend) -> Result<(), E>,
) -> Result<bool, E> {
    let disk = FsDisk::open(dir).map_err(OpenError::from)?;
    let owner = Meta::load(&disk)?.map(|meta| meta.owner()).transpose()?;
    if let Some(owner) = owner.filter(|owner| *owner != node) {
        let detail = format!("its data belongs to node {owner}, its key to node {node}");
        return Err(OpenError::Foreign { path: dir.display().to_string(), detail }.into());
    }
    let end = log_end(&disk, LOG).map_err(OpenError::from)?;
    forget_votes(&disk).map_err(OpenError::from)?;
    FsGenerations::replace(&dir.join(ROWS), engine, files, |to| {
        rows(to)?;
        // After everything that the old log ever had.
        Ok(hand_over(to, end + 1)?)
    })?;
    Ok(owner.is_some())
}

/// The new rows may lack attempts that this node has voted for. Without its seat, it catches up with other voters before it votes again.
fn forget_votes(disk: &FsDisk) -> Result<(), DiskError> {
    for name in disk.list("")? {
        if name == numax_claims::SEAT_FILE {
            disk.remove(&name)?;
        }
    }
    disk.sync_dir("")
}

/// Removes node-local rows, so that another node can have the rest.
///
/// # Errors
/// The engine's.
pub fn remove_local(rows: &dyn KvBackend) -> Result<(), KvError> {
    let mut batch = WriteBatch::new();
    for_each_row(rows, Table::Local, |key, _| {
        batch.delete(Table::Local, key);
        Ok::<_, KvError>(())
    })?;
    rows.commit(batch)
}
