//! Support for data that is derived from the rows, such as SQL tables.
//!
//! Readers have no snapshots, so a follower that reads rows beside the committer can see half of a batch. It therefore
//! reads the last few changed rows while the committer is [paused](Replica::paused).

use std::{
    collections::VecDeque,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use bytes::Bytes;
use numax_crdt::{Key, Kind, Range, VersionVector, rows::past};

use super::Replica;
use crate::{
    applied::Applied,
    core::machine::Machine,
    draft::DraftError,
    reader::Reader,
    rows::{
        name,
        view::{Access, Supplied},
    },
};

/// The rows and bytes that one step of a [scan](Reader::scan) holds in memory.
const SCAN_ROWS: usize = 1024;
const SCAN_BYTES: usize = 1 << 20;

/// A point in the history of an open datastore. Later points compare greater.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Moment {
    /// How often rows were replaced, rolled back or changed without a notice. Derived data must then be rebuilt.
    pub replacements: u64,
    /// The log position that the rows include.
    pub position: u64,
}

/// The state of a datastore between two groups of batches.
#[derive(Debug)]
pub struct Paused<'a> {
    /// The current point.
    pub moment: Moment,
    /// Exactly the batches that readers see.
    pub vector: &'a VersionVector,
    /// Notices of visible batches that [`Replica::applied`] has not sent yet, because they wait for a sync.
    pub unsent: &'a VecDeque<Arc<Applied>>,
}

impl Replica {
    /// Calls `read` while no batch is applied. All writers wait for it, so it must be short. It can use a [`Reader`], but
    /// not this replica. Blocks.
    pub fn paused<T>(&self, read: impl FnOnce(&Paused<'_>) -> T) -> T {
        self.read_paused(&self.inner.machine.lock(), read)
    }

    /// The same, unless the committer stays busy for this long. The thread spins meanwhile.
    pub fn paused_within<T>(&self, time: Duration, read: impl FnOnce(&Paused<'_>) -> T) -> Option<T> {
        Some(self.read_paused(&*self.inner.machine.lock_within(time)?, read))
    }

    fn read_paused<T>(&self, machine: &Machine, read: impl FnOnce(&Paused<'_>) -> T) -> T {
        let moment = self.inner.reader.moment();
        read(&Paused { moment, vector: machine.core.rows_vector(), unsent: machine.unsent() })
    }

    /// See [`Generations::number`](numax_store::Generations::number). Blocks.
    pub fn generation(&self) -> u64 {
        let generations = self.inner.machine.lock().core.generations();
        generations.number()
    }
}

impl Reader {
    /// A point that includes everything that a reader can have seen.
    pub fn moment(&self) -> Moment {
        let unannounced = self.shared.unannounced.load(Ordering::Acquire);
        let replacements = self.shared.generation() + self.shared.times_taken_back() + unannounced;
        Moment { replacements, position: self.shared.visible() }
    }

    /// Passes the key, subkey and content of every row of a family whose key starts with `prefix`, in order. The scan is no
    /// snapshot: it may see a part of the batches that are applied meanwhile. Blocks.
    ///
    /// # Errors
    /// Those of `visit`, and [`DraftError::Unavailable`] when storage cannot be read.
    pub fn scan<E: From<DraftError>>(
        &self,
        kind: Kind,
        prefix: &[u8],
        mut visit: impl FnMut(&Key, &[u8], &Bytes) -> Result<(), E>,
    ) -> Result<(), E> {
        let from = name::key_prefix(kind, prefix);
        let mut rest = Some(Range { to: past(&from), from: from.into(), back: false });
        let supplied = Supplied::default();
        while let Some(range) = rest {
            let access = Access::new(&self.shared, &supplied, true).up_to(SCAN_BYTES);
            let step = access.rows(&range, SCAN_ROWS, false);
            let (rows, next) = step.map_err(|error| DraftError::Unavailable(error.to_string()))?;
            for (name, row) in &rows {
                if let Some((_, key, subkey)) = name::parse(name) {
                    visit(&key, subkey, row)?;
                }
            }
            rest = next;
        }
        Ok(())
    }
}
