//! Extra room for the parts of pages while all connections are taken.
//!
//! A browser asks for dozens at once and gives up on those that are refused. Among idle sockets it would be the largest client, and the
//! first to give way. But a stream with a small request holds little until it has a place with its module, and places are limited.

use super::client::{Client, PAGE};
use super::state::STALL;
use super::{Connection, Connections, Kind};
use crate::grant::ModuleGrant;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// The room of one stream. A module may have as much as it leaves free, and a client enough for a page.
pub(super) struct Extra {
    all: Arc<Connections>,
    grant: Arc<ModuleGrant>,
    client: Arc<Client>,
}

impl Extra {
    fn take(all: &Arc<Connections>, grant: Arc<ModuleGrant>, client: &Arc<Client>) -> Option<Extra> {
        let has = grant.held().extra_streams.load(Relaxed);
        let left = |free| (has < free && client.extra.load(Relaxed) < PAGE).then(|| free - 1);
        all.extra.fetch_update(Relaxed, Relaxed, left).ok()?;
        grant.held().extra_streams.fetch_add(1, Relaxed);
        client.extra.fetch_add(1, Relaxed);
        Some(Extra { all: all.clone(), grant, client: client.clone() })
    }

    /// Whether its module has two thirds of what it may have.
    fn is_short(&self) -> bool {
        2 * self.grant.held().extra_streams.load(Relaxed) > self.all.extra.load(Relaxed)
    }
}

impl Drop for Extra {
    fn drop(&mut self) {
        self.grant.held().extra_streams.fetch_sub(1, Relaxed);
        self.client.extra.fetch_sub(1, Relaxed);
        self.all.extra.fetch_add(1, Relaxed);
    }
}

impl Connection {
    /// Lets one of its streams into the extra room of the `module` that it asks, if the usual room would not do for a page.
    pub(in crate::http) fn extra_room_for_stream(
        &self,
        module: impl FnOnce() -> Option<Arc<ModuleGrant>>,
    ) -> Option<Connection> {
        let Connection { all, state, .. } = self;
        if all.room.available_permits() > PAGE && all.sockets.available_permits() > PAGE {
            return None;
        }
        let extra = Extra::take(all, module()?, &state.client)?;
        let kind = Kind::Stream { socket: state.clone(), has_room: false };
        let mut stream = all.enter(kind, state.client.clone(), None);
        stream.extra = Some(extra);
        Some(stream)
    }

    /// Returns when it is a stream that has had extra room for a while without a place, and that room runs short. No search finds such a one.
    pub(in crate::http) async fn overstayed(&self) {
        while let Some(extra) = self.extra.as_ref().filter(|_| !self.state.is_claimed()) {
            tokio::time::sleep(Duration::from_millis(STALL)).await;
            if extra.is_short() && !self.state.is_claimed() {
                return;
            }
        }
        std::future::pending().await
    }
}
