//! Which records a node follows.

use std::ops::Deref;
use std::sync::Arc;

use numax_crdt::NodeId;

use crate::{Hash, Record, Refusal};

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

impl Trust {
    /// Checks a record's signature, key and cluster.
    ///
    /// # Errors
    /// The first check that fails.
    pub fn verify(&self, record: Record) -> Result<Release, Refusal> {
        let (signer, cluster) = (record.signer()?, record.statement().cluster);
        if !self.keys.contains(&signer) {
            return Err(Refusal::Untrusted(signer));
        }
        if cluster != self.cluster {
            return Err(Refusal::OtherCluster(cluster));
        }
        Ok(Release { record: Arc::new(record), signer })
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
