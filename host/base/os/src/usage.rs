//! How much of its disk a folder takes, however deep and wide others have made it.

use std::fs::Metadata;
use std::io;
use std::path::Path;

/// Room on a disk.
#[derive(Clone, Copy, Debug, Default)]
pub struct Usage {
    /// In whole blocks, without holes.
    pub bytes: u64,
    /// Files and folders, once for each name.
    pub files: u64,
}

impl std::ops::Add for Usage {
    type Output = Self;

    fn add(self, more: Self) -> Self {
        Self { bytes: self.bytes.saturating_add(more.bytes), files: self.files.saturating_add(more.files) }
    }
}

/// What those of these open files take of a disk that have no name any more.
#[must_use]
pub fn of_removed(open: impl Iterator<Item = Metadata>, device: u64) -> Usage {
    #[cfg(unix)]
    {
        use std::os::unix::fs::MetadataExt;
        let mut seen = std::collections::BTreeSet::new();
        open.filter(|file| file.nlink() == 0 && file.dev() == device && seen.insert(file.ino()))
            .fold(Usage::default(), |all, file| {
                all + Usage { bytes: file.blocks().saturating_mul(512), files: 1 }
            })
    }
    #[cfg(not(unix))]
    {
        let _ = (open, device);
        Usage::default()
    }
}

/// Whether the name by which a file was opened is gone. Then it keeps the folders above that name, even if they are removed. Only Linux does.
#[must_use]
pub fn has_lost_its_name(file: &std::fs::File) -> bool {
    #[cfg(target_os = "linux")]
    {
        match std::fs::read_link(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(file))) {
            Ok(path) => path.as_os_str().as_encoded_bytes().ends_with(b" (deleted)"),
            // Its path can be too long to be told.
            Err(error) => error.kind() != io::ErrorKind::NotFound,
        }
    }
    #[cfg(not(target_os = "linux"))]
    {
        let _ = file;
        false
    }
}

/// What all in a folder takes of the folder's disk. No link is followed, and what may not be read counts as nothing. Blocking.
///
/// # Errors
/// The system's; [`io::ErrorKind::Unsupported`] on Windows.
pub fn of_folder(folder: &Path) -> io::Result<Usage> {
    #[cfg(unix)]
    {
        Ok(unix::of_folder(folder)?)
    }
    #[cfg(not(unix))]
    {
        let _ = folder;
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(unix)]
mod unix {
    use super::Usage;
    use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, open, openat, statat};
    use rustix::io::{Errno, Result};
    use std::collections::VecDeque;
    use std::path::Path;

    /// Levels that stay open. One above those is found again by `..`, and read up to where it was left.
    const OPEN_LEVELS: usize = 32;

    const FOLDER: OFlags = OFlags::DIRECTORY.union(OFlags::CLOEXEC);

    /// By handles, since a path may be longer than the system takes.
    #[allow(clippy::unnecessary_cast, trivial_numeric_casts, reason = "the types differ between systems")]
    pub(super) fn of_folder(folder: &Path) -> Result<Usage> {
        let mut here = Dir::new(open(folder, FOLDER, Mode::empty())?)?;
        let top = here.stat()?;
        let device = top.st_dev;
        let mut usage = Usage { bytes: (top.st_blocks as u64).saturating_mul(512), files: 0 };
        // How many entries were read here and at each level above, and the nearest of those levels.
        let mut read = 0;
        let mut read_above = Vec::new();
        let mut above = VecDeque::new();
        loop {
            let Some(entry) = here.next().transpose()? else {
                let Some(before) = read_above.pop() else { return Ok(usage) };
                here = above.pop_back().map_or_else(|| parent(&here, before), Ok)?;
                read = before;
                continue;
            };
            read += 1;
            let name = entry.file_name();
            let Ok(about) = statat(here.fd()?, name, AtFlags::SYMLINK_NOFOLLOW) else { continue };
            if name == c"." || name == c".." || about.st_dev != device {
                continue;
            }
            let is_folder = FileType::from_raw_mode(about.st_mode).is_dir();
            let names = if is_folder { 1 } else { (about.st_nlink as u64).max(1) };
            usage = usage
                + Usage { bytes: (about.st_blocks as u64).saturating_mul(512).div_ceil(names), files: 1 };
            if !is_folder {
                continue;
            }
            let below = match openat(here.fd()?, name, FOLDER | OFlags::NOFOLLOW, Mode::empty()) {
                Err(Errno::ACCESS | Errno::NOENT) => continue,
                below => Dir::new(below?)?,
            };
            above.push_back(std::mem::replace(&mut here, below));
            read_above.push(std::mem::take(&mut read));
            if above.len() > OPEN_LEVELS {
                above.pop_front();
            }
        }
    }

    /// The folder above this one, behind so many of its entries.
    fn parent(of: &Dir, read: usize) -> Result<Dir> {
        let mut parent = Dir::new(openat(of.fd()?, c"..", FOLDER, Mode::empty())?)?;
        parent.by_ref().take(read).try_for_each(|entry| entry.map(drop))?;
        Ok(parent)
    }
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;
    use std::fs;
    use std::hash::{BuildHasher, RandomState};
    use std::io::Write;

    /// A file of 4 MiB that no file system compresses, with a hole of a gibibyte.
    fn write(path: &Path) {
        let mut file = fs::File::create(path).unwrap();
        let random = RandomState::new();
        file.write_all(&Vec::from_iter((0..1 << 19).flat_map(|n| random.hash_one(n).to_le_bytes()))).unwrap();
        file.set_len(1 << 30).and_then(|()| file.sync_all()).unwrap();
    }

    #[test]
    fn files_count_once_by_what_they_take_however_deep_they_lie() {
        let folder = tempfile::tempdir().unwrap();
        let at = |name: &str| folder.path().join(name);
        for tree in ["a", "b", "c"] {
            fs::create_dir(at(tree)).unwrap();
            write(&at(tree).join("file"));
            // From the inside out, since no path is long enough.
            for _ in 0..50 {
                fs::create_dir(at("new")).unwrap();
                fs::rename(at(tree), at("new").join("x".repeat(100))).unwrap();
                fs::rename(at("new"), at(tree)).unwrap();
            }
        }
        write(&at("file"));
        fs::hard_link(at("file"), at("a/same")).unwrap();
        crate::files::symlink(folder.path(), at("circle")).unwrap();
        assert_eq!(of_folder(folder.path()).unwrap().bytes / (4 << 20), 4);
    }
}
