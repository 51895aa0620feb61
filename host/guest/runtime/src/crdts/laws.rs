//! The checker: tries the three laws on a component's own samples. It can refute them, and proves nothing.

use super::guest::{CrdtType, MAX_STATE, State};
use crate::deterministic::FUEL_PER_MS;
use numax_os::process::thread_time;
use std::collections::BTreeSet;
use std::time::Duration;
use wasmtime::component::InstancePre;
use wasmtime::{Result, Store, StoreLimits, StoreLimitsBuilder, UpdateDeadline, ensure};

/// Triples of states that are tried.
const ROUNDS: u64 = 200;

/// MiB that the check may have. They are in no share, since it runs before its module does.
const MEMORY_MIB: u64 = 16;

/// Bytes of a state that an error shows.
const SHOWN: usize = 60;

/// Checks a component whose imports all trap, within so much CPU time and memory. Blocking.
pub(crate) fn check(component: &InstancePre<StoreLimits>, limit: Duration, mib: Option<u64>) -> Result<()> {
    let bytes = mib.unwrap_or(MEMORY_MIB).min(MEMORY_MIB) << 20;
    let memory =
        StoreLimitsBuilder::new().memory_size(bytes.try_into()?).trap_on_grow_failure(true).memories(1);
    let mut store = Store::new(component.engine(), memory.tables(16).table_elements(20_000).build());
    store.limiter(|limits| limits);
    store.set_hostcall_fuel(16 * MAX_STATE);
    // An engine counts either instructions or ticks.
    if store.set_fuel(u64::try_from(limit.as_millis())?.saturating_mul(FUEL_PER_MS)).is_err() {
        let began = thread_time();
        store.set_epoch_deadline(1);
        store.epoch_deadline_callback(move |_| {
            ensure!(
                thread_time().saturating_sub(began) < limit,
                "the check takes more than {limit:?} (guests.call_cpu)"
            );
            Ok(UpdateDeadline::Continue(1))
        });
    }
    let instance = component.instantiate(&mut store)?;
    let guest = CrdtType::of(&mut store, instance)?;
    let mut distinct = BTreeSet::new();
    for round in 0..ROUNDS {
        let mut sample = |number| guest.sample.call(&mut store, (seed(3 * round + number),));
        let states = [sample(0)?.0, sample(1)?.0, sample(2)?.0];
        distinct.extend(states.iter().map(|state| *blake3::hash(state).as_bytes()));
        laws(&states, |a, b| Ok(guest.merge.call(&mut store, (a.to_vec(), b.to_vec()))?.0))?;
    }
    ensure!(
        distinct.len() > 1,
        "`sample` returns the same state for every seed, so the check would test nothing"
    );
    Ok(())
}

/// Random in every bit, and the same on every node: all come to one verdict.
fn seed(number: u64) -> u64 {
    blake3::hash(&number.to_le_bytes()).as_bytes().first_chunk().copied().map_or(0, u64::from_le_bytes)
}

fn laws([a, b, c]: &[State; 3], mut merge: impl FnMut(&[u8], &[u8]) -> Result<State>) -> Result<()> {
    let ab = merge(a, b)?;
    let bc = merge(b, c)?;
    for (law, left, right) in [
        ("idempotent: merge(a, a) and a", merge(a, a)?, a.clone()),
        ("commutative: merge(a, b) and merge(b, a)", ab.clone(), merge(b, a)?),
        ("associative: merge(merge(a, b), c) and merge(a, merge(b, c))", merge(&ab, c)?, merge(a, &bc)?),
        ("idempotent: merge(merge(a, b), b) and merge(a, b)", merge(&ab, b)?, ab.clone()),
    ] {
        if left != right {
            let [left, right, a, b, c] = [&left, &right, a, b, c].map(|state| show(state));
            wasmtime::bail!("`merge` is not {law} are {left} and {right}, for a = {a}, b = {b}, c = {c}");
        }
    }
    Ok(())
}

fn show(state: &[u8]) -> String {
    let (shown, rest) = state.split_at(state.len().min(SHOWN));
    format!("\"{}\"{}", shown.escape_ascii(), if rest.is_empty() { "" } else { "…" })
}
