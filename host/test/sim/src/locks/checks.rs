//! What unlocked readers see during a run, and the checks at its end.

use super::records::{self, NAMES};
use super::{files, turns};
use crate::holders::{RuntimeBug, Work};
use crate::increments::Observation;
use crate::plan::Step;
use crate::world::World;
use numax_claims::VoterList;
use numax_locks::{Found, Query};
use numax_replica::Applied;
use std::sync::Arc;

impl World<'_> {
    /// A reader looks at a node after each group that has changed a record.
    pub(crate) fn inspect_changed_records(&mut self, node: usize, applied: &[Arc<Applied>]) {
        if applied.iter().any(|applied| records::are_changed_by(applied)) {
            self.inspect_records(node);
        }
    }

    /// All that an unlocked reader sees counts. A disk that fails may prevent the read.
    pub(super) fn inspect_records(&mut self, node: usize) {
        if !self.holders.increments.is_empty()
            && let Ok(observation) = self.read_records(node)
            && let Err(detail) = self.holders.increments.show(&observation)
        {
            self.oracle.violation("locks", format!("on node {node}, {detail}"));
        }
    }

    fn read_records(&self, node: usize) -> Result<Observation, String> {
        let session = self.owners.machines.get(node).and_then(|machine| machine.session);
        self.with_draft(node, |_, draft| {
            draft.set_session(session.filter(|_| self.holders.has_bug(RuntimeBug::UnlockedReadsLayer)));
            records::read(draft, &NAMES)
        })
    }

    /// A turn's node-local write is there exactly if the turn counts.
    pub(super) fn check_local_write(&self, turn: u64) -> Result<(), String> {
        let Some(&node) = self.holders.local_writers.get(&turn) else { return Ok(()) };
        let counts = self.holders.increments.counts(turn);
        match self.with_draft(node, |_, draft| draft.kv_exists(&turns::local_key(turn))) {
            Ok(false) if counts => Err(format!("node {node} lacks the node-local write of turn {turn}")),
            Ok(true) if !counts => Err(format!("node {node} has only the node-local write of turn {turn}")),
            _ => Ok(()),
        }
    }

    pub(super) fn expect_no_takeover(&mut self) {
        if let Some(session) = self.holders.sealed.first() {
            self.oracle.violation("takeover", format!("the session {session} was sealed without need"));
        }
    }

    /// Ends the faults. Checks that every name becomes free, that a turn then succeeds on every node, and what the nodes hold.
    pub(super) fn check_locks_recover(&mut self, voters: &VoterList) {
        let members = self.members();
        let retired = self.holders.retired.clone();
        retired.iter().for_each(|&node| self.take(&Step::Leave { node }));
        // The only node that knew of a retirement may have been retired too. The operator then repeats the command.
        members.iter().take(1).for_each(|node| self.learn_retirements(*node, &retired));
        for &node in &members {
            let core = self.core(node);
            if core.is_some_and(|core| core.flush_failure().is_some()) {
                self.restart(node, 100);
            }
        }
        self.end_faults(voters);
        self.expect_all_free("after the faults");
        self.check_records();
        // One name each: on a ring with slow lines, the votes on three names take longer than a turn may wait.
        for (&node, name) in members.iter().zip(NAMES.into_iter().cycle()) {
            self.increment(node, name);
        }
        self.expect_all_free("after the last turn");
        members.iter().for_each(|node| self.clean_up(*node));
        self.expect_all_free("after the clean-up");
        self.check_records();
        let uploads = members.first().map(|node| self.with_draft(*node, |_, draft| files::markers(draft)));
        if let Some(Ok(uploads)) = uploads
            && uploads.len() > 1
        {
            self.oracle.violation("progress", format!("the one file has the uploads {uploads:?}"));
        }
    }

    /// Repeats an increment until it is confirmed.
    pub(super) fn increment(&mut self, node: usize, name: u64) {
        let is_confirmed = self.wait_until(100, |world| {
            let turn = world.begin_turn(node, Work::increment(&[name], 1));
            world.wait_for_response(turn)
        });
        if !is_confirmed {
            let why = &self.holders.last_error;
            self.oracle
                .violation("progress", format!("no turn on name {name} succeeds on node {node}: {why}"));
        }
    }

    /// Every node has all turns that count.
    fn check_records(&mut self) {
        let kept = self.members().into_iter().try_for_each(|node| {
            let observation = self.read_records(node)?;
            self.holders.increments.show(&observation)?;
            let missed = self.holders.increments.missed(&observation);
            missed.map_or(Ok(()), |missed| Err(format!("on node {node}, {missed}")))
        });
        let mut local_writers = self.holders.local_writers.keys();
        if let Err(detail) =
            kept.and_then(|()| local_writers.try_for_each(|turn| self.check_local_write(*turn)))
        {
            self.oracle.violation("locks", detail);
        }
    }

    /// Waits until all turns are decided, the nodes agree, and none of them has a row of a hold or of a proposal.
    fn expect_all_free(&mut self, when: &str) {
        let is_idle = |world: &Self, node| {
            let reader = world.core(node).map(|core| core.reader());
            let is_undecided =
                |session: &_| matches!(reader.as_ref().map(|it| it.undecided(*session)), Some(Ok(Some(_))));
            world.query(node, &Query::All) == Ok(Found::default())
                && !world.holders.sessions.iter().any(is_undecided)
        };
        let is_free = self.wait_until(100, |world| {
            world.open_turns().next().is_none()
                && world.agree()
                && world.members().into_iter().all(|node| is_idle(world, node))
        });
        if !is_free {
            let turns: Vec<_> =
                self.open_turns().map(|(number, turn)| (number, turn.node, turn.stage)).collect();
            let left = self.members().first().map(|node| self.query(*node, &Query::All));
            let nodes = self.disagreement();
            self.oracle.violation(
                "progress",
                format!("{when}, the rows {left:?} and the turns {turns:?} remain; {nodes}"),
            );
        }
    }
}
