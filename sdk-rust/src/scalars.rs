//! Values that are one thing each: counters and registers.

use crate::range::{many, pages};
use crate::{IntoValue, Pages, Range, Result, Value, host, named};

named! {
    "counters",
    /// A counter that only grows. Its value is the sum of what every node added.
    Counter,
    /// All counters whose keys begin so.
    Counters
}

impl Counter<'_> {
    /// Adds to it.
    ///
    /// # Errors
    /// `Invalid` when what this node has added would pass 2^64 - 1.
    pub fn increment(&self, by: u64) -> Result {
        Ok(host::counters::increment(self.0, by)?)
    }

    /// The value, with what this turn added.
    pub fn get(&self) -> Result<u64> {
        Ok(host::counters::get(self.0)?)
    }
}

impl<'k> Counters<'k> {
    /// The values of these keys, in their order.
    pub fn get_many(&self, keys: impl IntoIterator<Item = impl Into<String>>) -> Result<Vec<u64>> {
        many(keys, |keys| Ok(host::counters::get_many(keys)?))
    }

    /// Keys with their values.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, (String, u64)> {
        pages!(within.into().below(self.0), |range| host::counters::entries(range), entries)
    }
}

named! {
    "pn-counters",
    /// A counter that goes both ways. Two nodes may take away at the same time what is there once: it can fall below zero.
    PnCounter,
    /// All counters that go both ways whose keys begin so.
    PnCounters
}

impl PnCounter<'_> {
    /// Adds to it.
    ///
    /// # Errors
    /// As [`Counter::increment`].
    pub fn increment(&self, by: u64) -> Result {
        Ok(host::pn_counters::increment(self.0, by)?)
    }

    /// Takes away.
    ///
    /// # Errors
    /// As [`Counter::increment`].
    pub fn decrement(&self, by: u64) -> Result {
        Ok(host::pn_counters::decrement(self.0, by)?)
    }

    /// Adds an amount that can be negative.
    ///
    /// # Errors
    /// As [`Counter::increment`].
    pub fn add(&self, amount: i64) -> Result {
        if amount < 0 { self.decrement(amount.unsigned_abs()) } else { self.increment(amount.unsigned_abs()) }
    }

    /// The value, with what this turn did.
    pub fn get(&self) -> Result<i64> {
        Ok(host::pn_counters::get(self.0)?)
    }
}

impl<'k> PnCounters<'k> {
    /// The values of these keys, in their order.
    pub fn get_many(&self, keys: impl IntoIterator<Item = impl Into<String>>) -> Result<Vec<i64>> {
        many(keys, |keys| Ok(host::pn_counters::get_many(keys)?))
    }

    /// Keys with their values.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, (String, i64)> {
        pages!(within.into().below(self.0), |range| host::pn_counters::entries(range), entries)
    }
}

named! {
    "registers",
    /// One value; of concurrent writes the later one wins.
    Register,
    /// All registers whose keys begin so.
    Registers
}

impl Register<'_> {
    /// The value; `None` when there is none.
    pub fn get(&self) -> Result<Option<Value>> {
        Ok(host::registers::get(self.0)?.map(Value))
    }

    /// Whether there is a value.
    pub fn contains(&self) -> Result<bool> {
        Ok(host::registers::contains(self.0)?)
    }

    /// Writes the value.
    ///
    /// # Errors
    /// `Invalid` beyond 1 MiB.
    pub fn set(&self, value: impl IntoValue) -> Result {
        Ok(host::registers::set(self.0, &value.into_value()?)?)
    }

    /// Writes a value where there is none. It gives way to any other write, wherever and whenever that was made.
    ///
    /// # Errors
    /// As [`Register::set`].
    pub fn set_default(&self, value: impl IntoValue) -> Result {
        Ok(host::registers::set_default(self.0, &value.into_value()?)?)
    }

    /// Removes the value; nothing happens when there is none.
    pub fn remove(&self) -> Result {
        Ok(host::registers::remove(self.0)?)
    }
}

impl<'k> Registers<'k> {
    /// The values of these keys, in their order.
    pub fn get_many(&self, keys: impl IntoIterator<Item = impl Into<String>>) -> Result<Vec<Option<Value>>> {
        many(keys, |keys| {
            Ok(host::registers::get_many(keys)?.into_iter().map(|value| value.map(Value)).collect())
        })
    }

    /// Keys with their values.
    pub fn entries(&self, within: impl Into<Range>) -> Pages<'k, (String, Value)> {
        pages!(within.into().below(self.0), |range| host::registers::entries(range), entries, Value)
    }
}
