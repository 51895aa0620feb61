//! The room of a stream in its connection's [backlog](crate::http::backlog): the bytes of its head, of which modules have shares.

use super::client::Client;
use super::{Connection, Connections};
use crate::grant::ModuleGrant;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

/// Bytes of such heads for each connection that the node can have.
pub(super) const PER_CONNECTION: u64 = 48 << 10;

/// Bytes that h2 and the backlog keep of a stream beside its head.
const STREAM: u64 = 1536;

/// Streams that a connection can always have under way: they weigh as much as a browser's six connections of HTTP/1.
pub(in crate::http) const AT_ONCE: usize = 3;

/// Beyond those it has one for so many places that the module has left.
const PLACES: u64 = 32;

pub(in crate::http) struct Deferred {
    all: Arc<Connections>,
    grant: Arc<ModuleGrant>,
    client: Arc<Client>,
    bytes: u64,
}

impl Deferred {
    /// How many streams its connection may have under way when it begins.
    pub(in crate::http) fn at_once(&self) -> usize {
        let left = self.all.places.supply.room(&self.grant, self.grant.held().connections.load(Relaxed));
        usize::try_from(left / PLACES).unwrap_or(usize::MAX).max(AT_ONCE)
    }
}

impl Drop for Deferred {
    fn drop(&mut self) {
        self.all.deferred.give_back(&self.grant, &self.grant.held().deferred, self.bytes);
        self.client.deferred.fetch_sub(self.bytes, Relaxed);
    }
}

impl Connection {
    /// Room for one of its streams to wait, with a `head` of so many bytes. None gives way, so a client leaves half as much as it has.
    pub(in crate::http) fn defer(&self, grant: Arc<ModuleGrant>, head: usize) -> Option<Deferred> {
        let (Connection { all, state, .. }, bytes) = (self, STREAM + head as u64);
        let (client, held) = (&state.client, &grant.held().deferred);
        let leaves_enough = client.deferred.load(Relaxed) / 2 < all.deferred.room(&grant, held.load(Relaxed));
        (leaves_enough && all.deferred.take(&grant, held, bytes)).then(|| {
            client.deferred.fetch_add(bytes, Relaxed);
            Deferred { all: all.clone(), grant, client: client.clone(), bytes }
        })
    }

    /// Whether it is a socket that takes no more output for now.
    pub(in crate::http) fn is_backed_up(&self) -> bool {
        self.state.waits_for_client()
    }
}
