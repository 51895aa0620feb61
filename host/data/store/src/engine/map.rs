//! What an engine has to do: keep one ordered map of bytes.

use std::{
    fs, io,
    ops::Bound::{Excluded, Included},
    path::Path,
};

use bytes::Bytes;

use crate::kv::{Between, KvError};

/// Writes of a batch with whole keys, one for each key, in order; a value of none removes.
pub(super) type Writes = Vec<(Vec<u8>, Option<Bytes>)>;

/// Takes a row of a scan, and returns whether it wants more.
pub(super) type Visit<'a> = dyn FnMut(&[u8], Bytes) -> Result<bool, KvError> + 'a;

/// A map to be read.
pub(super) trait Read: Send + Sync {
    /// The value of a key.
    fn get(&self, key: &[u8]) -> Result<Option<Bytes>, KvError>;

    /// Rows in key order between bounds that do not cross; with `back` the greatest first. It must not look beyond them: any number
    /// of removed rows may lie there.
    fn scan(&self, keys: Between<'_>, back: bool, visit: &mut Visit<'_>) -> Result<(), KvError>;
}

/// An open engine. Whoever calls it catches panics, which damaged files may cause, and writes one at a time.
pub(super) trait Map: Send + Sync + Sized + 'static {
    /// What it was at one moment. The engine is not closed before its views are.
    type View: Read + 'static;

    /// The most that waits in memory for a sync, however much was applied, as a [`footprint`](crate::footprint).
    const MAX_UNWRITTEN: u64 = u64::MAX;

    /// Opens the files in a directory that exists, or makes them.
    fn open(dir: &Path) -> Result<Self, KvError>;

    /// Everything that was applied before.
    fn view(&self) -> Result<Self::View, KvError>;

    /// Applies a batch, atomically.
    fn apply(&self, writes: Writes) -> Result<(), KvError>;

    /// Returns when everything applied before survives a power cut, the names of new files included.
    fn sync(&self) -> Result<(), KvError>;

    /// Shrinks the files in place, if the engine can, and if the bytes that it takes from the disk meanwhile fit. Returns false
    /// if open views prevent that.
    fn compact(&self, _fits: &dyn Fn(u64) -> bool) -> Result<bool, KvError> {
        Ok(true)
    }

    /// Bytes on disk.
    fn disk_bytes(&self) -> u64;
}

/// Whether bounds cross, which an engine must not be asked for.
pub(super) fn cross(keys: Between<'_>) -> bool {
    match keys {
        (Included(from), Included(to)) => from > to,
        (Included(from) | Excluded(from), Included(to) | Excluded(to)) => from >= to,
        _ => false,
    }
}

/// Turns the system's error into ours. Engines report damage that they notice themselves in this way, too; and where a file
/// is gone, empty, or something else than they left, they ask the system for what cannot be.
pub(super) fn io_failed(dir: &Path, source: io::Error) -> KvError {
    let path = dir.display();
    match source.kind() {
        io::ErrorKind::UnexpectedEof
        | io::ErrorKind::InvalidData
        | io::ErrorKind::InvalidInput
        | io::ErrorKind::NotFound
        | io::ErrorKind::AlreadyExists
        | io::ErrorKind::NotADirectory
        | io::ErrorKind::IsADirectory => KvError::Corrupt { detail: format!("{path}: {source}") },
        _ => KvError::Io { what: format!("using the rows in {path}"), source },
    }
}

/// Bytes of the files in a directory and below it; what cannot be read counts nothing.
#[cfg(any(feature = "fjall", feature = "sled"))]
pub(super) fn dir_bytes(dir: &Path) -> u64 {
    let Ok(entries) = fs::read_dir(dir) else { return 0 };
    let size = |entry: fs::DirEntry| match entry.file_type() {
        Ok(kind) if kind.is_dir() => dir_bytes(&entry.path()),
        _ => entry.metadata().map_or(0, |data| data.len()),
    };
    entries.filter_map(Result::ok).map(size).sum()
}

/// Makes the names in a directory durable.
pub(crate) fn sync_dir(dir: &Path) -> Result<(), KvError> {
    numax_os::files::sync_dir(dir).map_err(|error| io_failed(dir, error))
}

/// Makes everything in a directory durable, with its names.
pub(crate) fn sync_tree(dir: &Path) -> Result<(), KvError> {
    for entry in fs::read_dir(dir).map_err(|error| io_failed(dir, error))? {
        let path = entry.map_err(|error| io_failed(dir, error))?.path();
        if path.is_dir() {
            sync_tree(&path)?;
            continue;
        }
        match numax_os::files::sync_file(&path) {
            // Engines remove files while this runs; nothing refers to them any more.
            Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(io_failed(&path, error)),
            _ => {}
        }
    }
    sync_dir(dir)
}
