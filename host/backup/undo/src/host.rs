//! What an undo needs from the node that runs it.

use numax_api_types::UndoEntry;
use numax_crdt::Key;

use crate::UndoError;

/// A claim to put to the vote.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The key.
    pub key: Key,
    /// Its earlier owner.
    pub owner: String,
    /// What is left of its time to live.
    pub ttl_ms: Option<u64>,
}

/// The node that runs an undo. An error from any function ends the undo.
pub trait Host {
    /// Receives each entry that changed in the period, once its outcome is known.
    ///
    /// # Errors
    /// [`UndoError::Interrupted`] if nobody waits for the result.
    fn report(&mut self, entry: UndoEntry) -> Result<(), UndoError>;

    /// Is called often, with the number of keys and entries that were compared so far.
    ///
    /// # Errors
    /// As for [`report`](Self::report).
    fn progress(&mut self, compared: u64) -> Result<(), UndoError>;

    /// Checks that a vote can succeed now.
    ///
    /// # Errors
    /// Why it cannot.
    fn check_voters(&mut self) -> Result<(), String>;

    /// Puts the claims to the vote. Each result says whether the claim was won, or why there was no vote.
    fn vote(&mut self, claims: &[Claim]) -> Vec<Result<bool, String>>;
}
