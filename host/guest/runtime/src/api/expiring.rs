//! `numax:runtime/expiring`.

use super::Answer;
use super::bindings::host::expiring::Host;
use crate::session::{Session, SessionError};
use numax_crdt::Kind;
use numax_expiry::ClusterTime;
use std::time::Duration;

const KIND: Kind = Kind::EXPIRING;

async fn time(session: &mut Session) -> Answer<ClusterTime> {
    session.backend().cluster_time().await.map_err(SessionError::Unavailable)
}

impl Host for Session {
    async fn get(&mut self, key: String) -> Answer<Option<Vec<u8>>> {
        let key = self.readable(KIND, &key)?;
        let now = time(self).await?.now_ms;
        let found = self.step(|draft| numax_expiry::get(draft, &key, now)).await?;
        if let Some(found) = &found {
            // No batch announces that a value has expired. The clock counts whole milliseconds.
            let left = Duration::from_millis(found.deadline_ms.saturating_sub(now).saturating_add(1));
            self.live.record(|reads| reads.add_expiry(left));
        }
        super::page::one(self, found.map(|found| found.value.into()))
    }

    async fn set(&mut self, key: String, value: Vec<u8>, ttl_ms: u64) -> Answer<()> {
        let key = self.writable(KIND, &key, value.len())?;
        let _held = self.hold_bytes(value.len())?;
        let value = bytes::Bytes::from(value);
        let time = time(self).await?;
        let start = time.start_of_ttl(ttl_ms).map_err(SessionError::Unavailable)?;
        self.step(|draft| {
            numax_expiry::set_with_timer(draft, &key, value.clone(), ttl_ms, start, time.timer_start)
        })
        .await
    }

    async fn remove(&mut self, key: String) -> Answer<()> {
        let key = self.writable(KIND, &key, 0)?;
        let now = time(self).await?.now_ms;
        self.step_with_increments(|draft, turn| turn.remove(draft, &key, now)).await
    }

    async fn increment(&mut self, key: String, by: u64, window_ms: u64) -> Answer<u64> {
        // The call returns the total, so it also reads. A rate limit counts requests, and does not end live connections.
        self.authorise_read(KIND, &key)?;
        let key = self.writable(KIND, &key, size_of::<u64>())?;
        let ClusterTime { now_ms, timer_start, .. } = time(self).await?;
        self.step_with_increments(|draft, turn| {
            if let Some(start) = timer_start.filter(|_| by > 0) {
                numax_expiry::start_window_timer(draft, &key, window_ms, now_ms, start)?;
            }
            turn.increment(draft, &key, by, window_ms, now_ms)
        })
        .await
    }

    async fn count(&mut self, key: String, window_ms: u64) -> Answer<u64> {
        let key = self.readable(KIND, &key)?;
        let now = time(self).await?.now_ms;
        self.step_with_increments(|draft, turn| turn.increment(draft, &key, 0, window_ms, now)).await
    }
}
