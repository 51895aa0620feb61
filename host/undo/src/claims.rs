//! Claims. One that was won in the period is released. An earlier owner gets its key back only through the vote.

use bytes::Bytes;
use numax_claims::rows::{self, Entry};
use numax_crdt::{Key, Kind, Op, Range, RowName, family::entries};
use numax_introspect::{UndoEntry, UndoOutcome};
use numax_replica::at_rest::StateView;

use crate::{
    Claim, UndoError,
    later::LaterWrites,
    notes::Notes,
    period::Period,
    report::{self, shown},
    writer::Writer,
};

const KIND: Kind = Kind::CLAIMS;

/// Claims that are put to the vote together share their syncs.
const CONCURRENT_VOTES: usize = 128;

fn unexpired(entries: &[Entry], now_ms: u64) -> Option<Entry> {
    rows::won(entries).filter(|claim| claim.expires_ms.is_none_or(|ms| ms > now_ms)).cloned()
}

/// The claim that a past state has under a key, unless it has expired by now.
fn won_in(view: &StateView, key: &Key, now_ms: u64) -> Result<Option<Entry>, UndoError> {
    let all = entries::list(&view.value(KIND, key), KIND, &Range::default(), usize::MAX)?;
    Ok(unexpired(&rows::entries(&all), now_ms))
}

/// Whether an operation marks an attempt as won.
pub(crate) fn is_win(op: &Op) -> bool {
    op.put.is_some() && matches!(&op.row, RowName::Named(name) if name.ends_with(b"m"))
}

fn owner(claim: Option<&Entry>) -> Option<&str> {
    claim.map(|claim| claim.owner.as_str())
}

/// The claims that wait for their vote.
#[derive(Default)]
pub(crate) struct Votes {
    waiting: Vec<(Claim, UndoEntry)>,
    /// Why the voters are unavailable. The remaining claims are then listed without a vote, because each would wait for a timeout.
    failure: Option<String>,
}

impl Votes {
    pub(crate) fn undo(
        &mut self,
        (period, later): (Period<'_>, &LaterWrites),
        writer: &mut Writer<'_>,
        key: &Key,
    ) -> Result<(), UndoError> {
        let (now_ms, node) = (writer.replica().now_ms(), writer.replica().node());
        let (before, after) = (won_in(period.before, key, now_ms)?, won_in(period.after, key, now_ms)?);
        if owner(before.as_ref()) == owner(after.as_ref()) {
            return Ok(());
        }
        let current = unexpired(&writer.step(|draft| rows::read(draft, key))?, now_ms);
        let [shown_now, earlier] =
            [&current, &before].map(|it| owner(it.as_ref()).map(|it| shown(it.as_bytes())));
        let entry = report::entry(KIND, key, shown_now, earlier);
        if owner(current.as_ref()) == owner(before.as_ref()) {
            return writer.report(UndoEntry { outcome: UndoOutcome::AlreadyRestored, ..entry });
        }
        // An empty note says that an undo has released the key, and may have ended before the vote.
        let notes = writer.step(|draft| Notes::read(draft, node, KIND, key, period.after.vector()))?;
        let was_released_by_undo = current.is_none() && !notes.later.is_empty();
        let is_same = current.as_ref().map(|claim| claim.id) == after.as_ref().map(|claim| claim.id);
        if !(is_same || was_released_by_undo) || later.contains(KIND, key, b"") {
            return writer.report(UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry });
        }
        let Some(before) = before else {
            let owner = owner(current.as_ref()).unwrap_or_default();
            return writer.write(entry, |draft| rows::release(draft, key, owner).map(drop));
        };
        if !writer.options().write {
            return writer.report(entry);
        }
        if let Some(reason) = &self.failure {
            return writer.report(report::not_restored(entry, reason));
        }
        if let Some(current) = current {
            writer.make_room()?;
            writer.step(|draft| notes.add(draft, Bytes::new()))?;
            writer.step(|draft| rows::release(draft, key, &current.owner))?;
        }
        let ttl_ms = before.expires_ms.map(|ms| ms.saturating_sub(now_ms).clamp(1, rows::MAX_TTL_MS));
        self.waiting.push((Claim { key: key.clone(), owner: before.owner, ttl_ms }, entry));
        if self.waiting.len() >= CONCURRENT_VOTES { self.vote(writer) } else { Ok(()) }
    }

    /// Commits the releases, and puts the waiting claims to the vote.
    pub(crate) fn vote(&mut self, writer: &mut Writer<'_>) -> Result<(), UndoError> {
        if self.waiting.is_empty() {
            return Ok(());
        }
        let (claims, entries): (Vec<_>, Vec<_>) = std::mem::take(&mut self.waiting).into_iter().unzip();
        let results = writer.vote(&claims)?;
        if results.iter().all(Result::is_err) {
            self.failure = results.first().cloned().and_then(Result::err);
        }
        entries.into_iter().zip(results).try_for_each(|(entry, result)| {
            writer.report(match result {
                Ok(true) => entry,
                Ok(false) => UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry },
                Err(reason) => report::not_restored(entry, reason),
            })
        })
    }
}
