//! Decides the turns that have ended: a ballot confirms the session's proposals so far, and then the node publishes them.
//!
//! One ballot runs at a time, for all names. The turns that end meanwhile share the next one. A turn that wrote nothing needs a ballot
//! that began after it ended, because only that shows that no takeover came first.

use numax_claims::{Event as VoteEvent, Outcome};
use numax_crdt::{Dot, Key, Origin};

use super::session::Own;
use super::{Locks, Purpose, RETRY_MS};
use crate::config::Planted;
use crate::event::{Effect, Ending, Failure};
use crate::owner::session_row;

const TAKEN_OVER: &str = "the node's locks were taken over before the turn was confirmed";

/// A turn that waits for its confirmation.
#[derive(Debug)]
pub(super) struct Ended {
    id: u64,
    key: Key,
    session: Origin,
    wrote: Option<u64>,
    deadline: u64,
    step: Step,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Ended,
    InBallot,
    Confirmed,
    Publishing,
}

impl Locks {
    /// Whether a turn of this node waits for its confirmation under a name.
    pub(super) fn is_deciding(&self, key: &Key, session: Origin) -> bool {
        self.ended.iter().any(|turn| turn.session == session && turn.key == *key)
    }

    pub(super) fn has_ended_turns(&self, session: Origin) -> bool {
        self.ended.iter().any(|turn| turn.session == session)
    }

    pub(super) fn decide(&mut self, id: u64, key: Key, Ending { session, wrote, undecided }: Ending) {
        let deadline = self.now + self.config.claims.timeout_ms;
        let mut turn = Ended { id, key, session, wrote, deadline, step: Step::Ended };
        let Some(own) = self.own.get(session) else {
            self.ended.push(turn);
            self.void_readers(session);
            if wrote.is_some() {
                self.take_over(session);
            }
            return;
        };
        if let Some(last) = undecided {
            own.proposed = own.proposed.max(last.number);
            if !self.config.has_bug(Planted::BallotOmitsProposals) {
                own.batches.set_max(last.carrier.origin, last.carrier.seq);
            }
        }
        // Another name of the same turn can have begun the ballot for its proposal.
        match wrote {
            Some(number) if number <= own.confirmed => turn.step = Step::Confirmed,
            Some(number) if Some(number) <= own.ballot => turn.step = Step::InBallot,
            None if own.ballot.is_some() && self.config.has_bug(Planted::JoinsOpenBallot) => {
                turn.step = Step::InBallot
            }
            _ => {}
        }
        self.ended.push(turn);
        self.advance_decisions();
    }

    /// Opens a ballot and starts a publication, as far as each is needed and possible.
    fn advance_decisions(&mut self) {
        let Own::Open(own) = &mut self.own else { return };
        if self.now < own.retry_at {
            return;
        }
        let session = own.origin;
        let ended = &mut self.ended;
        let mut ballot = None;
        if own.ballot.is_none()
            && (advance(ended, session, Step::Ended, Step::InBallot) || own.proposed > own.confirmed)
        {
            own.ballot = Some(own.proposed);
            ballot = Some(own.batches.clone());
        }
        let mut last = None;
        // A turn that wrote nothing takes this step too. It fails if the datastore has rolled back what the turn should have read.
        if own.publishing.is_none()
            && (advance(ended, session, Step::Confirmed, Step::Publishing) || own.confirmed > own.published)
        {
            own.publishing = Some(own.confirmed);
            let seq = if self.config.has_bug(Planted::PublishesLaterProposals) {
                own.proposed
            } else {
                own.confirmed
            };
            last = Some(Dot { origin: session, seq });
        }
        if let Some(batches) = ballot {
            self.counters.ballots += 1;
            let (key, attempt) = session_row(session);
            self.call(Purpose::Session(session), |call| VoteEvent::Confirm(call, key, attempt, batches));
        }
        if let Some(last) = last {
            self.publish(Purpose::Session(session), last);
        }
    }

    pub(super) fn ballot_done(&mut self, session: Origin, outcome: Outcome) {
        let Some(own) = self.own.get(session) else { return };
        let Some(covered) = own.ballot.take() else { return };
        match outcome {
            Outcome::Confirmed => {
                own.confirmed = covered;
                own.problem = None;
                advance(&mut self.ended, session, Step::InBallot, Step::Confirmed);
            }
            Outcome::Unavailable(why) => {
                own.retry_at = self.now + RETRY_MS;
                own.problem = Some(why);
                advance(&mut self.ended, session, Step::InBallot, Step::Ended);
            }
            _ if self.config.has_bug(Planted::IgnoresSeal) => own.confirmed = covered,
            _ => return self.take_over(session),
        }
        self.advance_decisions();
    }

    pub(super) fn turns_published(&mut self, session: Origin, last: Result<u64, String>) {
        let Some(own) = self.own.get(session) else { return };
        let Some(wanted) = own.publishing.take() else { return };
        let reached = *last.as_ref().unwrap_or(&0);
        let has_progressed = reached > own.published;
        own.published = own.published.max(reached.min(wanted));
        if last.is_ok() && reached >= wanted {
            // A turn's proposal is unknown to the ballot only if a takeover has decided it, and the next ballot finds that out.
            let is_done = |turn: &Ended| turn.step == Step::Publishing && turn.wrote <= Some(wanted);
            self.respond(|turn| (turn.session == session && is_done(turn)).then_some(Ok(())));
            advance(&mut self.ended, session, Step::Publishing, Step::Ended);
        } else {
            own.retry_at = if has_progressed { self.now } else { self.now + RETRY_MS };
            own.problem = last.err();
            advance(&mut self.ended, session, Step::Publishing, Step::Confirmed);
        }
        self.advance_decisions();
    }

    /// Fails the turns of an ended session that wrote nothing. No ballot can confirm them any more.
    pub(super) fn void_readers(&mut self, session: Origin) {
        let result = if self.config.has_bug(Planted::SealedReaderResponds) { Ok(()) } else { void() };
        self.respond(|turn| (turn.session == session && turn.wrote.is_none()).then(|| result.clone()));
    }

    /// A takeover has published a session's batches up to its end.
    pub(super) fn session_decided(&mut self, session: Origin, end: u64) {
        let result =
            |turn: &Ended| if turn.wrote.is_some_and(|number| number <= end) { Ok(()) } else { void() };
        self.respond(|turn| (turn.session == session).then(|| result(turn)));
    }

    /// A turn that times out stops waiting. Its proposal is still decided, and keeps its holds until then.
    pub(super) fn tick_decisions(&mut self) {
        let now = self.now;
        let closed = self.closed.clone().filter(|(_, deadline)| *deadline <= now).map(|(reason, _)| reason);
        let is_closed = closed.is_some();
        if self.ended.iter().any(|turn| is_closed || turn.deadline <= now) {
            let why = closed.unwrap_or_else(|| self.why_undecided());
            self.respond(|turn| {
                (is_closed || turn.deadline <= now).then(|| Err(Failure::Unknown(why.clone())))
            });
        }
        self.advance_decisions();
    }

    pub(super) fn why_undecided(&self) -> String {
        let problem = if let Own::Open(own) = &self.own { own.problem.clone() } else { None };
        let seconds = self.config.claims.timeout_ms / 1000;
        let problem = self.claims.why_no_lock_majority().or(problem);
        problem.unwrap_or_else(|| {
            format!("no result after {seconds} s: too few voters have confirmed the writes")
        })
    }

    /// Responds to the turns for which there is a result.
    fn respond(&mut self, result: impl Fn(&Ended) -> Option<Result<(), Failure>>) {
        let mut keys = Vec::new();
        for turn in std::mem::take(&mut self.ended) {
            let Some(result) = result(&turn) else {
                self.ended.push(turn);
                continue;
            };
            self.counters.unconfirmed += u64::from(result.is_err());
            self.fx.push(Effect::Confirmed(turn.id, result));
            keys.push(turn.key);
        }
        keys.dedup();
        keys.iter().for_each(|key| self.with_name(key, |_, _, _| ()));
    }
}

/// Moves a session's turns from one step to another, and returns whether there were any.
fn advance(ended: &mut [Ended], session: Origin, from: Step, to: Step) -> bool {
    let turns = ended.iter_mut().filter(|turn| turn.session == session && turn.step == from);
    turns.fold(false, |_, turn| {
        turn.step = to;
        true
    })
}

fn void() -> Result<(), Failure> {
    Err(Failure::Void(TAKEN_OVER.to_owned()))
}
