//! Positions in files, room on disks, names that survive a power cut.

use std::{
    fs::{File, Metadata},
    io::{self, ErrorKind, Read},
    path::{Path, PathBuf},
    time::SystemTime,
};

#[cfg(unix)]
use rustix::fs::{Mode, OFlags};

/// Opening a pipe would wait for its writer, and a terminal could become this process's.
#[cfg(unix)]
const READ: OFlags = OFlags::RDONLY.union(OFlags::NONBLOCK).union(OFlags::NOCTTY).union(OFlags::CLOEXEC);

/// A path with all links resolved, except one in its last place.
#[must_use]
pub fn with_real_parent(path: &Path) -> Option<PathBuf> {
    Some(std::path::absolute(path).ok()?.parent()?.canonicalize().ok()?.join(path.file_name()?))
}

/// Reads a file that somebody else may have put there. What is judged is the open file, not its name.
///
/// # Errors
/// For a pipe, a device, and more than `max_bytes`. Else the system's.
pub fn read_regular(path: &Path, max_bytes: u64) -> io::Result<Vec<u8>> {
    #[cfg(unix)]
    let file = File::from(rustix::fs::open(path, READ, Mode::empty())?);
    #[cfg(not(unix))]
    let file = File::open(path)?;
    let about = file.metadata()?;
    // Of a folder the system's error says more.
    if !about.is_dir() && (!about.is_file() || about.len() > max_bytes) {
        return Err(io::Error::other(format!("it must be a regular file of at most {max_bytes} bytes")));
    }
    let mut bytes = Vec::with_capacity(usize::try_from(about.len()).unwrap_or_default());
    file.take(max_bytes).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Opens a canonical path for reading, folder by folder, and follows no link that has got into it since it was resolved.
/// Windows, where making a link is a privilege, follows them.
///
/// # Errors
/// If any part is a link. Else the system's.
pub fn open_canonical(path: &Path) -> io::Result<File> {
    #[cfg(unix)]
    {
        use rustix::fs::{open, openat};
        let through = OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        // So a folder on the way need not be readable.
        #[cfg(target_os = "linux")]
        let through = through | OFlags::PATH;
        let mut parts = path.strip_prefix("/").map_err(|_| ErrorKind::InvalidInput)?.iter();
        let name = parts.next_back().ok_or(ErrorKind::IsADirectory)?;
        let root = open("/", through, Mode::empty())?;
        let folder = parts.try_fold(root, |folder, part| openat(folder, part, through, Mode::empty()))?;
        Ok(openat(folder, name, READ | OFlags::NOFOLLOW, Mode::empty())?.into())
    }
    #[cfg(not(unix))]
    File::open(path)
}

/// Calls `open` with a name that stands for the folder `path` below `base`, whatever becomes of `path` meanwhile. `base` may
/// lead through links, and `path` may not. Only Linux has such names; elsewhere a link can still get in after the check.
///
/// # Errors
/// If a part of `path` is a link. Else the system's.
pub fn without_links<T>(base: &Path, path: &Path, open: impl FnOnce(&Path) -> T) -> io::Result<T> {
    let path = Path::new(".").join(base).canonicalize()?.join(path);
    let folder = open_canonical(&path)?;
    #[cfg(target_os = "linux")]
    let path = PathBuf::from(format!("/proc/self/fd/{}", std::os::fd::AsRawFd::as_raw_fd(&folder)));
    let opened = open(&path);
    drop(folder);
    Ok(opened)
}

/// Reads from a position on, and gives how many bytes there were: none at the end of the file.
///
/// # Errors
/// The system's.
pub fn read_at(file: &File, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
    #[cfg(unix)]
    return std::os::unix::fs::FileExt::read_at(file, buffer, offset);
    #[cfg(windows)]
    return std::os::windows::fs::FileExt::seek_read(file, buffer, offset);
}

/// Fills the buffer from a position on.
///
/// # Errors
/// [`ErrorKind::UnexpectedEof`]: the file ends before. Else the system's.
pub fn read_exact_at(file: &File, mut buffer: &mut [u8], mut offset: u64) -> io::Result<()> {
    while !buffer.is_empty() {
        match read_at(file, buffer, offset) {
            Ok(0) => return Err(ErrorKind::UnexpectedEof.into()),
            Ok(count) => {
                buffer = std::mem::take(&mut buffer).get_mut(count..).unwrap_or_default();
                offset += count as u64;
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Writes all of it from a position on.
///
/// # Errors
/// The system's.
pub fn write_all_at(file: &File, mut bytes: &[u8], mut offset: u64) -> io::Result<()> {
    while !bytes.is_empty() {
        #[cfg(unix)]
        let written = std::os::unix::fs::FileExt::write_at(file, bytes, offset);
        #[cfg(windows)]
        let written = std::os::windows::fs::FileExt::seek_write(file, bytes, offset);
        match written {
            Ok(0) => return Err(ErrorKind::WriteZero.into()),
            Ok(count) => {
                bytes = bytes.get(count..).unwrap_or_default();
                offset += count as u64;
            }
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// The names in a directory. On Windows, syncing does nothing without write access to the directory, or on a file system that
/// cannot flush one.
#[derive(Debug)]
pub struct Names(Option<File>);

impl Names {
    /// Those in `dir`.
    ///
    /// # Errors
    /// The system's.
    pub fn of(dir: &Path) -> io::Result<Self> {
        #[cfg(windows)]
        {
            use std::os::windows::fs::OpenOptionsExt;
            use windows_sys::Win32::Storage::FileSystem::FILE_FLAG_BACKUP_SEMANTICS;
            // The flag allows opening a directory, and flushing needs write access.
            match File::options().write(true).custom_flags(FILE_FLAG_BACKUP_SEMANTICS).open(dir) {
                Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(Self(None)),
                opened => opened.map(Some).map(Self),
            }
        }
        #[cfg(not(windows))]
        File::open(dir).map(Some).map(Self)
    }

    /// Makes them durable.
    ///
    /// # Errors
    /// The disk's.
    pub fn sync(&self) -> io::Result<()> {
        match self.0.as_ref().map_or(Ok(()), File::sync_all) {
            // `ERROR_INVALID_FUNCTION` and `ERROR_NOT_SUPPORTED`
            #[cfg(windows)]
            Err(error) if matches!(error.raw_os_error(), Some(1 | 50)) => Ok(()),
            synced => synced,
        }
    }
}

/// Makes the names in a directory durable.
///
/// # Errors
/// The system's.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    Names::of(dir)?.sync()
}

/// Makes a file's contents durable. Windows needs write access for that.
///
/// # Errors
/// The file cannot be opened or synced.
pub fn sync_file(path: &Path) -> io::Result<()> {
    File::options().read(true).write(cfg!(windows)).open(path)?.sync_all()
}

/// Shortens a file that is open for appending. Windows needs another handle for that.
///
/// # Errors
/// The file cannot be opened or shortened.
pub fn truncate(file: &File, path: &Path, len: u64) -> io::Result<()> {
    if cfg!(windows) { File::options().write(true).open(path)?.set_len(len) } else { file.set_len(len) }
}

/// Sets so many bytes aside for a file, from an offset on, without changing its length, where the file system can: a full
/// disk shows here and not in the middle.
///
/// # Errors
/// The system's.
pub fn reserve(file: &File, from: u64, bytes: u64) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    {
        use rustix::{fs::FallocateFlags, io::Errno};
        match rustix::fs::fallocate(file, FallocateFlags::KEEP_SIZE, from, bytes) {
            Ok(()) | Err(Errno::OPNOTSUPP | Errno::NOSYS | Errno::INVAL) => {}
            Err(errno) => return Err(errno.into()),
        }
    }
    let _ = (file, from, bytes);
    Ok(())
}

/// Asks Linux to begin to write a range to the disk. What is still dirty stays in memory; a system that does nothing here
/// only leaves more to the sync.
pub fn write_out(file: &File, offset: u64, bytes: u64) {
    #[cfg(target_os = "linux")]
    let _ = rustix::fs::fadvise(file, offset, std::num::NonZeroU64::new(bytes), rustix::fs::Advice::DontNeed);
    let _ = (file, offset, bytes);
}

/// Makes a name that stands for another one.
///
/// # Errors
/// The system's.
pub fn symlink(to: impl AsRef<Path>, name: impl AsRef<Path>) -> io::Result<()> {
    #[cfg(unix)]
    return std::os::unix::fs::symlink(to, name);
    #[cfg(windows)]
    return std::os::windows::fs::symlink_dir(to, name);
}

/// Whether this process's standard output or error leads to a file. Only Unix tells.
#[must_use]
pub fn is_own_output(path: &Path) -> bool {
    #[cfg(unix)]
    {
        use rustix::fs::{fstat, stat};
        let mut outputs = [fstat(io::stdout()), fstat(io::stderr())].into_iter().flatten();
        stat(path).is_ok_and(|file| outputs.any(|out| (out.st_dev, out.st_ino) == (file.st_dev, file.st_ino)))
    }
    #[cfg(not(unix))]
    {
        let _ = path;
        false
    }
}

/// What differs when a file was written or replaced.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Stamp {
    /// Of its disk, and its own there; Windows has only the rest.
    numbers: (u64, u64),
    size: u64,
    written: Option<SystemTime>,
}

impl Stamp {
    /// That of a file.
    #[must_use]
    pub fn of(about: &Metadata) -> Self {
        #[cfg(unix)]
        let numbers = {
            use std::os::unix::fs::MetadataExt;
            (about.dev(), about.ino())
        };
        #[cfg(not(unix))]
        let numbers = (0, 0);
        Self { numbers, size: about.len(), written: about.modified().ok() }
    }

    /// Whether the file has no bytes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.size == 0
    }
}

/// Names a file as it is now, on this machine. It differs also where a new file has the old one's time, length and number; but, unlike a
/// [`Stamp`], when the file has only got another name, owner or mode too.
#[must_use]
pub fn version(about: &Metadata) -> u64 {
    use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
    #[cfg(unix)]
    let changed = {
        use std::os::unix::fs::MetadataExt;
        (about.ctime(), about.ctime_nsec())
    };
    #[cfg(not(unix))]
    let changed = about.created().ok();
    BuildHasherDefault::<DefaultHasher>::default().hash_one((Stamp::of(about), changed))
}

/// What the system says of a disk, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Space {
    /// Free for this user.
    pub free: u64,
    /// All of it.
    pub total: u64,
    /// What tells its file system from others.
    pub device: u64,
}

impl Space {
    /// That of the file system of a path.
    ///
    /// # Errors
    /// The system's.
    #[cfg_attr(windows, expect(unsafe_code, reason = "the standard library has no call for it"))]
    pub fn of(path: &Path) -> io::Result<Self> {
        #[cfg(unix)]
        loop {
            match rustix::fs::statvfs(path) {
                Ok(stat) => {
                    let bytes = |blocks: u64| blocks.saturating_mul(stat.f_frsize);
                    let free = bytes(stat.f_bavail);
                    let total = bytes(stat.f_blocks);
                    return Ok(Self {
                        free,
                        total,
                        device: std::os::unix::fs::MetadataExt::dev(&path.metadata()?),
                    });
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(errno) => return Err(errno.into()),
            }
        }
        #[cfg(windows)]
        {
            use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
            use std::os::windows::ffi::OsStrExt;
            use windows_sys::Win32::Storage::FileSystem::GetDiskFreeSpaceExW;
            let mut folder = path.canonicalize()?;
            if !folder.is_dir() {
                folder.pop();
            }
            let name: Vec<u16> = folder.as_os_str().encode_wide().chain([0]).collect();
            let mut free = 0;
            let mut total = 0;
            // SAFETY: the name ends in a zero, two outputs point to a `u64` each, and the third is optional.
            if unsafe {
                GetDiskFreeSpaceExW(name.as_ptr(), &raw mut free, &raw mut total, std::ptr::null_mut())
            } == 0
            {
                return Err(io::Error::last_os_error());
            }
            let drive = folder.components().next();
            Ok(Self { free, total, device: BuildHasherDefault::<DefaultHasher>::default().hash_one(drive) })
        }
    }
}

/// How many more files the file system of a path can have; none if it has no such limit, or does not say.
#[must_use]
pub fn files_left(path: &Path) -> Option<u64> {
    #[cfg(unix)]
    return rustix::fs::statvfs(path).ok().filter(|stat| stat.f_files > 0).map(|stat| stat.f_favail);
    #[cfg(not(unix))]
    {
        let _ = path;
        None
    }
}

/// Whether a path is on btrfs, ZFS or bcachefs, as far as the system tells. Their free space shows a write only when that has reached the disk.
#[must_use]
pub fn is_copy_on_write(path: &Path) -> bool {
    #[cfg(target_os = "linux")]
    return rustix::fs::statfs(path).is_ok_and(|stat| {
        // The number's width and sign differ between processors.
        matches!(i128::from(stat.f_type) & 0xFFFF_FFFF, 0x9123_683E | 0x2FC1_2FC1 | 0xCA45_1A4E)
    });
    #[cfg(not(target_os = "linux"))]
    {
        let _ = path;
        false
    }
}

/// Writes all to the disk that the file system of a path has in memory.
///
/// # Errors
/// The system's; [`ErrorKind::Unsupported`] but on Linux.
pub fn sync_file_system(path: &Path) -> io::Result<()> {
    #[cfg(target_os = "linux")]
    return Ok(rustix::fs::syncfs(File::open(path)?)?);
    #[cfg(not(target_os = "linux"))]
    {
        let _ = path;
        Err(ErrorKind::Unsupported.into())
    }
}

/// The error of a full disk, with the system's number for it.
#[must_use]
pub fn disk_full() -> io::Error {
    #[cfg(unix)]
    return rustix::io::Errno::NOSPC.into();
    #[cfg(not(unix))]
    ErrorKind::StorageFull.into()
}

#[cfg(all(test, target_os = "linux"))]
mod tests {
    use super::*;
    use std::fs;

    #[test]
    fn a_folder_that_is_swapped_for_a_link_stays_the_one_that_was_opened() {
        let base = tempfile::tempdir().unwrap();
        let at = |name| base.path().join(name);
        fs::create_dir_all(at("secret/key")).unwrap();
        fs::create_dir(at("assets")).unwrap();
        let swap = |name: &Path| {
            fs::rename(at("assets"), at("before")).unwrap();
            symlink("secret", at("assets")).unwrap();
            fs::read_dir(name).unwrap().count()
        };
        assert_eq!(without_links(base.path(), Path::new("./assets/"), swap).unwrap(), 0);
        for path in ["assets", "assets/key"] {
            without_links(base.path(), Path::new(path), |_| ()).unwrap_err();
        }
    }
}
