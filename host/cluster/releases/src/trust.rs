//! Which records a node follows.

use std::ops::Deref;
use std::sync::Arc;

use numax_crdt::NodeId;

use crate::{Hash, Record, Refusal};

/// The highest release number that counts without a trusted signature. New releases are numbered above the ignored ones, and any
/// member can write an ignored record. Without this limit, one record could use up all numbers.
pub const MAX_UNVERIFIED_NUMBER: u64 = 1_000_000_000;

/// The cluster of a node, and the keys that it trusts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Trust {
    /// The cluster id.
    pub cluster: Hash,
    /// The ids of the keys.
    pub keys: Vec<NodeId>,
}

/// A record that a trusted key has signed for this cluster. Only [`Trust::verify`] makes one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Release {
    record: Arc<Record>,
    signer: NodeId,
}

/// A correctly signed record that the node does not follow, because of its key or its cluster id.
///
/// It may be a real release from before a change of the key or the cluster id. It may also be junk from a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ignored {
    record: Arc<Record>,
    /// The id of the key that signed it.
    pub key: NodeId,
    /// Whether the node trusts that key.
    pub is_key_trusted: bool,
    /// Whether it was signed for the node's cluster id.
    pub is_for_this_cluster: bool,
}

impl Trust {
    /// Checks a record's signature, key and cluster.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(&self, record: Record) -> Result<Release, Refusal> {
        self.judge(record)?.map_err(|ignored| ignored.refusal())
    }

    /// Like [`Trust::verify`], but returns a record that fails only because of its key or its cluster id.
    ///
    /// # Errors
    /// The signature is missing or wrong.
    pub fn judge(&self, record: Record) -> Result<Result<Release, Ignored>, Refusal> {
        let key = record.signer()?;
        let record = Arc::new(record);
        let is_key_trusted = self.keys.contains(&key);
        let is_for_this_cluster = record.statement().cluster == self.cluster;
        Ok(match is_key_trusted && is_for_this_cluster {
            true => Ok(Release { record, signer: key }),
            false => Err(Ignored { record, key, is_key_trusted, is_for_this_cluster }),
        })
    }
}

impl Ignored {
    pub(crate) fn refusal(&self) -> Refusal {
        match self.is_key_trusted {
            true => Refusal::OtherCluster(self.statement().cluster),
            false => Refusal::Untrusted(self.key),
        }
    }
}

impl Deref for Ignored {
    type Target = Record;

    fn deref(&self) -> &Record {
        &self.record
    }
}

impl Release {
    /// The id of the key that signed it.
    #[must_use]
    pub fn key(&self) -> NodeId {
        self.signer
    }
}

impl Deref for Release {
    type Target = Record;

    fn deref(&self) -> &Record {
        &self.record
    }
}
