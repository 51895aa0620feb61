//! How a turn takes its names and gives them back, as the runtime and the driver do.

use crate::holders::{RuntimeBug, Stage};
use crate::what::LockWork;
use crate::world::World;
use numax_claims::TIMEOUT_MS;
use numax_crdt::{Key, Origin};
use numax_locks::{Ending, Event, Refusal, Request, key_of};
use numax_replica::Proposal;

/// The longest wait of a turn that has met a holder that is down, in milliseconds.
const TAKEOVER_TIMEOUT_MS: u64 = 10_000;

/// The number of a request is that of its turn, times this, plus the turn's earlier requests.
const REQUESTS_PER_TURN: u64 = 1 << 16;

pub(super) fn turn_of(share: u64) -> u64 {
    share / REQUESTS_PER_TURN
}

impl World<'_> {
    /// A turn asks for its next name, or runs if it has all.
    pub(super) fn advance_turn(&mut self, node: usize, number: u64) {
        let Some(turn) = self.holders.turns.get(&number) else { return };
        match turn.work.names.get(turn.shares.open.len()) {
            Some(&name) => self.request_name(node, number, name, false),
            None => self.run_guest(node, number),
        }
    }

    fn request_name(&mut self, node: usize, number: u64, name: u64, awaits_takeover: bool) {
        let unix_ms = self.nodes.get(node).map_or(0, |machine| machine.wall(self.now));
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        let shares = &mut turn.shares;
        let share = number * REQUESTS_PER_TURN + shares.made;
        shares.made += 1;
        shares.open.push(share);
        shares.name = name;
        shares.has_met_takeover |= awaits_takeover;
        let deadline = turn.began + if shares.has_met_takeover { TAKEOVER_TIMEOUT_MS } else { TIMEOUT_MS };
        let key = key_of("app", &name.to_string()).unwrap_or(Key::EMPTY);
        self.send_to_locks(node, Event::Lock(share, Request { key, unix_ms, deadline, awaits_takeover }));
    }

    pub(super) fn granted(&mut self, node: usize, share: u64, session: Origin) {
        let number = turn_of(share);
        let mixes_sessions = self.holders.has_bug(RuntimeBug::MixesSessions);
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        if turn.shares.session.is_some_and(|earlier| earlier != session) && !mixes_sessions {
            return self.refused(
                node,
                share,
                Refusal::Unavailable("the turn's session has ended".to_owned()),
            );
        }
        turn.shares.session = Some(session);
        // It has waited for a takeover, and the names before this one must come first.
        if turn.work.names.get(turn.shares.open.len() - 1) != Some(&turn.shares.name) {
            self.give_up_names(node, number);
        }
        self.lock_later(node, 0, 1, LockWork::Advance(number));
    }

    pub(super) fn refused(&mut self, node: usize, share: u64, refusal: Refusal) {
        let number = turn_of(share);
        let Some(name) = self.holders.turns.get(&number).map(|turn| turn.shares.name) else { return };
        match refusal {
            Refusal::HolderDown => {
                self.give_up_names(node, number);
                self.request_name(node, number, name, true);
            }
            Refusal::Unavailable(why) => {
                self.holders.counts.refused += 1;
                self.holders.last_error = why;
                self.lock_later(node, 0, 1, LockWork::Abort(number));
            }
        }
    }

    pub(super) fn give_up_names(&mut self, node: usize, number: u64) {
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        let open = std::mem::take(&mut turn.shares.open);
        if let Some(session) = turn.shares.session.take() {
            self.undecided(node, session);
        }
        for share in open {
            self.send_to_locks(node, Event::Cancel(share));
        }
    }

    /// Ends a turn that wants a confirmation. Without a proposal, one of its names is enough for that.
    pub(super) fn finish_names(&mut self, node: usize, number: u64, wrote: Option<u64>) {
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        let Some(session) = turn.shares.session else { return };
        turn.stage = Stage::Confirming;
        let needless = if wrote.is_some() { Vec::new() } else { turn.shares.open.split_off(1) };
        let needed = turn.shares.open.clone();
        let ending = Ending { session, wrote, undecided: self.undecided(node, session) };
        for share in needed {
            self.send_to_locks(node, Event::Finish(share, ending));
        }
        for share in needless {
            self.send_to_locks(node, Event::Cancel(share));
        }
    }

    /// The last proposal that a turn can have read. If the session is broken, this ends it.
    fn undecided(&mut self, node: usize, session: Origin) -> Option<Proposal> {
        let undecided = self.core(node)?.reader().undecided(session);
        undecided.inspect_err(|_| self.send_to_locks(node, Event::TakeOver(session))).ok()?
    }
}
