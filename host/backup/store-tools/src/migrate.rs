//! Moves a datastore's rows to another engine: `numax migrate`.
//!
//! The rows are copied into a new generation, which becomes current after both were compared. An interrupted copy
//! starts over.

use std::path::Path;

use numax_replica::{Engine, Meta, at_rest::ROWS, engine_of, lock};
use numax_store::{FsDisk, FsGenerations, Generations, KvError, copy_rows, fingerprint};

use crate::DatastoreError;

/// The warning for a user who chooses sled.
pub const SLED_WARNING: &str = "the sled engine has known faults: it keeps overwritten values that no quota counts, \
    so one module can fill the disk; it can hang when the disk is full; and it takes corruption for the end of its log, \
    so rows revert to an earlier state. Use redb instead: stop the node and run `numax migrate --to redb`";

/// What a migration did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Migrated {
    /// The engine before.
    pub from: Engine,
    /// The engine now.
    pub to: Engine,
    /// How many rows were copied; none when there was nothing to do.
    pub rows: Option<u64>,
}

/// Copies the rows of the datastore at `dir` to another engine, if one is named. Tells `progress` how many were compared. Blocks,
/// long.
///
/// # Errors
/// When there is no datastore, it is in use, damaged, or of another program, or the disk is full: it is as it was then.
pub fn migrate(
    dir: &Path,
    to: Option<Engine>,
    mut progress: impl FnMut(u64),
) -> Result<Migrated, DatastoreError> {
    let nothing = || DatastoreError::NoDatastore { path: dir.display().to_string() };
    // Before anything is made there.
    engine_of(dir)?.ok_or_else(nothing)?;
    let _lock = lock(dir)?;
    Meta::load(&FsDisk::open(dir)?)?;
    let from = engine_of(dir)?.ok_or_else(nothing)?;
    let to = to.unwrap_or(from);
    if from == to {
        return Ok(Migrated { from, to, rows: None });
    }
    let generations = FsGenerations::open(&dir.join(ROWS), from, None)?;
    let old = generations.current();
    let new = generations.begin_with(to)?;
    copy_rows(&*old, &*new)?;
    let want = fingerprint(&*old, &mut progress)?;
    if fingerprint(&*new, progress)? != want {
        generations.discard()?;
        let detail = format!("the rows copied to {to} differ from those in {from}; try again");
        return Err(KvError::Corrupt { detail }.into());
    }
    generations.switch()?;
    Ok(Migrated { from, to, rows: Some(want.rows()) })
}
