//! The node that answers: it waits until a question's batches are on its disk, and then reports what it holds.
//!
//! A voter keeps no record of its votes. The attempts in its rows are that record.

use std::collections::BTreeMap;

use numax_crdt::codec::put_varint;
use numax_crdt::{NodeId, VersionVector};

use super::Claims;
use super::locks::UNSYNCED;
use crate::config::{Planted, hash};
use crate::event::Effect;
use crate::message::{Answer, Question, Rival, Standing};
use crate::rows::{AttemptId, Entry};
use crate::store::{Bindings, Findings, Inspection};

/// The most questions that wait. Further ones are dropped, and their askers repeat them.
const MAX_QUESTIONS: usize = 65_536;

/// The asker and its ballot.
type QuestionId = (NodeId, u64);

#[derive(Debug, Default)]
pub(super) struct Voter {
    open: BTreeMap<QuestionId, Open>,
    /// The questions of the running inspection, in its order.
    inspecting: Option<Vec<QuestionId>>,
}

impl Voter {
    pub(super) fn is_busy(&self) -> bool {
        !self.open.is_empty()
    }
}

#[derive(Debug)]
struct Open {
    path: Vec<NodeId>,
    question: Question,
    expires: u64,
    /// Whether an inspection has failed to answer it since the last tick.
    is_deferred: bool,
}

impl Claims {
    pub(super) fn take_question(&mut self, path: Vec<NodeId>, mut question: Question) {
        if self.config.has_bug(Planted::VoteWithoutStoring) && question.subject.is_some() {
            question.after = VersionVector::new();
        }
        if self.voter.open.len() < MAX_QUESTIONS {
            let id = (path.first().copied().unwrap_or(self.config.node), question.ballot);
            let open =
                Open { path, question, expires: self.now + self.config.timeout_ms, is_deferred: false };
            let is_ready = self.applied.covers_vector(&open.question.after);
            self.voter.open.insert(id, open);
            if is_ready {
                self.inspect();
            }
        }
    }

    /// Starts one inspection for all questions whose batches have arrived.
    pub(super) fn inspect(&mut self) {
        if self.voter.inspecting.is_some() {
            return;
        }
        let is_ready = |open: &Open| !open.is_deferred && self.applied.covers_vector(&open.question.after);
        let read = |Question { ballot, after, subject }: &Question| {
            let skips_sync = self.config.has_bug(Planted::UnsyncedConfirmation) && ballot & UNSYNCED != 0;
            (
                if skips_sync { VersionVector::new() } else { after.clone() },
                subject.as_ref().map(|(key, _)| key.clone()),
            )
        };
        let ready = self.voter.open.iter().filter(|(_, open)| is_ready(open));
        let (ids, questions): (Vec<_>, Vec<_>) = ready.map(|(id, open)| (*id, read(&open.question))).unzip();
        if !ids.is_empty() {
            self.voter.inspecting = Some(ids);
            self.fx.push(Effect::Inspect(Inspection { questions }));
        }
    }

    /// Reads the bindings even if nobody asks, so that a replaced voter or a failing datastore shows in the status.
    pub(super) fn check_binding(&mut self) {
        if self.voter.inspecting.is_none() {
            self.voter.inspecting = Some(Vec::new());
            self.fx.push(Effect::Inspect(Inspection { questions: Vec::new() }));
        }
    }

    pub(super) fn inspected(&mut self, result: Result<(Findings, VersionVector), String>) {
        let ids = self.voter.inspecting.take().unwrap_or_default();
        for id in &ids {
            self.voter.open.entry(*id).and_modify(|open| open.is_deferred = true);
        }
        self.seat.datastore_error = result.as_ref().err().cloned();
        if let Ok((Findings { bindings, entries }, heads)) = result {
            let bindings_hash = self.hash_of(&bindings);
            self.bindings_read(bindings);
            // Taken once: a node that completes its catch-up in this loop has read too early for the other answers.
            let profile = self.profile();
            for (id, entries) in ids.into_iter().zip(entries) {
                let Some(entries) = entries else { continue };
                let Some(Open { path, question, .. }) = self.voter.open.remove(&id) else { continue };
                let standing =
                    question.subject.map(|(_, attempt)| self.standing(attempt, &entries)).unwrap_or_default();
                let profile = profile.clone();
                let heads = heads.clone();
                self.route_answer(
                    path,
                    Answer { ballot: question.ballot, profile, bindings: bindings_hash, heads, standing },
                );
            }
        }
        self.inspect();
    }

    fn hash_of(&self, bindings: &Bindings) -> u64 {
        let mut bytes = Vec::new();
        for name in self.config.voters.names() {
            put_varint(&mut bytes, bindings.get(name).map_or(0, |binding| binding.token));
        }
        hash(&bytes)
    }

    fn standing(&self, id: AttemptId, entries: &[Entry]) -> Standing {
        let Some(attempt) = entries.iter().find(|entry| entry.id == id) else {
            let pretends = self.config.has_bug(Planted::VoteWithoutStoring) && entries.is_empty();
            return Standing { is_held: pretends, is_marked: pretends, ..Standing::default() };
        };
        let rival = |other: &Entry| match other.marked {
            true => Rival::Won,
            false if (other.time_ms, other.id) < (attempt.time_ms, attempt.id) => Rival::Older,
            false => Rival::Younger,
        };
        let rival =
            entries.iter().filter(|other| other.owner != attempt.owner).map(rival).max().unwrap_or_default();
        Standing { is_held: true, is_marked: attempt.marked, is_vetoed: attempt.vetoed, rival }
    }

    pub(super) fn tick_questions(&mut self) {
        self.voter.open.retain(|_, open| self.now < open.expires);
        self.voter.open.values_mut().for_each(|open| open.is_deferred = false);
        self.inspect();
    }
}
