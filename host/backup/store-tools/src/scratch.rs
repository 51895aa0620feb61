//! Scratch directories for copies of rows, which may be as large as the datastore.
//!
//! A directory is removed when its value is dropped. A process that is about to end by a signal calls [`remove_all`].
//! What a killed process leaves is removed by the next one that creates a scratch directory in the same place. That
//! process needs proof: a marker file that names the directory, and whose lock nobody holds.

use parking_lot::{Mutex, MutexGuard};
use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

/// The start of every scratch directory's name.
const PREFIX: &str = ".numax-tmp-";
/// The marker file. It is locked while the directory is in use.
const MARKER: &str = "lock";
/// Only its owner can enter this subdirectory, because the rows of a private datastore may be copied to `/tmp`.
const CONTENT: &str = "content";
/// The directory inside [`CONTENT`] that the caller fills. It is private too, because the caller may keep it.
const FILES: &str = "files";
/// How often [`remove_all`] tries: another thread may still be filling the directory.
const TRIES: u32 = 100;

/// The scratch directories of this process.
static MADE: Mutex<Vec<PathBuf>> = Mutex::new(Vec::new());

fn made() -> MutexGuard<'static, Vec<PathBuf>> {
    MADE.lock()
}

/// A temporary directory that is removed on drop, or after a crash by a later process.
#[derive(Debug)]
pub struct Scratch {
    root: PathBuf,
    content: PathBuf,
    marker: Option<File>,
}

impl Scratch {
    /// Creates one inside an existing directory, and removes those that ended processes left there.
    ///
    /// # Errors
    /// The directory cannot be written.
    pub fn make(within: &Path) -> io::Result<Self> {
        remove_abandoned(within);
        let mut all = made();
        let root = tempfile::Builder::new().prefix(PREFIX).tempdir_in(within)?;
        let mut marker = File::create_new(root.path().join(MARKER))?;
        // Locked before it is written, so that no process finds it valid and unlocked.
        marker.lock()?;
        marker.write_all(marker_text(root.path()).as_bytes())?;
        marker.sync_all()?;
        let content = root.path().join(CONTENT).join(FILES);
        numax_os::owner::create_private_dir(&content)?;
        let root = root.keep();
        all.push(root.clone());
        Ok(Self { root, content, marker: Some(marker) })
    }

    /// An empty directory at first. The caller may rename it to keep it.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.content
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        remove(&self.root, self.marker.take());
        made().retain(|path| *path != self.root);
    }
}

/// Removes all scratch directories of this process, in use or not. No more can be created afterwards.
pub fn remove_all() {
    let mut all = made();
    for path in all.drain(..) {
        for _ in 0..TRIES {
            if remove_tree(&path) {
                break;
            }
        }
    }
    std::mem::forget(all);
}

fn marker_text(root: &Path) -> String {
    format!("numax scratch directory {}\n", root.file_name().unwrap_or_default().display())
}

/// Returns whether the tree is gone.
fn remove_tree(path: &Path) -> bool {
    !fs::remove_dir_all(path).is_err_and(|error| error.kind() != io::ErrorKind::NotFound)
}

/// The marker goes last, so that a later process can finish an interrupted removal.
fn remove(root: &Path, marker: Option<File>) {
    if remove_tree(&root.join(CONTENT)) {
        // NFS keeps the name of a file that is still open.
        drop(marker);
        let _ = fs::remove_file(root.join(MARKER)).and_then(|()| fs::remove_dir(root));
    }
}

fn remove_abandoned(within: &Path) {
    for entry in fs::read_dir(within).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
            && let Some(marker) = lock_abandoned(&entry.path())
        {
            remove(&entry.path(), Some(marker));
        }
    }
}

fn lock_abandoned(root: &Path) -> Option<File> {
    let path = Some(root.join(MARKER)).filter(|path| path.is_file())?;
    // NFS grants an exclusive lock only on a file that is open for writing.
    let marker = File::options().read(true).write(true).open(path).ok()?;
    let mut text = String::new();
    (&marker).take(512).read_to_string(&mut text).ok()?;
    (text == marker_text(root) && marker.try_lock().is_ok()).then_some(marker)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_users_cannot_reach_a_scratch_directory() {
        let dir = tempfile::tempdir().unwrap();
        let scratch = Scratch::make(dir.path()).unwrap();
        let mode = |path: &Path| numax_os::owner::mode(&path.metadata().unwrap());
        let mut above = scratch.path().ancestors().take_while(|path| *path != dir.path());
        assert!(above.any(|path| mode(path) == 0o700));

        let kept = dir.path().join("kept");
        fs::rename(scratch.path(), &kept).unwrap();
        assert_eq!(mode(&kept), 0o700);
    }

    #[test]
    fn only_abandoned_directories_with_a_valid_marker_are_removed() {
        let dir = tempfile::tempdir().unwrap();
        let [left, copy, foreign] =
            ["left", "copy", "foreign"].map(|name| dir.path().join(format!("{PREFIX}{name}")));
        for (root, marker) in
            [(&left, marker_text(&left)), (&copy, marker_text(&left)), (&foreign, String::new())]
        {
            fs::create_dir_all(root.join(CONTENT).join("rows")).unwrap();
            fs::write(root.join(MARKER), marker).unwrap();
        }
        let used = Scratch::make(dir.path()).unwrap();
        assert!(!left.exists() && copy.join(CONTENT).exists() && foreign.join(CONTENT).exists());
        let second = Scratch::make(dir.path()).unwrap();
        assert!(used.path().exists() && second.path().exists());
        let root = used.root.clone();
        drop(used);
        assert!(!root.exists());
    }
}
