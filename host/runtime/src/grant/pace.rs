//! How fast a module may use what it shares with its neighbours: the committer, the links to peers, the line. Beyond that its guests wait.

use super::{ModuleGrant, Quota, Rate};
use crate::fair::{ClientId, FairQueue};
use std::time::Instant;
use tokio::sync::OwnedSemaphorePermit;

/// Bytes a second of one module's batches while the log [is crowded](numax_replica::Reader::is_crowded), [a peer
/// lags](crate::Bus::set_lagging), or it is beyond its [window](crate::Flow).
pub(crate) const CROWDED_BYTES_PER_SECOND: u64 = 1 << 20;

/// Bytes of one module's batches that wait for the committer at a time. Those of its neighbours wait behind them.
const COMMITTING: u32 = 256 << 10;

/// What a batch counts of that at least: the committer may find megabytes of rows where its turn saw none.
const LEAST_WEIGHT: u32 = 4 << 10;

/// Bytes of messages that one module sends to other nodes in a second: each passes the one task that also replicates.
const MESSAGE_BYTES_PER_SECOND: u64 = 4 << 20;

/// The same while the bus holds it back.
const HELD_BACK_MESSAGE_BYTES_PER_SECOND: u64 = 256 << 10;

/// Bytes that a module without `bytes_sent_per_sec` sends in a second whatever else is on the line. Datagrams know no congestion, and get no more.
pub(crate) const SENT_BYTES_PER_SECOND: u64 = 512 << 10;

/// Connections that a module without that quota attempts in a second.
const CONNECTS_PER_SECOND: u64 = 2000;

#[derive(Debug)]
pub(super) struct Paces {
    messages: Rate,
    held_back_messages: Rate,
    connects: Rate,
    crowded: Rate,
    committing: FairQueue,
}

impl Paces {
    pub(super) fn new(now: Instant) -> Paces {
        Paces {
            messages: Rate::new(MESSAGE_BYTES_PER_SECOND, now),
            held_back_messages: Rate::new(HELD_BACK_MESSAGE_BYTES_PER_SECOND, now),
            connects: Rate::new(CONNECTS_PER_SECOND, now),
            crowded: Rate::new(CROWDED_BYTES_PER_SECOND, now),
            committing: FairQueue::new(COMMITTING as usize),
        }
    }
}

impl ModuleGrant {
    /// Waits until a batch of so many bytes, and of that [weight](numax_replica::Draft::weight), may go to the committer. Its
    /// bytes have a [`price`](Rate::wait) while writers crowd it or a peer.
    pub(crate) async fn room_to_commit(
        &self,
        client: ClientId,
        bytes: usize,
        weight: usize,
        price: impl Fn() -> usize,
    ) -> Option<OwnedSemaphorePermit> {
        let weight = u32::try_from(weight).unwrap_or(u32::MAX).clamp(LEAST_WEIGHT, COMMITTING);
        let mut owed = bytes;
        loop {
            // Asked with the room in hand, or all that have waited would go through in the first moment without a crowd.
            let room = self.module.paces.committing.acquire_many(client, weight).await;
            if owed == 0 || price() == 0 {
                return room;
            }
            // Without the room, or all would wait for one client's megabytes.
            drop(room);
            owed = self.module.paces.crowded.wait(client, owed, &price).await;
        }
    }

    /// Waits until a message of so many bytes may go to other nodes.
    pub(crate) async fn pace_message(&self, client: ClientId, bytes: usize, is_held_back: impl Fn() -> bool) {
        self.module.paces.messages.wait(client, bytes, || 1).await;
        if is_held_back() {
            let rate = &self.module.paces.held_back_messages;
            if !rate.bucket().has(bytes as u64, Instant::now()) {
                self.exceeded(Quota::Window);
            }
            rate.wait(client, bytes, || is_held_back().into()).await;
        }
    }

    pub(crate) fn has_send_quota(&self) -> bool {
        self.policy.quotas().bytes_sent_per_sec.is_some()
    }

    /// Waits until its rate lets so many bytes go out through a socket.
    pub(crate) async fn pace_sending(&self, client: ClientId, bytes: usize) {
        if self.has_send_quota() && !self.sent.bucket().has(bytes as u64, Instant::now()) {
            self.exceeded(Quota::Sent);
        }
        self.sent.wait(client, bytes, || 1).await;
    }

    pub(crate) async fn pace_connect(&self, client: ClientId) {
        self.module.paces.connects.wait(client, 1, || 1).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_policy::Policy;
    use std::sync::atomic::Ordering;
    use std::time::Duration;

    #[tokio::test]
    async fn floods_of_batches_and_messages_wait_in_their_own_module() {
        let is_ready = |wait: std::pin::Pin<&mut dyn Future<Output = ()>>| {
            wait.poll(&mut std::task::Context::from_waker(std::task::Waker::noop())).is_ready()
        };
        let commits = |grant: &ModuleGrant| {
            is_ready(std::pin::pin!(async { drop(grant.room_to_commit(ClientId(0), 1, 1, || 0).await) }))
        };
        let [flooding, neighbour] =
            [(); 2].map(|()| ModuleGrant::new("test".to_owned(), Policy::default_denied(), None));
        let large = flooding.room_to_commit(ClientId(0), 1, 4 << 20, || 0).await;
        assert!(!commits(&flooding));
        assert!(commits(&neighbour));
        drop(large);
        assert!(commits(&flooding));
        // While the log is crowded, a gibibyte waits and holds up nobody else.
        let is_crowded = std::sync::atomic::AtomicBool::new(true);
        let waits = flooding
            .room_to_commit(ClientId(0), 1 << 30, 1 << 30, || is_crowded.load(Ordering::Relaxed).into());
        let mut waits = std::pin::pin!(waits);
        for grant in [&flooding, &neighbour] {
            tokio::select! {
                biased;
                _ = &mut waits => panic!("it has not waited"),
                _ = grant.room_to_commit(ClientId(1), 1, 1, || 1) => {}
            }
        }
        // The crowd is back before the gibibyte has its room.
        let before = flooding.room_to_commit(ClientId(1), 1, 1, || 0).await;
        is_crowded.store(false, Ordering::Relaxed);
        let moment = Duration::from_millis(100);
        assert!(tokio::time::timeout(moment, &mut waits).await.is_err());
        is_crowded.store(true, Ordering::Relaxed);
        drop(before);
        assert!(tokio::time::timeout(moment, &mut waits).await.is_err());
        is_crowded.store(false, Ordering::Relaxed);
        drop(waits.await);
        let mut sends = std::pin::pin!(flooding.pace_message(ClientId(0), 1 << 30, || false));
        for grant in [&flooding, &neighbour] {
            tokio::select! {
                biased;
                () = &mut sends => panic!("it has not waited"),
                () = grant.pace_message(ClientId(1), 60_000, || false) => {}
            }
        }
        let lagging = neighbour.pace_message(ClientId(1), 2 << 20, || true);
        assert!(tokio::time::timeout(moment, lagging).await.is_err());
        assert_eq!([&flooding, &neighbour].map(|grant| grant.times_exceeded(Quota::Window)), [0, 1]);
        assert!(tokio::time::timeout(moment, flooding.pace_sending(ClientId(0), 1 << 30)).await.is_err());
    }
}
