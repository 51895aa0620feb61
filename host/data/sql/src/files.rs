//! The database files in a module's folder.
//!
//! A file is named `DECLARATION-NUMBER.sqlite`, with a hash of its declaration. Each rebuild takes the next number, so queries can
//! finish on the previous file. The datastore's lock keeps other processes away, so a list in memory says which files are in use.

use parking_lot::{Mutex, MutexGuard};
use std::{
    collections::BTreeSet,
    fs, io,
    path::{Path, PathBuf},
};

const HASH_DIGITS: usize = 16;

/// The folder and hash of each open database.
static OPEN: Mutex<BTreeSet<(PathBuf, String)>> = Mutex::new(BTreeSet::new());

fn open_databases() -> MutexGuard<'static, BTreeSet<(PathBuf, String)>> {
    OPEN.lock()
}

/// Removes the databases in a folder that are not open, and then the folder if it is empty. Other files stay. Blocks.
///
/// # Errors
/// When the folder cannot be listed, or a file cannot be removed.
pub fn remove(folder: &Path) -> io::Result<()> {
    let open = open_databases();
    remove_unused(&open, folder)?;
    if !open.iter().any(|(used, _)| used == folder) {
        // This fails if the folder has other files.
        let _ = fs::remove_dir(folder);
    }
    Ok(())
}

fn remove_unused(open: &BTreeSet<(PathBuf, String)>, folder: &Path) -> io::Result<()> {
    let unused =
        list(folder)?.into_iter().filter(|file| !open.contains(&(folder.to_path_buf(), file.hash.clone())));
    unused.map(|file| file.path).try_for_each(fs::remove_file)
}

/// A database file, or one of the files that SQLite keeps beside it.
struct Listed {
    path: PathBuf,
    hash: String,
    number: u64,
}

fn list(folder: &Path) -> io::Result<Vec<Listed>> {
    let parse = |path: PathBuf| {
        let (stem, suffix) = path.file_name()?.to_str()?.split_once(".sqlite")?;
        let (hash, number) = stem.split_once('-')?;
        let hash = hash.to_string();
        let number = number.parse::<u32>().ok()?.into();
        let is_hash = hash.len() == HASH_DIGITS && hash.bytes().all(|digit| digit.is_ascii_hexdigit());
        (is_hash && ["", "-wal", "-shm", "-journal"].contains(&suffix)).then_some(Listed {
            path,
            hash,
            number,
        })
    };
    match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.filter_map(|entry| entry.map(|entry| parse(entry.path())).transpose()).collect(),
    }
}

/// The exclusive use of one declaration's files in a folder.
pub(crate) struct Files {
    folder: PathBuf,
    hash: String,
    /// The highest number that has been in use.
    number: u64,
}

impl Files {
    /// Returns `None` while another database uses these files.
    pub(crate) fn claim(folder: &Path, declaration: &str) -> Option<Self> {
        let hash = blake3::hash(declaration.as_bytes()).to_hex()[..HASH_DIGITS].to_string();
        let is_free = open_databases().insert((folder.to_path_buf(), hash.clone()));
        is_free.then(|| Self { folder: folder.to_path_buf(), hash, number: 0 })
    }

    /// Creates the folder, removes the files of unused declarations, and returns the newest file of this one.
    pub(crate) fn newest(&mut self) -> io::Result<Option<PathBuf>> {
        fs::create_dir_all(&self.folder)?;
        remove_unused(&open_databases(), &self.folder)?;
        let newest = self.own()?.map(|file| file.number).max();
        self.number = self.number.max(newest.unwrap_or(0));
        Ok(newest.map(|number| self.path(number)).filter(|path| path.exists()))
    }

    /// The path for a new file. Call [`Files::newest`] first.
    pub(crate) fn next(&mut self) -> PathBuf {
        self.number += 1;
        self.path(self.number)
    }

    /// Removes all files of this declaration but one. What cannot be removed now is tried again at the next call.
    pub(crate) fn keep_only(&self, kept: Option<&Path>) {
        for file in self.own().into_iter().flatten() {
            if Some(&*self.path(file.number)) != kept {
                let _ = fs::remove_file(file.path);
            }
        }
    }

    fn own(&self) -> io::Result<impl Iterator<Item = Listed>> {
        Ok(list(&self.folder)?.into_iter().filter(|file| file.hash == self.hash))
    }

    fn path(&self, number: u64) -> PathBuf {
        self.folder.join(format!("{}-{number}.sqlite", self.hash))
    }
}

impl Drop for Files {
    /// The files stay for the next start, unless another version of the module has taken over.
    fn drop(&mut self) {
        let mut open = open_databases();
        open.remove(&(self.folder.clone(), self.hash.clone()));
        if open.iter().any(|(folder, _)| *folder == self.folder) {
            // The next start tries again.
            let _ = remove_unused(&open, &self.folder);
        }
    }
}
