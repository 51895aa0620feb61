//! Chooses the current release of a module. The choice depends only on the set of releases, so all nodes agree.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::{Hash, Record, Release};

/// The number of releases of a module that stay stored.
pub const KEPT: usize = 5;

/// Orders the records of one module. The greatest one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Rank {
    /// The release number.
    pub number: u64,
    created_ms: u64,
    id: Hash,
}

impl Record {
    /// Its place among the records of its module.
    #[must_use]
    pub fn rank(&self) -> Rank {
        Rank { number: self.statement().number, created_ms: self.statement().created_ms, id: self.id() }
    }
}

/// The releases of one module, with the current one first.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Ranking(Vec<Release>);

impl Ranking {
    /// Adds a release, unless it is there already.
    pub fn insert(&mut self, release: Release) {
        if let Err(at) = self.0.binary_search_by_key(&Reverse(release.rank()), |it| Reverse(it.rank())) {
            self.0.insert(at, release);
        }
    }

    /// All releases, with the current one first.
    #[must_use]
    pub fn all(&self) -> &[Release] {
        &self.0
    }

    /// The release that nodes follow.
    #[must_use]
    pub fn current(&self) -> Option<&Release> {
        self.0.first()
    }

    /// The releases that no other one supersedes. The next release must name them.
    pub fn heads(&self) -> impl Iterator<Item = &Release> {
        let superseded = BTreeSet::from_iter(self.0.iter().flat_map(|it| &it.statement().supersedes));
        self.0.iter().filter(move |release| !superseded.contains(&release.id()))
    }

    /// The releases that lost against a concurrent one. A release below a missing record is not among them, because that record may
    /// supersede it, as after a restore to the past.
    pub fn lost(&self) -> impl Iterator<Item = &Release> {
        let current = self.current().map(|it| it.id());
        let ids = BTreeSet::from_iter(self.0.iter().map(|it| it.id()));
        let after_gap = self.0.iter().find(|it| it.statement().supersedes.iter().any(|id| !ids.contains(id)));
        let lowest = after_gap.map_or(0, |release| release.statement().number);
        self.heads()
            .filter(move |release| Some(release.id()) != current && release.statement().number >= lowest)
    }

    /// The releases beyond the last [`KEPT`].
    #[must_use]
    pub fn expired(&self) -> &[Release] {
        self.0.get(KEPT..).unwrap_or_default()
    }
}
