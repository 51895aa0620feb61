//! How much of its disk a folder takes, however deep and wide others have made it.

use std::io;
use std::path::Path;

/// Bytes that all in a folder takes of the folder's disk. No link is followed, and what may not be read counts as nothing. Blocking.
///
/// # Errors
/// The system's; [`io::ErrorKind::Unsupported`] on Windows.
pub fn bytes_in(folder: &Path) -> io::Result<u64> {
    #[cfg(unix)]
    {
        Ok(unix::bytes_in(folder)?)
    }
    #[cfg(not(unix))]
    {
        let _ = folder;
        Err(io::ErrorKind::Unsupported.into())
    }
}

#[cfg(unix)]
mod unix {
    use rustix::fs::{AtFlags, Dir, FileType, Mode, OFlags, open, openat, statat};
    use rustix::io::{Errno, Result};
    use std::collections::VecDeque;
    use std::path::Path;

    /// Levels that stay open. One above those is found again by `..`, and read up to where it was left.
    const OPEN_LEVELS: usize = 32;

    const FOLDER: OFlags = OFlags::DIRECTORY.union(OFlags::CLOEXEC);

    /// By handles, since a path may be longer than the system takes.
    #[allow(clippy::unnecessary_cast, trivial_numeric_casts, reason = "the types differ between systems")]
    pub(super) fn bytes_in(folder: &Path) -> Result<u64> {
        let mut here = Dir::new(open(folder, FOLDER, Mode::empty())?)?;
        let (device, mut bytes) = (here.stat()?.st_dev, 0u64);
        // How many entries were read here and at each level above, and the nearest of those levels.
        let (mut read, mut read_above, mut above) = (0, Vec::new(), VecDeque::new());
        loop {
            let Some(entry) = here.next().transpose()? else {
                let Some(before) = read_above.pop() else { return Ok(bytes) };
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
            bytes = bytes.saturating_add((about.st_blocks as u64).saturating_mul(512) / names);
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
        let (mut file, random) = (fs::File::create(path).unwrap(), RandomState::new());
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
        assert_eq!(bytes_in(folder.path()).unwrap() / (4 << 20), 4);
    }
}
