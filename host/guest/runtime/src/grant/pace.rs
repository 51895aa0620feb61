//! How fast a module may use what it shares with its neighbours: the committer, the links to peers, the uplink. Beyond that its guests wait.

use super::{ModuleGrant, SessionError};
use crate::bus::CROWDED_BYTES_PER_SECOND;
use numax_limits::{Bucket, Permits, Quota, Rate};
use std::net::SocketAddr;
use std::time::Instant;
use tokio::sync::OwnedSemaphorePermit;

/// Bytes of one module's batches that wait for the committer at a time. Those of its neighbours wait behind them.
const COMMITTING: u32 = 256 << 10;

/// What a batch counts of that at least: the committer may find megabytes of rows where its turn saw none.
const LEAST_WEIGHT: u32 = 4 << 10;

/// Bytes of messages that one module sends to other nodes in a second: each passes the one task that also replicates.
const MESSAGE_BYTES_PER_SECOND: u64 = 4 << 20;

/// The same while the bus holds it back.
const HELD_BACK_MESSAGE_BYTES_PER_SECOND: u64 = 256 << 10;

/// Bytes of UDP that a module without `bytes_sent_per_sec` may send in a second. Unlike TCP, UDP has no congestion control.
pub(super) const SENT_BYTES_PER_SECOND: u64 = 512 << 10;

/// Bytes that each write or datagram counts on top of its payload.
pub(crate) const PACKET_HEADERS: usize = 64;

/// DNS lookups a second, and how many seconds' worth may go at once. A name server that gets too many refuses the whole machine.
const LOOKUPS_PER_SECOND: u64 = 20;
const LOOKUP_BURST_SECONDS: u8 = 10;

/// Connections that a module without `bytes_sent_per_sec` attempts in a second.
const CONNECTS_PER_SECOND: u64 = 2000;

#[derive(Debug)]
pub(super) struct Paces {
    messages: Rate,
    held_back_messages: Rate,
    connects: Rate,
    crowded: Rate,
    committing: Permits,
}

impl Paces {
    pub(super) fn new(now: Instant) -> Paces {
        Paces {
            messages: Rate::new(MESSAGE_BYTES_PER_SECOND, now),
            held_back_messages: Rate::new(HELD_BACK_MESSAGE_BYTES_PER_SECOND, now),
            connects: Rate::new(CONNECTS_PER_SECOND, now),
            crowded: Rate::new(CROWDED_BYTES_PER_SECOND, now),
            committing: Permits::new(COMMITTING as usize),
        }
    }
}

/// The rate of DNS lookups scales with `bytes_sent_per_sec`, down to a tenth.
pub(super) fn lookup_rate(bytes_sent_per_sec: Option<u64>, now: Instant) -> Rate {
    let scaled = bytes_sent_per_sec
        .map_or(LOOKUPS_PER_SECOND, |bytes| bytes.saturating_mul(LOOKUPS_PER_SECOND) / SENT_BYTES_PER_SECOND);
    Bucket::with_burst(scaled.max(LOOKUPS_PER_SECOND / 10), LOOKUP_BURST_SECONDS, now).into()
}

impl ModuleGrant {
    /// Waits until a batch of so many bytes, and of that [weight](numax_replica::Draft::weight), may go to the committer. Its
    /// bytes have a [`price`](Rate::wait) while writers crowd it or a peer.
    pub(crate) async fn room_to_commit(
        &self,
        bytes: usize,
        weight: usize,
        price: impl Fn() -> usize,
    ) -> Option<OwnedSemaphorePermit> {
        let weight = u32::try_from(weight).unwrap_or(u32::MAX).clamp(LEAST_WEIGHT, COMMITTING);
        let mut owed = bytes;
        loop {
            // Asked with the room in hand, or all that have waited would go through in the first moment without a crowd.
            let room = self.module.paces.committing.acquire_many(weight).await;
            if owed == 0 || price() == 0 {
                return room;
            }
            // Without the room, or all would wait for one batch's megabytes.
            drop(room);
            owed = self.module.paces.crowded.wait(owed, &price).await;
        }
    }

    /// Charges the write quotas with a part of an upload. It waits for them, because a refusal would end the whole upload.
    ///
    /// # Errors
    /// A quota is 0, or is used up in a deterministic run, whose clock does not advance meanwhile.
    pub(crate) async fn pace_upload(&self, bytes: usize) -> Result<(), SessionError> {
        let buckets = [(&self.ops, 1), (&self.bytes, bytes as u64)];
        let is_closed =
            buckets.iter().any(|(bucket, _)| bucket.as_ref().is_some_and(|it| it.per_second() == 0));
        if is_closed || self.deterministic.is_some() {
            return self.charge(bytes);
        }
        for (bucket, tokens) in buckets {
            while let Some(Err(wait)) = bucket.as_ref().map(|bucket| bucket.take(tokens, Instant::now())) {
                tokio::time::sleep(wait).await;
            }
        }
        Ok(())
    }

    /// Waits until a message of so many bytes may go to other nodes.
    pub(crate) async fn pace_message(&self, bytes: usize, is_held_back: impl Fn() -> bool) {
        self.module.paces.messages.wait(bytes, || 1).await;
        if is_held_back() {
            let rate = &self.module.paces.held_back_messages;
            if !rate.bucket().has(bytes as u64, Instant::now()) {
                self.exceeded(Quota::Window);
            }
            rate.wait(bytes, || is_held_back().into()).await;
        }
    }

    pub(crate) fn has_send_quota(&self) -> bool {
        self.policy.quotas().bytes_sent_per_sec.is_some()
    }

    /// Waits until its rate lets so many bytes go out through a socket.
    pub(crate) async fn pace_sending(&self, bytes: usize) {
        if self.has_send_quota() && !self.sent.bucket().has(bytes as u64, Instant::now()) {
            self.exceeded(Quota::Sent);
        }
        self.sent.wait(bytes, || 1).await;
    }

    /// Waits until the module may attempt a connection.
    pub(crate) async fn pace_connect(&self, server: SocketAddr) {
        const WARNING: &str = "the module's connections are throttled to 2000 new ones a second; to replace that limit, set \
            bytes_sent_per_sec under [quotas] in its policy";
        match self.has_send_quota() {
            _ if server.ip().to_canonical().is_loopback() => {}
            true => self.pace_sending(3 * PACKET_HEADERS).await,
            false => self.pace_flow(&self.module.paces.connects, WARNING).await,
        }
    }

    /// Waits until the module may send a DNS query.
    pub(crate) async fn pace_lookup(&self) {
        const WARNING: &str = "the module's DNS lookups are throttled to 20 a second for each 512 KiB of its bytes_sent_per_sec; set or \
            raise that under [quotas] in its policy";
        self.pace_flow(&self.lookups, WARNING).await;
    }

    async fn pace_flow(&self, rate: &Rate, warning: &'static str) {
        if !rate.bucket().has(1, Instant::now()) {
            self.exceeded(Quota::Flows);
            self.warn_once(warning);
        }
        rate.wait(1, || 1).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_policy::Policy;
    use std::sync::atomic::Ordering;
    use std::time::Duration;

    #[tokio::test]
    async fn attempts_to_connect_wait_unless_they_are_over_loopback() {
        for (server, waits) in [("192.0.2.1:80", true), ("127.0.0.1:80", false)] {
            let grant = ModuleGrant::new("test".to_owned(), Policy::default_denied(), None);
            for _ in (0..100_000).take_while(|_| grant.times_exceeded(Quota::Flows) == 0) {
                grant.pace_connect(server.parse().unwrap()).await;
            }
            assert_eq!(grant.times_exceeded(Quota::Flows) > 0, waits);
        }
    }

    #[tokio::test]
    async fn floods_of_batches_and_messages_wait_in_their_own_module() {
        let is_ready = |wait: std::pin::Pin<&mut dyn Future<Output = ()>>| {
            wait.poll(&mut std::task::Context::from_waker(std::task::Waker::noop())).is_ready()
        };
        let commits = |grant: &ModuleGrant| {
            is_ready(std::pin::pin!(async { drop(grant.room_to_commit(1, 1, || 0).await) }))
        };
        let [flooding, neighbour] =
            [(); 2].map(|()| ModuleGrant::new("test".to_owned(), Policy::default_denied(), None));
        let large = flooding.room_to_commit(1, 4 << 20, || 0).await;
        assert!(!commits(&flooding));
        assert!(commits(&neighbour));
        drop(large);
        assert!(commits(&flooding));
        // While the log is crowded, a gibibyte waits and holds up nobody else.
        let is_crowded = std::sync::atomic::AtomicBool::new(true);
        let waits = flooding.room_to_commit(1 << 30, 1 << 30, || is_crowded.load(Ordering::Relaxed).into());
        let mut waits = std::pin::pin!(waits);
        for grant in [&flooding, &neighbour] {
            tokio::select! {
                biased;
                _ = &mut waits => panic!("it has not waited"),
                _ = grant.room_to_commit(1, 1, || 1) => {}
            }
        }
        // The crowd is back before the gibibyte has its room.
        let before = flooding.room_to_commit(1, 1, || 0).await;
        is_crowded.store(false, Ordering::Relaxed);
        let moment = Duration::from_millis(100);
        assert!(tokio::time::timeout(moment, &mut waits).await.is_err());
        is_crowded.store(true, Ordering::Relaxed);
        drop(before);
        assert!(tokio::time::timeout(moment, &mut waits).await.is_err());
        is_crowded.store(false, Ordering::Relaxed);
        drop(waits.await);
        let mut sends = std::pin::pin!(flooding.pace_message(1 << 30, || false));
        for grant in [&flooding, &neighbour] {
            tokio::select! {
                biased;
                () = &mut sends => panic!("it has not waited"),
                () = grant.pace_message(60_000, || false) => {}
            }
        }
        let lagging = neighbour.pace_message(2 << 20, || true);
        assert!(tokio::time::timeout(moment, lagging).await.is_err());
        assert_eq!([&flooding, &neighbour].map(|grant| grant.times_exceeded(Quota::Window)), [0, 1]);
        assert!(tokio::time::timeout(moment, flooding.pace_sending(1 << 30)).await.is_err());
    }
}
