//! The records in the replica, each verified or refused.

use std::collections::{BTreeMap, BTreeSet};

use numax_replica::{DraftError, Replica};

use crate::rows::blocking;
use crate::store::Entry;
use crate::{
    Content, Files, Hash, Ignored, MAX_RECORD, MAX_UNVERIFIED_NUMBER, Ranking, Record, Refusal, Release,
    Trust,
};

/// What an entry of the index leads to.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Listed {
    Verified(Release),
    Ignored(Ignored),
    /// The files are those that the record names, if it can be parsed.
    Refused {
        refusal: Refusal,
        files: BTreeSet<Hash>,
    },
    /// The record's file is absent, incomplete or altered.
    Unreadable,
}

impl Listed {
    fn read(replica: &Replica, trust: &Trust, entry: &Entry) -> Self {
        let Some(text) = Files::of(replica, &entry.module).read_whole(entry.file, MAX_RECORD as u64) else {
            return Self::Unreadable;
        };
        let record =
            Record::parse(&text).and_then(|record| match record.statement().module == entry.module {
                true => Ok(record),
                false => Err(Refusal::Malformed("it is for another module".to_owned())),
            });
        let files = record.as_ref().ok().and_then(Record::content).map(Content::hashes).unwrap_or_default();
        match record.and_then(|record| trust.judge(record)) {
            Ok(Ok(release)) => Self::Verified(release),
            Ok(Err(ignored)) => Self::Ignored(ignored),
            Err(refusal) => Self::Refused { refusal, files },
        }
    }

    pub(crate) fn release(&self) -> Option<&Release> {
        match self {
            Self::Verified(release) => Some(release),
            _ => None,
        }
    }

    fn ignored_release(&self) -> Option<&Ignored> {
        match self {
            Self::Ignored(ignored) if ignored.statement().number <= MAX_UNVERIFIED_NUMBER => Some(ignored),
            _ => None,
        }
    }

    /// The files that the record needs. `None` if only a later version of numax can tell.
    pub(crate) fn files(&self) -> Option<BTreeSet<Hash>> {
        match self {
            Self::Verified(release) => Some(release.content().map(Content::hashes).unwrap_or_default()),
            Self::Ignored(ignored) => Some(ignored.content().map(Content::hashes).unwrap_or_default()),
            Self::Refused { refusal: Refusal::LaterFormat(_), .. } => None,
            Self::Refused { files, .. } => Some(files.clone()),
            Self::Unreadable => Some(BTreeSet::new()),
        }
    }
}

/// The records that a replica had at one time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Catalog {
    trust: Trust,
    entries: BTreeMap<Entry, Listed>,
}

impl Catalog {
    /// Reads and verifies all records. Those that an `earlier` catalog has under the same trust are not read again.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub async fn read(replica: &Replica, trust: Trust, earlier: Option<&Self>) -> Result<Self, DraftError> {
        let mut known =
            earlier.filter(|it| it.trust == trust).map(|it| it.entries.clone()).unwrap_or_default();
        let replica = replica.clone();
        blocking(move || {
            let mut entries = BTreeMap::new();
            for entry in Entry::all(&replica)? {
                let listed = known.remove(&entry).filter(|listed| *listed != Listed::Unreadable);
                let listed = listed.unwrap_or_else(|| Listed::read(&replica, &trust, &entry));
                entries.insert(entry, listed);
            }
            Ok(Self { trust, entries })
        })
        .await
    }

    /// The trust under which it was verified.
    #[must_use]
    pub fn trust(&self) -> &Trust {
        &self.trust
    }

    /// The modules that have a verified release.
    #[must_use]
    pub fn modules(&self) -> BTreeSet<&str> {
        let verified = self.entries.iter().filter(|(_, listed)| listed.release().is_some());
        verified.map(|(entry, _)| entry.module.as_str()).collect()
    }

    /// The verified releases of a module.
    #[must_use]
    pub fn ranking(&self, module: &str) -> Ranking {
        let mut ranking = Ranking::default();
        for release in self.entries_of(module).filter_map(|(_, listed)| listed.release()) {
            ranking.insert(release.clone());
        }
        ranking
    }

    /// The modules that have an [ignored release](Self::ignored_releases). Any member may have written these names.
    #[must_use]
    pub fn modules_with_ignored_releases(&self) -> BTreeSet<&str> {
        let ignored = self.entries.iter().filter(|(_, listed)| listed.ignored_release().is_some());
        ignored.map(|(entry, _)| entry.module.as_str()).collect()
    }

    /// The records of a module that fail only because of their key or their cluster id, up to [`MAX_UNVERIFIED_NUMBER`].
    pub fn ignored_releases(&self, module: &str) -> impl Iterator<Item = &Ignored> {
        self.entries_of(module).filter_map(|(_, listed)| listed.ignored_release())
    }

    /// For each record that is not verified, the module that it is listed under and a message. Any member may have written that name.
    pub fn ignored(&self) -> impl Iterator<Item = (&str, String)> {
        self.entries.iter().filter_map(|(Entry { module, file }, listed)| {
            let why = match listed {
                Listed::Verified(_) => return None,
                Listed::Ignored(ignored) => ignored.refusal().to_string(),
                Listed::Refused { refusal, .. } => refusal.to_string(),
                Listed::Unreadable => "it is missing or altered".to_owned(),
            };
            let name = String::from_iter(module.chars().take(64));
            Some((module.as_str(), format!("the record {file:.8} of {name:?} is ignored: {why}")))
        })
    }

    pub(crate) fn entries_of(&self, module: &str) -> impl Iterator<Item = (&Entry, &Listed)> {
        let entry = |byte| Entry { module: module.to_owned(), file: Hash([byte; 32]) };
        self.entries.range(entry(0)..=entry(u8::MAX))
    }
}
