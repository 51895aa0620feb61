//! Commits the batches of this node's guests.

use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{
    ApplyError, Batch, Dot, Hlc, Kind, Op, Origin, Put, RowName, Rows, Write,
    family::{counters, entries, named},
    row,
};

use super::{
    CommitTicket, Core,
    group::{GROUP_READS, Group},
};
use crate::{
    applied::{Applied, Changes},
    draft::{LocalBatch, LocalOp, Takes, What},
    error::{CommitError, CoreError, invalid},
    log::{LocalWrite, Source},
    planted::Planted,
    rows::{name, overlay::Overlay, staging::StagedRows},
};

/// Bytes of rows that cost a peer about as much as one that it receives.
const TOUCHED_PER_BYTE: usize = 16;

/// Gives the reason why this node's replicated writes are refused at the moment, if they are.
pub(crate) type WriteGuard = Box<dyn Fn() -> Option<&'static str> + Send + Sync>;

impl Core {
    /// Adds a turn's batch to a group.
    pub(super) fn commit(
        &mut self,
        group: &mut Group,
        batch: LocalBatch,
        now_ms: u64,
    ) -> Result<CommitTicket, CoreError> {
        if let Some(session) = batch.session {
            return self.propose(group, session, batch, now_ms);
        }
        if !batch.is_local()
            && let Some(reason) = self.write_guards.iter().find_map(|guard| guard())
        {
            return Err(CoreError::Refused(CommitError::Unavailable(reason.to_owned())));
        }
        let origin = if batch.ops.is_empty() { Origin::default() } else { self.now.shared.draw_origin() };
        let hlc = if batch.ops.is_empty() { Hlc::ZERO } else { self.tick(now_ms) };
        let touched = self.now.staging.touched_bytes();
        let reads = batch.reads();
        let ops = self.resolve_all(origin, hlc, batch.ops, reads, None)?;
        if ops.is_empty() {
            let mut position = group.frames.end();
            if !batch.local.is_empty() {
                position = group.push(None, Source::Own, &batch.local)?;
                self.stage_local(batch.local);
            }
            return Ok(CommitTicket::nothing(position));
        }
        let seq = self.knows().get(&origin) + 1;
        let heads = self.now.heads.clone();
        let whole = Batch { origin, seq, hlc, heads, ops };
        whole.check().map_err(|error| invalid(&error.to_string()))?;
        let dot = whole.dot();
        let bytes = whole.encode();
        let position = group.push(Some((dot, &bytes)), Source::Own, &batch.local)?;
        let mut changes = Changes::default();
        self.now.staging.folds.ahead = batch.folds;
        self.now.apply(dot, &whole.heads, &whole.ops, None, &mut changes)?;
        let work = (self.now.staging.touched_bytes() - touched) / TOUCHED_PER_BYTE;
        if let Some(incoming) = &mut self.incoming {
            incoming.take(&whole, true)?;
        }
        self.stage_local(batch.local);
        batch.holds.staged(&self.now.shared, &mut self.now.staging);
        group.holds.push(batch.holds);
        let ticket = CommitTicket { position, dot: Some(dot), bytes: bytes.len().max(work), proposed: None };
        group.applied.push(Arc::new(Applied {
            position,
            dot: Some(dot),
            bytes,
            remote: false,
            writer: Some(batch.writer),
            changes: changes.into_list(),
            missed: Vec::new(),
        }));
        Ok(ticket)
    }

    pub(super) fn tick(&mut self, now_ms: u64) -> Hlc {
        self.clocks.local(self.config.node, self.clock.last(), now_ms, self.config.max_skew_ms);
        if self.config.has_bug(Planted::BareClock) {
            Hlc::from_parts(now_ms, 0)
        } else {
            self.clock.tick(now_ms)
        }
    }

    /// Compare and set.
    pub(super) fn compare_and_set(
        &mut self,
        group: &mut Group,
        write: LocalBatch,
        expected: Option<&Bytes>,
        now_ms: u64,
    ) -> Result<(bool, CommitTicket), CoreError> {
        let nothing = CommitTicket::nothing(group.frames.end());
        let Some(LocalOp { kind, key, what: What::Row { name, .. } }) = write.ops.first() else {
            return Ok((false, nothing));
        };
        let mut layer = write.session.map(|session| self.layer_under(session, &write.ops)).transpose()?;
        let found = {
            let rows = StagedRows::new(&self.now.shared, &mut self.now.staging, *kind, key);
            entries::get(&rows.under(layer.as_mut()), *kind, name)?
        };
        match found.as_ref() == expected {
            true => Ok((true, self.commit(group, write, now_ms)?)),
            false => Ok((false, nothing)),
        }
    }

    /// Removes concurrent writes that lost from rows that are too large: a row is read, merged and sent as a whole.
    /// All nodes may do it at once.
    pub(super) fn thin_out(&mut self, group: &mut Group, now_ms: u64) {
        // During a state transfer these rows may lack some of those writes.
        if self.incoming.is_some() {
            return;
        }
        for name in std::mem::take(&mut self.now.staging.crowded) {
            let before = self.before(group);
            if let Err(error) = self.thin_out_row(group, &name, now_ms) {
                self.undo(group, before);
                tracing::warn!(%error, "cannot shrink a row that has many concurrent writes");
            }
        }
    }

    fn thin_out_row(&mut self, group: &mut Group, name: &Bytes, now_ms: u64) -> Result<(), CoreError> {
        let Some((kind @ (Kind::Register | Kind::Map | Kind::List), key, sub)) = name::parse(name) else {
            return Ok(());
        };
        let lost: Vec<Dot> = {
            let rows = StagedRows::new(&self.now.shared, &mut self.now.staging, kind, &key);
            let row = rows.get(sub)?.map_or(Ok(Vec::new()), |row| row::writes(kind, &rows, &row))?;
            row.into_iter().skip(1).map(|write| write.dot).collect()
        };
        if !lost.is_empty() {
            let row = Bytes::copy_from_slice(sub.get(1..).unwrap_or_default());
            self.commit(group, LocalBatch::without(kind, key, row, lost), now_ms)?;
        }
        Ok(())
    }

    pub(super) fn stage_local(&mut self, writes: Vec<LocalWrite>) {
        if let Some(incoming) = self.incoming.as_mut().filter(|_| !self.config.has_bug(Planted::HalfTurns)) {
            incoming.take_local(&writes);
        }
        for (key, value) in writes {
            self.now.staging.put_unread(&name::local(&key), value);
        }
    }

    /// Resolves all operations before any is staged, so that none sees another. `reads` is [`LocalBatch::reads`].
    pub(super) fn resolve_all(
        &mut self,
        origin: Origin,
        hlc: Hlc,
        ops: Vec<LocalOp>,
        reads: usize,
        mut layer: Option<&mut Overlay>,
    ) -> Result<Vec<Op>, CoreError> {
        let mut resolved = Vec::with_capacity(ops.len());
        let allowed = GROUP_READS.max(self.now.staging.read_bytes() + reads);
        for op in ops {
            if self.now.staging.read_bytes() > allowed {
                let why = "values that the turn changes have grown too much since it wrote them; try again";
                return Err(CoreError::Refused(CommitError::Unavailable(why.to_string())));
            }
            resolved.extend(self.resolve(origin, hlc, op, layer.as_deref_mut())?);
        }
        Ok(resolved)
    }

    /// Turns a draft's operation into the one to commit; none if it changes nothing.
    fn resolve(
        &mut self,
        origin: Origin,
        hlc: Hlc,
        op: LocalOp,
        layer: Option<&mut Overlay>,
    ) -> Result<Option<Op>, CoreError> {
        let LocalOp { kind, key, what } = op;
        let mut rows = StagedRows::new(&self.now.shared, &mut self.now.staging, kind, &key).under(layer);
        let (row, takes, put) = match what {
            What::Count { up, down } => {
                let (takes, put) = count(&rows, kind, &origin, up, down)?;
                (RowName::Own, takes, Some(put))
            }
            What::Text { writer, .. } if Some(writer) != self.now.shared.origin() => {
                // Another process may have used the same client clocks under the old origin.
                let why = "the node's writer id changed after the text was edited; try again";
                return Err(CoreError::Refused(CommitError::Unavailable(why.to_string())));
            }
            What::Text { update, .. } => {
                (RowName::Named(Bytes::new()), Vec::new(), Some(Put { hlc: Hlc::ZERO, value: update }))
            }
            What::Row { name, takes, mut put } => {
                if kind == Kind::List && takes == Takes::Seen(Vec::new()) {
                    // No position is given twice.
                    rows.expect_nothing(&named(kind, &name));
                }
                // Now, so that the commit learns how much it reads before it applies anything.
                let is_there = rows.get(&named(kind, &name))?.is_some();
                let late = self.config.has_bug(Planted::LateRemoval) && put.is_none();
                let (takes, at) = match takes {
                    Takes::Seen(dots) if !late => (dots, Hlc::ZERO),
                    Takes::Default if is_there => return Ok(None),
                    Takes::Default if self.config.has_bug(Planted::Hasty) => (Vec::new(), hlc),
                    Takes::Default => (Vec::new(), Hlc::ZERO),
                    Takes::Adding(removed) => {
                        let writes = writes(&rows, kind, &name)?;
                        let by = put.as_deref().unwrap_or_default();
                        let (takes, total) = Takes::add(removed, &writes, origin, by);
                        put = Some(total);
                        (takes, hlc.after(writes.first().map(|write| write.hlc)))
                    }
                    Takes::Exactly(dots, _) if all(&rows, kind, &name)?.0 != dots => return Ok(None),
                    Takes::Exactly(dots, at) => (dots, at),
                    Takes::AllEarly => (all(&rows, kind, &name)?.0, Hlc::from_u64(hlc.as_u64() / 2)),
                    Takes::All | Takes::Seen(_) => {
                        let (takes, last) = all(&rows, kind, &name)?;
                        (takes, hlc.after(last))
                    }
                };
                if takes.is_empty() && put.is_none() {
                    return Ok(None);
                }
                (RowName::Named(name), takes, put.map(|value| Put { hlc: at, value }))
            }
        };
        drop(rows);
        Ok(Some(Op { kind, key, row, takes, put }))
    }
}

/// The writes that stand in a row, and the greatest time of them.
fn all(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<(Vec<Dot>, Option<Hlc>), ApplyError> {
    let writes = writes(rows, kind, name)?;
    Ok((writes.iter().map(|write| write.dot).collect(), writes.first().map(|write| write.hlc)))
}

fn writes(rows: &dyn Rows, kind: Kind, name: &[u8]) -> Result<Vec<Write>, ApplyError> {
    rows.get(&named(kind, name))?.map_or(Ok(Vec::new()), |found| row::writes(kind, rows, &found))
}

/// The origin's new totals.
fn count(
    rows: &dyn Rows,
    kind: Kind,
    origin: &Origin,
    up: u64,
    down: u64,
) -> Result<(Vec<Dot>, Put), CoreError> {
    let overflow = || invalid("the counter would overflow");
    let (put, before) = if kind == Kind::Counter {
        let ([old], before) = counters::own(rows, kind, origin)?;
        (counters::put(&[old.checked_add(up).ok_or_else(overflow)?]), before)
    } else {
        let ([old_up, old_down], before) = counters::own(rows, kind, origin)?;
        let up = old_up.checked_add(up).ok_or_else(overflow)?;
        (counters::put(&[up, old_down.checked_add(down).ok_or_else(overflow)?]), before)
    };
    Ok((before.into_iter().collect(), put))
}
