//! The highest release that this node has accepted for each module. All functions block.
//!
//! The files are beside the node's key and not among its rows. Neither another member nor a restored snapshot can lower them.

use std::io;
use std::path::{Path, PathBuf};

use numax_net::identity::FOLDER;
use numax_releases::Record;
use numax_store::state_file;
use serde::{Deserialize, Serialize};

#[derive(Clone)]
pub(super) struct Accepted {
    pub record: Record,
    /// Whether the node has carried out this removal. It does so only once, so that the name can be used again.
    pub is_removed: bool,
}

#[derive(Serialize, Deserialize)]
struct Stored {
    record: String,
    removed: bool,
}

fn folder(datastore: &Path) -> PathBuf {
    datastore.join(FOLDER).join("releases")
}

/// The name must have been validated.
fn file(datastore: &Path, module: &str) -> PathBuf {
    folder(datastore).join(format!("{module}.json"))
}

impl Accepted {
    /// The names of the modules that have a file.
    pub(super) fn modules(datastore: &Path) -> Vec<String> {
        let entries = std::fs::read_dir(folder(datastore)).into_iter().flatten().flatten();
        entries.filter_map(|it| Some(it.file_name().to_str()?.strip_suffix(".json")?.to_owned())).collect()
    }

    pub(super) fn read(datastore: &Path, module: &str) -> io::Result<Option<Self>> {
        let path = file(datastore, module);
        let damaged = |why: String| {
            io::Error::other(format!(
                "{why}; delete the file, and the node accepts the highest stored release"
            ))
        };
        let stored = state_file::read(&path).map_err(|error| damaged(error.to_string()))?;
        let Some(Stored { record, removed }) = stored else { return Ok(None) };
        let record = Record::parse(record.as_bytes());
        let record = record.map_err(|_| damaged(format!("{} is damaged", path.display())))?;
        Ok(Some(Self { record, is_removed: removed }))
    }

    pub(super) fn write(&self, datastore: &Path) -> io::Result<()> {
        numax_os::owner::create_private_dir(&folder(datastore))?;
        let stored = Stored { record: self.record.text().to_owned(), removed: self.is_removed };
        state_file::write(&file(datastore, &self.record.statement().module), &stored)?;
        // The folder itself may be new.
        numax_os::files::sync_dir(&datastore.join(FOLDER))
    }
}
