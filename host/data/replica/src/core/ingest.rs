//! Applies batches from peers: each once, as a whole, after everything that it depends on.

use std::{collections::VecDeque, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Batch, BatchHeader, Dot, Ingested, Kind, Op, RowName, family::entries};

use super::{
    Core, Response, Told,
    group::{GROUP_READS, Group},
};
use crate::{
    applied::{Applied, Changes},
    error::CoreError,
    log::Source,
    planted::Planted,
    rows::staging::StagedRows,
};

/// Bytes of rows as which an operation counts, so that a group ends after some thousands.
const OP_READS: usize = 2 << 10;

impl Core {
    /// Applies what can be applied of some encoded batches, until the group has read enough.
    pub(super) fn ingest_all(&mut self, group: &mut Group, batches: Vec<Bytes>, now_ms: u64) -> Response {
        let mut out = Ingested::default();
        let mut rest = VecDeque::from(batches);
        while group.read_for_peers < GROUP_READS
            && let Some(bytes) = rest.pop_front()
        {
            match BatchHeader::peek(&bytes) {
                Ok(header) => {
                    let released = self.ingest_one(group, header, bytes, now_ms, &mut out);
                    released.into_iter().rev().for_each(|(_, bytes)| rest.push_front(bytes));
                }
                Err(error) => malformed(&mut out, &error.into()),
            }
        }
        if rest.is_empty() { Response::Told(Told::Ingested(out)) } else { Response::Partly(out, rest.into()) }
    }

    /// Gives the batches that have waited for this one, and for which the group has no time left.
    fn ingest_one(
        &mut self,
        group: &mut Group,
        header: BatchHeader,
        bytes: Bytes,
        now_ms: u64,
        out: &mut Ingested,
    ) -> VecDeque<(Dot, Bytes)> {
        let dot = header.dot();
        let is_own = dot.origin.node == self.config.node && self.origin() == Some(dot.origin);
        let known = self.knows().covers(dot);
        if known && self.recent.differs(dot, &bytes) || is_own && !known {
            self.met_a_double(dot, is_own);
        }
        if self.config.has_bug(Planted::Quarantine) && self.doubled.contains(&dot.origin) {
            out.rejected += 1;
            return VecDeque::new();
        }
        if known && (is_own || !self.config.has_bug(Planted::DoubleApply)) {
            out.duplicates += 1;
            return VecDeque::new();
        }
        // A copy, so that a batch that stays in memory does not keep the frame it came in alive.
        let bytes = Bytes::copy_from_slice(&bytes);
        if let Some(missing) = header.missing(self.knows()).filter(|_| !known)
            && !self.config.has_bug(Planted::NoCausality)
        {
            match self.pending.hold(header, bytes, missing) {
                true => out.pending += 1,
                false => out.rejected += 1,
            }
            return VecDeque::new();
        }
        // A batch may release others, which may release more; each is applied before those that wait for it.
        let mut first = Some((dot, bytes));
        let mut ready = VecDeque::new();
        while group.read_for_peers < GROUP_READS
            && let Some((dot, bytes)) = first.take().or_else(|| ready.pop_front())
        {
            let before = self.before(group);
            let read = self.touched_bytes();
            let applied = self.apply_within_limit(group, dot, bytes, now_ms);
            group.read_for_peers += self.touched_bytes() - read;
            match applied {
                Ok(()) => out.applied += 1,
                Err(error) => {
                    self.undo(group, before);
                    match error {
                        CoreError::Batch(_) => malformed(out, &error),
                        _ => out.rejected += 1,
                    }
                    out.oversized += usize::from(matches!(error, CoreError::Oversized));
                    self.note_damage(&error);
                    tracing::debug!(%dot, %error, "a batch from a peer cannot be applied");
                    continue;
                }
            }
            if self.pending.len() > 0 {
                let knows = self.incoming.as_ref().map_or(&self.now.vector, |incoming| &incoming.rows.vector);
                let woken = self.pending.wake(dot, knows);
                ready.extend(woken.into_iter().map(|(header, bytes)| (header.dot(), bytes)));
            }
        }
        ready
    }

    /// Bytes of rows that the group has read or named, those of a state transfer too.
    fn touched_bytes(&self) -> usize {
        let incoming = self.incoming.as_ref().map_or(0, |incoming| incoming.rows.staging.touched_bytes());
        self.now.staging.touched_bytes() + incoming
    }

    /// Takes note if a batch has failed on a damaged row. All that builds on it waits until the rows are replaced.
    fn note_damage(&mut self, error: &CoreError) {
        if matches!(error, CoreError::Apply(error) if error.is_damage()) && self.now.shared.is_first_damage()
        {
            tracing::error!("{error}");
        }
        let is_damaged = self.now.shared.has_damage() && self.is_distrusted();
        if let Some(incoming) = &mut self.incoming {
            incoming.alone |= is_damaged && incoming.has_begun() && matches!(error, CoreError::Apply(_));
        }
    }

    /// Applies a batch unless it meets too many bytes of rows. Those are read once, however many peers offer it.
    fn apply_within_limit(
        &mut self,
        group: &mut Group,
        dot: Dot,
        bytes: Bytes,
        now_ms: u64,
    ) -> Result<(), CoreError> {
        // It would make the transfer start over, and two nodes could do that to each other for ever.
        if self.incoming.as_ref().is_some_and(|incoming| incoming.has_begun()) {
            return self.apply_remote(group, bytes, now_ms);
        }
        if self.oversized.get(&dot.origin) == dot.seq {
            return Err(CoreError::Oversized);
        }
        self.now.limit_reads(Some(self.config.max_read_bytes));
        let applied = self.apply_remote(group, bytes, now_ms);
        self.now.limit_reads(None);
        if let Err(error @ CoreError::Oversized) = &applied {
            tracing::warn!(batch = %dot, "a peer's batch cannot be applied, and needs a state transfer: {error}");
            self.oversized.set(dot.origin, dot.seq);
        }
        applied
    }

    /// Applies a batch whose dependencies have all been applied. It comes from a peer, or from a proposal.
    pub(super) fn apply_remote(
        &mut self,
        group: &mut Group,
        bytes: Bytes,
        now_ms: u64,
    ) -> Result<(), CoreError> {
        let batch = Batch::decode(bytes.clone())?;
        let dot = batch.dot();
        group.read_for_peers += batch.ops.len() * OP_READS;
        if self.config.has_bug(Planted::Stranger) && batch.ops.iter().any(|op| op.kind == Kind::Set) {
            return Err(CoreError::Batch(numax_crdt::CodecError::Tag {
                what: "kind",
                tag: Kind::Set.number(),
            }));
        }
        let own =
            self.own_proposal(dot).map(|own| (own.writer, own.holds.clone(), std::mem::take(&mut own.folds)));
        let (writer, holds, folds) = own.unwrap_or_default();
        if writer.is_none() {
            let report = self.clock.observe(batch.hlc, now_ms, self.config.max_skew_ms);
            self.clocks.remote(dot.origin.node, report);
        }
        // The current rows may lack what a state transfer brings.
        let lacks = self.incoming.as_ref().is_some_and(|incoming| {
            incoming.alone
                || self.now.vector.get(&dot.origin) + 1 != dot.seq
                || batch.heads.iter().any(|head| !self.now.vector.covers(*head))
        });
        let source = match writer {
            _ if lacks => Source::Transfer,
            Some(_) => Source::Own,
            None => Source::Peer,
        };
        let position = group.push(Some((dot, &bytes)), source, &[])?;
        let mut changes = Changes::default();
        // It has waited, and meanwhile another batch came under its dot, from a process whose memory was cloned.
        if self.knows().covers(dot) {
            self.now.apply_ops(dot, &batch.ops, None, &mut changes)?;
            if !changes.into_list().is_empty() {
                self.now.shared.unannounced.fetch_add(1, std::sync::atomic::Ordering::AcqRel);
            }
            return Ok(());
        }
        if !lacks {
            self.now.staging.folds.ahead.extend(folds);
            self.now.apply(dot, &batch.heads, &batch.ops, None, &mut changes)?;
            holds.staged(&self.now.shared, &mut self.now.staging);
            if self.config.has_bug(Planted::OnlyTheGreatest) {
                self.drop_losers(&batch)?;
            }
        }
        if let Some(incoming) = &mut self.incoming {
            incoming.take(&batch, !lacks)?;
        }
        let changes = changes.into_list();
        group.applied.push(Arc::new(Applied {
            position,
            dot: Some(dot),
            bytes,
            remote: writer.is_none(),
            writer,
            changes,
            missed: Vec::new(),
        }));
        Ok(())
    }

    /// Only for [`Planted::OnlyTheGreatest`].
    fn drop_losers(&mut self, batch: &Batch) -> Result<(), CoreError> {
        for op in &batch.ops {
            let (Kind::Register | Kind::Map, RowName::Named(name)) = (op.kind, &op.row) else { continue };
            let mut rows = StagedRows::new(&self.now.shared, &mut self.now.staging, op.kind, &op.key);
            let takes = entries::dots(&rows, op.kind, name)?.into_iter().skip(1).collect();
            numax_crdt::apply(&mut rows, batch.dot(), &Op { takes, put: None, ..op.clone() })?;
        }
        Ok(())
    }

    /// Two different batches have one dot: the memory of a running process was cloned.
    fn met_a_double(&mut self, dot: Dot, is_own: bool) {
        if is_own && !self.config.has_bug(Planted::Stubborn) {
            self.now.shared.set_origin(None);
        }
        if self.doubled.insert(dot.origin) {
            tracing::error!(
                node = %dot.origin.node,
                batch = %dot,
                "two different batches have the same id, probably because a running machine was cloned or rolled \
                 back with its memory. Both nodes now use new ids. The affected values may differ between nodes \
                 until writes pause and the nodes compare their rows"
            );
        }
    }
}

fn malformed(out: &mut Ingested, error: &CoreError) {
    tracing::warn!(%error, "a batch from a peer cannot be read");
    out.rejected += 1;
    out.malformed += 1;
}
