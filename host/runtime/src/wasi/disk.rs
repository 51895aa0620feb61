//! Guests do not fill a disk, which the datastore may be on: their files stop growing while a reserve is still free.
//!
//! The file system is asked how much is free: a count of bytes would miss files that are removed and still open. Only what a module's
//! folders hold before it first changes them is counted, or each start would give it half of the rest.

use crate::grant::{ModuleGrant, Quota};
use numax_os::files::{Space, files_left};
use numax_os::usage::bytes_in;
use numax_policy::Policy;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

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
    /// For a module that shares so much of the datastore's disk with the rows.
    fn of(&self, disk: Space, shared: u64) -> u64 {
        // The rows of modules are held to shares of that disk, which files must not have taken before.
        let for_rows = self.datastore.filter(|then| then.device == disk.device);
        let for_rows = for_rows.map_or(0, |then| then.free.max(shared) / 2);
        // An eighth is twice what a datastore keeps free of a small disk.
        self.set.unwrap_or(RESERVE.min(disk.total / 8).max(for_rows))
    }

    /// What is free of the datastore's disk, with what these folders hold there. Blocking.
    fn shared(&self, folders: &[PathBuf]) -> u64 {
        let Some(datastore) = self.datastore.filter(|_| self.set.is_none()) else { return 0 };
        let (mut free, mut there) = (0, Vec::new());
        for folder in folders {
            if let Some(disk) = Space::of(folder).ok().filter(|disk| disk.device == datastore.device) {
                free = disk.free;
                there.push(folder.clone());
            }
        }
        there.sort();
        there.dedup_by(|inner, outer| inner.starts_with(outer));
        let taken = there.iter().filter_map(|folder| {
            let failed =
                |error: &_| tracing::warn!(%error, folder = %folder.display(), "its files cannot be counted");
            bytes_in(folder).inspect_err(failed).ok()
        });
        taken.fold(free, u64::saturating_add).min(datastore.total)
    }
}

/// The disks on which modules of this process have had folders to write in.
#[derive(Debug, Default)]
pub(crate) struct FolderDisks(Mutex<BTreeSet<u64>>);

impl FolderDisks {
    /// Blocking.
    pub(crate) fn add(&self, policy: &Policy) {
        let disks = writable(policy).into_iter().filter_map(|folder| Space::of(&folder).ok());
        let devices: Vec<u64> = disks.map(|disk| disk.device).collect();
        self.0.lock().unwrap_or_else(PoisonError::into_inner).extend(devices);
    }

    /// Bytes of the datastore's disk that are not given to files.
    pub(crate) fn left_for_rows(&self, disk: Space) -> u64 {
        let has_folders = self.0.lock().unwrap_or_else(PoisonError::into_inner).contains(&disk.device);
        if has_folders { disk.total / 2 } else { disk.total }
    }
}

/// [`DiskReserve::shared`] for one module's folders.
#[derive(Debug, Default)]
pub(crate) struct DiskShare {
    bytes: OnceLock<u64>,
    /// Calls wait for the count here, and not on threads. The count holds it, since it goes on when its call is dropped.
    counting: Arc<tokio::sync::Mutex<()>>,
}

pub(super) fn writable(policy: &Policy) -> Vec<PathBuf> {
    policy.fs().iter().filter(|folder| folder.write).map(|folder| folder.path()).collect()
}

/// [`DiskReserve::shared`] for a module, counted when that is first asked.
pub(super) async fn shared(grant: &Arc<ModuleGrant>, reserve: DiskReserve) -> u64 {
    if let Some(bytes) = grant.disk_share().bytes.get() {
        return *bytes;
    }
    let (counting, grant) = (grant.disk_share().counting.clone().lock_owned().await, grant.clone());
    let count = move || {
        let _counting = counting;
        *grant.disk_share().bytes.get_or_init(|| reserve.shared(&writable(grant.policy())))
    };
    tokio::task::spawn_blocking(count).await.unwrap_or(u64::MAX)
}

/// Whether the module may add to its folders. A handle does not say which of them it is in, so all must have room.
pub(super) async fn has_room(grant: Arc<ModuleGrant>, reserve: DiskReserve) -> bool {
    let shared = shared(&grant, reserve).await;
    let ask = move || {
        let full =
            writable(grant.policy()).iter().any(|folder| is_full(folder, |disk| reserve.of(disk, shared)));
        if full {
            grant.exceeded(Quota::Disk);
        }
        !full
    };
    tokio::task::spawn_blocking(ask).await.unwrap_or(false)
}

fn is_full(folder: &Path, reserve: impl Fn(Space) -> u64) -> bool {
    // A guest can rename a folder that lies within another one of its own.
    let Some((path, space)) = folder.ancestors().find_map(|path| Some((path, Space::of(path).ok()?))) else {
        return false;
    };
    space.free < reserve(space) || files_left(path).is_some_and(|left| left < FILES)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn files_leave_the_datastore_half_of_what_was_free() {
        let disk = Space { free: 600, total: 800, device: 1 };
        let reserve = DiskReserve { set: None, datastore: Some(disk) };
        assert_eq!(reserve.of(Space { free: 10, ..disk }, 0), 300);
        assert_eq!(reserve.of(disk, 700), 350);
        assert_eq!(reserve.of(Space { device: 2, ..disk }, 700), 100);
        assert_eq!(DiskReserve { set: Some(7), ..reserve }.of(disk, 700), 7);
    }

    #[test]
    fn rows_have_half_of_a_disk_with_a_folder_to_write_in() {
        let (folder, disks) = (tempfile::tempdir().unwrap(), FolderDisks::default());
        let disk = Space { total: 800, ..Space::of(folder.path()).unwrap() };
        for (write, left) in [(false, 800), (true, 400)] {
            let grant = format!("fs = [{{ host = {:?}, guest = '/d', write = {write} }}]", folder.path());
            disks.add(&Policy::parse(&format!("version = 1\n[capabilities]\n{grant}"), "test").unwrap());
            assert_eq!(disks.left_for_rows(disk), left);
        }
        assert_eq!(disks.left_for_rows(Space { device: !disk.device, ..disk }), 800);
    }
}
