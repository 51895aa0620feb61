//! `numax:runtime/info`: what a module may know of itself.

use super::Answer;
use super::bindings::host::info::Host;
use crate::session::{Session, SessionError};

impl Host for Session {
    async fn name(&mut self) -> wasmtime::Result<String> {
        Ok(self.grant().name().to_owned())
    }

    async fn grants(&mut self) -> wasmtime::Result<Vec<String>> {
        let grants = self.grant().policy().grants();
        self.must_hold_answer(grants.iter().map(|line| size_of::<String>() + line.len()).sum())?;
        Ok(grants)
    }

    async fn node(&mut self) -> Answer<String> {
        self.backend().node_id().await.map(|id| id.to_string()).map_err(SessionError::Unavailable)
    }

    async fn client_address(&mut self) -> wasmtime::Result<Option<String>> {
        Ok(self.client.map(|address| address.to_string()))
    }
}
