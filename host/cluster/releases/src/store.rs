//! Writes records to the replica, and deletes old ones.
//!
//! A record is stored as a file of its module. One replicated set lists all records, as `MODULE/HASH`. The entry is written last,
//! so causal delivery gives every node the files of a release before it learns of the release.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{Key, Range};
use numax_replica::{Draft, DraftError, Replica};

use crate::files::{blocking, draft, key};
use crate::{Catalog, Files, Hash, Record};

/// The key of the set that lists the records.
pub const INDEX: &str = "__nx/releases";

/// Entries of the index that one read returns.
const PAGE: usize = 256;

/// An entry of the index.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Entry {
    pub module: String,
    /// The hash of the record's text.
    pub file: Hash,
}

impl Entry {
    pub(crate) fn of(record: &Record) -> Self {
        Self { module: record.statement().module.clone(), file: Hash::of(record.text().as_bytes()) }
    }

    fn parse(element: &[u8]) -> Option<Self> {
        let (module, file) = str::from_utf8(element).ok()?.split_once('/')?;
        Some(Self { module: module.to_owned(), file: file.parse().ok()? })
    }

    fn element(&self) -> Bytes {
        format!("{}/{}", self.module, self.file).into()
    }

    /// All entries. An element of another form is skipped. Blocks.
    pub(crate) fn all(replica: &Replica) -> Result<BTreeSet<Self>, DraftError> {
        let index = key(INDEX.to_owned())?;
        let mut draft = draft(replica.reader());
        let mut entries = BTreeSet::new();
        let mut rest = Some(Range::default());
        while let Some(range) = rest {
            let page = draft.as_system(|draft| draft.set_elements(&index, &range, PAGE))?;
            entries.extend(page.items.iter().filter_map(|element| Self::parse(element)));
            rest = page.next.map(|last| range.behind(&last));
        }
        Ok(entries)
    }
}

/// Commits a change of the index, and waits until it has the datastore's durability.
async fn edit_index(
    replica: &Replica,
    edit: impl FnOnce(&mut Draft, &Key) -> Result<(), DraftError> + Send + 'static,
) -> Result<(), DraftError> {
    let index = key(INDEX.to_owned())?;
    let mut draft = draft(replica.reader());
    let batch = blocking(move || draft.as_system(|draft| edit(draft, &index)).map(|()| draft.take())).await?;
    let ticket = replica.commit(batch).await.map_err(|error| DraftError::Unavailable(error.to_string()))?;
    let mut durable = replica.durable();
    match durable.wait_for(|it| it.position >= ticket.position || it.failed.is_some()).await {
        Ok(it) if it.position >= ticket.position => Ok(()),
        Ok(it) => Err(DraftError::Unavailable(it.failed.clone().unwrap_or_default())),
        Err(_) => Err(DraftError::Unavailable("the datastore is closed".to_owned())),
    }
}

/// Stores a record and those of `files` that are not stored yet. Returns the number of files written, the record included.
/// It does not check the signature: each reader does.
///
/// # Errors
/// Storage cannot be written. The record is then not listed, and the next [`prune`] deletes its files.
pub async fn publish(
    replica: &Replica,
    record: &Record,
    mut files: BTreeMap<Hash, Bytes>,
) -> Result<usize, DraftError> {
    let entry = Entry::of(record);
    files.insert(entry.file, Bytes::copy_from_slice(record.text().as_bytes()));
    let written = Files::of(replica, &entry.module).store(&files).await?;
    edit_index(replica, move |draft, index| draft.set_add(index, entry.element())).await?;
    Ok(written)
}

/// Deletes a module's releases beyond the last [`KEPT`](crate::KEPT), and the files that no remaining record names.
///
/// Only verified releases are counted and deleted. Any other record keeps its files, because other nodes may trust its key.
/// The catalog must be fresh, and this node must not publish a release of the module meanwhile.
///
/// # Errors
/// Storage cannot be read or written. The next call finishes the work.
pub async fn prune(replica: &Replica, catalog: &Catalog, module: &str) -> Result<(), DraftError> {
    let ranking = catalog.ranking(module);
    let expired_ids = BTreeSet::from_iter(ranking.expired().iter().map(|release| release.id()));
    let mut expired = Vec::new();
    let mut needed = BTreeSet::new();
    let mut knows_all_files = true;
    for (entry, listed) in catalog.entries_of(module) {
        if listed.release().is_some_and(|release| expired_ids.contains(&release.id())) {
            expired.push(entry.element());
            continue;
        }
        needed.insert(entry.file);
        match listed.files() {
            Some(files) => needed.extend(files),
            None => knows_all_files = false,
        }
    }
    if !expired.is_empty() {
        edit_index(replica, move |draft, index| {
            expired.iter().try_for_each(|it| draft.set_remove(index, it))
        })
        .await?;
    }
    if knows_all_files { Files::of(replica, module).retain(needed).await } else { Ok(()) }
}
