//! The uploads of one connection of HTTP/2 take turns where their module has few instances.
//!
//! A browser begins dozens at once, which share its line. Each would hold an instance until nearly all have arrived.

use super::{Connection, NEXT_TRY};
use crate::grant::ModuleGrant;
use crate::shares::Shares;
use std::sync::Arc;
use std::time::Duration;

/// So many always can begin, as over a browser's connections of HTTP/1.
const AT_ONCE: u64 = 6;

impl Connection {
    /// Waits until this stream's siblings have less than half as many instances of a module as that has left. It is one of them while the result is held.
    pub(in crate::http) async fn upload(&self, shares: &Shares, grant: &ModuleGrant) -> Option<Arc<()>> {
        let (uploads, socket) =
            (&grant.held().uploads, std::ptr::from_ref(self.state.kind.carrier()?).addr());
        while uploads.holders(&socket) as u64 >= AT_ONCE.max(shares.vacancies(grant) / 2) {
            tokio::time::sleep(Duration::from_millis(NEXT_TRY)).await;
        }
        Some(uploads.get(socket, || ()))
    }
}
