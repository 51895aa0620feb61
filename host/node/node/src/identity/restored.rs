//! `restored.json`: the facts from a backup that no other file of a datastore holds. Later backups include them.

use std::io;
use std::path::Path;

use numax_snapshots::facts::Restore;
use numax_store::state_file;
use serde::{Deserialize, Serialize};

const FILE: &str = "restored.json";

/// A datastore that was never restored has the default.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Restored {
    /// The voter list for a node in a cluster that has no such setting.
    pub voters: Vec<String>,
    /// See [`Facts::was_in_cluster`](numax_snapshots::Facts::was_in_cluster).
    pub was_in_cluster: bool,
    /// Whether other members may hold claims that the backup lacked.
    pub may_lack_claims: bool,
    /// The id for which releases are signed on a node without a cluster or a certificate.
    pub release_id: Option<String>,
    pub restores: Vec<Restore>,
}

impl Restored {
    pub(crate) fn read(datastore: &Path) -> Result<Self, String> {
        let read = state_file::read(&datastore.join(FILE));
        read.map(Option::unwrap_or_default)
            .map_err(|error| format!("{error}; restore the datastore again, or delete the file"))
    }

    pub(crate) fn write(&self, datastore: &Path) -> io::Result<()> {
        state_file::write(&datastore.join(FILE), self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This text is format 1. Every later release must read it, so do not change it.
    #[test]
    fn format_1_is_read() {
        let folder = tempfile::tempdir().unwrap();
        let text = r#"{"format":1,"voters":["a"],"was_in_cluster":true,"may_lack_claims":true,"release_id":"0a",
            "restores":[{"done_ms":5,"intent":"rollback","writes":[]}]}"#;
        std::fs::write(folder.path().join(FILE), text).unwrap();
        let restored = Restored::read(folder.path()).unwrap();
        assert!(restored.was_in_cluster && restored.may_lack_claims && restored.restores[0].done_ms == 5);
        assert_eq!((restored.voters, restored.release_id), (vec!["a".to_owned()], Some("0a".to_owned())));
    }
}
