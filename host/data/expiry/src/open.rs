//! The increments of a node's open turns. A total includes them, so a rate limit also holds for requests that run at once.

use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;

use numax_crdt::Key;
use numax_replica::{Draft, DraftError};

use crate::calls::{self, current_window};
use crate::row::Window;

type Counter = (Key, Window);

/// The increments that are not committed yet. All turns of a node share it.
#[derive(Debug, Default)]
pub struct OpenIncrements(Mutex<BTreeMap<Counter, Tally>>);

/// The sums are wider than a counter, so that they do not overflow.
#[derive(Debug, Default)]
struct Tally {
    /// Increments that the rows certainly lack.
    open: u128,
    /// Increments that the committer has. The rows show each of them shortly before it leaves this sum.
    submitted: u128,
    /// The highest total so far, without the increments that were rolled back. It tells how much of `submitted` the rows lack.
    total: u128,
}

impl OpenIncrements {}

/// The increments of one turn. Dropping it withdraws them.
#[derive(Debug)]
pub struct TurnIncrements {
    node: Arc<OpenIncrements>,
    amounts: BTreeMap<Counter, u128>,
    is_submitted: bool,
}

impl TurnIncrements {
    /// A turn without increments.
    #[must_use]
    pub fn new(node: Arc<OpenIncrements>) -> Self {
        Self { node, amounts: BTreeMap::new(), is_submitted: false }
    }

    /// Like [`increment`](crate::increment), but the total includes the node's other open turns. With `by` 0 it only reads.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn increment(
        &mut self,
        draft: &mut Draft,
        key: &Key,
        by: u64,
        window_ms: u64,
        now_ms: u64,
    ) -> Result<u64, DraftError> {
        let counter = (key.clone(), current_window(window_ms, now_ms)?);
        // The rows are read under the lock, so no increment is missing from both the rows and the tally.
        let mut tallies = self.node.0.lock();
        let seen = calls::increment(draft, key, by, window_ms, now_ms)?;
        if by == 0 && !tallies.contains_key(&counter) {
            return Ok(seen);
        }
        let own = self.amounts.get(&counter).copied().unwrap_or(0);
        let tally = tallies.entry(counter.clone()).or_default();
        let least = u128::from(seen) + tally.open.saturating_sub(own);
        tally.total = least.max(tally.total + u128::from(by));
        let total = tally.total.min(least + tally.submitted);
        if by > 0 {
            tally.open += u128::from(by);
            self.amounts.insert(counter, own + u128::from(by));
        }
        Ok(u64::try_from(total).unwrap_or(u64::MAX))
    }

    /// Like [`remove`](crate::remove). It also withdraws the turn's increments of the key.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn remove(&mut self, draft: &mut Draft, key: &Key, now_ms: u64) -> Result<(), DraftError> {
        calls::remove(draft, key, now_ms)?;
        let of_key = (key.clone(), Window { end_ms: 0, length_ms: 0 })
            ..=(key.clone(), Window { end_ms: u64::MAX, length_ms: u64::MAX });
        let removed = self.amounts.extract_if(of_key, |_, _| true).collect();
        self.release(removed, false);
        Ok(())
    }

    /// Withdraws the turn's increments.
    pub fn rollback(&mut self) {
        let amounts = std::mem::take(&mut self.amounts);
        self.release(amounts, false);
    }

    /// Takes the increments, if there are any, just before their batch goes to the committer.
    pub fn submit(&mut self) -> Option<Self> {
        if self.amounts.is_empty() {
            return None;
        }
        let mut tallies = self.node.0.lock();
        for (counter, amount) in &self.amounts {
            if let Some(tally) = tallies.get_mut(counter) {
                tally.open -= amount;
                tally.submitted += amount;
            }
        }
        Some(Self { node: self.node.clone(), amounts: std::mem::take(&mut self.amounts), is_submitted: true })
    }

    /// Reports that the rows show these submitted increments.
    pub fn committed(mut self) {
        let amounts = std::mem::take(&mut self.amounts);
        self.release(amounts, true);
    }

    fn release(&self, amounts: BTreeMap<Counter, u128>, is_committed: bool) {
        for (counter, amount) in amounts {
            let mut tallies = self.node.0.lock();
            let Some(tally) = tallies.get_mut(&counter) else { continue };
            *(if self.is_submitted { &mut tally.submitted } else { &mut tally.open }) -= amount;
            if !is_committed {
                tally.total = tally.total.saturating_sub(amount);
            }
            if tally.open == 0 && tally.submitted == 0 {
                tallies.remove(&counter);
            }
        }
    }
}

impl Drop for TurnIncrements {
    fn drop(&mut self) {
        self.rollback();
    }
}
