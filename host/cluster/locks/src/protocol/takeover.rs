//! Ends a session, publishes those of its proposals that may have been confirmed, and frees its names.
//!
//! Any nodes may do this at once, and at any time. The seal stops further confirmations once a majority has it. That majority has
//! every confirmed proposal. A claim then makes all nodes agree on the session's end.

use numax_claims::{Event as VoteEvent, Outcome, Request};
use numax_crdt::{Dot, Origin, VersionVector};

use super::{Locks, Purpose, RETRY_MS};
use crate::config::Planted;
use crate::event::{Effect, Report};
use crate::owner::end_key;
use crate::store::{Edit, Found, Query};

#[derive(Debug)]
pub(super) struct Takeover {
    step: Step,
    /// Whether this node found the end undecided, and so reports the takeover.
    has_claimed: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Sealing,
    Syncing,
    Reading,
    /// With the proposed end.
    Claiming(u64),
    /// With the end.
    Publishing(u64),
    Freeing,
    /// With the time to go on, and the end if it is known.
    Pausing(u64, Option<u64>),
}

impl Locks {
    /// Whether this node is taking a session over.
    #[must_use]
    pub fn is_taking_over(&self, session: Origin) -> bool {
        self.takeovers.contains_key(&session)
    }

    pub(super) fn take_over(&mut self, session: Origin) {
        self.take_over_to(session, None);
    }

    /// With a known `end`, no other node is needed.
    pub(super) fn take_over_to(&mut self, session: Origin, end: Option<u64>) {
        if !self.is_taking_over(session) {
            self.takeovers.insert(session, Takeover { step: Step::Sealing, has_claimed: false });
            self.leave_session(session);
            self.begin_takeover(session, end);
        }
    }

    fn begin_takeover(&mut self, session: Origin, end: Option<u64>) {
        match end {
            Some(end) => self.publish_to(session, end),
            None => {
                self.set_step(session, Step::Sealing);
                let seal = if self.config.has_bug(Planted::TakeoverWithoutSeal) {
                    Edit::Continue
                } else {
                    Edit::Seal
                };
                self.write(Purpose::Takeover(session), seal(session));
            }
        }
    }

    pub(super) fn takeover_written(&mut self, session: Origin, heads: Option<VersionVector>) {
        match (self.step_of(session), heads) {
            (Some(Step::Sealing), Some(heads)) => {
                self.set_step(session, Step::Syncing);
                if self.config.has_bug(Planted::TakeoverWithoutHeads) {
                    return self.takeover_voted(session, Outcome::Synced(heads));
                }
                self.call(Purpose::Takeover(session), |call| VoteEvent::Sync(call, heads));
            }
            (Some(Step::Freeing), Some(_)) => self.end_takeover(session),
            _ => self.pause_takeover(session, None),
        }
    }

    pub(super) fn takeover_voted(&mut self, session: Origin, outcome: Outcome) {
        match (self.step_of(session), outcome) {
            (Some(Step::Syncing), Outcome::Synced(heads)) => {
                self.set_step(session, Step::Reading);
                self.read(Purpose::Takeover(session), Query::Session(session, heads));
            }
            (Some(Step::Claiming(end)), Outcome::Won(_)) => self.publish_to(session, end),
            // If another end has won, the next attempt reads it.
            _ => self.pause_takeover(session, None),
        }
    }

    pub(super) fn takeover_read(&mut self, session: Origin, found: Option<Found>) {
        let Some(rows) = found.and_then(|mut found| found.sessions.remove(&session)) else {
            return self.pause_takeover(session, None);
        };
        if let Some(end) =
            rows.end.or(self.config.has_bug(Planted::TakeoverWithoutClaim).then_some(rows.last))
        {
            let end = if self.config.has_bug(Planted::PublishesPastEnd) { rows.last } else { end };
            return self.publish_to(session, end);
        }
        self.takeovers.insert(session, Takeover { step: Step::Claiming(rows.last), has_claimed: true });
        // Without a time, the ids of two racing attempts decide which gives way.
        let request =
            Request { key: end_key(session), owner: rows.last.to_string(), ttl_ms: None, unix_ms: 0 };
        self.call(Purpose::Takeover(session), |call| VoteEvent::Claim(call, request));
    }

    fn publish_to(&mut self, session: Origin, end: u64) {
        let end = if self.config.has_bug(Planted::FreesBeforePublishing) { 0 } else { end };
        self.set_step(session, Step::Publishing(end));
        self.publish(Purpose::Takeover(session), Dot { origin: session, seq: end });
    }

    pub(super) fn takeover_published(&mut self, session: Origin, last: Option<u64>) {
        let Some(Step::Publishing(end)) = self.step_of(session) else { return };
        if last.is_none_or(|last| last < end) {
            return self.pause_takeover(session, Some(end));
        }
        self.session_decided(session, end);
        self.set_step(session, Step::Freeing);
        self.write(Purpose::Takeover(session), Edit::Free(session));
    }

    fn end_takeover(&mut self, session: Origin) {
        if self.takeovers.remove(&session).is_some_and(|takeover| takeover.has_claimed) {
            self.counters.takeovers += 1;
            self.fx.push(Effect::Report(Report::TookOver(self.name_of(session.node))));
        }
        // The survey finds what did not fit in the batch, and what has arrived since.
        self.survey_soon();
        // A turn that has ended since the publication still needs its result.
        if self.has_ended_turns(session) {
            self.take_over(session);
        }
    }

    fn pause_takeover(&mut self, session: Origin, end: Option<u64>) {
        self.set_step(session, Step::Pausing(self.now + RETRY_MS, end));
    }

    pub(super) fn tick_takeovers(&mut self) {
        let due = self.takeovers.iter().filter_map(|(session, takeover)| match takeover.step {
            Step::Pausing(until, end) if until <= self.now => Some((*session, end)),
            _ => None,
        });
        for (session, end) in Vec::from_iter(due) {
            self.begin_takeover(session, end);
        }
    }

    fn step_of(&self, session: Origin) -> Option<Step> {
        self.takeovers.get(&session).map(|takeover| takeover.step)
    }

    fn set_step(&mut self, session: Origin, step: Step) {
        self.takeovers.entry(session).and_modify(|takeover| takeover.step = step);
    }
}
