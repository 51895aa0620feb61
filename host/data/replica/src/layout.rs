//! Identifies what a directory holds, before anything is written to it.

use std::{
    fs::{self, File},
    io::Read,
    path::{Path, PathBuf},
};

use crate::{
    error::OpenError,
    log,
    meta::{self, Meta},
};

/// The engines' directory.
pub const ROWS: &str = "rows";
/// Files that a node replaces or removes in its datastore.
const REPLACED: [&str; 5] = [meta::FILE, meta::TEMPORARY, "control.json", "control.json.new", "control.sock"];

/// Checks that `dir` is a datastore of this format, or can become one without harm to other files. It only reads.
///
/// # Errors
/// [`OpenError::Prerelease`], [`OpenError::Schema`] or [`OpenError::Occupied`]. A damaged datastore passes, so that it
/// can be repaired. [`OpenError::Io`] if `meta.json` cannot be opened.
pub fn check_dir(dir: &Path) -> Result<(), OpenError> {
    // Listed before the search for proof, because another process may be creating the datastore.
    let occupied = first_occupied(dir);
    if dir.join(ROWS).join("numax-rows").exists() {
        return Err(OpenError::Prerelease);
    }
    let meta_file = dir.join(meta::FILE);
    if meta_file.is_file()
        && let Err(error) = File::open(&meta_file)
    {
        return Err(OpenError::Io {
            what: format!("opening {}", meta_file.display()),
            detail: error.to_string(),
        });
    }
    match head(&meta_file).map(|bytes| Meta::parse(&bytes)) {
        Some(Err(OpenError::Meta { .. })) | None => {}
        Some(known) => return known.map(drop),
    }
    let starts_with = |path: &Path, magic: &[u8]| head(path).is_some_and(|bytes| bytes.starts_with(magic));
    let is_ours = starts_with(&dir.join(ROWS).join("CURRENT"), b"numax rows ")
        || entries(&dir.join(log::DIR)).iter().any(|segment| starts_with(segment, b"numaxlog"));
    match occupied {
        Some(path) if !is_ours => Err(OpenError::Occupied { path: path.display().to_string() }),
        _ => Ok(()),
    }
}

/// An existing path that a new datastore could replace or remove.
fn first_occupied(dir: &Path) -> Option<PathBuf> {
    let mut paths = REPLACED.map(|name| dir.join(name)).to_vec();
    paths.push(dir.join("ballast"));
    paths.extend(entries(&dir.join(ROWS)));
    paths.extend(entries(&dir.join(log::DIR)));
    paths.retain(|path| path.symlink_metadata().is_ok());
    // A first start writes these two after the lock and before any proof, and may have been interrupted there.
    if dir.join("lock").exists() {
        paths.retain(|path| !path.ends_with("ballast") && !path.ends_with("CURRENT.new"));
    }
    paths.into_iter().next()
}

fn entries(dir: &Path) -> Vec<PathBuf> {
    fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// The first bytes of a regular file.
fn head(path: &Path) -> Option<Vec<u8>> {
    if !path.is_file() {
        return None;
    }
    let mut bytes = Vec::new();
    File::open(path).ok()?.take(meta::MAX_BYTES as u64).read_to_end(&mut bytes).ok()?;
    Some(bytes)
}
