//! How deep folders lie. Where that cannot be told, as on Windows, all are at the top and empty.

use std::fs::File;
use std::io;

/// How many folders are above this one, counted up to `most`. Blocking.
///
/// # Errors
/// The system's.
pub fn levels_above(folder: &File, most: usize) -> io::Result<usize> {
    #[cfg(unix)]
    {
        use rustix::fs::{AtFlags, fstat, statat};
        let (mut below, mut path) = (fstat(folder)?, String::new());
        for level in 0..most {
            path.push_str("../");
            match statat(folder, &path, AtFlags::empty()) {
                Ok(above) if (above.st_dev, above.st_ino) != (below.st_dev, below.st_ino) => below = above,
                Ok(_) | Err(rustix::io::Errno::ACCESS) => return Ok(level),
                Err(error) => return Err(error.into()),
            }
        }
        Ok(most)
    }
    #[cfg(not(unix))]
    {
        let _ = (folder, most);
        Ok(0)
    }
}

/// Whether no folder lies more than so many `levels` below this one. Each entry that is read is taken from `entries`; false when they are
/// used up. No link is followed. Blocking.
///
/// # Errors
/// The system's.
pub fn ends_within(folder: &File, levels: usize, entries: &mut usize) -> io::Result<bool> {
    #[cfg(unix)]
    {
        use rustix::fs::{Dir, FileType, Mode, OFlags, openat};
        use rustix::io::Errno;
        for entry in Dir::read_from(folder)? {
            let (entry, Some(left)) = (entry?, entries.checked_sub(1)) else { return Ok(false) };
            *entries = left;
            let name = entry.file_name();
            if name == c"."
                || name == c".."
                || !matches!(entry.file_type(), FileType::Directory | FileType::Unknown)
            {
                continue;
            }
            let below = match openat(
                folder,
                name,
                OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC,
                Mode::empty(),
            ) {
                Err(Errno::NOENT | Errno::NOTDIR | Errno::LOOP) => continue,
                below => File::from(below?),
            };
            if levels == 0 || !ends_within(&below, levels - 1, entries)? {
                return Ok(false);
            }
        }
    }
    #[cfg(not(unix))]
    let _ = (folder, levels, entries);
    Ok(true)
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    #[test]
    fn levels_are_counted_upwards_and_downwards() {
        let root = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(root.path().join("a/b/c")).unwrap();
        std::fs::write(root.path().join("a/b/c/file"), "").unwrap();
        let [top, bottom] = ["", "a/b/c"].map(|path| File::open(root.path().join(path)).unwrap());
        let above = |folder, most| levels_above(folder, most).unwrap();
        assert_eq!([above(&bottom, 100) - above(&top, 100), above(&bottom, 2)], [3, 2]);
        let within = |(levels, mut entries)| ends_within(&top, levels, &mut entries).unwrap();
        assert_eq!([(3, 100), (2, 100), (3, 5)].map(within), [true, false, false]);
    }
}
