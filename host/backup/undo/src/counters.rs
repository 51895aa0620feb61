//! Counters. An undo adds the opposite of the period's changes, so later changes keep their effect.
//!
//! That addition must happen once. Each origin's totals only grow, so the period's changes are ranges of those totals. An undo
//! notes the ranges that it takes back. A later undo, on any node and for any period, skips what the notes cover.
//!
//! ```text
//! note = format u8 (1) | span ...
//! span = origin (16 bytes) | 0 for up or 1 for down | from u64 | to u64 | weight i64
//! ```

use bytes::{Buf, BufMut, Bytes};
use numax_api_types::{UndoEntry, UndoOutcome};
use numax_crdt::{Key, Kind, codec::Reader, family::counters};
use numax_replica::{Draft, DraftError};

use crate::{
    UndoError,
    diff::{RowPair, for_each_row},
    notes::{self, Notes},
    period::Period,
    report,
    writer::Writer,
};

const FORMAT: u8 = 1;

/// The part from `from` to `to` of one origin's total.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Span {
    origin: [u8; 16],
    is_down: bool,
    from: u64,
    to: u64,
    /// How often it is taken back. It is negative where two nodes did that at once, and a third undo corrects them.
    weight: i64,
}

impl Span {
    /// What taking it back adds to the counter.
    fn correction(&self) -> i128 {
        let amount = i128::from(self.to.saturating_sub(self.from)).saturating_mul(self.weight.into());
        if self.is_down { amount } else { amount.saturating_neg() }
    }

    /// The parts of it that `noted` has not taken back exactly once.
    fn remainder(self, noted: &[Self]) -> Vec<Self> {
        let noted =
            Vec::from_iter(noted.iter().filter(|it| (it.origin, it.is_down) == (self.origin, self.is_down)));
        let ends = noted.iter().flat_map(|it| [it.from, it.to]).chain([self.from, self.to]);
        let mut cuts = Vec::from_iter(ends.filter(|end| (self.from..=self.to).contains(end)));
        cuts.sort_unstable();
        cuts.dedup();
        let part = |(&from, &to): (&u64, &u64)| {
            let covering = noted.iter().filter(|it| it.from <= from && to <= it.to);
            Self { from, to, weight: covering.fold(1, |left, it| left.saturating_sub(it.weight)), ..self }
        };
        cuts.iter().zip(cuts.iter().skip(1)).map(part).filter(|part| part.weight != 0).collect()
    }
}

fn correction(spans: &[Span]) -> i128 {
    spans.iter().map(Span::correction).fold(0, i128::saturating_add)
}

fn encode(spans: &[Span]) -> Bytes {
    let mut out = vec![FORMAT];
    for span in spans {
        out.put_slice(&span.origin);
        out.put_u8(span.is_down.into());
        out.put_u64(span.from);
        out.put_u64(span.to);
        out.put_i64(span.weight);
    }
    out.into()
}

fn decode(note: &[u8]) -> Option<Vec<Span>> {
    let mut spans = Vec::new();
    let mut rest = note.strip_prefix(&[FORMAT])?;
    while !rest.is_empty() {
        let origin;
        (origin, rest) = rest.split_first_chunk::<16>()?;
        spans.push(Span {
            origin: *origin,
            is_down: rest.try_get_u8().ok()? == 1,
            from: rest.try_get_u64().ok()?,
            to: rest.try_get_u64().ok()?,
            weight: rest.try_get_i64().ok()?,
        });
    }
    Some(spans)
}

/// What each origin added and subtracted in the period.
fn changes(period: Period<'_>, key: &Key) -> Result<Vec<Span>, UndoError> {
    let totals = |row: Option<Bytes>| {
        let Some(row) = row else { return Some([0, 0]) };
        let mut reader = Reader::borrowing(&row);
        Some([reader.varint("total").ok()?, reader.varint("total").ok()?])
    };
    let mut spans = Vec::new();
    for_each_row(period, Kind::PnCounter, key, |RowPair { name, before, after }| {
        let (Ok(origin), Some(before), Some(after)) = (name[..].try_into(), totals(before), totals(after))
        else {
            return Err(UndoError::Read(format!("a row of the counter {key} is damaged")));
        };
        for ((from, to), is_down) in before.into_iter().zip(after).zip([false, true]) {
            spans.extend((from < to).then_some(Span { origin, is_down, from, to, weight: 1 }));
        }
        Ok(())
    })?;
    Ok(spans)
}

pub(crate) fn undo_pn(period: Period<'_>, writer: &mut Writer<'_>, key: &Key) -> Result<(), UndoError> {
    let changes = changes(period, key)?;
    if changes.is_empty() {
        return Ok(());
    }
    let notes = writer.step(|draft| Notes::read(draft, Kind::PnCounter, key, period.after.vector()))?;
    let noted: Option<Vec<_>> = notes.later.iter().map(|note| decode(note)).collect();
    let noted = noted.map(|spans| spans.concat());
    let remainder = changes.iter().flat_map(|span| span.remainder(noted.as_deref().unwrap_or_default()));
    let remainder = Vec::from_iter(remainder);
    let amount = correction(&remainder);
    let current = writer.step(|draft| draft.pn_counter_value(key))?;
    let earlier = amount.saturating_add(current.into());
    let entry = report::entry(Kind::PnCounter, key, Some(current.to_string()), Some(earlier.to_string()));
    if noted.is_none() {
        let reason = "a newer numax has undone changes of this counter; run the undo on such a node";
        return writer.report(report::not_restored(entry, reason));
    }
    if amount == 0 {
        return match correction(&changes) {
            0 => Ok(()),
            _ => writer.report(UndoEntry { outcome: UndoOutcome::AlreadyRestored, ..entry }),
        };
    }
    if let Some(reason) = writer.options().counters_blocked.clone() {
        return writer.report(report::not_restored(entry, reason));
    }
    let map = notes::map()?;
    let note = encode(&remainder);
    let field = notes.next_field(writer.replica().node());
    writer.write(entry, |draft| {
        draft.map_set(&map, &field, note.clone())?;
        add(draft, key, amount).or_else(|error| draft.map_remove(&map, &field).and(Err(error)))
    })
}

fn add(draft: &mut Draft, key: &Key, amount: i128) -> Result<(), DraftError> {
    let by = u64::try_from(amount.unsigned_abs())
        .map_err(|_| DraftError::Invalid("the period's changes exceed 64 bits".to_owned()))?;
    if amount > 0 { draft.pn_counter_increment(key, by) } else { draft.pn_counter_decrement(key, by) }
}

/// Lists a grow-only counter that changed.
pub(crate) fn list_grow_only(
    period: Period<'_>,
    writer: &mut Writer<'_>,
    key: &Key,
) -> Result<(), UndoError> {
    let [before] = counters::sums(&period.before.value(Kind::Counter, key), Kind::Counter)?;
    let [after] = counters::sums(&period.after.value(Kind::Counter, key), Kind::Counter)?;
    if after <= before {
        return Ok(());
    }
    let added = after - before;
    let current = writer.step(|draft| draft.counter_value(key))?;
    let earlier = u128::from(current).saturating_sub(added);
    let entry = report::entry(Kind::Counter, key, Some(current.to_string()), Some(earlier.to_string()));
    writer.report(report::not_restored(entry, format!("a counter can only grow; the period added {added}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn span(from: u64, to: u64, weight: i64) -> Span {
        Span { origin: [7; 16], is_down: false, from, to, weight }
    }

    /// Notes are stored, so every later release must read these bytes.
    #[test]
    fn the_stored_form_of_a_note_never_changes() {
        let bytes =
            [&[1][..], &[7; 16], &[0], &2_u64.to_be_bytes(), &9_u64.to_be_bytes(), &[0xff; 8]].concat();
        assert_eq!(encode(&[span(2, 9, -1)]), bytes);
        assert_eq!(decode(&bytes), Some(vec![span(2, 9, -1)]));
        assert_eq!(decode(&bytes[..bytes.len() - 1]), None);
        assert_eq!(decode(&[2]), None);
    }

    #[test]
    fn the_remainder_skips_what_was_taken_back_and_corrects_what_was_taken_back_twice() {
        let noted = [span(0, 4, 1), span(6, 8, 1), span(7, 20, 1), Span { is_down: true, ..span(0, 99, 1) }];
        assert_eq!(span(2, 10, 1).remainder(&noted), [span(4, 6, 1), span(7, 8, -1)]);
    }
}
