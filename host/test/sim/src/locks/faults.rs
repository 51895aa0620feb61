//! The faults that concern locks in particular, and what an operator does.

use crate::plan::Step;
use crate::what::What;
use crate::world::World;
use numax_locks::{Event, Query};

/// How long a node that stops waits for its confirmations, in milliseconds.
const CLOSE_MS: u64 = 1_000;

impl World<'_> {
    /// The nodes that have joined and are not retired.
    pub(crate) fn members(&self) -> Vec<usize> {
        let present = self.nodes.iter().enumerate().filter(|(_, machine)| !machine.gone);
        present.map(|(node, _)| node).filter(|node| !self.holders.retired.contains(node)).collect()
    }

    /// Starts a new node, and waits until it has met another.
    pub(crate) fn join(&mut self, node: usize) {
        self.nodes.get_mut(node).into_iter().for_each(|machine| machine.gone = false);
        self.learn_retirements(node, &self.holders.retired.clone());
        self.schedule.put(self.now, What::Start { node });
        self.heal();
        self.wait_until(100, |world| {
            let life = world.nodes.get(node).and_then(|machine| machine.life.as_ref());
            life.is_some_and(|life| life.cluster.membership().count_living() > 0)
        });
    }

    /// An operator retires `node` with a command on the node `at`. A retired node that runs goes on.
    pub(crate) fn retire(&mut self, node: usize, at: usize) {
        self.holders.counts.retired += 1;
        self.holders.retired.insert(node);
        self.learn_retirements(at, &[node].into());
    }

    /// An operator releases the locks of `holder` with a command on the node `at`.
    pub(super) fn take_over(&mut self, holder: usize, at: usize) {
        let id = self.nodes.get(holder).map(|machine| machine.id);
        let sessions = self.query(at, &Query::All).unwrap_or_default().sessions;
        for session in sessions.into_keys().filter(|session| Some(session.node) == id) {
            self.send_to_locks(at, Event::TakeOver(session));
        }
    }

    /// A node refuses turns, and waits for a while until it has released its locks.
    pub(super) fn close_locks(&mut self, node: usize) {
        let deadline = self.now + CLOSE_MS;
        self.send_to_locks(node, Event::Close { reason: "the node stops".to_owned(), deadline });
        self.wait(1);
        self.wait_until(10, |world| {
            world.now > deadline + CLOSE_MS
                || world.process(node).is_none_or(|it| it.protocol.has_released_all())
        });
    }

    pub(super) fn stop_cleanly(&mut self, node: usize, down: u64) {
        self.close_locks(node);
        self.take(&Step::Stop { node, down });
        // A stalled process has not stopped.
        self.send_to_locks(node, Event::Reopen);
    }

    /// Restores a node's snapshot, or gives it an empty disk if it has none.
    pub(super) fn restore_snapshot(&mut self, node: usize) {
        let has_snapshot = self.nodes.get(node).is_some_and(|machine| machine.copy.is_some());
        self.replace_disk(node, &if has_snapshot { Step::Restore { node } } else { Step::Wipe { node } });
    }

    pub(super) fn lose_disk(&mut self, node: usize) {
        self.replace_disk(node, &Step::Wipe { node });
    }

    fn replace_disk(&mut self, node: usize, step: &Step) {
        self.holders.local_writers.retain(|_, writer| *writer != node);
        self.take(step);
    }
}
