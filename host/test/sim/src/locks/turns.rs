//! Turns that take cluster locks, as the runtime runs them.
//!
//! A turn takes its names one after another. It then reads their counters, works for a while, and commits. Its client gets a
//! response once each name has confirmed it.

use crate::act::run_turn;
use crate::families::{all_pages, set};
use crate::holders::{Guest, Stage, Turn};
use crate::increments::{Increment, Observation};
use crate::node::Asker;
use crate::what::LockWork;
use crate::world::World;
use numax_claims::TIMEOUT_MS;
use numax_crdt::{Dot, Key, VersionVector};
use numax_locks::{Event, Request, key_of};
use numax_replica::{Core, Draft, DraftError};
use std::collections::BTreeSet;

/// The names that turns lock.
pub(super) const NAMES: [u64; 3] = [0, 1, 2];

/// The protocol numbers a turn's wish for one name. That number is the turn's, times this, plus the name.
const SHARES: u64 = NAMES.len() as u64;

fn counter_key(name: u64) -> Key {
    Key::new(format!("counter {name}")).unwrap_or(Key::EMPTY)
}

/// The increments of some names that a datastore shows.
pub(super) fn read_counters(core: &Core, names: &[u64]) -> Result<BTreeSet<Increment>, DraftError> {
    let draft = &mut Draft::new(core.reader(), 0);
    let mut all = BTreeSet::new();
    for name in names {
        let elements =
            all_pages(draft, |draft, range| draft.set_elements(&counter_key(*name), range, 1_000))?;
        all.extend(elements.iter().filter_map(|element| Increment::parse(*name, element)));
    }
    Ok(all)
}

impl World<'_> {
    /// A request reaches a node. Returns the number of its turn, which never opens if the node is down.
    pub(super) fn begin_turn(&mut self, node: usize, names: &[u64], guest: Guest, work_ms: u64) -> u64 {
        self.turns += 1;
        if let Some(life) = self.life_number(node) {
            let turn = Turn {
                node,
                life,
                names: names.to_vec(),
                guest,
                work_ms,
                deadline: self.now + TIMEOUT_MS,
                stage: Stage::Locking,
                asked: 0,
                confirmations: 0,
                observation: Observation::default(),
                batch: None,
            };
            self.holders.turns.insert(self.turns, turn);
            self.lock_later(node, 0, 0, LockWork::Advance(self.turns));
        }
        self.turns
    }

    /// The turns that have not ended, and whose process runs.
    pub(super) fn open_turns(&self) -> impl Iterator<Item = (u64, &Turn)> {
        let turns = self.holders.turns.iter().map(|(number, turn)| (*number, turn));
        turns.filter(|(_, turn)| self.life_number(turn.node) == Some(turn.life))
    }

    /// Waits until a turn has reached a stage, or has ended.
    pub(super) fn wait_for_stage(&mut self, turn: u64, stage: Stage) {
        self.wait_until(1, |world| !world.open_turns().any(|(open, it)| open == turn && it.stage < stage));
    }

    /// Waits until a turn has ended, and returns whether it is confirmed.
    pub(super) fn wait_for_response(&mut self, turn: u64) -> bool {
        self.wait_until(5, |world| world.open_turns().all(|(open, _)| open != turn));
        self.holders.confirmed.contains(&turn)
    }

    pub(super) fn granted(&mut self, node: usize, share: u64) {
        self.lock_later(node, 0, 1, LockWork::Advance(share / SHARES));
    }

    pub(super) fn refused(&mut self, node: usize, share: u64, why: String) {
        self.holders.counts.refused += 1;
        self.holders.last_error = why;
        self.lock_later(node, 0, 1, LockWork::Abort(share / SHARES));
    }

    pub(super) fn advance_turn(&mut self, node: usize, number: u64) {
        let unix_ms = self.nodes.get(node).map_or(0, |machine| machine.wall(self.now));
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        let Some(&name) = turn.names.get(turn.asked) else { return self.run_guest(node, number) };
        turn.asked += 1;
        let key = key_of("app", &name.to_string()).unwrap_or(Key::EMPTY);
        let request = Request { key, unix_ms, deadline: turn.deadline };
        self.send_to_locks(node, Event::Lock(number * SHARES + name, request));
    }

    fn run_guest(&mut self, node: usize, number: u64) {
        let Some(mut turn) = self.holders.turns.remove(&number) else { return };
        let result = self.read_and_increment(number, &mut turn);
        let work_ms = turn.work_ms;
        self.holders.turns.insert(number, Turn { stage: Stage::Running, ..turn });
        match result {
            Ok(()) => self.lock_later(node, work_ms, work_ms, LockWork::End(number)),
            Err(_) => self.abort_turn(node, number),
        }
    }

    fn read_and_increment(&mut self, number: u64, turn: &mut Turn) -> Result<(), DraftError> {
        let Some(core) = self.core(turn.node) else { return Ok(()) };
        turn.observation = self.holders.increments.observe(&turn.names, read_counters(core, &turn.names)?);
        if turn.guest == Guest::Read {
            return Ok(());
        }
        let mut draft = Draft::new(core.reader(), 0);
        let seen = core.rows_vector().clone();
        let mut deeds = run_turn(&mut draft, number, &[])?;
        let mut wrote = Vec::new();
        for &name in &turn.names {
            let last = turn.observation.saw.iter().rfind(|it| it.name == name).map_or(0, |it| it.number);
            let increment = Increment { name, number: last + 1, turn: number };
            set::add(&mut draft, &counter_key(name), increment.element(), &mut deeds)?;
            wrote.push(increment);
        }
        if turn.guest == Guest::Increment {
            self.oracle.attempted(number, deeds, seen);
            (turn.batch, turn.observation.wrote) = (Some(draft.take()), wrote);
        } else {
            draft.rollback();
        }
        Ok(())
    }

    pub(super) fn end_guest(&mut self, node: usize, number: u64) {
        let syncs_first =
            self.process(node).is_some_and(|process| process.protocol.syncs_before_replication());
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        match turn.batch.take() {
            Some(mut batch) => {
                if syncs_first {
                    batch.sync_first();
                }
                turn.stage = Stage::Committing;
                self.stats.turns += 1;
                self.enqueue(node, Asker::LockedTurn(number), numax_replica::Request::Commit(batch));
            }
            None if turn.guest == Guest::Trap => self.abort_turn(node, number),
            None => self.locked_turn_committed(node, number, None),
        }
    }

    pub(crate) fn locked_turn_committed(&mut self, node: usize, number: u64, batch: Option<Dot>) {
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        turn.stage = Stage::Confirming;
        let batches = VersionVector::from_iter(batch.map(|dot| (dot.origin, dot.seq)));
        for name in turn.names.clone() {
            self.send_to_locks(node, Event::Finish(number * SHARES + name, batches.clone()));
        }
    }

    /// The client of a turn leaves. A commit that has begun goes on.
    pub(super) fn lose_client(&mut self, number: u64) {
        let node = self.open_turns().find(|(open, _)| *open == number).map(|(_, turn)| turn.node);
        node.into_iter().for_each(|node| self.lock_later(node, 0, 0, LockWork::Abort(number)));
    }

    /// Ends a turn without a commit, unless it has begun one.
    pub(super) fn abort_turn(&mut self, node: usize, number: u64) {
        if self.holders.turns.get(&number).is_some_and(|turn| turn.stage < Stage::Committing) {
            self.cancel_shares(node, number);
        }
    }

    /// Ends a turn that has committed nothing.
    pub(crate) fn cancel_shares(&mut self, node: usize, number: u64) {
        let Some(turn) = self.holders.turns.remove(&number) else { return };
        for name in turn.names.into_iter().take(turn.asked) {
            self.send_to_locks(node, Event::Cancel(number * SHARES + name));
        }
    }

    pub(super) fn confirmed(&mut self, share: u64, result: Result<(), String>) {
        let number = share / SHARES;
        let holders = &mut self.holders;
        self.trace.note((self.now, "lock", share, result.is_ok()));
        let Some(mut turn) = holders.turns.remove(&number) else { return };
        turn.confirmations += 1;
        if let Err(why) = result {
            holders.counts.unconfirmed += 1;
            holders.last_error = why;
        } else if turn.confirmations < turn.names.len() {
            holders.turns.insert(number, turn);
        } else {
            holders.counts.writes += u64::from(turn.guest == Guest::Increment);
            holders.counts.reads += u64::from(turn.guest != Guest::Increment);
            holders.confirmed.insert(number);
            if let Err(detail) = holders.increments.confirm(number, &turn.observation) {
                self.oracle.violation("locks", detail);
            }
        }
    }
}
