//! Migrates a snapshot or an export into a new snapshot.

use std::path::Path;

use numax_replica::at_rest::{ROWS, StateView};
use numax_snapshots::{CreateOptions, Repository, Snapshot};
use numax_store::{FsGenerations, Generations};

use crate::{
    chain::{self, Migrated, Options, Source},
    error::Result,
    job::Progress,
    v0,
};

/// Converts the snapshot folder or exported file at `path`, which is only read. Blocks.
///
/// The new snapshot goes into the folder `snapshots`, and keeps the node and the creation time. A dry run returns no
/// snapshot. A backup that already has the current schema returns nothing at all.
///
/// # Errors
/// The backup is damaged or too new, or the disk is full.
pub fn migrate_backup(
    path: &Path,
    snapshots: &Path,
    options: &Options<'_>,
) -> Result<Option<(Migrated, Option<Snapshot>)>> {
    let Some(manifest) = v0::manifest_of(path)? else { return Ok(None) };
    let source =
        Source { path: path.to_owned(), schema: 0, node: manifest.node()?, engine: manifest.engine()? };
    // A dry run must not create the folder.
    let existing = snapshots.ancestors().find(|path| path.is_dir()).unwrap_or(Path::new("."));
    let (new, migrated) = chain::run(&source, existing, options)?;
    if options.dry_run {
        return Ok(Some((migrated, None)));
    }
    (options.progress)(Progress::Phase("writing the snapshot"));
    let generations = FsGenerations::open(&new.path().join(ROWS), migrated.engine, None)?;
    let rows = StateView::new(generations.current().view()?)?;
    let create =
        CreateOptions { engine: Some(migrated.engine), cluster: manifest.cluster_id()?, facts: None };
    let snapshot =
        Repository::folder(snapshots).create_from(&rows, source.node, manifest.created_ms, &create)?;
    Ok(Some((migrated, Some(snapshot))))
}
