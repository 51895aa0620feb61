//! The batches that no other batch depends on. A node that has them has everything that readers see here.

use bytes::Bytes;
use numax_crdt::{Dot, Key, Kind, VersionVector};

use super::Replica;
use crate::{core::CommitTicket, draft::LocalBatch, error::CommitError};

/// A register that is never written. A batch needs an operation, and a removal from this one changes no row.
const JOIN_KEY: &str = "__nx/join";

impl Replica {
    /// See [`Core::heads`](crate::Core::heads). None if the async runtime is shutting down.
    pub async fn heads(&self) -> Option<VersionVector> {
        let inner = self.inner.clone();
        tokio::task::spawn_blocking(move || inner.machine.lock().core.heads()).await.ok()
    }

    /// The ticket of one batch that depends on everything that readers see now. If there are several heads, this commits a batch
    /// that changes nothing. The ticket of an empty datastore names no batch.
    ///
    /// # Errors
    /// See [`CommitError`].
    pub async fn join_heads(&self) -> Result<CommitTicket, CommitError> {
        let heads = self.heads().await.ok_or(CommitError::Closed)?;
        let heads: Vec<Dot> = heads.iter().map(|(&origin, seq)| Dot { origin, seq }).collect();
        let [first, _, ..] = heads[..] else {
            let position = self.inner.reader.moment().position;
            return Ok(CommitTicket { dot: heads.first().copied(), ..CommitTicket::nothing(position) });
        };
        let key = Key::new(JOIN_KEY).map_err(|error| CommitError::Invalid(error.to_string()))?;
        self.commit(LocalBatch::without(Kind::Register, key, Bytes::new(), vec![first])).await
    }
}
