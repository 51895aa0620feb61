//! The file in which a datastore keeps its [lineage](numax_locks::Config::lineage). All functions block.
//!
//! A tool that replaces the rows deletes the file. The tools of older releases do not know it, so the file also names the directory
//! of the rows, which every release replaces in a restore, a repair or a migration. A needless new lineage is safe: the node then
//! catches up with all members before it frees the locks that it held.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::UNIX_EPOCH;

use numax_claims::LINEAGE_FILE;
use numax_replica::at_rest::ROWS;
use numax_store::FsGenerations;
use numax_store::state_file;
use parking_lot::Mutex;
use serde::{Deserialize, Serialize};

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Stored {
    token: u64,
    rows: RowsId,
}

/// Tells one directory of rows from those before and after it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct RowsId {
    directory: String,
    /// In Unix milliseconds, if the file system records it. A name is used again if all rows were deleted.
    created_ms: Option<u64>,
}

impl RowsId {
    fn of(datastore: &Path) -> Option<Self> {
        let path = FsGenerations::current_dir(&datastore.join(ROWS))?;
        let created =
            path.metadata().ok()?.created().ok().and_then(|time| time.duration_since(UNIX_EPOCH).ok());
        let created_ms = created.and_then(|time| u64::try_from(time.as_millis()).ok());
        Some(Self { directory: path.file_name()?.to_str()?.to_owned(), created_ms })
    }
}

/// The lineage of an open datastore. A node that takes no locks never writes it.
pub(crate) struct Lineage {
    datastore: PathBuf,
    token: u64,
    /// The rows that the file names, if it has this token.
    saved: Mutex<Option<RowsId>>,
    /// Whether it has. This can be read while the file is written.
    is_saved: AtomicBool,
}

impl Lineage {
    /// Reads the lineage. Without a valid file, the datastore gets a new one.
    pub(crate) fn load(datastore: PathBuf) -> Self {
        let stored = state_file::read::<Stored>(&datastore.join(LINEAGE_FILE)).ok().flatten();
        let stored = stored.filter(|stored| RowsId::of(&datastore).as_ref() == Some(&stored.rows));
        Self {
            token: stored.as_ref().map_or_else(rand::random, |stored| stored.token),
            is_saved: AtomicBool::new(stored.is_some()),
            saved: Mutex::new(stored.map(|stored| stored.rows)),
            datastore,
        }
    }

    pub(crate) fn token(&self) -> u64 {
        self.token
    }

    /// Does not block.
    pub(crate) fn is_saved(&self) -> bool {
        self.is_saved.load(Ordering::Acquire)
    }

    /// Writes the file, unless it is up to date. A running node also replaces its rows, in a state transfer for example, and loses
    /// nothing by that.
    pub(crate) fn save(&self) -> Result<(), String> {
        let mut saved = self.saved.lock();
        let rows = RowsId::of(&self.datastore)
            .ok_or_else(|| format!("cannot read {}", self.datastore.join(ROWS).display()))?;
        if saved.as_ref() != Some(&rows) {
            let stored = Stored { token: self.token, rows: rows.clone() };
            state_file::write(&self.datastore.join(LINEAGE_FILE), &stored)
                .map_err(|error| error.to_string())?;
            *saved = Some(rows);
            self.is_saved.store(true, Ordering::Release);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_store::{Engine, KvError};

    /// This text is format 1. Every later release must read it, so do not change it.
    #[test]
    fn format_1_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join(LINEAGE_FILE);
        std::fs::write(&file, r#"{"format":1,"token":7,"rows":{"directory":"3","created_ms":5}}"#).unwrap();
        let rows = RowsId { directory: "3".to_owned(), created_ms: Some(5) };
        assert_eq!(state_file::read(&file).unwrap(), Some(Stored { token: 7, rows }));
    }

    /// The rows are replaced as by an older release, which leaves the file alone.
    #[test]
    fn it_lasts_until_the_rows_are_replaced_while_no_node_runs() {
        let folder = tempfile::tempdir().unwrap();
        let load = || Lineage::load(folder.path().to_owned());
        let rows = folder.path().join(ROWS);
        let replace_rows =
            || FsGenerations::replace::<KvError>(&rows, Engine::Redb, |_| Ok(()), |_| Ok(())).unwrap();
        replace_rows();
        let running = load();
        assert!(!running.is_saved() && !folder.path().join(LINEAGE_FILE).exists());
        running.save().unwrap();
        assert_eq!(load().token(), running.token());
        replace_rows();
        assert_ne!(load().token(), running.token());
        running.save().unwrap();
        assert_eq!(load().token(), running.token());
    }
}
