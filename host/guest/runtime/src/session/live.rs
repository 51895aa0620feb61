//! What a guest asks the host to do with the connection of its request.

use super::followed_query::FollowedQuery;
use super::reads::{ReadLog, Reads};
use super::{SessionError, fits};
use numax_crdt::{Key, Kind};
use numax_policy::{KeyPattern, Policy, TopicPattern};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Patterns, topics and queries that one connection may name.
const MAX_NAMES: usize = 100;

/// Bytes of the statements and parameters that one connection keeps.
const MAX_QUERY_BYTES: usize = 64 << 10;

/// Values by family and key.
pub(crate) type Selection = BTreeSet<(Kind, KeyPattern)>;

/// The `live` calls of one request.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Plan {
    /// Values whose changes are sent. The policy lets the module read all of them.
    pub(crate) follow: Selection,
    /// The part of `follow` whose current rows are sent first.
    pub(crate) initial: Selection,
    /// Live queries, in the order of the calls.
    pub(crate) queries: Vec<FollowedQuery>,
    pub(crate) topics: BTreeSet<TopicPattern>,
    /// Whether the client's messages become POST requests.
    pub(crate) send: bool,
    pub(crate) edit: Option<Edit>,
    /// What the handler has read before its response.
    pub(crate) reads: Reads,
}

/// An extension of a request whose writes are rolled back. The host repeats a request with it after a change, so that handlers
/// that write what they read do not cause each other's checks without end.
#[derive(Clone, Copy)]
pub(crate) struct DiscardWrites;

/// The arguments of `live.edit`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Edit {
    pub(crate) key: Key,
    pub(crate) write: bool,
    pub(crate) name: String,
}

impl Plan {
    fn is_feed(&self) -> bool {
        !self.follow.is_empty() || !self.queries.is_empty() || !self.topics.is_empty()
    }

    /// Whether an open connection can change from one plan to the other. The parameters of their queries may differ.
    pub(crate) fn is_compatible(&self, other: &Plan) -> bool {
        let queries = self.queries.iter().map(FollowedQuery::without_parameters);
        (&self.follow, &self.initial, &self.topics, self.send)
            == (&other.follow, &other.initial, &other.topics, other.send)
            && queries.eq(other.queries.iter().map(FollowedQuery::without_parameters))
            && self.edit.as_ref().map(|edit| &edit.key) == other.edit.as_ref().map(|edit| &edit.key)
    }

    /// Whether a policy allows all the data that the plan sends. Queries need no check: each run uses the latest policy's tables.
    pub(crate) fn is_allowed(&self, policy: &Policy) -> bool {
        self.follow.iter().all(|(kind, keys)| policy.access(*kind).read.cover(keys))
            && self
                .topics
                .iter()
                .all(|topic| policy.subscribe().iter().any(|granted| granted.contains(topic)))
            && self.edit.iter().all(|edit| policy.access(Kind::Doc).can_read(edit.key.as_bytes()))
    }
}

/// Collects a plan from the start of a GET request until its response begins.
#[derive(Clone, Default)]
pub(crate) struct PlanSlot(Arc<Mutex<Slot>>);

#[derive(Default)]
struct Slot {
    plan: Option<Plan>,
    reads: ReadLog,
}

impl PlanSlot {
    pub(crate) fn begin_request(&self, is_get: bool) {
        let mut slot = self.0.lock();
        slot.plan = is_get.then(Plan::default);
        if is_get {
            slot.reads.begin();
        }
    }

    /// Returns the plan, if it has anything to send.
    pub(crate) fn finish(&self) -> Option<Plan> {
        let mut slot = self.0.lock();
        let plan = slot.plan.take().filter(|plan| plan.is_feed() || plan.edit.is_some());
        let plan = plan.map(|plan| Plan { reads: slot.reads.to_reads(), ..plan });
        slot.reads.clear();
        plan
    }

    /// Records a read, if the request can still become a live connection.
    pub(crate) fn record(&self, read: impl FnOnce(&mut ReadLog)) {
        let mut slot = self.0.lock();
        if slot.plan.is_some() {
            read(&mut slot.reads);
        }
    }

    /// Adds a call to the plan. A call that fails changes nothing.
    pub(crate) fn add(&self, call: impl FnOnce(&mut Plan)) -> Result<(), SessionError> {
        let mut slot = self.0.lock();
        slot.plan = Some(Self::extended(slot.plan.as_ref(), call)?);
        Ok(())
    }

    /// Fails as [`PlanSlot::add`] would, and changes nothing.
    pub(crate) fn check(&self, call: impl FnOnce(&mut Plan)) -> Result<(), SessionError> {
        Self::extended(self.0.lock().plan.as_ref(), call).map(drop)
    }

    fn extended(plan: Option<&Plan>, call: impl FnOnce(&mut Plan)) -> Result<Plan, SessionError> {
        let invalid = |text: &str| Err(SessionError::Invalid(text.to_owned()));
        let Some(plan) = plan else {
            return invalid("live calls work only in a GET request, before its response begins");
        };
        let mut next = plan.clone();
        call(&mut next);
        if next.edit.is_some() && next.is_feed() || plan.edit.is_some() && !plan.is_compatible(&next) {
            return invalid(
                "an editor's connection carries one document and nothing else; open a second connection",
            );
        }
        if next.follow.len() + next.queries.len() + next.topics.len() > MAX_NAMES {
            return invalid(&format!("a connection can name {MAX_NAMES} keys and topics; use a pattern"));
        }
        let query_bytes = next.queries.iter().map(FollowedQuery::bytes).sum();
        fits("text of a connection's queries and parameters", query_bytes, MAX_QUERY_BYTES)?;
        Ok(next)
    }
}
