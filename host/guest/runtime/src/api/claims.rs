//! `numax:runtime/claims`.

use super::Answer;
use super::bindings::host::claims::Host;
use crate::session::{Session, SessionError};
use numax_claims::rows;
use numax_crdt::Kind;

impl Host for Session {
    async fn claim(&mut self, key: String, owner: String, ttl_ms: Option<u64>) -> Answer<bool> {
        self.claim_key(&key, owner, ttl_ms).await
    }

    async fn owner(&mut self, key: String) -> Answer<Option<String>> {
        let entries = self.read(Kind::CLAIMS, &key, |draft, key| rows::read(draft, key)).await?;
        Ok(rows::won(&entries).map(|claim| claim.owner.clone()))
    }

    async fn release(&mut self, key: String, owner: String) -> Answer<bool> {
        rows::check(&Self::key(&key)?, &owner, None).map_err(SessionError::Invalid)?;
        self.write(Kind::CLAIMS, &key, 0, |draft, key| rows::release(draft, key, &owner)).await
    }
}
