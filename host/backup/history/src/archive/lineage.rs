//! Decides which periods of archives belong to the cluster as it last was.
//!
//! A restore forks the data. The restored node usually connects to the others again, and the fork ends. If it does not, the
//! operator has either rolled the cluster back or started a copy beside it. Each restore leaves a record with its batches, and two
//! periods have been connected since then if they share a batch beyond those.

use numax_crdt::VersionVector;
use numax_snapshots::facts::{Intent, Restore};

use super::part::{Part, Verdict};

/// A period whose data was restored, and another that has not been connected with it since.
struct Fork<'a> {
    copy: &'a Part,
    restore: &'a Restore,
    other: &'a Part,
    /// The positions of `copy` and `other`.
    positions: (usize, usize),
    /// Whether any node with later batches still ran when the restored one had started.
    has_cluster_gone_on: bool,
}

/// Whether both have a batch that `base` lacks.
fn share_beyond(one: &VersionVector, other: &VersionVector, base: &VersionVector) -> bool {
    one.iter().any(|(origin, seq)| seq.min(other.get(origin)) > base.get(origin))
}

impl Fork<'_> {
    /// Whether the other node still ran when the restored one had started.
    fn ran_side_by_side(&self) -> bool {
        self.other.ended_ms > self.restore.done_ms.max(self.copy.period.from_ms)
    }

    fn copy_has_written(&self) -> bool {
        !self.restore.writes.covers_vector(&self.copy.writes)
    }

    fn other_has_more(&self) -> bool {
        !self.restore.writes.covers_vector(&self.other.writes)
    }

    /// Whether the restore has left the other's later writes out on purpose. A snapshot shows that only for its own datastore.
    fn is_rollback(&self) -> bool {
        let is_meant = match self.restore.intent {
            Intent::Latest => false,
            Intent::Snapshot => self.other.node() == self.copy.node(),
            Intent::Rollback => true,
        };
        is_meant && self.other_has_more() && !self.ran_side_by_side()
    }

    /// Whether nothing tells which of the two is the cluster.
    fn is_ambiguous(&self) -> bool {
        if self.copy_has_written() {
            return self.ran_side_by_side() || self.other_has_more();
        }
        // A member that is restored while the others stay as they are gets their writes back.
        let was_member = self.other.facts.members.contains_key(&self.copy.node().to_string());
        self.other_has_more()
            && match self.restore.intent {
                Intent::Latest => false,
                Intent::Snapshot => !was_member && !self.has_cluster_gone_on,
                Intent::Rollback => true,
            }
    }

    fn has_ended(&self) -> bool {
        // A node's later periods continue its earlier ones, or have a record of their own.
        let is_successor = self.other.node() == self.copy.node() && self.positions.1 > self.positions.0;
        let member = self.copy.facts.members.get(&self.other.node().to_string());
        let has_met = self.other.node() != self.copy.node()
            && self.other.ended_ms > self.restore.done_ms
            && member.is_some_and(|member| member.seen_ms > self.restore.done_ms);
        is_successor
            || replaces(self.other, self.copy)
            || has_met
            || self.other.restores().contains(self.restore)
            || share_beyond(&self.copy.writes, &self.other.writes, &self.restore.writes)
    }
}

/// Whether `later` is of a node that was started without data, in the same cluster, after `earlier` had ended. Such a node can write
/// before anybody restores it, such as a sole voter's binding.
fn replaces(later: &Part, earlier: &Part) -> bool {
    later.restores().is_empty()
        && earlier.ended_ms < later.period.from_ms
        && (later.archive.cluster().is_some() || !later.facts.members.is_empty())
        && !share_beyond(&later.writes, &earlier.writes, &VersionVector::new())
}

fn candidates(parts: &[Part]) -> impl Iterator<Item = (usize, &Part)> + Clone {
    parts.iter().enumerate().filter(|(_, part)| part.is_candidate())
}

fn forks(parts: &[Part]) -> Vec<Fork<'_>> {
    let mut forks = Vec::new();
    for (first, copy) in candidates(parts) {
        for restore in copy.restores() {
            let start_ms = restore.done_ms.max(copy.period.from_ms);
            let has_cluster_gone_on = candidates(parts)
                .any(|(_, part)| part.ended_ms > start_ms && !restore.writes.covers_vector(&part.writes));
            let others = candidates(parts).map(|(second, other)| Fork {
                copy,
                restore,
                other,
                has_cluster_gone_on,
                positions: (first, second),
            });
            forks.extend(others.filter(|fork| !fork.has_ended()));
        }
    }
    forks
}

/// Whether `later` began after `earlier` had ended, from data that lacks writes of it which never came back. Without records, a
/// rollback looks like this. So does a node that was lost with its last writes.
fn may_be_rollback(parts: &[Part], earlier: &Part, later: &Part) -> bool {
    let began_with_data = later.spans.first().is_some_and(|first| !first.start.is_empty());
    let came_back = |(_, part): (usize, &Part)| {
        part.period.to_ms >= later.period.from_ms && part.writes.covers_vector(&earlier.writes)
    };
    earlier.restores.is_none()
        && later.restores().is_empty()
        && earlier.ended_ms < later.period.from_ms
        && began_with_data
        && !candidates(parts).any(came_back)
}

/// Whether a restore in one of `others` has left writes of `part` out on purpose, and they never came back there.
pub(super) fn was_rolled_back(part: &Part, others: &[&Part]) -> bool {
    let mut lacking =
        others.iter().enumerate().filter(|(_, later)| !later.writes.covers_vector(&part.writes));
    lacking.any(|(position, later)| {
        let mut earlier = others.iter().take(position).filter(|earlier| earlier.node() == later.node());
        let had_all = earlier.any(|earlier| earlier.writes.covers_vector(&part.writes));
        let mut restores = later.restores().iter().filter(|restore| restore.done_ms >= part.ended_ms);
        restores.any(|restore| match restore.intent {
            Intent::Latest => false,
            Intent::Snapshot => had_all,
            Intent::Rollback => true,
        })
    })
}

/// Rules out the copies that nobody used, and what rollbacks have left behind.
pub(super) fn leave_out(parts: &mut [Part]) {
    let is_unused = |fork: &&Fork<'_>| {
        let Fork { copy, other, .. } = fork;
        !fork.copy_has_written()
            && fork.other_has_more()
            && (other.period.from_ms..other.ended_ms).contains(&copy.ended_ms)
    };
    for position in Vec::from_iter(forks(parts).iter().filter(is_unused).map(|fork| fork.positions.0)) {
        parts[position].verdict = Some(Verdict::UnusedCopy);
    }
    // The newest rollback decides first, because it may have left an earlier one behind.
    loop {
        let newest =
            forks(parts).into_iter().filter(Fork::is_rollback).max_by_key(|fork| fork.restore.done_ms);
        let unrecorded = || {
            let is_followed = |earlier: &Part| {
                candidates(parts).any(|(_, later)| {
                    later.node() == earlier.node() && may_be_rollback(parts, earlier, later)
                })
            };
            candidates(parts).find(|(_, earlier)| is_followed(earlier)).map(|(position, _)| position)
        };
        let Some(position) = newest.map(|fork| fork.positions.1).or_else(unrecorded) else { return };
        parts[position].verdict = Some(Verdict::RolledBack);
    }
}

/// Why the remaining periods may not be those of one cluster.
pub(super) fn ambiguity(parts: &[Part]) -> Option<String> {
    if let Some(Fork { copy, other, .. }) = forks(parts).into_iter().find(Fork::is_ambiguous) {
        return Some(format!(
            "node {} was restored and has not met node {} since, as with a test copy or a rollback",
            copy.node().short(),
            other.node().short()
        ));
    }
    for (_, earlier) in candidates(parts) {
        if let Some((_, later)) = candidates(parts).find(|(_, later)| may_be_rollback(parts, earlier, later))
        {
            return Some(format!(
                "node {} began without some writes of node {}, and a restore may have left them out on purpose",
                later.node().short(),
                earlier.node().short()
            ));
        }
    }
    (!are_connected(parts)).then(|| "the archives are of unrelated nodes".to_owned())
}

/// Whether common nodes, members or batches link the oldest period with all others, except with replacements of them all.
fn are_connected(parts: &[Part]) -> bool {
    let knows = |one: &Part, other: &Part| one.facts.members.contains_key(&other.node().to_string());
    let are_linked = |one: &Part, other: &Part| {
        one.node() == other.node()
            || knows(one, other)
            || knows(other, one)
            || share_beyond(&one.writes, &other.writes, &VersionVector::new())
    };
    let mut rest = Vec::from_iter(candidates(parts).map(|(_, part)| part));
    rest.sort_by_key(|part| std::cmp::Reverse(part.period.from_ms));
    let mut reached = Vec::from_iter(rest.pop());
    let mut linked = Vec::new();
    while let Some(part) = reached.pop() {
        reached.extend(rest.extract_if(.., |other| are_linked(part, other)));
        linked.push(part);
    }
    // A replacement that has kept its key is linked, and so are its peers.
    let is_old = |part: &&&Part| !linked.iter().any(|earlier| replaces(part, earlier));
    rest.iter().all(|later| linked.iter().filter(is_old).all(|earlier| replaces(later, earlier)))
}
