//! A module's share of the room that folders have on a disk, in bytes and in files: four times what it leaves, as of all else.
//!
//! Nothing is booked. Whatever has gone from the disk since its folders were counted may be the module's, and they are counted again
//! when that would be too much.

use crate::grant::REST;
use crate::shares::largest_share;
use numax_os::usage::{Usage, of_folder, of_removed};
use std::fs::File;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError, Weak};
use std::time::Instant;
use tokio::sync::RwLock;

/// What could hide a module's files from a count.
#[derive(Debug, Default)]
pub(crate) struct FilesInUse {
    /// Read by the calls that change its folders, written by the count.
    pub(crate) changing: Arc<RwLock<()>>,
    open: Mutex<Vec<Weak<File>>>,
}

impl FilesInUse {
    pub(super) fn add(&self, file: &Arc<File>) {
        let mut open = self.open.lock().unwrap_or_else(PoisonError::into_inner);
        if open.len() == open.capacity() {
            open.retain(|file| file.strong_count() > 0);
            // So that as many new ones come before the next pass.
            let there = open.len();
            open.reserve(there);
        }
        open.push(Arc::downgrade(file));
    }

    /// What these folders take of their disk, with the files that were removed and are still open. Blocking.
    pub(super) fn with(&self, folders: &[PathBuf], device: u64) -> Usage {
        let open = self.open.lock().unwrap_or_else(PoisonError::into_inner).clone();
        of_removed(open.iter().filter_map(|file| file.upgrade()?.metadata().ok()), device) + usage(folders)
    }
}

/// What these folders hold. Blocking.
pub(super) fn usage(folders: &[PathBuf]) -> Usage {
    let taken = folders.iter().filter_map(|folder| {
        let failed =
            |error: &_| tracing::warn!(%error, folder = %folder.display(), "its files cannot be counted");
        of_folder(folder).inspect_err(failed).ok()
    });
    taken.fold(Usage::default(), |all, more| all + more)
}

/// The last count on one disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Count {
    has: Usage,
    /// What all folders could still take then.
    left: Usage,
    /// If it was too much, when the next is due.
    rests_until: Option<Instant>,
}

impl Count {
    /// Of a module that may have a `quota` of bytes.
    pub(super) fn new(left: Usage, quota: u64, count: impl FnOnce() -> Usage) -> Count {
        let began = Instant::now();
        let new = Count { has: count(), left, rests_until: None };
        Count {
            rests_until: (!new.fits(left, quota)).then(|| Instant::now() + REST * began.elapsed()),
            ..new
        }
    }

    /// Whether the module is sure to be within its share, now that so much is `left`.
    pub(super) fn fits(&self, left: Usage, quota: u64) -> bool {
        let fits = |of: fn(Usage) -> u64, quota| {
            let has = of(self.has).saturating_add(of(self.left).saturating_sub(of(left)));
            has < largest_share(has.saturating_add(of(left))).min(quota)
        };
        fits(|usage| usage.bytes, quota) && fits(|usage| usage.files, u64::MAX)
    }

    pub(super) fn rests(&self) -> bool {
        self.rests_until.is_some_and(|until| Instant::now() < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_module_leaves_a_fifth_of_the_bytes_and_of_the_files() {
        let usage = |bytes, files| Usage { bytes, files };
        let count = Count::new(usage(900, 90), u64::MAX, || usage(100, 10));
        let left = [usage(201, 21), usage(200, 90), usage(900, 20)];
        assert_eq!(left.map(|left| count.fits(left, u64::MAX)), [true, false, false]);
        assert_eq!([701, 700].map(|bytes| count.fits(usage(bytes, 90), 300)), [true, false]);
    }

    #[test]
    fn a_removed_file_counts_once_until_it_is_closed() {
        let (folder, files) = (tempfile::tempdir().unwrap(), FilesInUse::default());
        let (path, disk) = (folder.path().join("file"), numax_os::files::Space::of(folder.path()).unwrap());
        let count = || files.with(&[folder.path().to_owned()], disk.device).files;
        let open = [(); 2].map(|()| Arc::new(File::create(&path).unwrap()));
        open.iter().for_each(|file| files.add(file));
        assert_eq!(count(), 1);
        std::fs::remove_file(path).unwrap();
        assert_eq!(count(), 1);
        drop(open);
        assert_eq!(count(), 0);
    }
}
