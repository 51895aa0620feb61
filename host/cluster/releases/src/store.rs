//! Writes records to the replica.
//!
//! A record is stored as a file of its module. One replicated set lists all records, as `MODULE/HASH`. The entry is written last,
//! so causal delivery gives every node the files of a release before it learns of the release.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_crdt::{Key, Range};
use numax_replica::{Draft, DraftError, Replica};

use crate::files::{Files, Layout};
use crate::rows::{KIND, PAGE, commit, draft, key};
use crate::transfer::{Unpaced, transfer};
use crate::{Hash, Record};

/// The key of the set that lists the records.
pub const INDEX: &str = "__nx/releases";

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

    pub(crate) fn element(&self) -> Bytes {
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
pub(crate) async fn edit_index(
    replica: &Replica,
    edit: impl FnOnce(&mut Draft, &Key) -> Result<(), DraftError> + Send + 'static,
) -> Result<(), DraftError> {
    let index = key(INDEX.to_owned())?;
    let ((), ticket) = commit(replica, move |draft| edit(draft, &index)).await?;
    let mut durable = replica.durable();
    match durable.wait_for(|it| it.position >= ticket.position || it.failed.is_some()).await {
        Ok(it) if it.position >= ticket.position => Ok(()),
        Ok(it) => Err(DraftError::Unavailable(it.failed.clone().unwrap_or_default())),
        Err(_) => Err(DraftError::Unavailable("the datastore is closed".to_owned())),
    }
}

/// Stores a record, and what the replica lacks of `files`. It does not wait for peers, so [`transfer`] large files first.
/// It does not check the signature: each reader does.
///
/// # Errors
/// Storage cannot be written. The record is then not listed, and a later [`prune`](crate::prune()) deletes its files.
pub async fn publish(
    replica: &Replica,
    record: &Record,
    files: &BTreeMap<Hash, Bytes>,
    layout: Layout,
) -> Result<(), DraftError> {
    let entry = Entry::of(record);
    let text = BTreeMap::from([(entry.file, Bytes::copy_from_slice(record.text().as_bytes()))]);
    transfer(replica, record, files, layout, &Unpaced).await?;
    transfer(replica, record, &text, Layout::Whole, &Unpaced).await?;
    let markers = Files::of(replica, &entry.module).markers_key()?;
    let id = record.id();
    edit_index(replica, move |draft, index| {
        draft.named_remove(KIND, &markers, &id.0)?;
        draft.set_add(index, entry.element())
    })
    .await
}
