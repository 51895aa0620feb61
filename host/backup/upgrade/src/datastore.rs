//! Migrates a datastore in place.

use std::path::Path;

use numax_replica::{Meta, OpenError, at_rest::lock_any_format, engine_of};
use numax_store::FsDisk;

use crate::{
    chain::{self, Migrated, Options, Source},
    error::Result,
    switch, v0,
};

/// What [`migrate_datastore`] did, or would have done without `dry_run`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Nothing: the directory holds no data of an older schema.
    Current,
    /// It finished an interrupted migration whose data was already verified.
    Resumed,
    /// It converted the data.
    Migrated(Migrated),
}

/// Brings a stopped datastore to the last schema, and keeps its old files in the folder [`KEPT`](crate::KEPT). Blocks.
///
/// # Errors
/// The datastore is in use, damaged or too new, or the disk is full. Call it again once the cause is fixed.
pub fn migrate_datastore(dir: &Path, options: &Options<'_>) -> Result<Outcome> {
    // Locking creates a file, which a directory of another program must not get.
    if !switch::is_under_way(dir) && outdated(dir, options)?.is_none() {
        return Ok(Outcome::Current);
    }
    let _lock = lock_any_format(dir)?;
    if switch::is_under_way(dir) {
        if !options.dry_run {
            switch::finish(dir, options.progress)?;
        }
        return Ok(Outcome::Resumed);
    }
    let Some(source) = outdated(dir, options)? else { return Ok(Outcome::Current) };
    switch::make_way(dir, options.dry_run)?;
    let (new, migrated) = chain::run(&source, dir, options)?;
    if !options.dry_run {
        switch::commit(dir, new, source.node, options.progress)?;
        switch::finish(dir, options.progress)?;
    }
    Ok(Outcome::Migrated(migrated))
}

fn outdated(dir: &Path, options: &Options<'_>) -> Result<Option<Source>> {
    let (schema, node, engine) = match engine_of(dir) {
        Err(OpenError::Prerelease) => {
            (0, v0::Meta::read(dir)?.node()?, v0::engine_of(dir).unwrap_or_default())
        }
        Err(error) => return Err(error.into()),
        Ok(None) => return Ok(None),
        Ok(Some(engine)) => match Meta::load(&FsDisk::open(dir)?)? {
            Some(meta) => (meta.schema, meta.owner()?, engine),
            None => return Ok(None),
        },
    };
    Ok((schema < options.steps.len() as u64).then(|| Source { path: dir.to_owned(), schema, node, engine }))
}
