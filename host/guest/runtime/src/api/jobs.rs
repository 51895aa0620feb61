//! `numax:runtime/jobs`.

use super::Answer;
use super::bindings::host::jobs::Host;
use crate::session::Session;

impl Host for Session {
    async fn enqueue(
        &mut self,
        queue: String,
        payload: Vec<u8>,
        delay_ms: u64,
        key: Option<String>,
    ) -> Answer<Option<String>> {
        let id = self.enqueue_job(&queue, payload.into(), delay_ms, key).await?;
        Ok(id.map(|id| id.to_string()))
    }

    async fn cancel(&mut self, queue: String, id: String) -> Answer<bool> {
        self.cancel_job(&queue, &id).await
    }

    async fn cancel_key(&mut self, queue: String, key: String) -> Answer<bool> {
        self.cancel_keyed_job(&queue, &key).await
    }
}
