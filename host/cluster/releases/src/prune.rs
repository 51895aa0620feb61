//! Deletes old releases, and the files and pieces that no remaining release uses.
//!
//! Another node can be storing a release meanwhile. Its marker arrives before its pieces, and is removed together with the
//! listing of its record. So the clean-up first lists what is unused, and then checks that it knows of every release.

use std::collections::BTreeSet;

use numax_blobs::remove_file;
use numax_crdt::{Key, Kind};
use numax_replica::{DraftError, Replica};
use tokio::task::JoinSet;

use crate::files::Files;
use crate::rows::{self, KIND, PAGE, blocking, commit};
use crate::store::{Entry, edit_index};
use crate::{Catalog, Hash, pieces};

/// Whole files that are removed at once. Each takes several commits, and the committer groups those that wait together.
const CONCURRENT_FILES: usize = 32;

/// A marker of this age is from a node that crashed and has not returned. In a day, a link of 16 kbit/s carries the largest upload.
const MARKER_LIFETIME_MS: u64 = 24 * 60 * 60 * 1000;

/// Deletes a module's releases beyond the last [`KEPT`](crate::KEPT), and the files and pieces that no remaining record uses.
///
/// Only verified releases are counted and deleted. Any other record keeps its files, because other nodes may trust its key.
/// No file is deleted while a release of the module is being stored, or if the catalog lacks one.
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
    if !knows_all_files {
        return Ok(());
    }
    CleanUp { files: Files::of(replica, module), module: module.to_owned(), needed }.run().await
}

#[derive(Clone)]
struct CleanUp {
    files: Files,
    module: String,
    /// The hashes of the remaining records, and of their files.
    needed: BTreeSet<Hash>,
}

/// The key and the name of a row.
type RowName = (Key, Vec<u8>);

impl CleanUp {
    async fn run(self) -> Result<(), DraftError> {
        let replica = &self.files.replica;
        let this = self.clone();
        let (whole_files, unused) =
            blocking(move || Ok((this.unused_whole_files()?, this.unused_rows()?))).await?;
        for keys in whole_files.chunks(CONCURRENT_FILES) {
            if !self.is_safe().await? {
                return Ok(());
            }
            let mut removals = JoinSet::new();
            for key in keys.iter().cloned() {
                let replica = replica.clone();
                removals.spawn(async move { remove_file(&replica, key).await });
            }
            while let Some(ended) = removals.join_next().await {
                ended.map_err(|error| DraftError::Unavailable(error.to_string()))??;
            }
        }
        let mut rest = &unused[..];
        while !rest.is_empty() && self.is_safe().await? {
            let page = Vec::from_iter(rest.iter().take(PAGE).cloned());
            let (removed, _) = commit(replica, move |draft| {
                let mut removed = 0;
                for (key, name) in &page {
                    draft.named_remove(KIND, key, name)?;
                    removed += 1;
                    if draft.is_nearly_full() {
                        break;
                    }
                }
                Ok(removed)
            })
            .await?;
            rest = &rest[removed..];
        }
        Ok(())
    }

    /// Whether `needed` still covers every release that this node has a part of.
    async fn is_safe(&self) -> Result<bool, DraftError> {
        let this = self.clone();
        blocking(move || {
            let replica = &this.files.replica;
            // The rows of a state transfer do not arrive in causal order.
            let mut is_busy = replica.transfer_state().is_some();
            rows::for_each(replica, &this.files.markers_key()?, |_, marker| is_busy |= this.is_live(marker))?;
            // Read after the markers, because an entry replaces its marker.
            let is_known = |entry: &Entry| entry.module != this.module || this.needed.contains(&entry.file);
            Ok(!is_busy && Entry::all(replica)?.iter().all(is_known))
        })
        .await
    }

    fn is_live(&self, marker: &[u8]) -> bool {
        let began_ms = marker.first_chunk().map_or(0, |time| u64::from_be_bytes(*time));
        self.files.replica.now_ms().abs_diff(began_ms) < MARKER_LIFETIME_MS
    }

    /// Blocks.
    fn unused_whole_files(&self) -> Result<Vec<Key>, DraftError> {
        let prefix = self.files.whole_prefix();
        let mut unused = BTreeSet::new();
        self.files.replica.reader().scan(Kind::BLOBS, prefix.as_bytes(), |key, _, _| {
            let hash = key.as_str().and_then(|key| key.strip_prefix(&prefix)?.parse().ok());
            if hash.is_some_and(|hash: Hash| !self.needed.contains(&hash)) {
                unused.insert(key.detached());
            }
            Ok::<(), DraftError>(())
        })?;
        Ok(unused.into_iter().collect())
    }

    /// The pieces, then the lists, and then the expired markers. Blocks.
    fn unused_rows(&self) -> Result<Vec<RowName>, DraftError> {
        let replica = &self.files.replica;
        let lists_key = self.files.lists_key()?;
        let mut lists = Vec::new();
        let mut used = BTreeSet::new();
        let mut knows_all_pieces = true;
        rows::for_each(replica, &lists_key, |name, list| {
            if !name.try_into().is_ok_and(|hash| self.needed.contains(&Hash(hash))) {
                lists.push((lists_key.clone(), name.to_vec()));
            } else if let Some(ids) = pieces::decode_list(list) {
                used.extend(ids.iter().copied());
            } else {
                knows_all_pieces = false;
            }
        })?;
        let mut unused = Vec::new();
        let pieces_key = self.files.pieces_key()?;
        if knows_all_pieces {
            rows::for_each(replica, &pieces_key, |id, _| {
                if !used.contains(id) {
                    unused.push((pieces_key.clone(), id.to_vec()));
                }
            })?;
        }
        unused.append(&mut lists);
        let markers_key = self.files.markers_key()?;
        rows::for_each(replica, &markers_key, |id, marker| {
            if !self.is_live(marker) {
                unused.push((markers_key.clone(), id.to_vec()));
            }
        })?;
        Ok(unused)
    }
}
