//! Turns that take cluster locks, as the runtime runs them.
//!
//! A turn [takes its names](super::shares), reads their [records](super::records), works for a while, and proposes its batch. Its
//! client gets a response once each name has confirmed it.

use super::records::{self, FILE};
use super::{files, shares};
use crate::act::run_turn;
use crate::holders::{Guest, RuntimeBug, Shares, Stage, Turn, Work};
use crate::increments::Increment;
use crate::node::Asker;
use crate::what::LockWork;
use crate::world::World;
use bytes::Bytes;
use numax_crdt::{Dot, Key};
use numax_locks::Failure;
use numax_replica::{Draft, DraftError, Request};

/// How often a turn tries again while another keeps a document, in milliseconds.
const BUSY_MS: u64 = 20;

const LARGE_VALUE_BYTES: usize = 800_000;

/// The key of a turn's node-local write.
pub(super) fn local_key(turn: u64) -> Bytes {
    format!("turn {turn}").into()
}

/// Writes what a turn has beside its records and its calls.
fn write_extras(draft: &mut Draft, number: u64, work: &Work) -> Result<(), DraftError> {
    if work.writes_local {
        draft.kv_set(&local_key(number), Bytes::new())?;
    }
    for index in 0..work.large_values {
        // The key is reserved, so that the reference model keeps no copy.
        let key = Key::new(format!("__nx/large {index}")).unwrap_or(Key::EMPTY);
        draft.as_system(|draft| draft.register_set(&key, vec![7; LARGE_VALUE_BYTES].into()))?;
    }
    Ok(())
}

impl World<'_> {
    /// A request reaches a node. Returns the number of its turn, which never opens if the node is down.
    pub(super) fn begin_turn(&mut self, node: usize, work: Work) -> u64 {
        self.turns += 1;
        let number = self.turns;
        let Some(life) = self.life_number(node) else { return number };
        let uploads = work.names.contains(&FILE) && work.guest != Guest::Read;
        let turn = Turn {
            node,
            life,
            work,
            began: self.now,
            stage: Stage::Locking,
            shares: Shares::default(),
            batch: None,
            upload: None,
            versions: Vec::new(),
        };
        self.holders.turns.insert(number, turn);
        self.lock_later(
            node,
            0,
            0,
            if uploads { LockWork::Upload(number) } else { LockWork::Advance(number) },
        );
        number
    }

    /// The turns that have not ended, and whose process runs.
    pub(super) fn open_turns(&self) -> impl Iterator<Item = (u64, &Turn)> {
        let turns = self.holders.turns.iter().map(|(number, turn)| (*number, turn));
        turns.filter(|(_, turn)| self.life_number(turn.node) == Some(turn.life))
    }

    pub(super) fn open_turn(&self, number: u64) -> Option<&Turn> {
        self.holders.turns.get(&number).filter(|turn| self.life_number(turn.node) == Some(turn.life))
    }

    /// Waits until a turn has reached a stage, or has ended.
    pub(super) fn wait_for_stage(&mut self, turn: u64, stage: Stage) {
        self.wait_until(1, |world| world.open_turn(turn).is_none_or(|turn| turn.stage >= stage));
    }

    /// Waits until a turn has ended, and returns whether it is confirmed.
    pub(super) fn wait_for_response(&mut self, turn: u64) -> bool {
        self.wait_until(5, |world| world.open_turn(turn).is_none());
        self.holders.confirmed.contains(&turn)
    }

    pub(crate) fn uploaded(&mut self, node: usize, number: u64, is_stored: bool) {
        self.lock_later(
            node,
            0,
            0,
            if is_stored { LockWork::Advance(number) } else { LockWork::Abort(number) },
        );
    }

    pub(super) fn run_guest(&mut self, node: usize, number: u64) {
        let Some(mut turn) = self.holders.turns.remove(&number) else { return };
        let result = self.read_and_increment(number, &mut turn);
        let work_ms = turn.work.work_ms;
        if result.is_ok() {
            turn.stage = Stage::Running;
        }
        self.holders.turns.insert(number, turn);
        match result {
            Ok(()) => self.lock_later(node, work_ms, work_ms, LockWork::End(number)),
            Err(DraftError::Busy(_)) => self.lock_later(node, BUSY_MS, BUSY_MS, LockWork::Advance(number)),
            Err(DraftError::Invalid(why)) => self.oracle.violation("turns", format!("turn {number}: {why}")),
            Err(_) => self.abort_turn(node, number),
        }
    }

    fn read_and_increment(&mut self, number: u64, turn: &mut Turn) -> Result<(), DraftError> {
        let Some(core) = self.core(turn.node) else { return Ok(()) };
        let session = turn.shares.session.filter(|_| !self.holders.has_bug(RuntimeBug::AppliesAtOnce));
        let mut seen = core.rows_vector().clone();
        if let Some(session) = session
            && let Ok(Some(last)) = core.reader().undecided(session)
        {
            seen.set_max(session, last.number);
        }
        let draft = &mut Draft::new(core.reader(), 0);
        draft.load_inline(true);
        draft.set_session(session.filter(|_| !self.holders.has_bug(RuntimeBug::ReadsWithoutLayer)));
        let mut observation = records::read(draft, &turn.work.names)?;
        draft.set_session(session);
        if turn.work.guest != Guest::Read {
            let mut deeds = run_turn(draft, number, &turn.work.calls)?;
            write_extras(draft, number, &turn.work)?;
            let next = |last: &Increment| Increment { number: last.number + 1, turn: number, ..*last };
            let wrote: Vec<_> = observation.saw.iter().map(next).collect();
            for &increment in &wrote {
                records::write(draft, increment, &mut deeds)?;
                if increment.name == FILE {
                    files::write(draft, turn, &increment.element())?;
                }
            }
            if turn.work.guest == Guest::Increment {
                self.oracle.attempted(number, deeds, seen);
                turn.batch = Some(draft.take());
                observation.wrote = wrote;
            }
        }
        self.holders.increments.observe(number, observation);
        Ok(())
    }

    pub(super) fn end_guest(&mut self, node: usize, number: u64) {
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        let guest = turn.work.guest;
        if let Some(mut batch) = turn.batch.take() {
            let upload = turn.upload.take();
            batch.on_published(move || drop(upload));
            turn.stage = Stage::Committing;
            self.holders.local_writers.extend(turn.work.writes_local.then_some((number, node)));
            self.stats.turns += 1;
            self.enqueue(node, Asker::LockedTurn(number), Request::Commit(batch));
            return self.start_sweep(node, number);
        }
        self.start_sweep(node, number);
        let bug = if guest == Guest::Read {
            RuntimeBug::ReaderRespondsAtOnce
        } else {
            RuntimeBug::RollbackRespondsAtOnce
        };
        if guest == Guest::Trap {
            self.cancel_turn(node, number);
        } else if self.holders.has_bug(bug) {
            self.give_up_names(node, number);
            self.respond(number, Ok(()));
        } else {
            self.finish_names(node, number, None);
        }
    }

    pub(crate) fn locked_turn_committed(&mut self, node: usize, number: u64, proposed: Option<Dot>) {
        self.finish_names(node, number, proposed.map(|batch| batch.seq));
        self.inspect_records(node);
    }

    /// The client of a turn leaves. A commit that has begun goes on.
    pub(super) fn lose_client(&mut self, number: u64) {
        if let Some(node) = self.open_turn(number).map(|turn| turn.node) {
            self.lock_later(node, 0, 0, LockWork::Abort(number));
        }
    }

    /// Ends a turn without a commit, unless it has begun one.
    pub(super) fn abort_turn(&mut self, node: usize, number: u64) {
        if self.holders.turns.get(&number).is_some_and(|turn| turn.stage < Stage::Committing) {
            self.cancel_turn(node, number);
        }
    }

    /// Ends a turn that has proposed nothing.
    pub(crate) fn cancel_turn(&mut self, node: usize, number: u64) {
        self.give_up_names(node, number);
        self.start_sweep(node, number);
        self.holders.turns.remove(&number);
    }

    pub(super) fn confirmed(&mut self, share: u64, result: Result<(), Failure>) {
        let number = shares::turn_of(share);
        self.trace.note((self.now, "lock", share, result.is_ok()));
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        turn.shares.open.retain(|open| *open != share);
        if result.is_err() || turn.shares.open.is_empty() {
            self.respond(number, result);
        }
    }

    fn respond(&mut self, number: u64, result: Result<(), Failure>) {
        let holders = &mut self.holders;
        let Some(turn) = holders.turns.remove(&number) else { return };
        let kept = match result {
            Ok(()) => {
                holders.counts.writes += u64::from(turn.work.guest == Guest::Increment);
                holders.counts.reads += u64::from(turn.work.guest != Guest::Increment);
                holders.confirmed.insert(number);
                holders.increments.count(number).and_then(|()| self.check_local_write(number))
            }
            Err(Failure::Unknown(why)) => {
                holders.counts.unconfirmed += 1;
                holders.last_error = why;
                Ok(())
            }
            Err(Failure::Void(why)) => {
                holders.counts.void += 1;
                holders.last_error = why;
                holders.increments.void(number)
            }
        };
        if let Err(detail) = kept {
            self.oracle.violation("locks", detail);
        }
    }
}
