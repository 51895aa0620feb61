//! What may leave this node, and when; and rolling back to the last sync when one fails.
//!
//! **Output of guests** waits until everything that they may have seen is durable ([`Core::committed`]): under
//! `fsync` that is a sync later.
//!
//! **Batches** may be sent before they are synced: if this node loses them, peers send them back. Under `fsync` they are pushed when
//! their sync begins, and everything else learns of them when it has ended. Nobody can send
//! back node-local values. So from the first unsynced record with some on, batches wait for a sync. Otherwise a power
//! cut could leave half a turn.
//!
//! After a failed sync the content of the disk is unknown. Under `fsync` readers then go back to the rows of the last
//! sync.

use super::{Core, generation::Generation, replay::Replay};
use crate::{config::Durability, error::CoreError, planted::Planted};

impl Core {
    /// The log position up to which everything is durable, as configured.
    pub fn committed(&self) -> u64 {
        if self.waits_for_sync() { self.log.synced() } else { self.log.end() }
    }

    /// Whether what is appended is committed by a sync.
    pub(crate) fn waits_for_sync(&self) -> bool {
        self.config.durability == Durability::Fsync
    }

    /// The log position up to which batches may leave for other nodes.
    pub fn leaves(&self) -> u64 {
        // What a failed sync left in the file may not be there after a restart.
        self.before_local_writes(if self.log.broken().is_some() {
            self.log.synced()
        } else {
            self.committed()
        })
    }

    /// The log position up to which batches may be pushed to peers while a sync runs.
    pub(super) fn pushable(&self) -> u64 {
        self.before_local_writes(self.log.end())
    }

    /// This position, or that of the first unsynced node-local writes before it.
    fn before_local_writes(&self, end: u64) -> u64 {
        match self.local_since {
            // What is synced leaves: with local writes that never pause, no sync covers the last of them.
            Some((begin, _)) if !self.config.has_bug(Planted::EarlyLeave) => {
                end.min(begin.max(self.log.synced()))
            }
            _ => end,
        }
    }

    /// Whether batches wait for a sync that is to be made at once.
    pub fn wants_sync(&self) -> bool {
        self.local_since.is_some()
    }

    /// Notes a record that must be synced before it leaves, by the positions around it: batches from there on wait for a sync.
    pub(super) fn hold_back(&mut self, begin: u64, end: u64) {
        // A sync that covers the last one covers the first.
        let begin = self.local_since.map_or(begin, |(first, _)| first);
        self.local_since = Some((begin, end));
    }

    /// Adds batches that may leave by now to the vector that peers see.
    pub(super) fn advertise(&mut self) {
        self.local_since = self.local_since.filter(|(_, end)| *end > self.log.synced());
        let leaves = self.leaves();
        self.log.expose(leaves);
        if self.unadvertised.front().is_none_or(|(position, _)| *position > leaves) {
            return;
        }
        let mut vector = self.now.shared.advertised_mut();
        while let Some((_, dot)) = self.unadvertised.pop_front_if(|(position, _)| *position <= leaves) {
            // Of batches in a row from one origin the last says it all.
            let next = self.unadvertised.front();
            if next.is_none_or(|(position, next)| *position > leaves || next.origin != dot.origin) {
                vector.set_max(dot.origin, dot.seq);
            }
        }
    }

    /// The same after the vector has changed otherwise than by batches.
    pub(super) fn advertise_anew(&mut self) {
        let mut vector = self.knows().clone();
        // What only the rows of an abandoned transfer included is not here any more.
        self.unadvertised.retain(|(_, dot)| vector.covers(*dot));
        for (_, dot) in self.unadvertised.iter().rev() {
            vector.set(dot.origin, dot.seq - 1);
        }
        self.now.shared.advertise(vector, self.incoming.as_ref().map(|_| self.now.vector.clone()));
    }

    /// After the log has failed under `fsync`: rolls readers back to what is durable.
    pub(super) fn take_back(&mut self) {
        if !self.waits_for_sync() || self.log.broken().is_none() || self.taken_back {
            return;
        }
        self.taken_back = true;
        let synced = self.log.end_syncs();
        if self.now.shared.visible() <= synced {
            return;
        }
        if self.show_rows_at(synced) {
            tracing::warn!(
                bytes = self.log.end() - synced,
                "writes that were not synced to disk are now hidden; they may reappear after a restart"
            );
        }
    }

    /// A flush has ended. If readers were rolled back while it ran, that is done again: their rows were replayed over those that it has
    /// replaced, and a fold makes other rows for the same position.
    pub(super) fn take_back_again(&mut self) {
        if self.now.shared.times_taken_back() > 0 {
            self.show_rows_at(self.now.shared.visible());
        }
    }

    /// False if they cannot be read. Then later ones stay visible here, but output that depends on them never leaves.
    fn show_rows_at(&mut self, position: u64) -> bool {
        let mut earlier = match self.rows_at(position) {
            Ok(earlier) => earlier,
            Err(error) => {
                tracing::error!(%error, "cannot roll back the writes that were not synced to disk");
                return false;
            }
        };
        // Readers have the old handle, so it goes on with what the new one has.
        std::mem::swap(&mut earlier.shared, &mut self.now.shared);
        let rows = std::mem::replace(&mut self.now, earlier).shared;
        self.now.shared.take_back(&rows, position);
        self.flushed.give_up();
        self.unadvertised.clear();
        self.incoming = None;
        self.advertise_anew();
        true
    }

    /// The rows as they were at a log position.
    fn rows_at(&self, position: u64) -> Result<Generation, CoreError> {
        let mut replay = Replay::begin(self.now.shared.engine(), None, &self.config, 0)?;
        let (from, _) = replay.positions();
        let mut result = Ok(());
        self.log.reader().read(from, position, |end, record| {
            result = replay.record(end, record);
            result.is_ok()
        })?;
        result.map(|()| replay.now)
    }
}
