//! Guests do not fill a disk, which the datastore may be on: their files stop growing while a reserve is still free.
//!
//! The file system is asked how much is free: a count of bytes would miss files that are removed and still open. Only what a module's
//! folders hold before it first changes them is counted, or each start would give it half of the rest.

use crate::grant::{ModuleGrant, Quota};
use numax_os::files::{Space, files_left, taken};
use numax_policy::Policy;
use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};

/// The most that is kept free unless the operator says otherwise: room for a full log and for rewriting rows.
const RESERVE: u64 = 4 << 30;

/// Files that can still be made. Empty ones use these up, and no bytes.
const FILES: u64 = 1000;

/// Levels of folders that are counted, each with an open file. A folder with more counts as the whole disk.
const LEVELS: usize = 64;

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
        let taken = there.iter().map(|folder| bytes_in(folder, datastore.device, LEVELS).unwrap_or(u64::MAX));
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

fn writable(policy: &Policy) -> Vec<PathBuf> {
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

/// Bytes that a folder takes of one disk; no link is followed. None if that cannot be told, as when it has more levels than these.
fn bytes_in(folder: &Path, device: u64, levels: usize) -> Option<u64> {
    let entries = match folder.read_dir() {
        Ok(entries) => entries,
        // What is closed to this process, no guest has written.
        Err(error) => {
            return matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied).then_some(0);
        }
    };
    let mut bytes = 0u64;
    for entry in entries.flatten() {
        let Ok(about) = entry.metadata() else { continue };
        let Some(own) = taken(&about, device) else { continue };
        let below = if about.is_dir() { bytes_in(&entry.path(), device, levels.checked_sub(1)?)? } else { 0 };
        bytes = bytes.saturating_add(own).saturating_add(below);
    }
    Some(bytes)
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
    fn files_count_once_by_what_they_take_of_the_disk() {
        let folder = tempfile::tempdir().unwrap();
        let inner = folder.path().join("inner");
        std::fs::create_dir(&inner).unwrap();
        let device = Space::of(&inner).unwrap().device;
        // Bytes that no file system compresses.
        let bytes = Vec::from_iter((0..1 << 20).map(|_| rand::random::<u8>()));
        let mut file = std::fs::File::create(inner.join("file")).unwrap();
        std::io::Write::write_all(&mut file, &bytes).unwrap();
        file.set_len(1 << 30).and_then(|()| file.sync_all()).unwrap();
        std::fs::hard_link(inner.join("file"), folder.path().join("same")).unwrap();
        numax_os::files::symlink(folder.path(), inner.join("circle")).unwrap();
        let mib = |device, levels| bytes_in(folder.path(), device, levels).map(|bytes| bytes >> 20);
        assert_eq!([mib(device, 1), mib(!device, 1), mib(device, 0)], [Some(1), Some(0), None]);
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
