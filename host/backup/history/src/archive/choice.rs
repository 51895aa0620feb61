//! Chooses the archives that a restore merges.

use std::collections::BTreeSet;

use numax_crdt::names::time;
use numax_crdt::{NodeId, VersionVector};
use numax_snapshots::{Facts, Repository};

use super::{
    Archive, ArchiveError, lineage,
    part::{Line, Part, Verdict},
};

const CHOOSE: &str = "Name the nodes whose archives to restore with --from NODE, once for each";

/// What to restore from a location.
#[derive(Clone, Copy)]
pub struct Choice<'a> {
    /// The time to restore. None means the end of the archives.
    pub at_ms: Option<u64>,
    /// The beginnings of the ids of the nodes whose archives to use. Empty means all that belong to the cluster.
    pub from: &'a [String],
    /// What the restored datastore knows already. Its revocations count.
    pub known: &'a Facts,
    /// Whether an archive with this cluster id and these facts is known to be of the restored datastore's cluster.
    pub is_own_cluster: &'a dyn Fn(Option<&str>, &Facts) -> bool,
}

/// The periods of all archives in a location, and which of them a restore may use.
#[derive(Debug, Clone)]
pub struct Plan {
    pub(super) location: String,
    pub(super) at_ms: Option<u64>,
    pub(super) parts: Vec<Part>,
    /// If only revoked nodes' archives cover the time: the batches that other nodes have too.
    pub(super) admitted: Option<VersionVector>,
    pub(super) notes: Vec<String>,
    /// The revocations of the datastore and of all archives.
    revocations: Facts,
}

impl Plan {
    /// Reads the indexes of all archives, and decides. Blocks.
    ///
    /// # Errors
    /// No archive covers the time, the choice is ambiguous, or an index that may be needed cannot be read.
    pub fn new(location: &Repository, choice: &Choice<'_>) -> Result<Self, ArchiveError> {
        let nodes = Archive::nodes(location)?;
        let named = named_nodes(location, &nodes, choice.from)?;
        let is_named = |node: NodeId| named.is_empty() || named.contains(&node);
        let mut parts = Vec::new();
        let mut notes = Vec::new();
        let mut unreadable = Vec::new();
        for node in nodes {
            match Archive::open(location, node) {
                Ok(archive) => parts
                    .extend(archive.into_iter().flat_map(|it| Part::all_of(it, choice.at_ms, &mut notes))),
                Err(error) => unreadable.push((node, error)),
            }
        }
        let mut revocations = Facts::default();
        parts
            .iter()
            .map(|part| &part.facts)
            .chain([choice.known])
            .for_each(|it| revocations.add_revocations(it));
        for (node, error) in unreadable {
            if named.contains(&node) || named.is_empty() && !revocations.is_revoked(node) {
                return Err(error);
            }
            notes.push(format!("the archive of node {} is not needed, and cannot be read", node.short()));
        }
        if parts.is_empty() {
            return Err(ArchiveError::NoArchive(format!(
                "there is no log archive in {location}; pass the --snapshots of a node that ran with `[storage] history`"
            )));
        }
        let location = location.to_string();
        let at_ms = choice.at_ms;
        let mut plan = Self { location, at_ms, parts, admitted: None, notes, revocations };
        plan.rule_out(Verdict::NotNamed, |part| !is_named(part.node()));
        if named.is_empty() {
            plan.choose_all(choice)?
        } else {
            plan.choose_named()?
        }
        Ok(plan)
    }

    fn choose_named(&mut self) -> Result<(), ArchiveError> {
        self.rule_out_later();
        self.require_coverage()?;
        // A period without writes is used only if there is no other, for its node-local values.
        if self.candidates().any(|part| !part.writes.is_empty()) {
            self.rule_out(Verdict::Empty, |part| part.writes.is_empty());
        }
        lineage::leave_out(&mut self.parts);
        Ok(())
    }

    fn choose_all(&mut self, choice: &Choice<'_>) -> Result<(), ArchiveError> {
        let is_own = |part: &&Part| (choice.is_own_cluster)(part.archive.cluster(), &part.facts);
        let own = self
            .candidates()
            .filter(is_own)
            .map(|it| (it.archive.cluster().map(str::to_owned), it.facts.name.clone()));
        let own = Vec::from_iter(own);
        // An earlier program has recorded the cluster's id, but not its name.
        let is_own = |part: &Part| {
            let has_name = |name: &Option<String>| part.facts.name.is_none() || part.facts.name == *name;
            own.iter().any(|(id, name)| id.as_deref() == part.archive.cluster() && has_name(name))
        };
        if self.candidates().any(|part| is_own(part) && !part.writes.is_empty()) {
            self.rule_out(Verdict::OtherCluster, |part| !is_own(part));
        }
        let mut admitted = VersionVector::new();
        self.candidates()
            .filter(|part| !self.revocations.is_revoked(part.node()))
            .for_each(|part| admitted.merge(&part.writes));
        self.mark_revoked(&admitted);
        let is_revoked = |part: &Part| part.is_revoked;
        self.candidates().filter(|part| !part.is_revoked).for_each(|part| admitted.merge(&part.writes));
        self.rule_out_later();
        self.require_coverage()?;
        self.rule_out(Verdict::Empty, |part| part.writes.is_empty());
        // A time before the present nodes existed is only in the archives of their retired predecessors.
        if self.at_ms.is_some() && self.candidates().filter(|part| part.covers(self.at_ms)).all(is_revoked) {
            self.admitted = Some(admitted);
        } else {
            self.rule_out(Verdict::Covered, |part| is_revoked(part) && admitted.covers_vector(&part.writes));
            self.rule_out(Verdict::Revoked, is_revoked);
        }
        let clusters = BTreeSet::from_iter(self.candidates().map(|part| part.archive.cluster()));
        let names = BTreeSet::from_iter(self.candidates().filter_map(|part| part.facts.name.as_ref()));
        if clusters.len() > 1 || names.len() > 1 {
            return Err(self.refusal("the archives are of several clusters", CHOOSE));
        }
        lineage::leave_out(&mut self.parts);
        if let Some(reason) = lineage::ambiguity(&self.parts) {
            return Err(self.refusal(&reason, CHOOSE));
        }
        if self.candidates().next().is_none() {
            let advice = "Check the location, or name an archive to use all the same with --from NODE";
            let reason = match self.parts.iter().any(|part| part.verdict == Some(Verdict::Revoked)) {
                true => "only revoked or retired nodes have archives with writes",
                false => "no archive has writes to restore",
            };
            return Err(self.refusal(reason, advice));
        }
        Ok(())
    }

    /// Marks the periods of revoked nodes, except those that fill in for archives that lag. `admitted` has the other nodes' writes.
    fn mark_revoked(&mut self, admitted: &VersionVector) {
        let at_ms = self.at_ms.unwrap_or(u64::MAX);
        let is_revoked = |part: &Part| part.is_candidate() && self.revocations.is_revoked(part.node());
        // The restore skips these periods later, and with them their records of rollbacks.
        let revoked: Vec<&Part> =
            self.parts.iter().filter(|part| is_revoked(part) && part.period.from_ms <= at_ms).collect();
        // A peer has confirmed every write of a node that handed over, even if that peer's archive lags.
        let fills_in = |part: &Part| {
            part.has_handed_over
                && !admitted.covers_vector(&part.writes)
                && !lineage::was_rolled_back(part, &revoked)
        };
        let marks: Vec<bool> = self.parts.iter().map(|part| is_revoked(part) && !fills_in(part)).collect();
        for (part, mark) in self.parts.iter_mut().zip(marks) {
            part.is_revoked = mark;
        }
    }

    fn rule_out_later(&mut self) {
        let at_ms = self.at_ms.unwrap_or(u64::MAX);
        self.rule_out(Verdict::Later, |part| part.period.from_ms > at_ms);
    }

    fn require_coverage(&self) -> Result<(), ArchiveError> {
        if self.candidates().any(|part| part.covers(self.at_ms)) {
            return Ok(());
        }
        Err(ArchiveError::NoArchive(format!(
            "no archive in {} covers {}; nothing was changed. Choose a time that is covered, or `--at latest`:{}",
            self.location,
            self.at_ms.map_or_else(|| "any time yet".to_owned(), time),
            self.listing()
        )))
    }

    fn rule_out(&mut self, verdict: Verdict, applies: impl Fn(&Part) -> bool) {
        for part in self.parts.iter_mut().filter(|part| part.is_candidate() && applies(part)) {
            part.verdict = Some(verdict);
        }
    }

    pub(super) fn candidates(&self) -> impl Iterator<Item = &Part> {
        self.parts.iter().filter(|part| part.is_candidate())
    }

    pub(super) fn refusal(&self, reason: &str, advice: &str) -> ArchiveError {
        let location = &self.location;
        let listing = self.listing();
        ArchiveError::NoArchive(format!(
            "cannot restore from {location}: {reason}; nothing was changed. {advice}:{listing}"
        ))
    }

    fn listing(&self) -> String {
        self.lines().iter().map(|line| format!("\n  {line}")).collect()
    }

    /// Every period of every archive.
    #[must_use]
    pub fn lines(&self) -> Vec<Line> {
        self.parts.iter().map(Part::line).collect()
    }

    /// The periods that may be used, those that reach furthest first.
    fn newest_first(&self) -> Vec<&Part> {
        let mut parts = Vec::from_iter(self.candidates());
        parts.sort_by_key(|part| std::cmp::Reverse(part.period.to_ms));
        parts
    }

    /// The id of the archives' cluster, if it has one.
    #[must_use]
    pub fn cluster(&self) -> Option<&str> {
        self.newest_first().into_iter().find_map(|part| part.archive.cluster())
    }

    /// The restored time. For the latest state, that is the end of the archive that reaches furthest.
    #[must_use]
    pub fn time_ms(&self) -> u64 {
        self.at_ms.or_else(|| self.candidates().map(|part| part.period.to_ms).max()).unwrap_or_default()
    }

    /// What the cluster knew last. Revocations are permanent, so they include those after the restored time.
    #[must_use]
    pub fn facts(&self) -> Facts {
        let mut facts = self.revocations.clone();
        for part in self.newest_first() {
            facts.add(&part.facts);
            for restore in part.restores() {
                if !facts.restores.contains(restore) {
                    facts.restores.push(restore.clone());
                }
            }
        }
        facts.restores.sort_by_key(|restore| restore.done_ms);
        facts
    }
}

fn named_nodes(
    location: &Repository,
    nodes: &[NodeId],
    from: &[String],
) -> Result<Vec<NodeId>, ArchiveError> {
    let find = |start: &String| match Vec::from_iter(
        nodes.iter().filter(|it| it.to_string().starts_with(start)),
    )[..]
    {
        [node] => Ok(*node),
        _ => Err(ArchiveError::NoArchive(format!(
            "--from must match exactly one of the nodes that have an archive in {location}: {}",
            Vec::from_iter(nodes.iter().map(NodeId::short)).join(", ")
        ))),
    };
    from.iter().filter(|_| !nodes.is_empty()).map(find).collect()
}
