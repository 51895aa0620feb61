//! Claims. One that was won in the period is released. An earlier owner gets its key back only through the vote, and until then
//! the key stays with its present owner.

use numax_api_types::{UndoEntry, UndoOutcome};
use numax_claims::Handover;
use numax_claims::rows::{self, Entry};
use numax_crdt::{Key, Kind, Op, Range, RowName, family::entries};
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

/// A claim that waits for its vote.
struct Waiting {
    claim: Claim,
    /// The owner that keeps the key if the vote fails.
    holder: Option<String>,
    entry: UndoEntry,
}

/// The claims that wait for their vote.
#[derive(Default)]
pub(crate) struct Votes {
    waiting: Vec<Waiting>,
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
        let now_ms = writer.replica().now_ms();
        let before = won_in(period.before, key, now_ms)?;
        let after = won_in(period.after, key, now_ms)?;
        if owner(before.as_ref()) == owner(after.as_ref()) {
            return Ok(());
        }
        let live = writer.step(|draft| rows::read(draft, key))?;
        let current = unexpired(&live, now_ms);
        // A hand-over keeps the id. If an undo was killed before its vote had ended, the key still counts as the later owner's.
        let is_same = current.as_ref().map(|claim| claim.id) == after.as_ref().map(|claim| claim.id);
        let current = if is_same { after } else { current };
        let [shown_now, earlier] =
            [&current, &before].map(|it| owner(it.as_ref()).map(|it| shown(it.as_bytes())));
        let entry = report::entry(KIND, key, shown_now, earlier);
        if rows::owners(&live).len() > 1 {
            let reason = "it has more than one owner; release all but one with `numax claims release`";
            return writer.report(report::not_restored(entry, reason));
        }
        if owner(current.as_ref()) == owner(before.as_ref()) {
            return writer.report(UndoEntry { outcome: UndoOutcome::AlreadyRestored, ..entry });
        }
        let is_untouched = match current {
            Some(_) => is_same,
            None => {
                !later.contains(KIND, key, b"") && (is_same || was_released_by_undo(period, writer, key)?)
            }
        };
        if !is_untouched {
            return writer.report(UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry });
        }
        let Some(before) = before else {
            let owner = owner(current.as_ref()).unwrap_or_default();
            return writer.write(entry, |draft| rows::release(draft, key, owner).map(drop));
        };
        let ttl_ms = before.expires_ms.map(|ms| ms.saturating_sub(now_ms).clamp(1, rows::MAX_TTL_MS));
        let claim = Claim { key: key.clone(), owner: before.owner, ttl_ms };
        let holder = current.map(|it| it.owner);
        self.waiting.push(Waiting { claim, holder, entry });
        if self.waiting.len() >= CONCURRENT_VOTES { self.vote(writer) } else { Ok(()) }
    }

    /// Puts the waiting claims to the vote. A preview only checks that the voters are available.
    pub(crate) fn vote(&mut self, writer: &mut Writer<'_>) -> Result<(), UndoError> {
        let waiting = std::mem::take(&mut self.waiting);
        if waiting.is_empty() {
            return Ok(());
        }
        let results = match self.failure.clone().map_or_else(|| writer.check_voters(), Err) {
            Ok(()) if writer.options().write => hand_over(writer, &waiting)?,
            checked => vec![checked.map(|()| true); waiting.len()],
        };
        if results.iter().all(Result::is_err) {
            self.failure = results.first().cloned().and_then(Result::err);
        }
        waiting.into_iter().zip(results).try_for_each(|(Waiting { entry, .. }, result)| {
            writer.report(match result {
                Ok(true) => entry,
                Ok(false) => UndoEntry { outcome: UndoOutcome::ChangedAgain, ..entry },
                Err(reason) => {
                    let stays = match &entry.current {
                        Some(owner) => format!("it stays with \"{owner}\""),
                        None => "it has no confirmed owner".to_owned(),
                    };
                    report::not_restored(entry, format!("{stays}: {reason}"))
                }
            })
        })
    }
}

/// Earlier releases freed a key before its vote, and left an empty note.
fn was_released_by_undo(period: Period<'_>, writer: &mut Writer<'_>, key: &Key) -> Result<bool, UndoError> {
    Ok(!writer.step(|draft| Notes::read(draft, KIND, key, period.after.vector()))?.later.is_empty())
}

/// Runs the votes. Nothing is reported in between, so a client that disconnects cannot interrupt a hand-over.
fn hand_over(writer: &mut Writer<'_>, waiting: &[Waiting]) -> Result<Vec<Result<bool, String>>, UndoError> {
    writer.commit()?;
    let mut handovers = Vec::new();
    for Waiting { claim, holder, .. } in waiting {
        let begin =
            |from: &String| writer.step(|draft| Handover::begin(draft, &claim.key, from, &claim.owner));
        handovers.push(holder.as_ref().map(begin).transpose()?);
    }
    let results = writer.vote(&Vec::from_iter(waiting.iter().map(|it| it.claim.clone())))?;
    let node = writer.replica().node();
    for (handover, result) in handovers.iter().zip(&results) {
        match (handover, result) {
            (Some(handover), Ok(true)) => writer.step(|draft| handover.complete(draft))?,
            (Some(handover), _) => writer.step(|draft| handover.cancel(draft, node))?,
            (None, _) => {}
        }
    }
    writer.commit().map(|()| results)
}
