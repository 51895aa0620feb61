//! `facts.json`: what an archive's node knew about its cluster at the last copy.
//!
//! It is a file of its own, so that a node that is rolled back to an earlier program can go on with the index.

use std::collections::BTreeMap;

use numax_snapshots::{Facts, Repository};
use serde::{Deserialize, Serialize};

use super::ArchiveError;

pub(super) const FILE: &str = "facts.json";
/// The version that this program writes and reads.
const VERSION: u32 = 1;
/// Bounds what is read: several full lists of revocations.
const MAX_BYTES: u64 = 64 << 20;

/// The content of the file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct FactsFile {
    pub cluster: Facts,
    /// Whether the node was retired after a peer had confirmed all its batches.
    pub has_handed_over: bool,
    /// The archives of retired nodes that this node prunes, by node.
    pub retired: BTreeMap<String, Noticed>,
}

/// The uptimes of two archives when one's writer noticed that the other's node was retired.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Noticed {
    pub own_uptime_ms: u64,
    pub their_uptime_ms: u64,
}

#[derive(Serialize, Deserialize)]
struct Sealed {
    numax_archive_facts: u32,
    /// BLAKE3 of `content` as compact JSON.
    check: String,
    content: serde_json::Value,
}

fn checksum(content: &serde_json::Value) -> String {
    blake3::hash(content.to_string().as_bytes()).to_hex().to_string()
}

impl FactsFile {
    /// Reads the file in a node's folder. Returns none if there is none.
    pub(super) fn load(folder: &Repository) -> Result<Option<Self>, ArchiveError> {
        let Some(text) = folder.objects().read(FILE, MAX_BYTES)? else { return Ok(None) };
        let file = format!("{folder}/{FILE}");
        let unreadable = |error| ArchiveError::damaged(&file, format!("it cannot be read: {error}"));
        let Sealed { numax_archive_facts: found, check, content } =
            serde_json::from_slice(&text).map_err(unreadable)?;
        if found > VERSION {
            return Err(ArchiveError::Newer { file, found, want: VERSION });
        }
        if check != checksum(&content) {
            return Err(ArchiveError::damaged(&file, "its checksum does not match"));
        }
        serde_json::from_value(content).map(Some).map_err(unreadable)
    }

    pub(super) fn store(&self, folder: &Repository) -> Result<(), ArchiveError> {
        let content = serde_json::to_value(self).unwrap_or_default();
        let sealed = Sealed { numax_archive_facts: VERSION, check: checksum(&content), content };
        Ok(folder.objects().write(FILE, serde_json::to_vec(&sealed).unwrap_or_default())?)
    }
}
