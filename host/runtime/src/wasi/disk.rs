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

/// What guests' files leave free.
#[derive(Clone, Copy, Debug)]
pub(crate) struct DiskReserve {
    /// The operator's number, for every disk.
    pub(crate) set: Option<u64>,
    /// The datastore's disk when the node started.
    pub(crate) datastore: Option<Space>,
}

impl DiskReserve {
    fn of(&self, disk: Space) -> u64 {
        // The rows of modules are held to shares of that disk, which files must not have taken before.
        let for_rows =
            self.datastore.filter(|then| then.device == disk.device).map_or(0, |then| then.free / 2);
        // An eighth is twice what a datastore keeps free of a small disk.
        self.set.unwrap_or(RESERVE.min(disk.total / 8).max(for_rows))
    }
}

/// Whether the module may add to its folders. A handle does not say which of them it is in, so all must have room.
pub(crate) async fn has_room(grant: Arc<ModuleGrant>, reserve: DiskReserve) -> bool {
    let ask = move || {
        let full = grant.policy().fs().iter().any(|folder| folder.write && is_full(&folder.path(), reserve));
        if full {
            grant.exceeded(Quota::Disk);
        }
        !full
    };
    tokio::task::spawn_blocking(ask).await.unwrap_or(false)
}

fn is_full(folder: &Path, reserve: DiskReserve) -> bool {
    // A guest can rename a folder that lies within another one of its own.
    let Some((path, space)) = folder.ancestors().find_map(|path| Some((path, Space::of(path).ok()?))) else {
        return false;
    };
    space.free < reserve.of(space) || files_left(path).is_some_and(|left| left < FILES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_leave_the_datastore_half_of_what_was_free() {
        let disk = Space { free: 600, total: 800, device: 1 };
        let reserve = DiskReserve { set: None, datastore: Some(disk) };
        assert_eq!(reserve.of(Space { free: 10, ..disk }), 300);
        assert_eq!(reserve.of(Space { device: 2, ..disk }), 100);
        assert_eq!(DiskReserve { set: Some(7), ..reserve }.of(disk), 7);
    }
}
