//! `numax:runtime/turn`.

use super::Answer;
use super::bindings::host::turn::Host;
use crate::session::Session;

impl Host for Session {
    async fn lock_here(&mut self, name: String) -> Answer<()> {
        tracing::trace!(turn = "lock-here", "guest call");
        Session::lock(self, name).await
    }

    async fn lock(&mut self, names: Vec<String>) -> Answer<()> {
        tracing::trace!(turn = "lock", "guest call");
        self.lock_in_cluster(names).await
    }

    async fn once(&mut self, key: String, remember_ms: u64) -> Answer<bool> {
        tracing::trace!(turn = "once", "guest call");
        self.first_time(&key, remember_ms).await
    }

    async fn commit(&mut self) -> wasmtime::Result<()> {
        tracing::trace!(turn = "commit", "guest call");
        Ok(Session::commit(self).await?)
    }

    async fn rollback(&mut self) -> wasmtime::Result<()> {
        tracing::trace!(turn = "rollback", "guest call");
        Session::rollback(self);
        Ok(())
    }

    async fn usage(&mut self) -> wasmtime::Result<u8> {
        Ok(self.percent_used())
    }
}
