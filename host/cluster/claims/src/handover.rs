//! Moves a won claim to another owner, without a moment in which the key is free.
//!
//! A release that is followed by a vote leaves the key free if the vote fails. A hand-over instead writes the new owner into the
//! attempts of the present one, and leaves their marks alone. The new owner then claims the key again, by an ordinary vote. If that
//! fails, the present owner is written back.
//!
//! For the vote, this is a release that also blocks third owners. A concurrent release removes the marks, so it still wins.

use numax_crdt::{Key, Kind, NodeId};
use numax_replica::{Draft, DraftError};

use crate::rows::{self, ATTEMPT, AttemptId, Entry};

/// A claim that waits for the vote for its new owner.
#[derive(Clone, Debug)]
pub struct Handover {
    key: Key,
    from: String,
    to: String,
    /// The attempts that now name `to`.
    moved: Vec<AttemptId>,
}

impl Handover {
    /// Writes `to` into the won claims of `from`. It also takes up those that an interrupted hand-over has left with `to`.
    ///
    /// # Errors
    /// See [`DraftError`], as for every function here.
    pub fn begin(draft: &mut Draft, key: &Key, from: &str, to: &str) -> Result<Self, DraftError> {
        let mut won = rows::read(draft, key)?;
        won.retain(|entry| entry.marked && (entry.owner == from || entry.owner == to));
        won.iter().try_for_each(|entry| set_owner(draft, key, entry, to))?;
        let moved = won.iter().map(|entry| entry.id).collect();
        Ok(Self { key: key.clone(), from: from.to_owned(), to: to.to_owned(), moved })
    }

    /// Ends the hand-over after the new owner has won its vote, and so has a claim of its own.
    pub fn complete(&self, draft: &mut Draft) -> Result<(), DraftError> {
        rows::remove(draft, &self.key, &self.moved)
    }

    /// Ends the hand-over after the vote on `node` has failed. The key returns to its previous owner, unless it was released or
    /// won by another call meanwhile.
    pub fn cancel(&self, draft: &mut Draft, node: NodeId) -> Result<(), DraftError> {
        let (moved, others): (Vec<_>, Vec<_>) =
            rows::read(draft, &self.key)?.into_iter().partition(|entry| self.moved.contains(&entry.id));
        // A vote that fails in its second round leaves a mark.
        let (failed, others): (Vec<_>, Vec<_>) =
            others.into_iter().partition(|entry| entry.owner == self.to && entry.node == node);
        if !moved.iter().any(|entry| entry.won) || others.iter().any(|it| it.marked && it.owner != self.from)
        {
            return self.complete(draft);
        }
        rows::remove(draft, &self.key, &Vec::from_iter(failed.iter().map(|entry| entry.id)))?;
        moved.iter().try_for_each(|entry| set_owner(draft, &self.key, entry, &self.from))
    }
}

fn set_owner(draft: &mut Draft, key: &Key, entry: &Entry, owner: &str) -> Result<(), DraftError> {
    let changed = Entry { owner: owner.to_owned(), ..entry.clone() };
    draft.named_put(Kind::CLAIMS, key, &entry.id.row(ATTEMPT), changed.value(ATTEMPT))
}
