//! A module's share of the room that folders have on a disk, in bytes and in files: four times what it leaves, as of all else.
//!
//! Each call books the most that it can add, and no removal takes anything off. The folders are counted again when that would be too much.

use crate::grant::REST;
use numax_limits::largest_share;
use numax_os::usage::{Usage, has_lost_its_name, of_folder, of_removed};
use parking_lot::Mutex;
use std::fs::File;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{Arc, Weak};
use std::time::Instant;
use tokio::sync::{OwnedMutexGuard, RwLock};

/// Bytes that a call can add beside those that it writes: a block at each end, or one for a new folder and one for its name.
const BLOCKS: u64 = 8 << 10;

/// Bytes of a quota for each file: on tmpfs an empty one takes none, but more than a kilobyte of the system's memory.
const FILE: u64 = 4 << 10;

/// After a count within its share a module may add a part of what it has, and at least so much, without another. Near the limit each
/// write would wait for one.
const PARTS_FOR_GRACE: u64 = 32;
const GRACE: Usage = Usage { bytes: 1 << 20, files: 32 };

/// What a call adds to a folder.
#[derive(Clone, Copy)]
pub(crate) enum Growth {
    Bytes(u64),
    /// A folder grows with each new name, and may never shrink.
    Name,
}

/// What all versions of a module do to its files.
#[derive(Debug, Default)]
pub(crate) struct FilesInUse {
    /// Read by the calls that change its folders, written by the count.
    pub(crate) changing: Arc<RwLock<()>>,
    /// Held while one of its folders is made, moved or removed; see `linker/nesting.rs`.
    pub(crate) nesting: Arc<tokio::sync::Mutex<()>>,
    /// Held during a write of more than the grace.
    large_write: Arc<tokio::sync::Mutex<()>>,
    /// Each with what had been removed before, which it cannot keep.
    open: Mutex<Vec<(Weak<File>, Usage)>>,
    /// All folders that it has ever removed. The system keeps those above an open file, where no count finds them.
    removed: Mutex<Usage>,
    booked: Mutex<Usage>,
}

impl FilesInUse {
    /// Lets large writes go one at a time, or all would find the same room.
    pub(crate) async fn lock_if_large(&self, growth: Option<Growth>) -> Option<OwnedMutexGuard<()>> {
        growth.filter(|growth| matches!(growth, Growth::Bytes(bytes) if *bytes > GRACE.bytes))?;
        Some(self.large_write.clone().lock_owned().await)
    }

    pub(crate) fn book(&self, growth: Growth) {
        let more = match growth {
            Growth::Bytes(bytes) => Usage { bytes: bytes.saturating_add(BLOCKS), files: 0 },
            Growth::Name => Usage { bytes: BLOCKS, files: 1 },
        };
        let mut booked = self.booked.lock();
        *booked = *booked + more;
    }

    pub(super) fn booked(&self) -> Usage {
        *self.booked.lock()
    }

    /// A folder of so many bytes has been removed.
    pub(crate) fn removes(&self, bytes: u64) {
        let mut removed = self.removed.lock();
        *removed = *removed + Usage { bytes, files: 1 };
    }

    fn removed(&self) -> Usage {
        *self.removed.lock()
    }

    /// A file or folder that a guest has opened. A folder can be opened anew when it has long been removed.
    pub(crate) fn add(&self, file: &Arc<File>) {
        let before =
            Some(self.removed()).filter(|all| all.files > 0 && !has_lost_its_name(file)).unwrap_or_default();
        let mut open = self.open.lock();
        if open.len() == open.capacity() {
            open.retain(|(file, _)| file.strong_count() > 0);
            // So that as many new ones come before the next pass.
            let there = open.len();
            open.reserve(there);
        }
        open.push((Arc::downgrade(file), before));
    }

    /// What these folders take of their disk, with the files that were removed and are still open, and the folders that those may keep. Blocking.
    pub(super) fn count(&self, folders: &[PathBuf], device: u64) -> Option<Usage> {
        let open = self.open.lock().clone();
        let open = open.iter().filter_map(|(file, before)| Some((file.upgrade()?, *before)));
        let now = self.removed();
        let nameless =
            open.clone().filter(|(file, before)| before.files < now.files && has_lost_its_name(file));
        let before = nameless.map(|(_, before)| before).min_by_key(|before| before.files).unwrap_or(now);
        let kept = Usage { bytes: now.bytes - before.bytes, files: now.files - before.files };
        Some(of_removed(open.filter_map(|(file, _)| file.metadata().ok()), device) + kept + usage(folders)?)
    }
}

/// What these folders hold; none if that cannot be told now. Blocking.
pub(super) fn usage(folders: &[PathBuf]) -> Option<Usage> {
    folders.iter().try_fold(Usage::default(), |all, folder| match of_folder(folder) {
        Ok(more) => Some(all + more),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::PermissionDenied) => Some(all),
        Err(error) => {
            tracing::warn!(%error, folder = %folder.display(), "cannot measure the size of the module's files");
            None
        }
    })
}

/// How a module stands on one disk.
#[derive(Clone, Copy)]
pub(super) struct Standing {
    /// What all folders can still take.
    pub(super) left: Usage,
    /// All that it has ever booked.
    pub(super) booked: Usage,
    /// In bytes.
    pub(super) quota: u64,
}

/// The last count on one disk.
#[derive(Clone, Copy, Debug)]
pub(super) struct Count {
    has: Usage,
    booked: Usage,
    /// If it was too much, when the next is due.
    rests_until: Option<Instant>,
}

impl Count {
    pub(super) fn new(now: Standing, count: impl FnOnce() -> Usage) -> Count {
        let began = Instant::now();
        let new = Count { has: count(), booked: now.booked, rests_until: None };
        Count { rests_until: (!new.fits(now)).then(|| Instant::now() + REST * began.elapsed()), ..new }
    }

    /// Whether the module may write without another count.
    pub(super) fn allows(&self, now: Standing) -> bool {
        let is_little = |of: fn(Usage) -> u64| {
            of(now.booked).saturating_sub(of(self.booked)) < of(GRACE).max(of(self.has) / PARTS_FOR_GRACE)
        };
        self.fits(now)
            || self.rests_until.is_none() && is_little(|usage| usage.bytes) && is_little(|usage| usage.files)
    }

    /// Whether it is sure to be within its share.
    fn fits(&self, now: Standing) -> bool {
        let fits = |of: fn(Usage) -> u64, quota| {
            let has = of(self.has).saturating_add(of(now.booked).saturating_sub(of(self.booked)));
            has < largest_share(has.saturating_add(of(now.left))).min(quota)
        };
        fits(|usage| usage.bytes, now.quota)
            && fits(|usage| usage.files, now.quota.div_ceil(FILE).max(GRACE.files))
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
        let after = |bytes, files| Standing {
            left: usage(900 - bytes, 90 - files),
            booked: usage(bytes, files),
            quota: u64::MAX,
        };
        let count = Count::new(after(0, 0), || usage(100, 10));
        assert_eq!(
            [after(699, 69), after(700, 0), after(0, 70)].map(|now| count.fits(now)),
            [true, false, false]
        );
        assert_eq!([after(700, 0), after(700, 32)].map(|now| count.allows(now)), [true, false]);
        // Whatever others have freed.
        let with_quota = |bytes| Standing { left: usage(5000, 90), quota: 300, ..after(bytes, 0) };
        assert_eq!([199, 200].map(|bytes| count.fits(with_quota(bytes))), [true, false]);
        let empty = |files| Standing { quota: 50 * FILE, ..after(0, files) };
        assert_eq!([39, 40].map(|files| count.fits(empty(files))), [true, false]);
    }

    #[test]
    fn a_removed_file_counts_once_until_it_is_closed() {
        let folder = tempfile::tempdir().unwrap();
        let files = FilesInUse::default();
        let path = folder.path().join("file");
        let disk = numax_os::files::Space::of(folder.path()).unwrap();
        let count = || files.count(&[folder.path().to_owned()], disk.device).unwrap().files;
        files.removes(4096);
        let open = [(); 2].map(|()| Arc::new(File::create(&path).unwrap()));
        open.iter().for_each(|file| files.add(file));
        files.removes(4096);
        assert_eq!(count(), 1);
        std::fs::remove_file(path).unwrap();
        assert_eq!(count(), 2, "with the folder that was removed since it was opened");
        drop(open);
        assert_eq!(count(), 0);
    }
}
