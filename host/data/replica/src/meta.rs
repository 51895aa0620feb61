//! `meta.json`: which schema a datastore has, who wrote it, and whose it is. Copies of a datastore are as good as the
//! original.

use numax_crdt::NodeId;
use numax_store::{Disk, DiskError};
use serde::{Deserialize, Serialize};

use crate::error::{LogError, OpenError};

pub(crate) const FILE: &str = "meta.json";
pub(crate) const TEMPORARY: &str = "meta.json.tmp";
pub(crate) const MAX_BYTES: usize = 64 << 10;

/// The schema that this program reads and writes. It grows with every change of what lies on disk that an older program
/// would misread.
pub const SCHEMA: u64 = 1;
/// What writes the datastore, for errors of other programs.
const PROGRAM: &str = concat!("numax ", env!("CARGO_PKG_VERSION"));

/// What stands in the file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Meta {
    /// The datastore's schema.
    #[serde(rename = "format")]
    pub schema: u64,
    /// The program that had it open last.
    #[serde(default)]
    pub program: String,
    /// The node id, as hexadecimal text.
    pub node: String,
}

fn damaged(detail: String) -> OpenError {
    OpenError::Meta { file: FILE, detail }
}

impl Meta {
    /// That of a node, by this program.
    pub fn new(node: NodeId) -> Self {
        Self { schema: SCHEMA, program: PROGRAM.to_string(), node: node.to_string() }
    }

    /// Reads the file; none when there is no datastore.
    ///
    /// # Errors
    /// When it cannot be read, or is another schema's.
    pub fn load(disk: &dyn Disk) -> Result<Option<Self>, OpenError> {
        let bytes = match disk.open_append(FILE) {
            Ok(file) => file.read_at(0, MAX_BYTES)?,
            Err(DiskError::NotFound { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        Self::parse(&bytes).map(Some)
    }

    /// Parses the file, and refuses every format but this program's.
    pub(crate) fn parse(bytes: &[u8]) -> Result<Self, OpenError> {
        let meta: Self = serde_json::from_slice(bytes).map_err(|error| damaged(error.to_string()))?;
        meta.owner()?;
        let fields: serde_json::Value = serde_json::from_slice(bytes).unwrap_or_default();
        match meta.schema {
            0 if fields.get("migrating").is_some() => Err(OpenError::Migrating),
            1 if fields.get("epoch").is_some() => Err(OpenError::Prerelease),
            SCHEMA => Ok(meta),
            found => Err(OpenError::Schema { found, want: SCHEMA, this: PROGRAM, by: meta.program }),
        }
    }

    /// Whose datastore it is.
    ///
    /// # Errors
    /// When that is no node.
    pub fn owner(&self) -> Result<NodeId, OpenError> {
        self.node.parse().map_err(|_| damaged(format!("{:?} is not a node id", self.node)))
    }

    /// Writes the file, whole or not at all, and durably.
    ///
    /// # Errors
    /// The disk's.
    pub fn store(&self, disk: &dyn Disk) -> Result<(), LogError> {
        let text = serde_json::to_vec_pretty(self).unwrap_or_default();
        match disk.remove(TEMPORARY) {
            Ok(()) | Err(DiskError::NotFound { .. }) => {}
            Err(error) => return Err(error.into()),
        }
        let file = disk.create(TEMPORARY)?;
        file.append(&text)?;
        file.sync()?;
        disk.rename(TEMPORARY, FILE)?;
        disk.sync_dir("")?;
        Ok(())
    }

    /// That of a node's datastore as it was, if there is one.
    pub(crate) fn of(disk: &dyn Disk, node: NodeId) -> Result<Option<Self>, OpenError> {
        let found = Self::load(disk)?;
        match &found {
            Some(found) if found.node != node.to_string() => Err(OpenError::Foreign {
                path: FILE.to_string(),
                detail: format!("it belongs to node {}, this is node {node}", found.node),
            }),
            _ => Ok(found),
        }
    }
}
