//! A generation of rows with its exact version vector. Both change in one step.
//!
//! Readers see the current generation. A state transfer builds another one, which then replaces it.

use std::{collections::BTreeSet, sync::Arc};

use bytes::Bytes;
use numax_crdt::{
    Dot, Hlc, Key, Kind, Op, Origin, Range, RowName, Rows, RowsMut, VersionVector, Write, apply,
    family::{HEAD, subkey},
    row,
};
use numax_store::KvBackend;

use crate::{
    applied::Changes,
    config::CoreConfig,
    error::CoreError,
    rows::{
        name,
        notes::{Known, Notes},
        origins::OriginRow,
        shared::Shared,
        staging::{StagedRows, Staging},
    },
};

/// See the module's text.
pub(crate) struct Generation {
    pub shared: Arc<Shared>,
    pub staging: Staging,
    /// The batches that are in the rows.
    pub vector: VersionVector,
    /// The heads: those that no other batch has seen.
    pub heads: Vec<Dot>,
    /// For each origin the last batch that came by a state transfer and is not in the log.
    pub unlogged: VersionVector,
    /// The checksum of all replicated rows.
    pub sum: u64,
    /// Origins whose rows in the engine are out of date, by number.
    changed: BTreeSet<u32>,
    /// How many origins have rows there.
    saved: u32,
    /// What vector and heads were before the group's changes, and how many of these were there when the request began.
    undo: Vec<Undo>,
    request: usize,
    /// The group's [`Staging::read_bytes`] beyond which no operation is applied.
    read_limit: Option<usize>,
}

enum Undo {
    Seq(Origin, u64),
    HeadRemoved(Dot),
    HeadAdded(Dot),
}

impl Generation {
    /// Rows as an engine has them.
    pub(crate) fn load(engine: Arc<dyn KvBackend>, config: &CoreConfig) -> Result<(Self, Notes), CoreError> {
        let notes = Notes::load(&*engine)?;
        let known = Known::load(&*engine)?;
        let saved = known.origins.next();
        let shared = Arc::new(Shared::new(engine, config, known.origins));
        let mut staging = Staging::default();
        let heads = {
            let rows = StagedRows::new(&shared, &mut staging, Kind::Heads, &Key::EMPTY);
            let row = rows.get(HEAD)?;
            let writes = row.map_or(Ok(Vec::new()), |row| row::writes(Kind::Heads, &rows, &row))?;
            writes.into_iter().map(|write| write.dot).collect()
        };
        let generation = Self {
            shared,
            staging,
            vector: known.vector,
            heads,
            unlogged: known.unlogged,
            sum: notes.sum,
            changed: BTreeSet::new(),
            saved,
            undo: Vec::new(),
            request: 0,
            read_limit: None,
        };
        Ok((generation, notes))
    }

    /// Applies the operations of a batch on rows `within` some names. Everything that the batch depends on has been
    /// applied. Collects the changes that readers see.
    pub(crate) fn apply(
        &mut self,
        dot: Dot,
        heads: &[Dot],
        ops: &[Op],
        within: Option<&Range>,
        changes: &mut Changes,
    ) -> Result<(), CoreError> {
        self.apply_ops(dot, ops, within, changes)?;
        self.undo.push(Undo::Seq(dot.origin, self.vector.get(&dot.origin)));
        self.vector.set(dot.origin, dot.seq);
        self.follow_heads(dot, heads);
        let number = self.staging.intern(&self.shared, &dot.origin);
        self.changed.insert(number);
        Ok(())
    }

    /// Replaces the heads that a batch's writer had seen by the batch.
    pub(crate) fn follow_heads(&mut self, dot: Dot, seen: &[Dot]) {
        // The log may have a batch twice.
        let removed = self.heads.extract_if(.., |head| *head == dot || seen.contains(head));
        self.undo.extend(removed.map(Undo::HeadRemoved));
        self.heads.push(dot);
        self.undo.push(Undo::HeadAdded(dot));
    }

    /// Applies operations without adding their batch to the vector.
    pub(crate) fn apply_ops(
        &mut self,
        dot: Dot,
        ops: &[Op],
        within: Option<&Range>,
        changes: &mut Changes,
    ) -> Result<(), CoreError> {
        for op in ops {
            if let Some(within) = within {
                let mut name = name::value_prefix(op.kind, op.key.as_bytes());
                if op.kind != Kind::Doc {
                    name.extend(subkey(op.kind, &op.row, &dot.origin));
                }
                if !within.contains(&name) {
                    continue;
                }
            }
            if self.read_limit.is_some_and(|limit| self.staging.read_bytes() > limit) {
                return Err(CoreError::Oversized);
            }
            let mut rows = StagedRows::new(&self.shared, &mut self.staging, op.kind, &op.key);
            if let Some(change) = apply(&mut rows, dot, op)? {
                let row = if let RowName::Named(name) = &op.row { Some(name) } else { None };
                changes.add(op.kind, &op.key, row, change);
            }
        }
        Ok(())
    }

    /// Makes operations fail once they have read so many `more` bytes of rows. None lifts that.
    pub(crate) fn limit_reads(&mut self, more: Option<usize>) {
        self.read_limit = more.map(|more| self.staging.read_bytes().saturating_add(more));
    }

    /// Stages the heads, which are a row like all others, once for a whole group.
    pub(crate) fn stage_heads(&mut self) -> Result<(), CoreError> {
        if self.undo.is_empty() {
            return Ok(());
        }
        let write = |dot: &Dot| Write { dot: *dot, hlc: Hlc::ZERO, value: Bytes::new() };
        let writes = self.heads.iter().map(write).collect();
        let mut rows = StagedRows::new(&self.shared, &mut self.staging, Kind::Heads, &Key::EMPTY);
        match row::encode(&mut rows, writes) {
            Some(row) => rows.put(HEAD, row)?,
            None => rows.delete(HEAD)?,
        }
        Ok(())
    }

    /// Starts a part that can be undone alone.
    pub(crate) fn begin_request(&mut self) {
        self.staging.begin_request();
        self.request = self.undo.len();
    }

    /// Undoes what came since the request began.
    pub(crate) fn undo_request(&mut self) {
        self.staging.undo_request();
        self.back_to(self.request);
    }

    /// Undoes all that was not published.
    pub(crate) fn abandon(&mut self) {
        self.staging.clear();
        self.back_to(0);
    }

    fn back_to(&mut self, len: usize) {
        while self.undo.len() > len {
            match self.undo.pop() {
                Some(Undo::Seq(origin, seq)) => self.vector.set(origin, seq),
                Some(Undo::HeadRemoved(dot)) => self.heads.push(dot),
                Some(Undo::HeadAdded(dot)) => self.heads.retain(|head| *head != dot),
                None => {}
            }
        }
    }

    /// Shows readers what was staged; `position` is the log's end.
    pub(crate) fn publish(&mut self, position: u64) {
        self.undo.clear();
        self.sum = self.sum.wrapping_add(self.staging.publish(&self.shared, position));
    }

    /// Raises the vector to batches that are in the rows, and to those that came by a state transfer.
    pub(crate) fn know(&mut self, origin: Origin, seq: u64, unlogged: u64) {
        self.vector.set(origin, seq);
        self.unlogged.set(origin, unlogged);
        let number = self.staging.intern(&self.shared, &origin);
        self.changed.insert(number);
    }

    /// The rows of origins that the engine lacks, taken out.
    pub(crate) fn take_changed(&mut self) -> Vec<(u32, OriginRow)> {
        let state = self.shared.state();
        let next = state.origins.next();
        let mut numbers = std::mem::take(&mut self.changed);
        numbers.extend(self.saved..next);
        self.saved = next;
        let row = |number: u32| {
            let origin = state.origins.origin(number)?;
            let seq = self.vector.get(&origin);
            let unlogged = self.unlogged.get(&origin);
            Some((number, OriginRow { origin, seq, unlogged }))
        };
        numbers.into_iter().filter_map(row).collect()
    }
}
