//! The routes that each module had when it last ran. A module that does not start keeps them, whatever has become of its policy.

use std::fs;
use std::path::{Path, PathBuf};

use numax_policy::KeyPattern;

/// One module's file of them: a route on each line.
pub(super) struct LastRoutes(PathBuf);

impl LastRoutes {
    /// A module's name may hold any character, so its file is named by a hash.
    pub(super) fn of(datastore: &Path, module: &str) -> Self {
        Self(datastore.join("routes").join(blake3::hash(module.as_bytes()).to_string()))
    }

    /// None if it has never run here. Blocking.
    pub(super) fn read(&self) -> Vec<KeyPattern> {
        let text = fs::read_to_string(&self.0).unwrap_or_default();
        text.lines().filter_map(|route| KeyPattern::parse(route).ok()).collect()
    }

    /// Blocking.
    pub(super) fn write(&self, routes: &[KeyPattern]) -> std::io::Result<()> {
        if self.read() == routes {
            return Ok(());
        }
        self.0.parent().map_or(Ok(()), numax_os::owner::create_private_dir)?;
        let new = self.0.with_extension("new");
        fs::write(&new, routes.iter().map(|route| format!("{route}\n")).collect::<String>())?;
        fs::rename(new, &self.0)
    }
}
