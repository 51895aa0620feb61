//! The disks that hold granted folders. Rows, files and the log share them.

use numax_os::files::{Space, is_copy_on_write};
use numax_policy::Policy;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

/// The most that is kept free unless the operator says otherwise: room for a full log and for rewriting rows.
const RESERVE: u64 = 4 << 30;

/// Bytes that guests leave free on any disk. An eighth is twice what a datastore keeps free of a small one.
pub(crate) fn usual_reserve(disk: Space) -> u64 {
    RESERVE.min(disk.total / 8)
}

pub(crate) fn writable_folders(policy: &Policy) -> Vec<PathBuf> {
    policy.fs().iter().filter(|folder| folder.write).map(|folder| folder.path()).collect()
}

/// The disks of these folders, each with those on it that lie in no other. Blocking.
pub(crate) fn by_disk(folders: &[PathBuf]) -> BTreeMap<u64, (Space, Vec<PathBuf>)> {
    let mut disks = BTreeMap::new();
    for folder in BTreeSet::from_iter(folders) {
        // It may have been renamed.
        let Some(disk) = folder.ancestors().find_map(|path| Space::of(path).ok()) else { continue };
        let (_, there) = disks.entry(disk.device).or_insert((disk, Vec::new()));
        if there.last().is_none_or(|outer| !folder.starts_with(outer)) {
            there.push(folder.clone());
        }
    }
    disks
}

/// The disks on which modules of this process have had folders to write in, with the names of those.
#[derive(Debug, Default)]
pub(crate) struct FolderDisks {
    writers: Mutex<BTreeMap<u64, BTreeSet<String>>>,
    /// Those of the node. A reload can give any of them a folder.
    pub(crate) modules: usize,
}

impl FolderDisks {
    pub(crate) fn of(modules: usize) -> FolderDisks {
        FolderDisks { modules, ..FolderDisks::default() }
    }

    /// Blocking.
    pub(crate) fn add(&self, module: &str, policy: &Policy) {
        for (device, (_, folders)) in by_disk(&writable_folders(policy)) {
            let mut disks = self.writers.lock();
            let writers = disks.entry(device).or_default();
            if writers.insert(module.to_owned())
                && writers.len() == 2
                && let Some(folder) = folders.iter().find(|folder| is_copy_on_write(folder))
            {
                tracing::warn!(
                    "several modules write to the disk of {}, where truncated or overwritten parts of files count \
                     towards no module's share; set a file system quota for each folder",
                    folder.display()
                );
            }
        }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.writers.lock().is_empty()
    }

    pub(crate) fn writers(&self, disk: Space) -> usize {
        self.writers.lock().get(&disk.device).map_or(0, BTreeSet::len)
    }

    /// Bytes of the datastore's disk that are not given to files.
    pub(crate) fn left_for_rows(&self, disk: Space) -> u64 {
        if self.writers(disk) > 0 { disk.total / 2 } else { disk.total }
    }
}
