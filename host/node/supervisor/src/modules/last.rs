//! What each module had when it last ran. One that does not start keeps that, whatever has become of its policy.

use std::fs;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use numax_os::replace::{Access, Temporary, replace_file};

/// One module's file of such things, one on each line.
pub(super) struct Last(PathBuf);

impl Last {
    pub(super) fn routes(datastore: &Path, module: &str) -> Self {
        Self::of(&datastore.join("routes"), module)
    }

    pub(super) fn paths(datastore: &Path, module: &str) -> Self {
        Self::of(&datastore.join("paths"), module)
    }

    /// A module's name may hold any character, so its file is named by a hash.
    fn of(folder: &Path, module: &str) -> Self {
        Self(folder.join(blake3::hash(module.as_bytes()).to_string()))
    }

    /// None if it has never run here. Blocking.
    pub(super) fn read(&self) -> Vec<String> {
        fs::read_to_string(&self.0).unwrap_or_default().lines().map(str::to_owned).collect()
    }

    /// When they have last changed. Blocking.
    pub(super) fn time(&self) -> Option<SystemTime> {
        self.0.metadata().and_then(|file| file.modified()).ok()
    }

    /// Blocking.
    pub(super) fn write(&self, lines: &[impl ToString]) -> std::io::Result<()> {
        let lines = Vec::from_iter(lines.iter().map(ToString::to_string));
        if self.read() == lines {
            return Ok(());
        }
        self.0.parent().map_or(Ok(()), numax_os::owner::create_private_dir)?;
        Ok(replace_file(&self.0, lines.join("\n").as_bytes(), Access::Umask, Temporary::Fixed)?)
    }
}
