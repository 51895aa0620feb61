//! Tells a client when the events of its feed include a write that it names.
//!
//! A name passes three stages: its batch arrives on this node, the feed and the queries catch up, and the client gets their events.
//! Batches arrive independently, so one that never does holds up no other.

use super::close::Close;
use super::feed::Feed;
use super::hub::Hub;
use super::query::LiveQuery;
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{FuturesUnordered, StreamExt};
use numax_replica::Replica;
use std::sync::Arc;
use std::time::Duration;

/// How a client's message with a name begins.
const PREFIX: &str = "numax-batch: ";

/// Names that wait on one connection, and the bytes of each.
const MAX_NAMES: usize = 100;
const MAX_NAME: usize = 256;

/// The longest pause between two looks for a batch. The client shows its write meanwhile, so nobody waits for the answer.
const MAX_PAUSE: Duration = Duration::from_secs(1);

pub(super) struct OwnWrites {
    hub: Arc<Hub>,
    arriving: FuturesUnordered<BoxFuture<'static, String>>,
    arrived: Vec<String>,
    /// One round at a time. The names that arrive meanwhile share the next one.
    round: Option<Round>,
}

struct Round {
    names: Vec<String>,
    /// Ends with the position in the feed that the client must reach.
    catching_up: Option<BoxFuture<'static, u64>>,
    position: u64,
}

/// The name in a client's message, if it is such a message.
pub(super) fn name_in(message: &[u8]) -> Option<&str> {
    str::from_utf8(message).ok()?.strip_prefix(PREFIX).filter(|name| name.len() <= MAX_NAME)
}

impl OwnWrites {
    pub(super) fn new(hub: Arc<Hub>) -> OwnWrites {
        OwnWrites { hub, arriving: FuturesUnordered::new(), arrived: Vec::new(), round: None }
    }

    pub(super) fn add(&mut self, name: &str) -> Result<(), Close> {
        let in_round = self.round.as_ref().map_or(0, |round| round.names.len());
        if self.arriving.len() + self.arrived.len() + in_round >= MAX_NAMES {
            return Err(Close::new(Close::TRY_LATER, format!("{MAX_NAMES} batches are awaited already")));
        }
        self.arriving.push(Box::pin(arrival(self.hub.clone(), name.to_owned())));
        Ok(())
    }

    /// Repeats the current round, because the connection now has other queries.
    pub(super) fn restart(&mut self) {
        self.arrived.extend(self.round.take().into_iter().flat_map(|round| round.names));
    }

    /// Waits until the feed and these queries include some of the writes. Cancel-safe.
    pub(super) async fn ready(&mut self, feed: &Arc<Feed>, queries: &[Arc<LiveQuery>]) {
        loop {
            if self.round.is_none() && !self.arrived.is_empty() {
                let catching_up = Box::pin(catch_up(self.hub.clone(), feed.clone(), queries.to_vec()));
                let names = std::mem::take(&mut self.arrived);
                self.round = Some(Round { names, catching_up: Some(catching_up), position: 0 });
            }
            tokio::select! {
                Some(name) = self.arriving.next() => self.arrived.push(name),
                Some(()) = OptionFuture::from(self.round.as_mut().map(Round::finish)) => return,
                else => std::future::pending().await,
            }
        }
    }

    /// Takes the names whose writes a client has if it is at this position of the feed, and has the latest results.
    pub(super) fn take_included(&mut self, position: u64) -> Vec<String> {
        let round = self.round.take_if(|round| round.catching_up.is_none() && round.position <= position);
        round.map(|round| round.names).unwrap_or_default()
    }
}

impl Round {
    /// Cancel-safe.
    async fn finish(&mut self) {
        if let Some(catching_up) = &mut self.catching_up {
            self.position = catching_up.await;
            self.catching_up = None;
        }
    }
}

/// The node's datastore. Without one, the feed fails and closes the connection.
async fn replica(hub: &Hub) -> Replica {
    match hub.context.runtime.backend().replica().await {
        Ok(replica) => replica,
        Err(_) => std::future::pending().await,
    }
}

/// Returns the name when this node has its batch, and at once if it names none.
async fn arrival(hub: Arc<Hub>, name: String) -> String {
    if let Some(batch) = hub.context.runtime.backend().bus().named_batch(&name) {
        crate::backend::arrival(&replica(&hub).await, batch, MAX_PAUSE).await;
    }
    name
}

/// Waits until the feed and the queries include every batch that the node has applied by now. Returns the feed's position.
async fn catch_up(hub: Arc<Hub>, feed: Arc<Feed>, queries: Vec<Arc<LiveQuery>>) -> u64 {
    if feed.has_values() {
        let replica = replica(&hub).await;
        let reader = replica.reader();
        let visible = reader.seen(reader.mark());
        let _ = replica.durable().wait_for(|durable| durable.position >= visible).await;
        let _ = tokio::task::spawn_blocking(move || replica.wait_for_notices()).await;
        hub.changes.catch_up().await;
        feed.catch_up().await;
    }
    for query in queries {
        query.catch_up().await;
    }
    feed.events.end()
}
