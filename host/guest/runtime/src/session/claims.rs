//! A guest's claim. The node writes its rows, so the session only commits the turn and charges the module.

use super::{Lost, Session, SessionError};
use crate::error::RunError;
use numax_claims::rows;
use numax_crdt::Kind;
use numax_traces::Span;
use std::sync::{Arc, OnceLock};
use std::time::Instant;

/// When the handler of a request first called `claim`. The server shares it with the session, as an extension of the request.
#[derive(Clone, Default)]
pub(crate) struct FirstClaim(Arc<OnceLock<Instant>>);

impl FirstClaim {
    pub(crate) fn time(&self) -> Option<Instant> {
        self.0.get().copied()
    }
}

/// About what an attempt and its mark store, besides the key and the owner.
const ROW_BYTES: usize = 192;

impl Session {
    /// Commits the turn, and then claims a key through the vote.
    ///
    /// # Errors
    /// As [`Session::writable`]; an argument that is out of range; no majority.
    pub(crate) async fn claim_key(
        &mut self,
        name: &str,
        owner: String,
        ttl_ms: Option<u64>,
    ) -> Result<bool, SessionError> {
        rows::check(&Self::key(name)?, &owner, ttl_ms).map_err(SessionError::Invalid)?;
        let key = self.writable(Kind::CLAIMS, name, owner.len())?;
        if let Err(error) = self.forbid_under_lock("claimed a key", "numax:runtime/claims#claim") {
            return Err(self.stop_with(error));
        }
        if let Some(FirstClaim(time)) = &self.first_claim {
            time.get_or_init(Instant::now);
        }
        if let Err(error) = self.commit().await {
            // The guest is stopped at its next commit point, before any output leaves.
            self.lost = Some(Lost::Commit);
            if matches!(
                error,
                RunError::LockUnconfirmed(_) | RunError::LockLost(_) | RunError::OpenTransaction
            ) {
                return Err(self.stop_with(error));
            }
            return Err(SessionError::Unavailable(error.to_string()));
        }
        self.note_output();
        self.charge_node_write(2 * name.len() + owner.len() + ROW_BYTES).await?;
        let reader = self.open().await?.reader.clone();
        let mark = reader.mark();
        let span = Span::child("claim");
        let won = self.backend.claim(key, owner, ttl_ms).await;
        span.end(&won);
        let won = won.map_err(SessionError::Unavailable)?;
        self.gate.reach(reader.seen(mark));
        if let Some(batch) = won {
            self.gate.wrote(batch);
            self.grant.committed();
        }
        Ok(won.is_some())
    }
}
