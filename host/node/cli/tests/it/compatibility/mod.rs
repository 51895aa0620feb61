//! What earlier releases wrote and offered still works. See `tests/fixtures/README.md`.

mod app_data;
mod cluster;
mod data;
mod database;
mod interface;
mod jobs;
mod locks;
mod migration;
mod pieces;
mod prerelease;
mod removed;
mod uploads;
mod wit;

use std::path::{Path, PathBuf};
use std::process::Command;

use tempfile::TempDir;

use crate::api::support::Site;

/// The folders of `tests/fixtures`, oldest first.
const RELEASES: [&str; 4] = ["0.2.0", "0.2.0-74d8e197", "0.2.0-2f149aeb", "0.2.2"];

fn fixture(release: &str, name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures").join(release).join(name)
}

/// Unpacks archives of a release into a new folder.
fn unpack(release: &str, archives: &[&str]) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    unpack_into(folder.path(), release, archives);
    folder
}

/// Unpacks archives of a release into a new working directory for nodes.
fn site_with(release: &str, archives: &[&str]) -> Site {
    let site = Site::new();
    unpack_into(site.path(), release, archives);
    site
}

fn unpack_into(folder: &Path, release: &str, archives: &[&str]) {
    for name in archives {
        let archive = fixture(release, &format!("{name}.tar.gz"));
        let status = Command::new("tar").arg("-xzf").arg(&archive).current_dir(folder).status();
        assert!(status.unwrap().success(), "{}", archive.display());
    }
}
