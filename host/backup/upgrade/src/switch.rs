//! Replaces a datastore's files with migrated ones. The datastore may be a mount point, so it cannot be renamed as a whole.
//!
//! 1. The new files move to [`KEPT`] as `NAME.new`, with a copy of the old `meta.json`.
//! 2. A marker replaces `meta.json`. Every version of numax refuses to open the datastore from here on.
//! 3. The old `rows` and `log` move to [`KEPT`], and the new ones take their place.
//! 4. The new `meta.json` replaces the marker.
//!
//! After an interruption before step 2, the old program may write again, so the next migration starts over. After a
//! later one it continues at step 3.

use std::{fs, io, path::Path};

use numax_crdt::NodeId;
use numax_os::files::{read_regular, sync_dir, sync_file};
use numax_replica::at_rest::{LOG, ROWS};
use numax_store_tools::scratch::Scratch;
use serde_json::{Value, json};

use crate::{
    error::{Result, UpgradeError, failed},
    job::Progress,
};

/// The folder in a migrated datastore that holds its old `meta.json`, `rows` and `log`.
pub const KEPT: &str = "before-migration";
const META: &str = "meta.json";
/// The marker's name before step 2.
const MARKER: &str = "migrating.json";

/// Whether the datastore is between steps 2 and 4.
pub(crate) fn is_under_way(dir: &Path) -> bool {
    is_marker(&dir.join(META))
}

fn is_marker(path: &Path) -> bool {
    let fields: Value =
        serde_json::from_slice(&read_regular(path, 4096).unwrap_or_default()).unwrap_or_default();
    fields["format"] == 0 && fields["migrating"] == true
}

/// Checks that [`KEPT`] is free. Unless this is a dry run, discards what a migration left there between steps 1 and 2.
pub(crate) fn make_way(dir: &Path, dry_run: bool) -> Result<()> {
    let kept = dir.join(KEPT);
    if !exists(&kept) {
        return Ok(());
    }
    // A rollback leaves the folder empty.
    let is_empty = fs::read_dir(&kept).is_ok_and(|mut entries| entries.next().is_none());
    if !is_empty && !is_marker(&kept.join(MARKER)) {
        return Err(UpgradeError::Occupied(kept.display().to_string()));
    }
    if !dry_run {
        let trash = Scratch::make(dir).map_err(failed("writing to", dir))?;
        rename(&kept, &trash.path().join(KEPT))?;
    }
    Ok(())
}

/// Steps 1 and 2.
pub(crate) fn commit(dir: &Path, new: Scratch, node: NodeId, progress: &dyn Fn(Progress<'_>)) -> Result<()> {
    progress(Progress::Phase("switching to the new files"));
    let staged = new.path();
    let kept = dir.join(KEPT);
    for name in [META, ROWS, LOG] {
        rename(&staged.join(name), &staged.join(name).with_added_extension("new"))?;
    }
    fs::copy(dir.join(META), staged.join(META)).map_err(failed("writing to", staged))?;
    // Older versions print `program` when they refuse the format.
    let program = "an unfinished `numax migrate` of a newer release";
    let marker = json!({ "format": 0, "migrating": true, "program": program, "node": node.to_string() });
    fs::write(staged.join(MARKER), marker.to_string()).map_err(failed("writing to", staged))?;
    sync_tree(staged).map_err(failed("syncing", staged))?;
    rename(staged, &kept)?;
    drop(new);
    progress(Progress::Renamed);
    rename(&kept.join(MARKER), &dir.join(META))?;
    progress(Progress::Renamed);
    Ok(())
}

/// Steps 3 and 4. Skips the renames that are already done.
pub(crate) fn finish(dir: &Path, progress: &dyn Fn(Progress<'_>)) -> Result<()> {
    for name in [ROWS, LOG, META] {
        let current = dir.join(name);
        let old = dir.join(KEPT).join(name);
        let new = old.with_added_extension("new");
        if name != META && !exists(&new) {
            continue;
        }
        if name != META && exists(&current) && !exists(&old) {
            rename(&current, &old)?;
            progress(Progress::Renamed);
        }
        rename(&new, &current)?;
        progress(Progress::Renamed);
    }
    Ok(())
}

fn exists(path: &Path) -> bool {
    path.symlink_metadata().is_ok()
}

/// Renames durably.
fn rename(from: &Path, to: &Path) -> Result<()> {
    fs::rename(from, to).map_err(failed(&format!("renaming {} to", from.display()), to))?;
    for parent in [to.parent(), from.parent()].into_iter().flatten() {
        sync_dir(parent).map_err(failed("syncing", parent))?;
    }
    Ok(())
}

fn sync_tree(path: &Path) -> io::Result<()> {
    if !path.is_dir() {
        return sync_file(path);
    }
    for entry in fs::read_dir(path)? {
        sync_tree(&entry?.path())?;
    }
    sync_dir(path)
}
