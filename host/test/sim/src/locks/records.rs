//! The values that a name protects. Each increment changes all of them, so they disagree if a turn is lost, repeated or half applied.
//!
//! Every record has a register with the last increment, and a set, a list and a counter with one entry for each. One name also has a
//! job, one a document, and one a [file](super::files).

use super::files;
use crate::deeds::{Deed, Deeds};
use crate::families::set;
use crate::increments::{Increment, Observation};
use bytes::Bytes;
use numax_crdt::{Key, Kind, NodeId};
use numax_jobs::{JobId, JobName, NewJob, QueueName, Stored};
use numax_replica::{Applied, Draft, DraftError, Place};

pub(super) const JOB: u64 = 0;
/// A turn on this name waits for the decision on the previous one, which keeps the document until then.
pub(super) const DOCUMENT: u64 = 1;
pub(super) const FILE: u64 = 2;

/// The names that turns lock.
pub(super) const NAMES: [u64; 3] = [JOB, DOCUMENT, FILE];

const PREFIX: &str = "record ";

fn record_key(name: u64) -> Key {
    Key::new(format!("{PREFIX}{name}")).unwrap_or(Key::EMPTY)
}

/// Whether a batch or a state transfer may have changed a record.
pub(super) fn are_changed_by(applied: &Applied) -> bool {
    applied.dot.is_none() || applied.changes.iter().any(|it| it.key.as_bytes().starts_with(PREFIX.as_bytes()))
}

fn job_name(number: u64) -> JobName {
    QueueName::new("app", "work").job(JobId::of_key("work", &number.to_string()))
}

pub(super) fn read(draft: &mut Draft, names: &[u64]) -> Result<Observation, DraftError> {
    let mut observation = Observation::default();
    for &name in names {
        let element = draft.register_get(&record_key(name))?;
        let last = element.as_ref().and_then(|element| Increment::parse(name, element));
        let last = last.unwrap_or(Increment { name, number: 0, turn: 0 });
        if let Some(value) = find_disagreement(draft, last, element.as_ref())? {
            observation.problem = Some(format!("the {value} does not agree with {last:?}"));
        }
        observation.saw.push(last);
    }
    Ok(observation)
}

/// Names a value that disagrees with the register, whose content is `element`.
fn find_disagreement(
    draft: &mut Draft,
    Increment { name, number, .. }: Increment,
    element: Option<&Bytes>,
) -> Result<Option<&'static str>, DraftError> {
    let key = &record_key(name);
    let tail = draft.list_entries(key, None, None, true, 1)?.items.pop().map(|(_, value)| value);
    let extra = match name {
        JOB => {
            let payload = Stored::read(draft, &job_name(number))?.map(|stored| stored.job.payload);
            let previous = Stored::read(draft, &job_name(number.saturating_sub(1)))?;
            ("job", payload.as_ref() == element && previous.is_none())
        }
        DOCUMENT => ("document", u64::from(draft.text_size(key)?) == number),
        _ => ("file", files::read(draft)?.as_ref() == element),
    };
    let checks = [
        ("set", draft.set_size(key)? == number),
        ("counter", draft.counter_value(key)? == number),
        ("list", draft.list_size(key)? == number && tail.as_ref() == element),
        extra,
    ];
    Ok(checks.into_iter().find(|(_, agrees)| !agrees).map(|(value, _)| value))
}

/// Writes all of an increment but its file.
pub(super) fn write(draft: &mut Draft, increment: Increment, deeds: &mut Deeds) -> Result<(), DraftError> {
    let Increment { name, number, turn } = increment;
    let key = &record_key(name);
    let element = increment.element();
    draft.register_set(key, element.clone())?;
    deeds.did(Kind::Register, key, Bytes::new(), Deed::Write(element.clone()));
    set::add(draft, key, element.clone(), deeds)?;
    draft.counter_increment(key, 1)?;
    deeds.counted.insert((Kind::Counter, key.bytes().clone()), (1, 0));
    let id = draft.list_insert(key, &Place::Last, element.clone())?;
    deeds.did(Kind::List, key, id.bytes().clone(), Deed::Put(element.clone()));
    if name == DOCUMENT {
        draft.text_insert(key, 0, "x")?;
    }
    if name == JOB {
        let job = NewJob {
            name: job_name(number),
            key: Some(number.to_string()),
            payload: element,
            delay_ms: 0,
            home: NodeId::default(),
            token: turn,
            trace: None,
        };
        numax_jobs::cancel(draft, &job_name(number - 1))?;
        numax_jobs::enqueue(draft, &job, 0)?;
    }
    Ok(())
}
