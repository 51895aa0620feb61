//! The counters of a draft.

use std::collections::btree_map::Entry;

use numax_crdt::{
    Key, Kind,
    family::counters::{self, g_value, pn_value},
};

use super::{Cost, Draft, DraftError, both, named};

fn overflow(key: &Key) -> DraftError {
    DraftError::Invalid(format!("the counter {} would overflow", named(key)))
}

impl Draft {
    /// Adds to a counter.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] when the total of what this process has added would overflow; see [`DraftError`] for the
    /// rest, as for every function here.
    pub fn counter_increment(&mut self, key: &Key, by: u64) -> Result<(), DraftError> {
        self.count::<1>(Kind::Counter, key, (by, 0))
    }

    /// A counter's value; beyond the type it reads as the limit.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn counter_value(&mut self, key: &Key) -> Result<u64, DraftError> {
        let ([sum], (up, _)) = self.counted(Kind::Counter, key)?;
        Ok(g_value([sum.saturating_add(up.into())]))
    }

    /// Adds to a counter that goes both ways.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] when the total of what this process has added would overflow.
    pub fn pn_counter_increment(&mut self, key: &Key, by: u64) -> Result<(), DraftError> {
        self.count::<2>(Kind::PnCounter, key, (by, 0))
    }

    /// Subtracts from a counter that goes both ways.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] when the total of what this process has subtracted would overflow.
    pub fn pn_counter_decrement(&mut self, key: &Key, by: u64) -> Result<(), DraftError> {
        self.count::<2>(Kind::PnCounter, key, (0, by))
    }

    /// The value of a counter that goes both ways; beyond the type it reads as the limit.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn pn_counter_value(&mut self, key: &Key) -> Result<i64, DraftError> {
        let ([all_up, all_down], (up, down)) = self.counted(Kind::PnCounter, key)?;
        Ok(pn_value([all_up.saturating_add(up.into()), all_down.saturating_add(down.into())]))
    }

    /// What is committed, and what the turn adds.
    fn counted<const N: usize>(&self, kind: Kind, key: &Key) -> Result<([u128; N], (u64, u64)), DraftError> {
        self.may_name(key)?;
        let committed = self.committed(kind, key, |rows| counters::sums(rows, kind))?;
        Ok((committed, self.counters.get(&(kind, key.clone())).copied().unwrap_or_default()))
    }

    fn count<const N: usize>(
        &mut self,
        kind: Kind,
        key: &Key,
        (up, down): (u64, u64),
    ) -> Result<(), DraftError> {
        self.may_name(key)?;
        self.may_add(true)?;
        // A process that has not written yet has no row.
        let origin = self.reader.origin().unwrap_or_default();
        // The head is only touched: the commit reads it.
        let (totals, _) = self.committed(kind, key, |rows| {
            both(counters::own::<N>(rows, kind, &origin), counters::sums::<N>(rows, kind))
        })?;
        let entry = self.counters.entry((kind, key.clone()));
        let old = if let Entry::Occupied(old) = &entry { Some(*old.get()) } else { None };
        let (old_up, old_down) = old.unwrap_or_default();
        let new = old_up.checked_add(up).zip(old_down.checked_add(down)).ok_or_else(|| overflow(key))?;
        let fits = |(total, more): (&u64, u64)| total.checked_add(more).is_some();
        if !totals.0.iter().zip([new.0, new.1]).all(fits) {
            return Err(overflow(key));
        }
        if new == (0, 0) {
            return Ok(());
        }
        if old.is_none() {
            self.usage.replace(Cost::default(), Cost::counter(key.as_bytes()))?;
        }
        *entry.or_default() = new;
        Ok(())
    }
}
