//! Whether a project's files have changed.
//!
//! They are looked at again and again: that costs less than a thousandth of a processor for a project of a hundred files, and
//! knows no system that forgets folders which were renamed, or has too many to watch.

use crate::cache::is_made;
use numax_os::files::Stamp;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Between two looks. It is a part of the time from an edit to the page.
const PAUSE: Duration = Duration::from_millis(30);

/// A look takes at most this part of the time, as long as that leaves no longer pause than [`LONG_PAUSE`].
const SHARE: u32 = 50;

/// Between two looks at a large project, unless a look takes more than a quarter of it.
const LONG_PAUSE: Duration = Duration::from_millis(250);

/// Looks after which a change counts although files are still being written: one of them may be for ever.
const PATIENCE: u32 = 10;

/// The files of some folders at one moment.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Files {
    folders: Vec<PathBuf>,
    files: BTreeMap<PathBuf, Stamp>,
}

impl Files {
    /// The files in these folders now, without what tools make of them.
    #[must_use]
    pub fn of(folders: Vec<PathBuf>) -> Self {
        let mut files = BTreeMap::new();
        for folder in &folders {
            add(folder, &mut files);
        }
        Self { folders, files }
    }

    /// Adds those of other folders, as they are now.
    pub fn and(&mut self, folders: &[PathBuf]) {
        let others =
            folders.iter().filter(|other| !self.folders.iter().any(|folder| other.starts_with(folder)));
        let others = Self::of(others.cloned().collect());
        self.folders.extend(others.folders);
        self.files.extend(others.files);
    }

    /// Waits until some are not as they were, and are left alone for a moment; answers which. The next call compares
    /// with how they are then.
    #[must_use]
    pub fn changed(&mut self) -> Vec<PathBuf> {
        let mut last = self.clone();
        let mut unsettled = 0;
        loop {
            let began = Instant::now();
            let now = Self::of(self.folders.clone());
            let differs = now.files != self.files;
            if differs && (now == last || unsettled >= PATIENCE) {
                return std::mem::replace(self, now).differ(self);
            }
            (last, unsettled) = (now, if differs { unsettled + 1 } else { 0 });
            let look = if differs { Duration::ZERO } else { began.elapsed() };
            sleep((look * SHARE).clamp(PAUSE, LONG_PAUSE).max(look * 4));
        }
    }

    /// Takes a file as it is now: a tool has written it.
    pub fn accept(&mut self, file: &Path) {
        add(file, &mut self.files);
    }

    /// Those that are not the same in both.
    fn differ(&self, now: &Self) -> Vec<PathBuf> {
        let gone = self.files.keys().filter(|path| !now.files.contains_key(*path));
        let new = now.files.iter().filter(|(path, stamp)| self.files.get(*path) != Some(stamp));
        gone.chain(new.map(|(path, _)| path)).cloned().collect()
    }
}

/// What cannot be read is not there: it may be gone a moment after it was listed.
fn add(path: &Path, files: &mut BTreeMap<PathBuf, Stamp>) {
    let Ok(about) = fs::metadata(path) else { return };
    if about.is_dir() {
        for entry in fs::read_dir(path).into_iter().flatten().flatten() {
            if !is_made(&entry.path()) {
                add(&entry.path(), files);
            }
        }
    } else {
        files.insert(path.to_owned(), Stamp::of(&about));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What a change of a folder is seen as.
    fn seen(change: impl FnOnce(&Path)) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        for file in ["src/a/one", "src/a/two", "main", "go.mod", "target/made"] {
            fs::create_dir_all(dir.path().join(file).parent().unwrap()).unwrap();
            fs::write(dir.path().join(file), "").unwrap();
        }
        let mut before = Files::of(vec![dir.path().to_owned()]);
        change(dir.path());
        let changed = before.changed();
        changed.iter().map(|path| path.strip_prefix(dir.path()).unwrap().display().to_string()).collect()
    }

    #[test]
    fn many_saves_are_one_change() {
        let saves = |dir: &Path| {
            for text in ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10"] {
                fs::write(dir.join("main"), text).unwrap();
            }
            fs::write(dir.join("target/made"), "anew").unwrap();
        };
        assert_eq!(seen(saves), ["main"]);
    }

    #[test]
    fn a_file_that_is_written_all_the_time_holds_no_save_back() {
        let dir = tempfile::tempdir().unwrap();
        let mut files = Files::of(vec![dir.path().to_owned()]);
        let notes = dir.path().join("notes");
        fs::write(dir.path().join("main"), "").unwrap();
        let watcher = std::thread::spawn(move || files.changed());
        for length in (0..).take_while(|_| !watcher.is_finished()) {
            assert!(length < 60_000, "the save is not seen");
            fs::write(&notes, vec![0; length]).unwrap();
            sleep(Duration::from_millis(1));
        }
        assert!(watcher.join().unwrap().contains(&dir.path().join("main")));
    }

    #[test]
    fn logs_and_datastores_are_no_change() {
        let strays = |dir: &Path| {
            fs::create_dir_all(dir.join("data/log")).unwrap();
            for file in ["dev.log", "#main#", "data/meta.json", "data/log/1", "src/meta.json"] {
                fs::write(dir.join(file), "").unwrap();
            }
        };
        assert_eq!(seen(strays), ["src/meta.json"]);
    }

    #[test]
    fn other_folders_count_from_when_they_are_named() {
        let [dir, other] = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let mut files = Files::of(vec![dir.path().to_owned()]);
        fs::write(dir.path().join("seen"), "").unwrap();
        fs::write(other.path().join("not seen"), "").unwrap();
        files.and(&[other.path().to_owned(), dir.path().join("within")]);
        assert_eq!(files.changed(), [dir.path().join("seen")]);
    }

    #[test]
    fn a_renamed_folder_is_gone_and_there() {
        let rename = |dir: &Path| fs::rename(dir.join("src/a"), dir.join("src/b")).unwrap();
        assert_eq!(seen(rename), ["src/a/one", "src/a/two", "src/b/one", "src/b/two"]);
    }

    #[test]
    fn a_file_that_was_replaced_by_one_of_the_same_size_has_changed() {
        let replace = |dir: &Path| {
            fs::write(dir.join("main~"), "").unwrap();
            fs::rename(dir.join("main~"), dir.join("main")).unwrap();
        };
        assert_eq!(seen(replace), ["main"]);
    }
}
