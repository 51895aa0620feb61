//! Watches what the handler of a connection has read, and limits how often a module's connections are checked for that.

use super::changes::Subscription;
use super::doubt::{Cause, Doubt};
use super::hub::Hub;
use crate::session::SessionError;
use crate::session::reads::{Read, Reads};
use crate::tables::Statement;
use numax_limits::Reservation;
use numax_sql::MAX_ROWS;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The shortest pause between two checks of one connection.
const MIN_PAUSE: Duration = Duration::from_millis(100);

/// What a check takes of its module's time. Values that never stop changing cause at most 200 requests a second, or 4,000 queries.
const REQUEST_COST: Duration = Duration::from_millis(5);
const QUERY_COST: Duration = Duration::from_micros(250);

/// The subscriptions of one connection. Dropping it ends them.
#[derive(Default)]
pub(crate) struct Watches {
    subscriptions: BTreeMap<Read, Subscription>,
    _memory: Option<Reservation>,
}

impl Hub {
    /// Makes `watches` raise `doubt` when any of `reads` changes. Raises it at once for a change that came before its watch.
    pub(crate) async fn watch(
        &self,
        watches: &mut Watches,
        reads: &Reads,
        doubt: &Arc<Doubt>,
    ) -> Result<(), SessionError> {
        watches.subscriptions.retain(|read, _| reads.values.contains(read));
        watches._memory = None;
        let Some(began) = reads.began.filter(|_| !reads.values.is_empty()) else { return Ok(()) };
        watches._memory = Some(self.reserve(reads.bytes())?);
        self.start_changes().await?;
        let replica = self.context.runtime.backend().replica().await.map_err(SessionError::Unavailable)?;
        for read in &reads.values {
            if watches.subscriptions.contains_key(read) {
                continue;
            }
            let cause = if read.is_table { Cause::Tables } else { Cause::Values };
            watches.subscriptions.insert(read.clone(), self.subscribe(read, doubt.clone(), cause));
            let key = (!read.keys.is_prefix).then_some(read.keys.start.as_slice());
            if replica.may_have_changed(read.kind, key, began) {
                doubt.raise(cause);
            }
        }
        Ok(())
    }

    fn subscribe(&self, read: &Read, doubt: Arc<Doubt>, cause: Cause) -> Subscription {
        let entries = read.entries.clone();
        self.changes.subscribe(read.kind, &read.keys.start, read.keys.is_prefix, move |notice| {
            // A change of very many entries names none.
            let changed = notice.map(|notice| &notice.change.entries).filter(|all| !all.is_empty());
            if changed.is_none_or(|changed| changed.iter().any(|entry| entries.contains(entry))) {
                doubt.raise(cause);
            }
        })
    }

    /// Whether the handler's queries still have the same results. That is much cheaper to find out than the handler's response.
    pub(crate) async fn has_same_results(&self, reads: &Reads) -> bool {
        let _check = self.recheck_permits.acquire().await;
        let _query = self.context.live_queries.acquire().await;
        for (statement, digest) in &reads.queries {
            let statement = statement.clone();
            let select =
                self.context.run(|mut session| async move { session.select(statement, MAX_ROWS).await });
            if select.await.ok().and_then(|answer| Statement::digest(&answer)) != Some(*digest) {
                return false;
            }
        }
        true
    }

    /// Counts a check of a connection with these reads. Returns the earliest time for its next one.
    pub(crate) fn count_check(&self, reads: &Reads, checked: Cause) -> Instant {
        let cost = match checked {
            Cause::Tables => QUERY_COST * reads.queries.len() as u32,
            Cause::Values => REQUEST_COST,
        };
        let now = Instant::now();
        let mut paid_at = self.checks_paid_at.lock();
        *paid_at = now.max(*paid_at) + cost;
        (now + MIN_PAUSE).max(*paid_at)
    }
}
