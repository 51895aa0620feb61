//! Counters: those that only grow, and those that go both ways.

use super::{Call, Family, Value, number, unknown, with_rows};
use crate::deeds::Deeds;
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError};

pub(super) struct Counter;

impl Family for Counter {
    fn name(&self) -> &'static str {
        Kind::Counter.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::Counter)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        &[("increment", 1)]
    }

    fn run(&self, draft: &mut Draft, _: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let by = u64::from(call.amount);
        let before = with_rows(draft, |draft| draft.counter_value(&key))?;
        with_rows(draft, |draft| draft.counter_increment(&key, by))?;
        let after = with_rows(draft, |draft| draft.counter_value(&key))?;
        if after != before + by {
            return Err(DraftError::Invalid(format!("read {before}, added {by}, read {after}")));
        }
        count(deeds, Kind::Counter, &key, by, 0);
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        with_rows(draft, |draft| draft.counter_value(key)).map(number)
    }
}

pub(super) struct PnCounter;

impl Family for PnCounter {
    fn name(&self) -> &'static str {
        Kind::PnCounter.config_name()
    }

    fn kind(&self) -> Option<Kind> {
        Some(Kind::PnCounter)
    }

    fn verbs(&self) -> &'static [(&'static str, u32)] {
        &[("increment", 1), ("decrement", 1)]
    }

    fn run(&self, draft: &mut Draft, _: u64, call: &Call, deeds: &mut Deeds) -> Result<(), DraftError> {
        let key = call.key()?;
        let by = u64::from(call.amount);
        match call.verb {
            "increment" => {
                with_rows(draft, |draft| draft.pn_counter_increment(&key, by))?;
                count(deeds, Kind::PnCounter, &key, by, 0);
            }
            "decrement" => {
                with_rows(draft, |draft| draft.pn_counter_decrement(&key, by))?;
                count(deeds, Kind::PnCounter, &key, 0, by);
            }
            _ => return Err(unknown(call)),
        }
        Ok(())
    }

    fn read(&self, draft: &mut Draft, key: &Key) -> Result<Value, DraftError> {
        with_rows(draft, |draft| draft.pn_counter_value(key)).map(number)
    }
}

/// Notes what a turn counts. Who adds nothing makes no counter.
fn count(deeds: &mut Deeds, kind: Kind, key: &Key, up: u64, down: u64) {
    if up + down > 0 {
        let sum = deeds.counted.entry((kind, key.bytes().clone())).or_default();
        (sum.0, sum.1) = (sum.0 + up, sum.1 + down);
    }
}
