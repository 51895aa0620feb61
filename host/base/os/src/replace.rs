//! Replaces a file so that a reader, also after a power cut, finds the whole old content or the whole new content.

use std::{
    fs::{self, File},
    hash::{BuildHasher, RandomState},
    io::{self, Write},
    path::{Path, PathBuf},
};

use crate::{files::sync_dir, owner::private_file};

/// Who may read the new file. The mode and the owner of the old file are not kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Access {
    /// Only its owner: mode 0600.
    Owner,
    /// Whoever the umask allows.
    Umask,
}

/// The name of the temporary file, which a killed process can leave behind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Temporary {
    /// `NAME.new`. A file of that name is deleted first, so leftovers do not add up. Use it where the name belongs to numax and
    /// the file has one writer at a time.
    Fixed,
    /// `NAME.RANDOM.tmp`. No other file is touched. Use it among a user's files, and for concurrent writers.
    Random,
}

/// The step of [`replace_file`] that failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Step {
    /// Creating the temporary file. The old file is unchanged.
    Create,
    /// Writing, syncing or renaming it. The old file is unchanged.
    Write,
    /// Syncing the folder. The new file is in place, but a power cut could restore the old one.
    SyncFolder,
}

/// Why [`replace_file`] failed. `?` converts it to the system's error.
#[derive(Debug)]
pub struct ReplaceError {
    /// What failed.
    pub step: Step,
    /// The temporary file, the file to replace or the folder, in the order of [`Step`].
    pub path: PathBuf,
    /// The system's error.
    pub source: io::Error,
}

impl From<ReplaceError> for io::Error {
    fn from(error: ReplaceError) -> Self {
        error.source
    }
}

/// Creates or replaces the file at `path`, atomically and durably. A link in its place is replaced, never followed. Blocks.
///
/// The content goes to a temporary file in the same folder, which has its final mode from the start. That file is synced and
/// renamed, and then the folder is synced.
///
/// # Errors
/// See [`Step`]. No temporary file remains.
pub fn replace_file(
    path: &Path,
    content: &[u8],
    access: Access,
    temporary: Temporary,
) -> Result<(), ReplaceError> {
    let failed = |step, path: &Path, source| ReplaceError { step, path: path.to_owned(), source };
    let temporary = match temporary {
        Temporary::Fixed => {
            let name = path.with_added_extension("new");
            // A leftover may have another mode, or be a link. If it cannot be deleted, the creation below fails.
            let _ = fs::remove_file(&name);
            name
        }
        Temporary::Random => {
            let random = RandomState::new().hash_one(std::process::id());
            path.with_added_extension(format!("{random:016x}.tmp"))
        }
    };
    let mut options = match access {
        Access::Owner => private_file(),
        Access::Umask => File::options(),
    };
    let created = options.write(true).create_new(true).open(&temporary);
    let mut file = created.map_err(|error| failed(Step::Create, &temporary, error))?;
    let written = file.write_all(content).and_then(|()| file.sync_all());
    drop(file);
    if let Err(error) = written.and_then(|()| fs::rename(&temporary, path)) {
        let _ = fs::remove_file(&temporary);
        return Err(failed(Step::Write, path, error));
    }
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    sync_dir(folder).map_err(|error| failed(Step::SyncFolder, folder, error))
}
