//! Guests do not fill a disk, which the datastore may be on: their files stop growing while a reserve is still free.
//!
//! The file system is asked, and nothing is counted here. A count would miss files that are removed and still open, and a walk
//! over a folder would take as long as the guest likes.

use crate::grant::{ModuleGrant, Quota};
use numax_os::files::{Space, files_left};
use std::path::Path;
use std::sync::Arc;

/// The most that is kept free unless the operator says otherwise: room for a full log and for rewriting rows.
const RESERVE: u64 = 4 << 30;

/// Files that can still be made. Empty ones use these up, and no bytes.
const FILES: u64 = 1000;

/// Whether the module may add to its folders. A handle does not say which of them it is in, so all must have room.
pub(crate) async fn has_room(grant: Arc<ModuleGrant>, reserve: Option<u64>) -> bool {
    let ask = move || {
        let full = grant.policy().fs().iter().any(|folder| folder.write && is_full(&folder.path(), reserve));
        if full {
            grant.exceeded(Quota::Disk);
        }
        !full
    };
    tokio::task::spawn_blocking(ask).await.unwrap_or(false)
}

fn is_full(folder: &Path, reserve: Option<u64>) -> bool {
    // A guest can rename a folder that lies within another one of its own.
    let Some((path, space)) = folder.ancestors().find_map(|path| Some((path, Space::of(path).ok()?))) else {
        return false;
    };
    // An eighth is twice what a datastore keeps free of a small disk.
    space.free < reserve.unwrap_or(RESERVE.min(space.total / 8))
        || files_left(path).is_some_and(|left| left < FILES)
}
