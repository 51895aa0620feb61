//! One period of one node's archive, as a restore considers it.

use std::{fmt, sync::Arc};

use numax_crdt::names::time;
use numax_crdt::{NodeId, VersionVector};
use numax_snapshots::{Facts, Manifest, facts::Restore};

use super::{
    Archive, Period,
    facts_file::{self, FactsFile},
    index::{Span, writes},
};

/// What a restore does with a period of an archive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    /// Its writes are restored.
    Used,
    /// The archives that are used have all its writes.
    Covered,
    /// It has no writes.
    Empty,
    /// It begins after the time to restore.
    Later,
    /// `--from` does not name its node.
    NotNamed,
    /// It belongs to another cluster.
    OtherCluster,
    /// Its node is revoked or retired, and no other archive has all its writes.
    Revoked,
    /// A restore has left out some of its writes on purpose.
    RolledBack,
    /// It is of a restored copy that wrote nothing, while the cluster went on without it.
    UnusedCopy,
}

impl Verdict {
    /// The name in JSON, and the words for people.
    #[must_use]
    pub fn words(self) -> (&'static str, &'static str) {
        match self {
            Self::Used => ("used", "its writes are restored"),
            Self::Covered => ("covered", "the others have all its writes"),
            Self::Empty => ("empty", "it has no writes"),
            Self::Later => ("later", "it begins after that time"),
            Self::NotNamed => ("not-named", "--from does not name it"),
            Self::OtherCluster => ("other-cluster", "it belongs to another cluster"),
            Self::Revoked => ("revoked", "it is revoked or retired, and has writes that the others lack"),
            Self::RolledBack => ("rolled-back", "an earlier restore left some of its writes out on purpose"),
            Self::UnusedCopy => ("unused-copy", "it is of a restored copy that wrote nothing"),
        }
    }
}

/// Describes a period of an archive.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Line {
    /// The node that wrote it.
    pub node: NodeId,
    /// That node's name, or empty.
    pub name: String,
    /// The name of its cluster, if that has one.
    pub cluster: Option<String>,
    /// The time that it covers.
    pub period: Period,
    /// The number of its batches.
    pub batches: u64,
    /// When its datastore was last restored, in Unix milliseconds.
    pub restored_ms: Option<u64>,
    /// None while nothing is decided.
    pub verdict: Option<Verdict>,
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = self.name.replace(char::is_control, "\u{fffd}");
        let name = if name.is_empty() { name } else { format!(" ({name})") };
        write!(
            f,
            "node {}{name}: {} to {}",
            self.node.short(),
            time(self.period.from_ms),
            time(self.period.to_ms)
        )?;
        match self.verdict {
            Some(Verdict::Used) => write!(f, "\n    used"),
            Some(verdict) => write!(f, "\n    skipped: {}", verdict.words().1),
            None => {
                write!(f, "\n    {}", numax_api_types::format::counted(self.batches, "batch", "batches"))?;
                self.cluster.iter().try_for_each(|name| write!(f, ", cluster {}", name.escape_debug()))?;
                self.restored_ms.iter().try_for_each(|ms| write!(f, ", restored on {}", time(*ms)))
            }
        }
    }
}

/// A period with all that decides whether it is used.
#[derive(Debug, Clone)]
pub(super) struct Part {
    pub archive: Arc<Archive>,
    pub spans: Vec<Span>,
    pub period: Period,
    /// Its end, or the start of its node's next period or restore if a wrong clock has dated the end later.
    pub ended_ms: u64,
    pub writes: VersionVector,
    /// What the node knew at its last copy, which may be after this period.
    pub facts: Facts,
    /// The restores that the period's data has been through. None if it was written by a program that did not record them.
    pub restores: Option<Vec<Restore>>,
    /// The snapshot from which a restore starts, if its manifest can be read.
    pub base: Option<Manifest>,
    /// See [`FactsFile::has_handed_over`].
    pub has_handed_over: bool,
    /// Whether it may add only writes that other archives have too.
    pub is_revoked: bool,
    pub verdict: Option<Verdict>,
}

impl Part {
    /// The periods of an archive. A problem with its facts is added to `notes`, because the data can be restored without them.
    pub(super) fn all_of(archive: Archive, at_ms: Option<u64>, notes: &mut Vec<String>) -> Vec<Self> {
        let archive = Arc::new(archive);
        let mut parts = Vec::<Self>::new();
        let loaded = FactsFile::load(&archive.folder);
        let current = loaded.as_ref().ok().and_then(|file| Some(&file.as_ref()?.cluster));
        let has_handed_over = matches!(&loaded, Ok(Some(file)) if file.has_handed_over);
        for run in archive.index.runs() {
            let Some(period) = Period::of(run) else { continue };
            let mut earlier = run.iter().rev().filter(|span| at_ms.is_none_or(|at_ms| span.from_ms <= at_ms));
            let base = earlier.find_map(|span| span.load_snapshot(&archive.folder));
            let base = base.or_else(|| run.first()?.load_snapshot(&archive.folder)).transpose();
            let contents = base.as_ref().ok().and_then(|base| base.as_ref()?.contents().ok());
            let recorded = contents.clone().flatten().and_then(|contents| contents.cluster);
            let restores = match contents {
                Some(_) => recorded.as_ref().map(|facts| facts.restores.clone()),
                // The snapshot is damaged, which is reported if it is needed.
                None => current.map(|facts| {
                    facts.restores.iter().filter(|restore| restore.done_ms <= period.to_ms).cloned().collect()
                }),
            };
            let writes = writes(run);
            let inferred = || Facts::inferred(archive.cluster(), &archive.node().to_string(), &writes);
            let facts = current.cloned().or(recorded).unwrap_or_else(inferred);
            let spans = run.to_vec();
            let base = base.ok().flatten().map(|base| base.manifest().clone());
            if let Some(before) = parts.last_mut() {
                let restore =
                    restores.iter().flatten().next_back().filter(|it| !before.restores().contains(it));
                before.ended_ms = before.ended_ms.min(restore.map_or(period.from_ms, |it| it.done_ms));
            }
            parts.push(Self {
                ended_ms: period.to_ms,
                has_handed_over,
                is_revoked: false,
                archive: archive.clone(),
                spans,
                period,
                writes,
                facts,
                restores,
                base,
                verdict: None,
            });
        }
        if current.is_none() && (loaded.is_err() || parts.iter().any(|part| part.restores.is_some())) {
            notes.push(format!(
                "{}/{} is missing or unreadable, so the node's latest revocations and members are not known",
                archive.folder,
                facts_file::FILE
            ));
        }
        parts
    }

    pub(super) fn node(&self) -> NodeId {
        self.archive.node()
    }

    /// Whether nothing has ruled it out so far.
    pub(super) fn is_candidate(&self) -> bool {
        self.verdict.is_none()
    }

    /// Whether it can show the state at a time. None means the latest state.
    pub(super) fn covers(&self, at_ms: Option<u64>) -> bool {
        at_ms.is_none_or(|at_ms| (self.period.from_ms..=self.period.to_ms).contains(&at_ms))
    }

    pub(super) fn restores(&self) -> &[Restore] {
        self.restores.as_deref().unwrap_or_default()
    }

    pub(super) fn line(&self) -> Line {
        let own = self.facts.members.get(&self.node().to_string());
        Line {
            node: self.node(),
            name: own.map(|member| member.name.clone()).unwrap_or_default(),
            cluster: self.facts.name.clone(),
            period: self.period,
            batches: self.writes.iter().map(|(_, seq)| seq).fold(0, u64::saturating_add),
            restored_ms: self.restores().last().map(|restore| restore.done_ms),
            verdict: self.verdict,
        }
    }
}
