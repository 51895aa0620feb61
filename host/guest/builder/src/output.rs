//! Files and folders that a build replaces. It removes or overwrites only what it can prove it wrote.
//!
//! The proof is a record beside the output, `.NAME.numax`, with the SHA-256 of each file as it was written. A file that does
//! not match the record is somebody else's. It stays where it is, or moves to `.numax-backup` beside the output if the
//! build needs its name.

use crate::{BuildError, digest};
use numax_os::replace::{Access, Temporary, replace_file};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use tempfile::TempDir;

/// The folder for foreign files that were in the way.
pub(crate) const BACKUP: &str = ".numax-backup";

/// The first line of a record. A JSON object follows, from paths to fingerprints.
const HEADER: &str = "# The files that numax wrote here, version 1\n";

/// The file in an installed folder that says what was installed.
const VERSION: &str = ".version";

/// The fingerprint of every folder. A folder is removed only when it is empty.
const FOLDER: &str = "folder";

/// One update of a file, or of a folder with its contents. Links in it are never followed.
pub(crate) struct Output {
    root: PathBuf,
    recorded: BTreeMap<String, String>,
    /// What the output consists of after this update.
    current: BTreeSet<PathBuf>,
    outcome: Outcome,
}

/// The foreign files that an update met.
#[derive(Debug, Default)]
pub(crate) struct Outcome {
    /// A line for each one that was moved to [`BACKUP`].
    pub(crate) warnings: Vec<String>,
    /// Those that are still in the output.
    pub(crate) foreign: Vec<PathBuf>,
}

impl Output {
    /// Has `fill` name all contents of `root`, then removes what only earlier updates wrote.
    pub(crate) fn update(
        root: &Path,
        fill: impl FnOnce(&mut Self) -> io::Result<()>,
    ) -> Result<Outcome, BuildError> {
        fs::create_dir_all(parent(root)).map_err(BuildError::io("create", parent(root)))?;
        let before = read_record(root);
        let recorded = before.clone().unwrap_or_default();
        let mut output =
            Self { root: root.to_owned(), recorded, current: BTreeSet::new(), outcome: Outcome::default() };
        let filled = fill(&mut output).and_then(|()| output.remove_stale(root));
        // Also after a failure: the files that were written until then are ours.
        let saved = output.save(before);
        filled.and(saved).map_err(BuildError::io("write", root))?;
        Ok(output.outcome)
    }

    /// Moves what a tool wrote into `staged` to `root`, on the same file system. [`Output::has_version`] is true only once
    /// all files are in place.
    pub(crate) fn install(root: &Path, staged: &TempDir, version: &str) -> Result<Outcome, BuildError> {
        Self::update(root, |output| {
            output.write(&root.join(VERSION), "(incomplete)")?;
            output.move_in(staged.path(), root)?;
            output.write(&root.join(VERSION), version)
        })
    }

    /// Whether this version is installed at `root`.
    pub(crate) fn has_version(root: &Path, version: &str) -> bool {
        fs::read_to_string(root.join(VERSION)).is_ok_and(|installed| installed == version)
    }

    /// Whether numax has a record of `root`.
    pub(crate) fn is_recorded(root: &Path) -> bool {
        read_record(root).is_some()
    }

    /// Lets the update replace an existing file, which the caller knows to hold nothing of value.
    pub(crate) fn adopt(&mut self, path: &Path) {
        self.recorded.extend(fingerprint(path).map(|found| (self.key(path), found)));
    }

    /// Keeps a file of an earlier update without reading it. False if there is no record of it.
    pub(crate) fn keep(&mut self, path: &Path) -> bool {
        self.recorded.contains_key(&self.key(path)) && self.current.insert(path.to_owned())
    }

    /// Makes a folder, and those between it and the root.
    pub(crate) fn folder(&mut self, path: &Path) -> io::Result<()> {
        if !path.starts_with(&self.root) || self.current.contains(path) {
            return Ok(());
        }
        self.folder(parent(path))?;
        if !is_folder(path) {
            self.vacate(path)?;
            fs::create_dir(path)?;
        }
        self.record(path, FOLDER.to_owned());
        Ok(())
    }

    /// Writes a file atomically.
    pub(crate) fn write(&mut self, path: &Path, text: &str) -> io::Result<()> {
        staged(&self.root.clone(), |file| fs::write(file, text).and_then(|()| self.move_in(file, path)))
    }

    /// Copies a file atomically, and gives the copy this modification time.
    pub(crate) fn copy(&mut self, from: &Path, path: &Path, modified: SystemTime) -> io::Result<()> {
        // Staged in its own folder, which may be a mount point.
        self.folder(parent(path))?;
        staged(path, |file| {
            fs::copy(from, file)?;
            File::open(file)?.set_modified(modified)?;
            self.move_in(file, path)
        })
    }

    /// Moves a file or the contents of a folder into the output.
    fn move_in(&mut self, from: &Path, path: &Path) -> io::Result<()> {
        if is_folder(from) {
            self.folder(path)?;
            return names(from)?.iter().try_for_each(|name| self.move_in(&from.join(name), &path.join(name)));
        }
        self.folder(parent(path))?;
        let new =
            fingerprint(from).ok_or_else(|| io::Error::other(format!("cannot read {}", from.display())))?;
        // Replacing a file by the same bytes loses nothing.
        let replaceable = |old: String| old == new || (old != FOLDER && self.wrote(path, &old));
        if !fingerprint(path).is_some_and(replaceable) {
            self.vacate(path)?;
        }
        fs::rename(from, path)?;
        self.record(path, new);
        Ok(())
    }

    /// Frees a name: removes what is ours, and moves the rest to the backup folder.
    fn vacate(&mut self, path: &Path) -> io::Result<()> {
        let listed = self.outcome.foreign.len();
        self.remove_stale(path)?;
        self.outcome.foreign.truncate(listed);
        self.outcome.warnings.extend(back_up(path, parent(&self.root))?);
        Ok(())
    }

    fn remove_stale(&mut self, path: &Path) -> io::Result<()> {
        let folder = is_folder(path);
        if folder {
            names(path)?.iter().try_for_each(|name| self.remove_stale(&path.join(name)))?;
        }
        if self.current.contains(path) {
            return Ok(());
        }
        let recorded = self.recorded.remove(&self.key(path));
        let ours = recorded.is_some() && recorded == fingerprint(path);
        match (ours, folder) {
            (true, true) if names(path)?.is_empty() => fs::remove_dir(path)?,
            (true, false) => fs::remove_file(path)?,
            (false, false) if path.symlink_metadata().is_ok() => self.outcome.foreign.push(path.to_owned()),
            _ => {}
        }
        Ok(())
    }

    fn save(&mut self, before: Option<BTreeMap<String, String>>) -> io::Result<()> {
        let path = record_path(&self.root);
        match before {
            Some(before) if before == self.recorded => return Ok(()),
            Some(_) if self.recorded.is_empty() => return fs::remove_file(path),
            None if self.recorded.is_empty() => return Ok(()),
            None => self.outcome.warnings.extend(back_up(&path, parent(&self.root))?),
            Some(_) => {}
        }
        let text = format!("{HEADER}{}\n", serde_json::to_string_pretty(&self.recorded)?);
        Ok(replace_file(&path, text.as_bytes(), Access::Umask, Temporary::Random)?)
    }

    fn record(&mut self, path: &Path, fingerprint: String) {
        self.recorded.insert(self.key(path), fingerprint);
        self.current.insert(path.to_owned());
    }

    fn wrote(&self, path: &Path, fingerprint: &str) -> bool {
        self.recorded.get(&self.key(path)).is_some_and(|recorded| recorded == fingerprint)
    }

    fn key(&self, path: &Path) -> String {
        path.strip_prefix(parent(&self.root)).unwrap_or(path).to_string_lossy().into_owned()
    }
}

/// A new folder in `dir` for a tool to write into. It is removed when it is dropped.
pub(crate) fn scratch(dir: &Path) -> Result<TempDir, BuildError> {
    TempDir::with_prefix_in(".numax-", dir).map_err(BuildError::io("create a folder in", dir))
}

/// Moves `path`, if it exists, from below `base` to a free name in the backup folder of `base`. Returns a warning.
pub(crate) fn back_up(path: &Path, base: &Path) -> io::Result<Option<String>> {
    if path.symlink_metadata().is_err() {
        return Ok(None);
    }
    let folder = base.join(BACKUP);
    let name = path.file_name().unwrap_or_default();
    fs::create_dir_all(&folder)?;
    let mut to = folder.join(name);
    let mut number = 0;
    while to.symlink_metadata().is_ok() {
        number += 1;
        to = folder.join(format!("{}.{number}", name.display()));
    }
    fs::rename(path, &to)?;
    Ok(Some(format!(
        "warning: moved {path:?} to {to:?}: it was edited, or numax has no record of writing it"
    )))
}

/// Identifies the content of a regular file. None for links, special files, and what cannot be read.
fn fingerprint(path: &Path) -> Option<String> {
    let kind = path.symlink_metadata().ok()?.file_type();
    if !kind.is_file() {
        return kind.is_dir().then(|| FOLDER.to_owned());
    }
    digest::sha256(path).ok()
}

/// Calls `write` with an unused path from which a file can be renamed to `beside`.
pub(crate) fn staged(beside: &Path, write: impl FnOnce(&Path) -> io::Result<()>) -> io::Result<()> {
    let folder = TempDir::with_prefix_in(".numax-", parent(beside))?;
    write(&folder.path().join("part"))
}

fn read_record(root: &Path) -> Option<BTreeMap<String, String>> {
    serde_json::from_str(fs::read_to_string(record_path(root)).ok()?.strip_prefix(HEADER)?).ok()
}

fn record_path(root: &Path) -> PathBuf {
    root.with_file_name(format!(".{}.numax", root.file_name().unwrap_or_default().display()))
}

fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

fn is_folder(path: &Path) -> bool {
    path.symlink_metadata().is_ok_and(|about| about.is_dir())
}

fn names(folder: &Path) -> io::Result<Vec<std::ffi::OsString>> {
    fs::read_dir(folder)?.map(|entry| Ok(entry?.file_name())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::wit::write_changed;

    /// Installs files that all hold `text`, as a tool would.
    fn install(root: &Path, files: &[&str], text: &str) -> Outcome {
        let staged = scratch(parent(root)).unwrap();
        files.iter().for_each(|file| write_changed(&staged.path().join(file), text).unwrap());
        Output::install(root, &staged, text).unwrap()
    }

    #[test]
    fn own_files_are_replaced_and_removed_without_a_trace() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("out");
        install(&root, &["same", "gone/file", "to-file/x", "to-folder"], "1");
        let outcome = install(&root, &["same", "to-file", "to-folder/x"], "2");
        assert!(outcome.warnings.is_empty() && outcome.foreign.is_empty(), "{outcome:?}");
        assert_eq!(fs::read_to_string(root.join("same")).unwrap(), "2");
        assert!(!root.join("gone").exists());
        Output::update(&root, |_| Ok(())).unwrap();
        assert_eq!(names(dir.path()).unwrap().len(), 0);
    }

    #[test]
    fn foreign_and_edited_files_survive() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("out");
        let at = |name: &str| dir.path().join(name);
        fs::write(at(".out.numax"), "mine").unwrap();
        install(&root, &["edited", "edited-and-gone", "gone/file"], "1");
        let files = [
            ("out/edited", ".numax-backup/edited.1"),
            (".numax-backup/edited", ".numax-backup/edited"),
            ("out/edited-and-gone", "out/edited-and-gone"),
            ("out/gone/added", "out/gone/added"),
            ("out/to-file/added", ".numax-backup/to-file/added"),
            ("out/to-folder", ".numax-backup/to-folder"),
            ("elsewhere/x", "elsewhere/x"),
        ];
        files.iter().for_each(|(file, _)| write_changed(&at(file), file).unwrap());
        numax_os::files::symlink(at("elsewhere"), root.join("link")).unwrap();

        let outcome = install(&root, &["edited", "to-file", "to-folder/x", "link/x"], "2");
        for (before, after) in files {
            assert_eq!(fs::read_to_string(at(after)).unwrap(), before);
        }
        assert_eq!(fs::read_to_string(at(".numax-backup/.out.numax")).unwrap(), "mine");
        assert_eq!((outcome.warnings.len(), outcome.foreign.len()), (4, 2), "{outcome:?}");
    }
}
