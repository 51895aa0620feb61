//! A datastore from a log: `numax replay`.

use std::{
    fs::File,
    io::{BufRead, BufReader},
    path::Path,
    sync::Arc,
};

use numax_crdt::NodeId;
use numax_replica::{
    Core, CoreConfig, Engine, OpenError,
    at_rest::{ROWS, log_start, now_ms, salvage},
    lock,
};
use numax_store::{FsDisk, FsGenerations};

use crate::{DatastoreError, apply::Applier, log::Lines, log::segments};

/// What was made.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Replayed {
    /// Batches that were applied.
    pub batches: u64,
    /// Batches that came again, and were left out.
    pub duplicates: u64,
    /// The digest of the state, see [`Core::state_hash`].
    pub state_hash: [u8; 32],
}

/// Makes the datastore `new`, of `node`, from a log: a file of [`export`](crate::log::export), a datastore, or the folder of its
/// segments. Its state is that which the log leads to; node-local values are left out. Blocks, long.
///
/// # Errors
/// When the log does not reach back to the beginning or cannot be read, and when the datastore cannot be made; what is
/// in `new` then is of no use.
pub fn replay(source: &Path, new: &Path, node: NodeId, engine: Engine) -> Result<Replayed, DatastoreError> {
    let unfit = |why: &str| {
        let source = source.display();
        DatastoreError::Unfit(format!(
            "cannot replay {source}: {why}; to examine a datastore, copy its directory"
        ))
    };
    let _lock = lock(new)?;
    let disk = Arc::new(FsDisk::open(new)?);
    let rows = Arc::new(FsGenerations::open(&new.join(ROWS), engine, None)?);
    let mut core = Core::open(CoreConfig::new(node), disk, rows, now_ms())?;
    let mut applier = Applier::default();
    if source.is_dir() {
        let (from, place) = segments(source)?;
        if log_start(&from, place)? != Some(0) {
            return Err(unfit("its beginning is missing"));
        }
        let mut applied = Ok(());
        let log = salvage(&from, place, |_, record| {
            if let (Ok(()), Some(batch)) = (&applied, record.batch) {
                applied = applier.add(&mut core, batch);
            }
        })?;
        applied?;
        if let Some(damage) = log.damaged.first() {
            return Err(unfit(&format!("{} is damaged at byte {}", damage.file, damage.offset)));
        }
    } else {
        let file = File::open(source).map_err(DatastoreError::io(format!("opening {}", source.display())))?;
        let mut lines = Lines::new(BufReader::new(file))?;
        if !lines.is_complete() {
            return Err(unfit("it was exported with a filter other than --until, or from a trimmed log"));
        }
        add_all(&mut lines, &mut applier, &mut core)?;
    }
    applier.finish(&mut core)?;
    if core.pending() > 0 {
        return Err(unfit("it has missing batches"));
    }
    let Applier { applied: batches, duplicates, .. } = applier;
    Ok(Replayed { batches, duplicates, state_hash: core.state_hash()? })
}

fn add_all<R: BufRead>(
    lines: &mut Lines<R>,
    to: &mut Applier,
    core: &mut Core,
) -> Result<(), DatastoreError> {
    while let Some(batch) = lines.next_batch()? {
        to.add(core, batch).map_err(|error: OpenError| DatastoreError::from(error))?;
    }
    Ok(())
}
