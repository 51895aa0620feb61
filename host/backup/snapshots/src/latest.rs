//! Chooses the snapshot that `latest` means. That is the one with all writes of the others, which need not be the newest.

use std::{fmt::Write, path::Path};

use numax_crdt::{NodeId, VersionVector};

use crate::{Facts, Found, Manifest, Repository, Snapshot, SnapshotError, quiet};

/// The datastore for which a snapshot is chosen.
#[derive(Clone, Copy)]
pub struct Recipient<'a> {
    /// Its node, if it has one yet. Among equal snapshots its own wins, because that has its node-local values.
    pub node: Option<NodeId>,
    /// Whether a snapshot with this manifest and these facts is known to be of another cluster.
    pub is_other_cluster: &'a dyn Fn(&Manifest, &Facts) -> bool,
}

/// The result of [`Repository::latest`].
#[derive(Debug)]
pub struct Latest {
    /// The snapshot.
    pub snapshot: Snapshot,
    /// A warning for each older snapshot that could not be read.
    pub warnings: Vec<String>,
}

struct Candidate {
    /// The name of its folder.
    id: String,
    snapshot: Snapshot,
    writes: VersionVector,
    facts: Facts,
}

impl Candidate {
    fn has_all_of(&self, other: &Self) -> bool {
        self.writes.covers_vector(&other.writes) && !self.has_lost_local_values_of(other)
    }

    /// Whether this is a single node that has started empty in the place of `other`. Version vectors do not show node-local values.
    fn has_lost_local_values_of(&self, other: &Self) -> bool {
        let own = &self.snapshot.manifest;
        let theirs = &other.snapshot.manifest;
        let has_started_empty = own.node != theirs.node && self.facts.restores.is_empty();
        let lacks_values = own.local_rows == 0 && theirs.local_rows > 0;
        has_started_empty && lacks_values && self.is_single_node() && other.is_single_node()
    }

    fn is_single_node(&self) -> bool {
        let manifest = &self.snapshot.manifest;
        self.facts.is_single_node(manifest.cluster.as_deref(), &manifest.node)
    }

    /// Whether it may lack writes of an older snapshot on purpose: after a rollback, or because their node was revoked.
    fn may_have_dropped(&self, older: &Self) -> bool {
        let manifest = &older.snapshot.manifest;
        let is_revoked = manifest.node.parse().is_ok_and(|node| self.facts.is_revoked(node));
        !self.has_all_of(older) && (is_revoked || self.facts.has_rollback_after(manifest.created_ms))
    }
}

impl Repository {
    /// The newest snapshot that has all writes of the others. A snapshot without `facts.json` is copied to `scratch` to read its
    /// writes. Blocks.
    ///
    /// # Errors
    /// [`SnapshotError::NoLatest`] if the operator must choose. Also if there is no snapshot, a later one is damaged, or the location
    /// cannot be read.
    pub fn latest(&self, recipient: &Recipient<'_>, scratch: &Path) -> Result<Latest, SnapshotError> {
        let mut candidates = Vec::new();
        let mut unusable = Vec::new();
        for Found { id, snapshot } in self.list()? {
            let described =
                snapshot.and_then(|snapshot| Ok((snapshot.writes_and_facts(scratch, &quiet)?, snapshot)));
            match described {
                Ok(((writes, facts), snapshot)) => candidates.push(Candidate { id, snapshot, writes, facts }),
                Err(error @ (SnapshotError::Damaged { .. } | SnapshotError::Prerelease { .. })) => {
                    unusable.push((id, error));
                }
                Err(error) => return Err(error),
            }
        }
        let is_other = |it: &Candidate| (recipient.is_other_cluster)(&it.snapshot.manifest, &it.facts);
        if !candidates.iter().all(is_other) {
            candidates.retain(|candidate| !is_other(candidate));
        }
        let own = recipient.node.map(|node| node.to_string());
        candidates.sort_by_key(|it| {
            (Some(&it.snapshot.manifest.node) == own.as_ref(), it.snapshot.manifest.created_ms)
        });
        match choices(&candidates)[..] {
            [] => Err(match unusable.pop() {
                Some((_, error)) => error,
                // A folder whose name is not an id is not listed if its manifest is unusable, but `find` says why.
                None => self.find("latest").err().unwrap_or_else(|| self.not_found("latest")),
            }),
            [only] => {
                // Ids sort by time. A later snapshot may have more writes, and a good copy of it may exist.
                if let Some((_, error)) = unusable.pop_if(|(id, _)| *id > only.snapshot.manifest.id) {
                    return Err(error);
                }
                let warning = |(id, _): &(String, SnapshotError)| {
                    format!(
                        "the older snapshot {id} cannot be read, so it was not compared; `numax snapshot list` says why"
                    )
                };
                Ok(Latest {
                    snapshot: only.snapshot.clone(),
                    warnings: unusable.iter().map(warning).collect(),
                })
            }
            ref several => {
                Err(SnapshotError::NoLatest { folder: self.to_string(), choices: listing(several) })
            }
        }
    }
}

/// The snapshots between which an operator would have to choose. Of `candidates` with equal writes, the last one counts.
fn choices(candidates: &[Candidate]) -> Vec<&Candidate> {
    let mut fullest: Vec<&Candidate> = Vec::new();
    for candidate in candidates.iter().rev() {
        if !fullest.iter().any(|other| other.has_all_of(candidate)) {
            fullest.retain(|other| !candidate.has_all_of(other));
            fullest.push(candidate);
        }
    }
    if let [best] = fullest[..] {
        let newest = candidates.iter().max_by_key(|it| it.snapshot.manifest.created_ms);
        fullest.extend(newest.filter(|newest| newest.may_have_dropped(best)));
    }
    fullest.sort_by_key(|it| it.snapshot.manifest.created_ms);
    fullest
}

fn listing(choices: &[&Candidate]) -> String {
    let mut text = String::new();
    for Candidate { id, snapshot, .. } in choices {
        let Manifest { node, rows, .. } = &snapshot.manifest;
        let _ = write!(text, "\n  {id}  node {}  {rows} rows", node.get(..8).unwrap_or(node));
    }
    text
}
