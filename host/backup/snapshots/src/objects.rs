//! Plain files beside snapshots, in a folder or a bucket. The log archive is made of them.

use std::{
    fmt::Debug,
    fs::{self, File},
    io::ErrorKind,
    path::Path,
};

use bytes::Bytes;
use numax_os::files::{Space, read_regular};
use numax_os::replace::{Access, Step, Temporary, replace_file};

use crate::{SnapshotError, error::failed, folder::Folder};

/// A folder keeps a tenth of its disk free, up to this much. The disk may be the datastore's, whose writes come first.
const MAX_RESERVE: u64 = 1 << 30;

/// The files directly inside a [`Repository`](crate::Repository). All calls block.
pub trait Objects: Debug + Send + Sync {
    /// The names of the files and folders.
    ///
    /// # Errors
    /// The place cannot be read. A folder that does not exist is empty.
    fn names(&self) -> Result<Vec<String>, SnapshotError>;

    /// Reads a whole file. Returns none if it does not exist.
    ///
    /// # Errors
    /// It cannot be read, or is longer than `max_bytes`.
    fn read(&self, name: &str, max_bytes: u64) -> Result<Option<Bytes>, SnapshotError>;

    /// Reads the first `bytes` of a file. Returns none if it does not exist or is shorter.
    ///
    /// # Errors
    /// It cannot be read.
    fn read_start(&self, name: &str, bytes: usize) -> Result<Option<Bytes>, SnapshotError>;

    /// Creates or replaces a file, atomically and durably.
    ///
    /// # Errors
    /// It cannot be written. The file then has its old content or the new one.
    fn write(&self, name: &str, content: Vec<u8>) -> Result<(), SnapshotError>;

    /// Removes a file, if it exists.
    ///
    /// # Errors
    /// It cannot be removed.
    fn delete(&self, name: &str) -> Result<(), SnapshotError>;

    /// Checks that `bytes` more would leave free space on a folder's disk.
    ///
    /// # Errors
    /// [`SnapshotError::NoRoom`].
    fn check_room(&self, _bytes: u64) -> Result<(), SnapshotError> {
        Ok(())
    }

    /// Removes the folder itself if it is empty.
    fn remove_if_empty(&self) {}
}

impl Objects for Folder {
    fn names(&self) -> Result<Vec<String>, SnapshotError> {
        let entries = match fs::read_dir(self.path()) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
            entries => entries.map_err(failed("listing", self.path()))?,
        };
        let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
        names.collect::<Result<_, _>>().map_err(failed("listing", self.path()))
    }

    fn read(&self, name: &str, max_bytes: u64) -> Result<Option<Bytes>, SnapshotError> {
        let path = self.path().join(name);
        match read_regular(&path, max_bytes) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            content => Ok(Some(content.map_err(failed("reading", &path))?.into())),
        }
    }

    fn read_start(&self, name: &str, bytes: usize) -> Result<Option<Bytes>, SnapshotError> {
        let path = self.path().join(name);
        if !path.symlink_metadata().is_ok_and(|file| file.is_file() && file.len() >= bytes as u64) {
            return Ok(None);
        }
        let mut start = vec![0; bytes];
        File::open(&path)
            .and_then(|file| numax_os::files::read_exact_at(&file, &mut start, 0))
            .map_err(failed("reading", &path))?;
        Ok(Some(start.into()))
    }

    fn write(&self, name: &str, content: Vec<u8>) -> Result<(), SnapshotError> {
        Self::create(self.path())?;
        let path = self.path().join(name);
        // Pruning an archive looks for a leftover under the fixed name.
        replace_file(&path, &content, Access::Owner, Temporary::Fixed).map_err(|error| match error.step {
            Step::Create | Step::Write => failed("writing", &path)(error.source),
            Step::SyncFolder => failed("syncing the directory", self.path())(error.source),
        })
    }

    fn delete(&self, name: &str) -> Result<(), SnapshotError> {
        let path = self.path().join(name);
        match fs::remove_file(&path) {
            Err(error) if error.kind() != ErrorKind::NotFound => Err(failed("removing", &path)(error)),
            _ => Ok(()),
        }
    }

    fn check_room(&self, bytes: u64) -> Result<(), SnapshotError> {
        let Some(space) = Path::new(".").join(self.path()).ancestors().find_map(|path| Space::of(path).ok())
        else {
            return Ok(());
        };
        let need = bytes.saturating_add((space.total / 10).min(MAX_RESERVE));
        if space.free < need {
            let path = self.path().display().to_string();
            return Err(SnapshotError::NoRoom { path, need, have: space.free });
        }
        Ok(())
    }

    fn remove_if_empty(&self) {
        let _ = fs::remove_dir(self.path());
    }
}
