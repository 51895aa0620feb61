//! What a backup holds besides rows: the batches that it has, and the facts of its cluster.
//!
//! A snapshot has them in `facts.json`, which its manifest lists like any other file. Programs that do not know the file
//! therefore still verify, restore and prune the snapshot.

use std::{collections::BTreeMap, fs, path::Path};

use numax_crdt::{NodeId, VersionVector};
use serde::{Deserialize, Serialize};

use crate::{
    Progress, Snapshot, SnapshotError,
    error::{damaged, failed},
};

pub(crate) const FILE: &str = "facts.json";
/// The version that this program writes and reads.
const VERSION: u32 = 1;
/// Bounds what is read: several full lists of revocations, and a vector of many thousand origins.
const MAX_BYTES: u64 = 64 << 20;

/// What a node knows about its cluster. It contains neither the node's identity nor its right to vote.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Facts {
    /// The cluster's name, if it was given one.
    pub name: Option<String>,
    /// The id for which releases are signed.
    pub release_id: Option<String>,
    /// The signatures that revoke and retire nodes, by the short fingerprint of their authority and then by the revoked id.
    pub revocations: BTreeMap<String, BTreeMap<String, String>>,
    /// The current and former members, by id.
    pub members: BTreeMap<String, Member>,
    /// The names of the voters.
    pub voters: Vec<String>,
    /// Whether the data has been in a cluster, whose voters may go on without a copy of it.
    pub was_in_cluster: bool,
    /// The restores that the data has been through, oldest first.
    pub restores: Vec<Restore>,
}

/// A node that is or was a member.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// Its name, or empty.
    pub name: String,
    /// The addresses that it advertised.
    pub addresses: Vec<String>,
    /// When membership last had news of it, in Unix milliseconds.
    pub seen_ms: u64,
}

/// The record of one restore. It lets a later restore tell which archives the cluster has left behind.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Restore {
    /// When the command ran, in Unix milliseconds.
    pub done_ms: u64,
    /// What the operator asked for.
    pub intent: Intent,
    /// The batches that were restored, including proposals. The restored cluster and the one that it left behind can both publish a
    /// proposal, and that must not look as if they had met.
    #[serde(with = "dots")]
    pub writes: VersionVector,
}

/// What a restore says about the writes that it left out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Intent {
    /// The operator asked for all that there was.
    Latest,
    /// A named snapshot, or one over existing data. That seeds or repairs one node, or is a part of a cluster's rollback.
    Snapshot,
    /// A past time or chosen archives, so the operator does without the other writes on purpose.
    Rollback,
}

impl Facts {
    /// Whether a list names the node. The signatures are not verified, because a backup is trusted as a whole.
    #[must_use]
    pub fn is_revoked(&self, node: NodeId) -> bool {
        let id = node.to_string();
        self.revocations.values().any(|list| list.contains_key(&id))
    }

    /// Whether an operator has chosen an earlier state for the datastore after this time.
    #[must_use]
    pub fn has_rollback_after(&self, ms: u64) -> bool {
        self.restores.iter().any(|restore| restore.intent != Intent::Latest && restore.done_ms >= ms)
    }

    /// Whether a backup of `node` with this cluster id is that of a single node. Whoever restores it is then that node's successor, and
    /// gets its node-local values. A lone member with a certificate does not count, because its backup may start the second member.
    #[must_use]
    pub fn is_single_node(&self, cluster: Option<&str>, node: &str) -> bool {
        let is_lone_member = cluster.is_some() && !self.members.is_empty();
        let is_alone = self.members.keys().all(|id| id == node);
        is_alone && !is_lone_member && (!self.was_in_cluster || self.voters.len() == 1)
    }

    /// Adds the revocations of `other`.
    pub fn add_revocations(&mut self, other: &Self) {
        for (authority, theirs) in &other.revocations {
            self.revocations.entry(authority.clone()).or_default().extend(theirs.clone());
        }
    }

    /// Adds what another node of the cluster knew. Where only one value can hold, the present one stays.
    pub fn add(&mut self, other: &Self) {
        self.add_revocations(other);
        for (id, member) in &other.members {
            self.members.entry(id.clone()).or_insert_with(|| member.clone());
        }
        self.name = self.name.take().or_else(|| other.name.clone());
        self.release_id = self.release_id.take().or_else(|| other.release_id.clone());
        if self.voters.is_empty() {
            self.voters.clone_from(&other.voters);
        }
        self.was_in_cluster |= other.was_in_cluster;
    }

    /// What can be inferred about a backup that has no facts, from its cluster id, its node and its batches.
    #[must_use]
    pub fn inferred(cluster: Option<&str>, node: &str, writes: &VersionVector) -> Self {
        Self {
            release_id: Some(cluster.unwrap_or(node).to_owned()),
            was_in_cluster: cluster.is_some() || writes.iter().any(|(it, _)| it.node.to_string() != node),
            ..Self::default()
        }
    }
}

/// The content of a snapshot's `facts.json`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Contents {
    #[serde(rename = "numax_facts")]
    version: u32,
    /// The batches in the snapshot.
    #[serde(with = "dots")]
    pub writes: VersionVector,
    /// None if the snapshot was not made from a node's own datastore.
    pub cluster: Option<Facts>,
}

impl Contents {
    pub(crate) fn new(writes: VersionVector, cluster: Option<Facts>) -> Self {
        Self { version: VERSION, writes, cluster }
    }

    /// `file` is what errors call the text.
    pub(crate) fn parse(text: &[u8], file: &str) -> Result<Self, SnapshotError> {
        #[derive(Deserialize)]
        struct Version {
            numax_facts: u32,
        }
        let unreadable = |error| damaged(file, format!("it cannot be read: {error}"));
        let found = serde_json::from_slice::<Version>(text).map_err(unreadable)?.numax_facts;
        if found > VERSION {
            let what = file.to_owned();
            let program = "a newer numax".to_owned();
            return Err(SnapshotError::Newer { what, found: found.into(), want: VERSION.into(), program });
        }
        serde_json::from_slice(text).map_err(unreadable)
    }

    pub(crate) fn store(&self, dir: &Path) -> Result<(), SnapshotError> {
        let path = dir.join(FILE);
        fs::write(&path, serde_json::to_vec_pretty(self).unwrap_or_default())
            .map_err(failed("writing", &path))
    }
}

impl Snapshot {
    /// Reads `facts.json`. Returns none for a snapshot of a program that did not write one. Blocks.
    ///
    /// # Errors
    /// The file is missing, damaged or of a newer program.
    pub fn contents(&self) -> Result<Option<Contents>, SnapshotError> {
        let Some(entry) = self.manifest.files.iter().find(|file| file.name == FILE) else { return Ok(None) };
        let file = self.source.name_of(FILE);
        if entry.bytes > MAX_BYTES {
            return Err(damaged(file, "it is too large"));
        }
        Contents::parse(&crate::files::read(&self.manifest, entry, &*self.source)?, &file).map(Some)
    }

    /// The batches in the snapshot. Without `facts.json`, this copies the whole snapshot to `scratch`. Blocks.
    ///
    /// # Errors
    /// A file is damaged, or the copy cannot be made.
    pub fn writes(&self, scratch: &Path, progress: Progress<'_>) -> Result<VersionVector, SnapshotError> {
        self.writes_and_facts(scratch, progress).map(|(writes, _)| writes)
    }

    /// Like [`writes`](Self::writes), with the facts of the cluster. They are inferred if the snapshot has none.
    ///
    /// # Errors
    /// As there.
    pub fn writes_and_facts(
        &self,
        scratch: &Path,
        progress: Progress<'_>,
    ) -> Result<(VersionVector, Facts), SnapshotError> {
        let (writes, facts) = match self.contents()? {
            Some(contents) => (contents.writes, contents.cluster),
            None => (self.open_copy(scratch, progress)?.view()?.vector().clone(), None),
        };
        let facts = facts.unwrap_or_else(|| self.inferred_facts(&writes));
        Ok((writes, facts))
    }

    pub(crate) fn inferred_facts(&self, writes: &VersionVector) -> Facts {
        Facts::inferred(self.manifest.cluster.as_deref(), &self.manifest.node, writes)
    }
}

/// The JSON form of a version vector: the list of its last batches.
pub mod dots {
    use numax_crdt::names;
    use numax_crdt::{Dot, VersionVector};
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    /// # Errors
    /// The serializer's.
    pub fn serialize<S: Serializer>(vector: &VersionVector, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(vector.iter().map(|(origin, seq)| names::dot(&Dot { origin: *origin, seq })))
    }

    /// # Errors
    /// An entry is not the name of a batch.
    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<VersionVector, D::Error> {
        let parse = |text: &String| names::parse_dot(text).map(|dot| (dot.origin, dot.seq));
        let vector: Option<VersionVector> = Vec::<String>::deserialize(from)?.iter().map(parse).collect();
        vector.ok_or_else(|| D::Error::custom("a batch name is invalid"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Every later release must read this file, so it never changes.
    #[test]
    fn version_1_is_read_and_a_later_one_is_refused() {
        let text = include_str!("../tests/facts-1.json");
        let Contents { writes, cluster, .. } = Contents::parse(text.as_bytes(), FILE).unwrap();
        let facts = cluster.unwrap();
        assert_eq!(
            (writes.len(), facts.name.as_deref(), &facts.voters[..]),
            (1, Some("shop"), &["a".to_owned()][..])
        );
        assert!(facts.is_revoked(NodeId([2; 32])) && !facts.is_revoked(NodeId([1; 32])));
        assert!(facts.has_rollback_after(5) && !facts.has_rollback_after(6));
        assert_eq!(facts.members[&NodeId([1; 32]).to_string()].name, "a");

        let later = text.replace("\"numax_facts\": 1", "\"numax_facts\": 2");
        assert!(matches!(Contents::parse(later.as_bytes(), FILE), Err(SnapshotError::Newer { .. })));
    }
}
