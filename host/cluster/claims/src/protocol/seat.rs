//! How a node earns the right to vote.
//!
//! **Joining.** A datastore without a seat may have forgotten votes. It binds a new token to its name, and asks the other voters for
//! their heads once they store the binding. It votes when it stores those heads. They cover each attempt that it has helped to win,
//! and the new token cancels its votes in the ballots that are still open.
//!
//! **Changing.** A voter whose list has changed asks the voters of the previous list. It waits for a majority of them that has the
//! new list too. The previous list can then win no more claims, and the heads cover all that it has won.

use std::collections::BTreeSet;

use numax_crdt::{Dot, VersionVector, mix};

use super::ballot::Ballot;
use super::{Claims, vector_of};
use crate::config::{Config, Planted, Seat};
use crate::event::Effect;
use crate::message::{Answer, Phase, Profile, Question};
use crate::routes::BEACON_MS;
use crate::store::{Bindings, Edit};

/// How long a node listens before it binds its name, so that it hears a node that already has the name.
const LISTEN_MS: u64 = BEACON_MS + 200;

#[derive(Debug)]
pub(super) struct Seating {
    pub(super) phase: Phase,
    stage: Stage,
    /// The token and the batch of the binding that it has written for joining.
    pending: Option<(u64, Dot)>,
    /// As the last inspection read them.
    pub(super) bindings: Bindings,
    /// Why the last inspection failed.
    pub(super) datastore_error: Option<String>,
    /// Why the binding or the seat could not be written.
    pub(super) write_error: Option<String>,
    /// See [`Claims::delay_joining`].
    pub(super) delay: Option<String>,
}

#[derive(Debug)]
enum Stage {
    /// With the time since which nothing has been in the way.
    Listening(Option<u64>),
    Binding {
        write: u64,
        token: u64,
    },
    Asking(Ballot, Vec<Answer>),
    /// It waits for its own answer to this ballot, which means that the others' heads are on its disk.
    Syncing {
        ballot: u64,
        began: u64,
        answers: Vec<Answer>,
    },
    Saving(Seat),
}

impl Seating {
    pub(super) fn new(config: &Config) -> Self {
        let stage = Stage::Listening(None);
        let bindings = Bindings::new();
        Self {
            phase: phase_of(config),
            stage,
            pending: None,
            bindings,
            datastore_error: None,
            write_error: None,
            delay: None,
        }
    }

    pub(super) fn is_catching_up(&self) -> bool {
        matches!(self.phase, Phase::Changing | Phase::Joining)
    }
}

/// The phase that the settings and the seat call for.
fn phase_of(config: &Config) -> Phase {
    match &config.seat {
        _ if config.is_alone => Phase::Voting,
        _ if config.voters.is_empty() => Phase::NotVoter,
        Some(seat) if seat.voters != config.voters && !config.has_bug(Planted::NewListAtOnce) => {
            Phase::Changing
        }
        _ if !config.voters.contains(&config.name) => Phase::NotVoter,
        Some(seat) if seat.name == config.name => Phase::Voting,
        _ => Phase::Joining,
    }
}

impl Claims {
    /// Keeps a voter without a seat from joining, until this is called with none. The status reports the reason.
    pub fn delay_joining(&mut self, reason: Option<String>) {
        self.seat.delay = reason;
    }

    pub(super) fn profile(&self) -> Profile {
        let is_failing = self.seat.phase == Phase::Voting && self.seat.datastore_error.is_some();
        Profile {
            name: self.config.name.clone(),
            list: self.list,
            phase: if is_failing { Phase::Failing } else { self.seat.phase },
            seat: self.config.seat.as_ref().map(|seat| (seat.name.clone(), seat.token)),
            pending: self.seat.pending.map(|(token, _)| token),
        }
    }

    fn enter(&mut self, phase: Phase) {
        (self.seat.phase, self.seat.stage, self.seat.pending) = (phase, Stage::Listening(None), None);
        self.send_beacon();
    }

    fn is_bound(&self, name: &str, token: u64) -> bool {
        self.seat.bindings.get(name).is_some_and(|binding| binding.token == token)
    }

    /// Stops voting if the name is now bound to another token.
    pub(super) fn bindings_read(&mut self, bindings: Bindings) {
        self.seat.bindings = bindings;
        let Some(seat) = self.config.seat.as_ref().filter(|_| self.seat.phase == Phase::Voting) else {
            return;
        };
        match self.seat.bindings.get(&seat.name) {
            Some(binding) if binding.token == seat.token => {}
            Some(binding) if binding.node != self.config.node => self.enter(Phase::Superseded),
            // An earlier process of this node wrote a binding that has arrived only now.
            _ => self.enter(Phase::Joining),
        }
    }

    /// Whether these nodes are enough to catch up with. `is_current` tells whether a name and a token belong together.
    fn are_enough<'a>(
        &self,
        profiles: impl Iterator<Item = &'a Profile>,
        is_current: impl Fn(&str, Option<u64>) -> bool,
    ) -> bool {
        let profiles = profiles.filter(|profile| profile.list == self.list);
        if let (Phase::Changing, Some(own)) = (self.seat.phase, &self.config.seat) {
            let seats =
                profiles.filter_map(|profile| profile.seat.as_ref()).map(|(name, token)| (name, *token));
            let seats = seats.chain([(&own.name, own.token)]);
            let seats =
                seats.filter(|(name, token)| own.voters.contains(name) && is_current(name, Some(*token)));
            return BTreeSet::from_iter(seats.map(|(name, _)| name)).len() >= own.voters.majority();
        }
        let mut voting = BTreeSet::new();
        let mut all = BTreeSet::new();
        for Profile { name, phase, seat, pending, .. } in profiles {
            let token = match phase {
                Phase::Voting => seat.as_ref().map(|(_, token)| *token),
                Phase::Joining => *pending,
                _ => continue,
            };
            if *name != self.config.name && self.config.voters.contains(name) && is_current(name, token) {
                all.insert(name);
                voting.extend((*phase == Phase::Voting).then_some(name));
            }
        }
        let has_bug = |bug| self.config.has_bug(bug);
        // A voter that is joining may have forgotten votes too. It counts only if no voter is missing.
        voting.len() >= self.config.voters.majority()
            || all.len() + 1 == self.config.voters.names().len()
            || has_bug(Planted::NewDiskVotesAtOnce)
            || (has_bug(Planted::NewDiskCopiesOneVoter) && !voting.is_empty())
    }

    /// Whether another node votes under this node's name, or is about to.
    pub(super) fn has_namesake(&self) -> bool {
        let is_active = |profile: &Profile| !matches!(profile.phase, Phase::NotVoter | Phase::Superseded);
        self.routes
            .reachable(self.now)
            .any(|(_, profile)| profile.name == self.config.name && is_active(profile))
    }

    /// Whether some voter votes with another list.
    pub(super) fn hears_other_list(&self) -> bool {
        self.routes
            .reachable(self.now)
            .any(|(_, profile)| profile.phase == Phase::Voting && profile.list != self.list)
    }

    pub(super) fn tick_seat(&mut self) {
        if !self.seat.is_catching_up() {
            return;
        }
        let timeout = self.config.timeout_ms;
        self.seat.stage = match std::mem::replace(&mut self.seat.stage, Stage::Listening(None)) {
            Stage::Listening(since) => self.listen(since),
            Stage::Asking(ballot, _) if ballot.began + timeout <= self.now => self.ask_for_heads(),
            Stage::Asking(ballot, answers) => self.sync_if_enough(ballot, answers),
            Stage::Syncing { began, .. } if began + timeout <= self.now => self.ask_for_heads(),
            stage => stage,
        };
    }

    fn listen(&mut self, since: Option<u64>) -> Stage {
        if self.seat.phase == Phase::Changing {
            return self.ask_for_heads();
        }
        let profiles = self.routes.reachable(self.now).map(|(_, profile)| profile);
        let must_wait = self.seat.delay.is_some() || self.has_namesake() || self.hears_other_list();
        if must_wait || !self.are_enough(profiles, |_, _| true) {
            return Stage::Listening(None);
        }
        let since = since.unwrap_or(self.now);
        if self.now < since + LISTEN_MS {
            return Stage::Listening(Some(since));
        }
        let token = mix(self.run ^ self.next_number());
        let write = self.write(Edit::Bind { name: self.config.name.clone(), node: self.config.node, token });
        Stage::Binding { write, token }
    }

    pub(super) fn binding_written(&mut self, number: u64, batch: &Result<Dot, String>) {
        let Stage::Binding { write, token } = self.seat.stage else { return };
        if write == number {
            self.seat.write_error = batch.as_ref().err().cloned();
            self.seat.pending = batch.as_ref().ok().map(|batch| (token, *batch));
            self.seat.stage = if batch.is_ok() { self.ask_for_heads() } else { Stage::Listening(None) };
        }
    }

    fn binding_batch(&self) -> VersionVector {
        self.seat.pending.map(|(_, batch)| vector_of(batch)).unwrap_or_default()
    }

    fn ask_for_heads(&mut self) -> Stage {
        Stage::Asking(self.open_ballot(self.binding_batch(), None), Vec::new())
    }

    fn sync_if_enough(&mut self, mut ballot: Ballot, mut answers: Vec<Answer>) -> Stage {
        let has_arrived = |answer: &Answer| self.applied.covers_vector(&answer.heads);
        let profiles = answers.iter().filter(|answer| has_arrived(answer)).map(|answer| &answer.profile);
        if !self.are_enough(profiles, |_, token| token.is_some()) {
            self.repeat_if_due(&mut ballot);
            return Stage::Asking(ballot, answers);
        }
        answers.retain(has_arrived);
        let mut after = self.binding_batch();
        answers.iter().for_each(|answer| after.merge(&answer.heads));
        let ballot = self.next_number();
        self.take_question(Vec::new(), Question { ballot, after, subject: None });
        Stage::Syncing { ballot, began: self.now, answers }
    }

    pub(super) fn catch_up_answered(&mut self, answer: Answer) {
        match &mut self.seat.stage {
            Stage::Asking(ballot, answers) if ballot.number() == answer.ballot => answers.push(answer),
            Stage::Syncing { ballot, answers, .. } if *ballot == answer.ballot => {
                let answers = std::mem::take(answers);
                self.seat.stage = self.save_if_current(&answers);
            }
            _ => {}
        }
    }

    /// The node now holds every binding that the others held, so it can tell which of them were replaced.
    fn save_if_current(&mut self, answers: &[Answer]) -> Stage {
        let Config { name, voters, .. } = &self.config;
        let seat = match (self.seat.pending, &self.config.seat) {
            (Some((token, batch)), _) if self.is_bound(name, token) => {
                Seat { name: name.clone(), voters: voters.clone(), token, batch }
            }
            (None, Some(seat)) if self.seat.phase == Phase::Changing => {
                Seat { voters: voters.clone(), ..seat.clone() }
            }
            // A binding with a later timestamp hides this node's. The next one replaces both.
            _ => {
                self.seat.pending = None;
                return Stage::Listening(None);
            }
        };
        let is_current =
            |name: &str, token: Option<u64>| token.is_some_and(|token| self.is_bound(name, token));
        if !self.are_enough(answers.iter().map(|answer| &answer.profile), is_current) {
            return self.ask_for_heads();
        }
        self.fx.push(Effect::SaveSeat(seat.clone()));
        Stage::Saving(seat)
    }

    pub(super) fn seat_saved(&mut self, result: Result<(), String>) {
        let Stage::Saving(seat) = &self.seat.stage else { return };
        self.seat.write_error = result.err();
        if self.seat.write_error.is_some() {
            self.seat.stage = self.ask_for_heads();
        } else {
            self.config.seat = Some(seat.clone());
            self.enter(phase_of(&self.config));
        }
    }
}
