//! Small files that must be private, whole and durable: keys, certificates.
//!
//! Two processes may meet on one folder (two nodes of one user on first use), so every creation happens under a file
//! lock, and a file appears under its name only when all of it is on disk.

use std::{
    fs::{self, File},
    io::{self, Read},
    path::Path,
};

use numax_os::{
    owner::{mode, private_file, set_mode},
    replace::{Access, Step, Temporary, replace_file},
};

use crate::identity_error::IdentityError;

/// The largest file that is read. The list of revoked nodes is the longest: this holds 20,000, and fits into a frame.
const MAX_FILE: u64 = 4 * 1024 * 1024;

/// A held lock on a folder; released when dropped.
pub(crate) struct FolderLock(
    #[allow(dead_code, reason = "held for its lock, which ends with the file")] File,
);

/// Makes a folder (and those above it) that only its owner can enter. An existing one is tightened, unless it belongs to
/// another user, as the root of a mounted disk may: who made that decides who enters.
pub(crate) fn private_dir(dir: &Path) -> Result<(), IdentityError> {
    fs::create_dir_all(dir).map_err(|e| IdentityError::io("create the folder", dir, e))?;
    match set_mode(dir, 0o700) {
        Err(e) if e.kind() != io::ErrorKind::PermissionDenied => {
            Err(IdentityError::io("set the permissions of", dir, e))
        }
        _ => Ok(()),
    }
}

/// Waits for the folder's lock, which every writer of this folder takes.
pub(crate) fn lock(dir: &Path) -> Result<FolderLock, IdentityError> {
    let path = dir.join("lock");
    let file = private_file()
        .create(true)
        .truncate(false)
        .open(&path)
        .map_err(|e| IdentityError::io("open the lock file", &path, e))?;
    file.lock().map_err(|e| IdentityError::io("lock", &path, e))?;
    Ok(FolderLock(file))
}

/// Writes a file as a whole, readable by its owner only if `private`. The caller holds the folder's lock.
pub(crate) fn write(path: &Path, bytes: &[u8], private: bool) -> Result<(), IdentityError> {
    let access = if private { Access::Owner } else { Access::Umask };
    // The operator may have a `cert.pem.new` of their own.
    replace_file(path, bytes, access, Temporary::Random).map_err(|error| {
        let action = match error.step {
            Step::Create => "create",
            Step::Write => "write",
            Step::SyncFolder => "sync the folder",
        };
        IdentityError::io(action, &error.path, error.source)
    })
}

/// Reads a secret that numax wrote. Its group may have access, because Kubernetes' `fsGroup` adds mode 0660 at every
/// mount. Other users may have none.
pub(crate) fn read_private(path: &Path) -> Result<Option<String>, IdentityError> {
    read_without(path, 0o007)
}

/// Reads a secret that the operator supplies. Other users may read it, because mounted secrets have mode 0644 or 0444
/// by default. They must not be able to change it.
pub(crate) fn read_supplied(path: &Path) -> Result<Option<String>, IdentityError> {
    read_without(path, 0o002)
}

/// Reads a signing key or a CA's key. Only its owner may have access.
pub(crate) fn read_owner_only(path: &Path) -> Result<Option<String>, IdentityError> {
    read_without(path, 0o077)
}

fn read_without(path: &Path, forbidden_mode: u32) -> Result<Option<String>, IdentityError> {
    let Some((text, mode)) = read_with_mode(path)? else { return Ok(None) };
    match mode & forbidden_mode {
        0 => Ok(Some(text)),
        _ => Err(IdentityError::Exposed { path: path.to_owned(), mode }),
    }
}

/// Reads a file that is no secret.
pub(crate) fn read(path: &Path) -> Result<Option<String>, IdentityError> {
    Ok(read_with_mode(path)?.map(|(text, _)| text))
}

/// The lines of a list with their numbers, without comments (`#`) and empty ones.
pub(crate) fn lines(text: &str) -> impl Iterator<Item = (usize, &str)> {
    let bare = text.lines().map(|line| line.split('#').next().unwrap_or_default().trim());
    (1..).zip(bare).filter(|(_, line)| !line.is_empty())
}

fn read_with_mode(path: &Path) -> Result<Option<(String, u32)>, IdentityError> {
    let fail = |e| IdentityError::io("read", path, e);
    let file = match File::open(path) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(e) => return Err(fail(e)),
    };
    // The mode of the opened file, not of the name: nothing can be exchanged in between.
    let mode = mode(&file.metadata().map_err(fail)?);
    let mut bytes = Vec::new();
    file.take(MAX_FILE).read_to_end(&mut bytes).map_err(fail)?;
    // These formats are ASCII outside their comments, so their parsers report any other invalid byte.
    Ok(Some((numax_text::decode(&bytes).lossy(), mode)))
}
