//! The choice among the connections that may give way: one of the largest client, and of those the first in the caller's order.

use super::Connections;
use super::client::{Client, is_far_more, size};
use super::state::{BUSY, State};
use crate::grant::ModuleGrant;
use std::cmp::Reverse;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// What makes a client large. It depends on what lacks: a client that a slow module keeps waiting is not large in any other.
#[derive(Clone, Copy)]
pub(super) enum By<'a> {
    /// Its connections and streams, for room among those.
    Connections,
    /// Its requests to one module, for that module's room.
    RequestsTo(&'a ModuleGrant),
    /// Its requests to all, for the node's room. Of one client those go first whose module has the larger part of that.
    Requests { part: &'a dyn Fn(&State) -> u64 },
}

/// The connections of a server, in the order of one lack.
#[derive(Clone, Copy)]
pub(super) struct Victims<'a> {
    pub(super) all: &'a Connections,
    pub(super) by: By<'a>,
}

impl Victims<'_> {
    fn has(self, client: &Client) -> usize {
        match self.by {
            By::Connections => client.open(),
            By::RequestsTo(grant) => client.tally(grant).requests,
            By::Requests { .. } => client.requests(),
        }
    }

    /// Asks the one to close that has had a reason `since` the earliest time. False if that is [`BUSY`] for all.
    pub(super) fn close(self, may: impl Fn(&State) -> bool, since: impl Fn(&State, u64) -> u64) -> bool {
        let rank = |state: &State, now| Some(since(state, now)).filter(|since| *since != BUSY && may(state));
        self.choose(rank).inspect(|state| state.close.notify_one()).is_some()
    }

    /// Closes what has been slow longest `among` all that hold what lacks. But no request while the asker, or another client that is there,
    /// has far more than its own: on a mobile link a download is silent for seconds, behind its siblings or in the system's buffer.
    /// Unless such requests have a quarter of the room, as only a crowd does.
    pub(super) fn close_slow(
        self,
        asker: &Client,
        among: impl Fn(&State) -> bool,
        since: impl Fn(&State, u64) -> u64,
    ) -> bool {
        let (now, mut most, mut all, mut slow) = (self.all.now(), self.has(asker), 0, Vec::new());
        for state in self.all.open().values().filter(|state| among(state)) {
            most = most.max(self.has(&state.client));
            all += 1;
            if since(state, now) != BUSY && !state.closing.load(Ordering::Relaxed) {
                slow.push(state.clone());
            }
        }
        let is_small = |state: &State| state.has_request() && is_far_more(most, self.has(&state.client));
        let is_crowd = 4 * slow.iter().filter(|state| is_small(state)).count() > all;
        !slow.is_empty() && self.close(|state| among(state) && (is_crowd || !is_small(state)), &since)
    }

    /// Ends the youngest of these, whatever it is doing.
    pub(super) fn evict(self, may: impl Fn(&State) -> bool) -> Option<Arc<State>> {
        self.evict_by(may, |_| ())
    }

    /// The same among those with the least `rank`.
    pub(super) fn evict_by<R: Ord>(
        self,
        may: impl Fn(&State) -> bool,
        rank: impl Fn(&State) -> R,
    ) -> Option<Arc<State>> {
        self.choose(|state, _| may(state).then(|| (rank(state), Reverse(state.opened)))).inspect(|state| {
            state.evicted.store(true, Ordering::Relaxed);
            state.client.was_evicted.store(true, Ordering::Relaxed);
            state.close.notify_one();
        })
    }

    /// The one with the least `rank` among those of the largest clients that have any; it counts as closing.
    fn choose<R: Ord>(self, rank: impl Fn(&State, u64) -> Option<R>) -> Option<Arc<State>> {
        let (now, open) = (self.all.now(), self.all.open());
        let order = |state: &State| {
            let rank = rank(state, now)?;
            let part = if let By::Requests { part } = self.by { part(state) } else { 0 };
            Some((Reverse(size(self.has(&state.client))), Reverse(part), rank))
        };
        let (_, state) = open
            .values()
            .filter(|state| !state.closing.load(Ordering::Relaxed))
            .filter_map(|state| Some((order(state)?, state)))
            .min_by(|(one, _), (other, _)| one.cmp(other))?;
        state.closing.store(true, Ordering::Relaxed);
        Some(state.clone())
    }
}
