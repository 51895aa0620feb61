//! What the node knows about the voters, for operators and for the text of errors.

use std::fmt;

use numax_crdt::NodeId;

use super::Claims;
use crate::config::SEAT_FILE;
use crate::message::{Phase, Profile};

/// What is known about one voter. If several nodes have its name, this is the best of their states.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VoterState {
    /// Its votes count.
    Voting,
    /// Its datastore is new, restored or repaired, or its list has changed.
    CatchingUp,
    /// Its datastore is full, read-only or damaged.
    Failing,
    /// Its voter list differs from this node's.
    OtherList,
    /// Another node has taken over its name.
    Replaced,
    /// No node with this name is heard. It may be down, or have no voter list.
    Unreachable,
}

impl fmt::Display for VoterState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Voting => "votes",
            Self::CatchingUp => "is still catching up with the other voters",
            Self::Failing => "cannot write to its datastore",
            Self::OtherList => "has a different voter list",
            Self::Replaced => "was replaced by a node that is unreachable",
            Self::Unreachable => "is unreachable, or lacks its --node-name or --voter setting",
        })
    }
}

/// A node that votes, is about to, or has voted.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HeardNode {
    /// Its id.
    pub id: NodeId,
    /// Its name, which need not be in the list.
    pub name: String,
    /// Its state.
    pub state: VoterState,
}

/// The voters as one node sees them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Status {
    /// The configured voters, by name. Empty for a node that is its own sole voter without a setting.
    pub voters: Vec<(String, VoterState)>,
    /// The nodes whose beacons arrive, and this node if it sends any.
    pub heard: Vec<HeardNode>,
    /// Whether a majority is reachable and votes. None in a cluster without voters.
    pub has_majority: Option<bool>,
    /// Why a claim would fail now. None with a majority, and if the protocol does not run.
    pub why_unavailable: Option<String>,
    /// Whether this node has yet to catch up with the voters.
    pub is_catching_up: bool,
    /// What an operator should act on, one sentence each.
    pub problems: Vec<String>,
}

impl Claims {
    /// The voters at a time on the clock of [`step`](Self::step).
    pub fn status(&mut self, now: u64) -> Status {
        let has_majority = self.reaches_majority(now);
        let voters =
            self.states().filter(|_| !self.config.is_alone).map(|(name, state)| (name.to_owned(), state));
        Status {
            voters: voters.collect(),
            heard: self.heard(),
            has_majority,
            why_unavailable: (has_majority != Some(true)).then(|| self.why_no_majority()),
            is_catching_up: self.seat.is_catching_up(),
            problems: self.problems(),
        }
    }

    fn profiles(&self) -> Vec<Profile> {
        self.routes.reachable(self.now).map(|(_, profile)| profile.clone()).chain([self.profile()]).collect()
    }

    fn heard(&self) -> Vec<HeardNode> {
        let own = self.profile();
        let all =
            self.routes.reachable(self.now).chain(self.sends_beacons().then_some((self.config.node, &own)));
        all.map(|(id, profile)| HeardNode { id, name: profile.name.clone(), state: self.state_of(profile) })
            .collect()
    }

    fn state_of(&self, profile: &Profile) -> VoterState {
        match profile.phase {
            _ if profile.list != self.list => VoterState::OtherList,
            Phase::Voting => VoterState::Voting,
            Phase::Changing | Phase::Joining => VoterState::CatchingUp,
            Phase::Failing => VoterState::Failing,
            Phase::Superseded | Phase::NotVoter => VoterState::Replaced,
        }
    }

    pub(super) fn states(&self) -> impl Iterator<Item = (&str, VoterState)> {
        let profiles = self.profiles();
        self.config.voters.names().map(move |name| {
            let states = profiles.iter().filter(|profile| profile.name == name).map(|it| self.state_of(it));
            (name, states.min().unwrap_or(VoterState::Unreachable))
        })
    }

    /// [`Status::has_majority`] without the rest of the status.
    pub fn reaches_majority(&mut self, now: u64) -> Option<bool> {
        self.now = self.now.max(now);
        (!self.config.voters.is_empty()).then(|| self.has_majority())
    }

    pub(super) fn has_majority(&self) -> bool {
        // A node that is alone has no beacons, so only its next claim can show that its datastore works again.
        self.config.is_alone
            || self.states().filter(|(_, state)| *state == VoterState::Voting).count() >= self.votes_needed()
    }

    pub(super) fn problems(&self) -> Vec<String> {
        let name = &self.config.name;
        let voters = &self.config.voters;
        let profiles = self.profiles();
        let mut problems = Vec::new();
        for voter in voters.names() {
            if profiles.iter().filter(|profile| profile.name == voter).count() > 1 {
                problems.push(format!(
                    "two nodes are named {voter:?}, and at most one of them votes; stop or rename one"
                ));
            }
        }
        let is_other = |profile: &&Profile| profile.list != self.list && profile.phase != Phase::NotVoter;
        if let Some(other) = profiles.iter().find(is_other) {
            problems.push(format!(
                "the voter {:?} has a different voter list than this node; give every node the same --voter settings",
                other.name
            ));
        }
        match (self.seat.phase, &self.config.seat) {
            (Phase::Superseded, _) => problems.push(format!(
                "another node has replaced this one as the voter {name:?}; to reverse that, stop both, delete {SEAT_FILE} in this \
                 node's datastore, and start this node"
            )),
            (Phase::Changing, Some(seat)) => problems.push(format!(
                "the voter list has changed, and this node waits until a majority of the previous voters ({}) runs with the new list",
                seat.voters
            )),
            (Phase::Joining, _) if self.seat.delay.is_some() => problems.extend(self.seat.delay.clone()),
            (Phase::Joining, _) if !self.has_namesake() && !self.hears_other_list() => problems.push(
                "this node is a new voter, or its datastore was restored or repaired; it votes once it has caught up with all other \
                 voters, or with a majority that already votes"
                    .to_owned(),
            ),
            _ => {}
        }
        let error = self.seat.write_error.iter().chain(&self.seat.datastore_error).next();
        problems.extend(error.map(|error| format!("this node cannot vote: {error}")));
        problems
    }

    pub(super) fn why_no_majority(&self) -> String {
        let voters = &self.config.voters;
        if voters.is_empty() {
            return "claims need voters in a cluster; name them on every node with --voter NAME or `[network] voters`".to_owned();
        }
        let missing = self.states().filter(|(_, state)| *state != VoterState::Voting);
        let missing = Vec::from_iter(missing.map(|(name, state)| format!("{name} {state}"))).join(", ");
        let summary = format!("a claim needs {} of the voters ({voters}), but {missing}", voters.majority());
        Vec::from_iter(std::iter::once(summary).chain(self.problems())).join("; ")
    }

    /// Why a call has timed out. `cause` is the reason if the voters are not.
    pub(super) fn why_timed_out(&self, cause: &str) -> String {
        let cause = self.seat.datastore_error.as_deref().unwrap_or(cause);
        match self.has_majority() {
            true => format!(
                "no result after {} s: {cause}; try again with the same owner",
                self.config.timeout_ms / 1000
            ),
            false => self.why_no_majority(),
        }
    }
}
