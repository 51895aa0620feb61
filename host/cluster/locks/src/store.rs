//! Carries out the protocol's reads and writes on a [`Draft`] that loads its rows inline.

use bytes::Bytes;
use numax_claims::Entry;
use numax_claims::rows::{self, LOCK_PREFIX};
use numax_crdt::rows::past;
use numax_crdt::{Dot, Key, Kind, Range, VersionVector};
use numax_replica::{Draft, DraftError, Reader};

/// The number of keys that are listed at once.
const PAGE: usize = 256;

/// Locks with their entries, in the order of the keys. A free lock has no entries.
pub type Found = Vec<(Key, Vec<Entry>)>;

/// Reads one lock, or all that have rows.
///
/// # Errors
/// See [`DraftError`].
pub fn read(draft: &mut Draft, key: Option<&Key>) -> Result<Found, DraftError> {
    let keys = match key {
        Some(key) => vec![key.clone()],
        None => all_keys(draft)?,
    };
    draft.as_system(|draft| {
        keys.into_iter().map(|key| rows::read(draft, &key).map(|found| (key, found))).collect()
    })
}

fn all_keys(draft: &mut Draft) -> Result<Vec<Key>, DraftError> {
    let prefix = LOCK_PREFIX.as_bytes();
    let mut range = Range { from: Bytes::from_static(prefix), to: past(prefix), back: false };
    let mut keys = Vec::new();
    loop {
        let page = draft.keys_with_reserved(Kind::CLAIMS, &range, PAGE)?;
        keys.extend(page.items.into_iter().filter_map(|key| Key::new(key).ok()));
        match page.next {
            Some(last) => range = range.behind(&last),
            None => return Ok(keys),
        }
    }
}

/// The removal of one owner's claim. Like every batch, it depends on all that its node has applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Release {
    /// The lock.
    pub key: Key,
    /// The owner, as its entry has it. With an empty one, only the remains of earlier claims are removed.
    pub owner: String,
    /// The batches that this node must have applied first.
    pub after: VersionVector,
}

impl Release {
    /// Writes the release into an empty draft of `reader`. Returns whether the owner had a claim.
    ///
    /// # Errors
    /// A batch of [`after`](Self::after) is missing, or see [`DraftError`].
    pub fn apply(&self, reader: &Reader, draft: &mut Draft) -> Result<bool, DraftError> {
        if !self.after.iter().all(|(&origin, seq)| reader.has(Dot { origin, seq })) {
            return Err(DraftError::Unavailable(
                "this node has yet to receive the members' writes".to_owned(),
            ));
        }
        draft.as_system(|draft| rows::purge(draft, &self.key, &self.owner))
    }
}
