//! Removes the maps that a restore must not bring back, such as sessions, before a guest or a peer can read them.
//!
//! A restore only leaves a file in the datastore. The node removes the maps by ordinary writes, so that its peers remove them too.

use std::fs;
use std::io;
use std::path::Path;

use numax_os::replace::{Access, Temporary, replace_file};
use numax_replica::Replica;
use numax_store_tools::import::{NO_RESTORE, remove_no_restore_maps};

use crate::NodeError;

/// Only its presence counts.
const FILE: &str = "restore-cleanup";
const TEXT: &[u8] =
    b"This datastore was restored. Its node removes the sessions of the backup when it opens it.\n";

/// Makes the node clean up when it next opens this datastore. Blocks.
pub(crate) fn request_cleanup(datastore: &Path) -> io::Result<()> {
    let path = datastore.join(FILE);
    replace_file(&path, TEXT, Access::Owner, Temporary::Fixed).map_err(|error| {
        io::Error::other(format!("cannot write {}: {}", path.display(), io::Error::from(error)))
    })
}

/// Cleans up if a restore has requested that. The file goes last, so an interrupted clean-up runs again. Blocks.
pub(crate) fn clean_up(datastore: &Path, replica: &Replica) -> Result<(), NodeError> {
    let path = datastore.join(FILE);
    if !path.exists() {
        return Ok(());
    }
    let failed = |detail: String| NodeError::AfterRestore { path: datastore.to_owned(), detail };
    let maps = remove_no_restore_maps(replica).map_err(|problem| failed(problem.detail))?;
    if maps > 0 {
        tracing::info!(maps, "removed the restored maps with the field {NO_RESTORE}, such as sessions");
    }
    fs::remove_file(&path).map_err(|error| failed(format!("cannot remove {FILE}: {error}")))
}
