//! Sets and deletes keys on behalf of an operator. All functions block, and need a tokio runtime.
//!
//! The writes are ordinary commits: they replicate, merge with concurrent writes and notify watchers.

mod parse;
mod writer;

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};

use numax_introspect::{KeyWrite, Problem};
use numax_replica::Replica;

use parse::{NewValue, Target};
use writer::Writer;

/// Setting a value reads it first, so two requests must not interleave.
static ONE_WRITER: Mutex<()> = Mutex::new(());

/// Validates all writes before it applies the first.
pub(crate) fn set(replica: &Replica, writes: Vec<KeyWrite>, dry_run: bool) -> Result<(), Problem> {
    let _exclusive = ONE_WRITER.lock().unwrap_or_else(PoisonError::into_inner);
    let (mut writer, mut counters) = (Writer::new(replica), BTreeMap::new());
    let mut validate = |write: &KeyWrite| {
        let target = parse::write(write).map_err(Problem::invalid)?;
        if let NewValue::Counter(wanted) = target.value {
            let current = counters
                .insert(target.key.clone(), wanted)
                .map_or_else(|| writer.counter(&target.key), Ok)?;
            if wanted < current {
                return Err(Problem::conflict(format!(
                    "the counter {:?} is {current} and cannot decrease to {wanted}; only pn-counters can",
                    write.key
                )));
            }
        }
        Ok(target)
    };
    let targets = writes.into_iter().map(|write| Ok((validate(&write).map_err(at(write.line))?, write.line)));
    let targets = targets.collect::<Result<Vec<_>, Problem>>()?;
    if dry_run {
        return Ok(());
    }
    targets.into_iter().try_for_each(|(target, line)| writer.write(target).map_err(at(line)))?;
    writer.finish()
}

/// Deletes a key in these families.
pub(crate) fn delete(replica: &Replica, key: &str, families: &[&str]) -> Result<(), Problem> {
    let _exclusive = ONE_WRITER.lock().unwrap_or_else(PoisonError::into_inner);
    let targets: Result<Vec<Target>, _> =
        families.iter().map(|family| parse::deletion(family, key)).collect();
    let mut writer = Writer::new(replica);
    targets.map_err(Problem::invalid)?.into_iter().try_for_each(|target| writer.write(target))?;
    writer.finish()
}

/// Whether other nodes receive the values of a family.
pub(crate) fn is_replicated(family: &str) -> bool {
    family != "local"
}

fn at(line: Option<u64>) -> impl Fn(Problem) -> Problem {
    move |problem| match line {
        Some(line) => Problem { detail: format!("line {line}: {problem}"), ..problem },
        None => problem,
    }
}
