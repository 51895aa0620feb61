//! What a granted folder must not reach: the node's secrets, and for writing whatever decides what runs and with which grants. That includes
//! the way to any module's folder, since a link could be put in its place.

use crate::error::LoadError;
use numax_policy::Policy;
use parking_lot::Mutex;
use std::path::{Component, Path, PathBuf};
use std::sync::{Arc, Weak};

/// Names on the way to a folder that are looked at, those in links included. Each load of any module takes time by their square.
const MAX_DEPTH: usize = 64;

const APART: &str = "grant a different folder, or move that out of this one";

/// Files and folders that are kept from modules. They need not exist yet.
#[derive(Clone, Debug, Default)]
pub struct Guarded {
    /// Not to be read, each with what it is.
    pub secret: Vec<(&'static str, PathBuf)>,
    /// Not to be changed by the module that is loaded.
    pub trusted: Vec<PathBuf>,
    /// Its own files, which no other may change either.
    pub own: Vec<PathBuf>,
    /// What other modules have had before, whether or not they are loaded now.
    pub established: Vec<Arc<Paths>>,
}

impl Guarded {
    /// Whether a module's folders keep off all this. Blocking.
    ///
    /// # Errors
    /// Which does not.
    pub fn check(&self, module: &str, policy: &Policy) -> Result<(), LoadError> {
        ProtectedPaths::new(None).admit(module, policy, self).map(drop)
    }
}

/// The paths of one version of a module. Others are checked against them for as long as this is held.
#[derive(Debug, Default)]
pub struct Paths {
    module: String,
    /// As its policy names them.
    folders: Vec<PathBuf>,
    /// Without links.
    writable: Vec<PathBuf>,
    trusted: Vec<PathBuf>,
}

impl Paths {
    /// Those of a module with these folders, each with whether it may be written, and these files of its `own`. Blocking.
    pub fn new(module: &str, folders: impl IntoIterator<Item = (PathBuf, bool)>, own: Vec<PathBuf>) -> Paths {
        let mut paths = Paths { module: module.to_owned(), trusted: own, ..Paths::default() };
        for (folder, write) in folders {
            paths.writable.extend(folder.canonicalize().ok().filter(|_| write));
            paths.folders.push(folder);
        }
        paths
    }

    /// Changes when a link is put in the way to a path, and not when the path is missing. None if that way is too long. Blocking.
    #[must_use]
    pub fn fingerprint(path: &Path) -> Option<String> {
        let mut hash = blake3::Hasher::new();
        // With a name behind it, the way has the path's own end.
        for folder in way_to(&path.join("\0"))? {
            hash.update(folder.as_os_str().as_encoded_bytes()).update(b"\0");
        }
        Some(hash.finalize().to_string())
    }

    /// A folder of its own that lets it change something of the other's, and what.
    fn reaches<'a>(&'a self, other: &'a Paths) -> Option<(&'a PathBuf, &'a PathBuf)> {
        self.writable.first()?;
        let trusted = other.trusted.iter().filter_map(|path| {
            Some((overlapping(path, &self.writable).or_else(|| replacing(path, &self.writable))?, path))
        });
        let folders = other.folders.iter().filter_map(|path| Some((replacing(path, &self.writable)?, path)));
        trusted.chain(folders).next()
    }
}

/// The paths of all modules that are loaded.
#[derive(Debug)]
pub(crate) struct ProtectedPaths {
    /// Its code runs outside of any sandbox.
    cache: Option<PathBuf>,
    loaded: Mutex<Vec<Weak<Paths>>>,
}

impl ProtectedPaths {
    pub(crate) fn new(cache: Option<PathBuf>) -> ProtectedPaths {
        ProtectedPaths { cache, loaded: Mutex::default() }
    }

    /// Adds a version of a module, unless its folders reach too far, or those of another module reach it. Blocking.
    pub(crate) fn admit(
        &self,
        module: &str,
        policy: &Policy,
        guarded: &Guarded,
    ) -> Result<Arc<Paths>, LoadError> {
        let refuse = |folder: &PathBuf, detail| {
            Err(LoadError::Folder { module: module.to_owned(), folder: folder.clone(), detail })
        };
        let folders = Vec::from_iter(policy.fs().iter().map(|folder| folder.path()));
        if let Some(folder) =
            folders.iter().chain(&guarded.own).find(|path| Paths::fingerprint(path).is_none())
        {
            return refuse(folder, format!("its path has about {MAX_DEPTH} components or more"));
        }
        let readable = Vec::from_iter(folders.iter().flat_map(std::fs::canonicalize));
        for (what, path) in &guarded.secret {
            if let Some(folder) = overlapping(path, &readable) {
                return refuse(
                    folder,
                    format!("that would expose {what} ({}) to the module; {APART}", path.display()),
                );
            }
        }
        let folders = policy.fs().iter().map(|folder| (folder.path(), folder.write));
        let new = Arc::new(Paths::new(module, folders, guarded.own.clone()));
        let trusted = guarded.trusted.iter().chain(guarded.secret.iter().map(|(_, path)| path));
        let node = Paths { trusted: trusted.chain(&self.cache).cloned().collect(), ..Paths::default() };
        let mut loaded = self.loaded.lock();
        loaded.retain(|other| other.strong_count() > 0);
        // Its own earlier versions must not keep out one that has less.
        let others = loaded
            .iter()
            .filter_map(Weak::upgrade)
            .chain(guarded.established.iter().cloned())
            .filter(|other| other.module != module);
        // A folder that it writes already lays nothing more open, whatever link another module has got since.
        let running =
            Vec::from_iter(loaded.iter().filter_map(Weak::upgrade).filter(|it| it.module == module));
        let mut gained = Paths { writable: new.writable.clone(), ..Paths::default() };
        gained.writable.retain(|folder| !running.iter().any(|it| it.writable.contains(folder)));
        let first = [(&*new, new.clone()), (&*new, Arc::new(node))];
        for (writer, other) in first.into_iter().chain(others.map(|other| (&gained, other))) {
            if let Some((folder, path)) = writer.reaches(&other) {
                let path = path.display();
                return refuse(folder, format!("a module that writes there could replace {path}; {APART}"));
            }
            if let Some((folder, path)) = other.reaches(&new) {
                let module = module.to_owned();
                let other = other.module.clone();
                return Err(LoadError::Exposed { module, path: path.clone(), other, folder: folder.clone() });
            }
        }
        loaded.push(Arc::downgrade(&new));
        Ok(new)
    }
}

/// One of these folders that holds a path, or lies in it.
fn overlapping<'a>(path: &Path, folders: &'a [PathBuf]) -> Option<&'a PathBuf> {
    let real = folders.first().and_then(|_| real_path(path))?;
    folders.iter().find(|folder| real.starts_with(folder) || folder.starts_with(&real))
}

/// Where a folder is, or will be: a datastore is made when it is first used.
fn real_path(folder: &Path) -> Option<PathBuf> {
    let folder = std::path::absolute(folder).ok()?;
    folder
        .ancestors()
        .find_map(|there| Some(there.canonicalize().ok()?.join(folder.strip_prefix(there).ok()?)))
}

/// One of these folders in which a name on the way to a path stands.
fn replacing<'a>(path: &Path, writable: &'a [PathBuf]) -> Option<&'a PathBuf> {
    // The way passes a folder before any that lies in it.
    way_to(path)?.iter().find_map(|passed| writable.iter().find(|outer| passed == *outer))
}

/// The folders in which the names of a path and of its links are looked up; none if those are too many.
fn way_to(path: &Path) -> Option<Vec<PathBuf>> {
    let mut at = PathBuf::new();
    let mut rest = std::path::absolute(path).unwrap_or_default();
    let mut way = Vec::new();
    for _ in 0..MAX_DEPTH {
        let mut parts = rest.components();
        let mut link = PathBuf::new();
        match parts.next() {
            None => return Some(way),
            Some(Component::ParentDir) => drop(at.pop()),
            Some(part) => {
                way.extend(matches!(part, Component::Normal(_)).then(|| at.clone()));
                match at.join(part).read_link() {
                    Ok(target) => link = target,
                    Err(_) => at.push(part),
                }
            }
        }
        rest = link.join(parts);
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_neighbour_s_new_link_into_its_folder_does_not_stop_a_module_s_reload() {
        let home = tempfile::tempdir().unwrap();
        let protected_paths = ProtectedPaths::new(None);
        let [folder, file] = ["folder", "other.wasm"].map(|name| home.path().join(name));
        std::fs::create_dir(&folder).unwrap();
        let grant = format!("capabilities.fs = [{{ host = {folder:?}, guest = '/d', write = true }}]");
        let writer =
            |name| protected_paths.admit(name, &Policy::parse(&grant, "test").unwrap(), &Guarded::default());
        let guarded = Guarded { own: vec![file.clone()], ..Guarded::default() };
        let other = || protected_paths.admit("other", &Policy::default_denied(), &guarded);
        let _running = [writer("first").unwrap(), other().unwrap()];
        numax_os::files::symlink(folder.join("planted"), file).unwrap();
        assert_eq!([writer("first"), writer("second"), other()].map(|it| it.is_ok()), [true, false, false]);
    }
}
