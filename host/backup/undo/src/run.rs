//! Visits the keys of every family.

use numax_api_types::UndoSummary;
use numax_crdt::{Key, Kind, Op, RowName};
use numax_replica::{Draft, Replica, at_rest::StateView};

use crate::{
    Host, Options, UndoError,
    claims::{self, Votes},
    counters,
    diff::{for_each_key, for_each_row},
    documents, entries, files,
    later::LaterWrites,
    period::{Period, covers, writes},
    report,
    writer::Writer,
};

/// One undo on one datastore. Two that write must not run there at once.
pub struct Undo<'a> {
    replica: &'a Replica,
    period: Period<'a>,
    options: Options,
    later: LaterWrites,
    /// Reads the live rows for [`note_later`](Self::note_later).
    live: Draft,
}

impl<'a> Undo<'a> {
    /// `before` is the state before the period, and `after` the state at its end. Only their keys under the prefixes are read.
    #[must_use]
    pub fn new(replica: &'a Replica, before: &'a StateView, after: &'a StateView, options: Options) -> Self {
        let mut live = Draft::new(replica.reader(), 0);
        live.load_inline(true);
        Self { replica, period: Period { before, after }, options, later: LaterWrites::default(), live }
    }

    /// Takes note of an operation that was applied after the period. Without that, an entry that was written and removed again
    /// since then counts as untouched.
    ///
    /// # Errors
    /// Rows cannot be read.
    pub fn note_later(&mut self, op: &Op) -> Result<(), UndoError> {
        let Op { kind, key, row: RowName::Named(name), put: Some(_), .. } = op else { return Ok(()) };
        if !self.options.prefixes.covers(key) {
            return Ok(());
        }
        if *kind == Kind::CLAIMS && claims::is_win(op) {
            self.later.insert(*kind, key, b"");
        }
        // Only an entry that could come back is kept in memory. A live write shows by itself that it is new.
        if matches!(*kind, Kind::Register | Kind::Map | Kind::Set | Kind::List | Kind::EXPIRING | Kind::BLOBS)
            && !writes(self.period.before, *kind, key, name)?.is_empty()
            && self.live.as_system(|draft| draft.committed_writes(*kind, key, name))?.is_empty()
        {
            self.later.insert(*kind, key, name);
        }
        Ok(())
    }

    /// Takes the period's changes back, or previews that. It returns when its writes are durable.
    ///
    /// # Errors
    /// See [`UndoError`].
    pub fn run(self, host: &mut dyn Host) -> Result<UndoSummary, UndoError> {
        let period = self.period;
        let past = (period, &self.later);
        let mut votes = Votes::default();
        let mut writer = Writer::new(self.replica, &self.options, host);
        for kind in (1..=u8::MAX).map(Kind::from_number).filter(|kind| kind.public() == *kind) {
            for prefix in self.options.prefixes.iter() {
                for_each_key(period, kind, prefix, |key| {
                    let writer = &mut writer;
                    writer.progress()?;
                    match kind {
                        _ if !covers(prefix, key.as_bytes()) => Ok(()),
                        Kind::Counter => counters::list_grow_only(period, writer, key),
                        Kind::PnCounter => counters::undo_pn(period, writer, key),
                        Kind::Register | Kind::Map | Kind::Set | Kind::List | Kind::EXPIRING => {
                            entries::undo(past, writer, kind, key)
                        }
                        Kind::Doc => documents::undo(period, writer, key),
                        Kind::CLAIMS => votes.undo(past, writer, key),
                        Kind::BLOBS => files::undo(past, writer, key),
                        _ => list_unknown(period, writer, kind, key),
                    }
                })?;
            }
            votes.vote(&mut writer)?;
        }
        writer.finish()
    }
}

/// Lists a changed value of a family that a newer numax has written.
fn list_unknown(period: Period<'_>, writer: &mut Writer<'_>, kind: Kind, key: &Key) -> Result<(), UndoError> {
    let mut differs = false;
    for_each_row(period, kind, key, |row| {
        differs |= row.before != row.after;
        Ok(())
    })?;
    if !differs {
        return Ok(());
    }
    let reason = "this numax does not know the family; run the undo on a newer node";
    writer.report(report::not_restored(report::entry(kind, key, None, None), reason))
}
