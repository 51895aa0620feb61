//! The receiving side of a state transfer: merges pages of others' rows with the current rows into a new generation,
//! which then replaces the current one in one step.
//!
//! The new generation has one vector from the first page on: what that page and this node covered, and every batch
//! since. So new batches are applied at once to the rows that are merged already, and each further page is brought up
//! to that vector from the log. Pages may come from different nodes, as long as each covers what is not in the log
//! here.
//!
//! Rows that differ under equal vectors are healed the same way, by [`Rule::Unite`]. That keeps even what was removed here
//! and not yet at the sender, so every batch that the sender lacks is applied once more.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Batch, Kind, Range, TransferState, VersionVector};
use numax_store::{KvBackend, KvError};

use super::{
    Core, abridge,
    flush::Flushed,
    generation::Generation,
    merge::Merge,
    page::{Content, Page},
    prepare::{Prepared, Unions},
    undecided,
};
use crate::{
    applied::{Applied, Changes},
    config::CoreConfig,
    error::{CommitError, CoreError, LogError, ROWS_LOST, invalid},
    log::{LocalWrite, LogReader},
    planted::Planted,
    rows::{
        name::{self, end, end_of_rows, first_row},
        notes::{Filled, Rule},
        view::{Access, Supplied},
    },
};

/// Rows of the old generation that are read in one step, while the committer waits.
const STEP: usize = 512;
/// The same in bytes, about.
const STEP_BYTES: usize = 4 << 20;
/// Bytes of the changes that are listed; beyond, some watchers have to look at everything.
const MAX_CHANGES: usize = 8 << 20;

/// Rows that are being built.
pub(super) struct Incoming {
    pub rows: Generation,
    pub flushed: Flushed,
    /// All rows are there whose names come before this one.
    until: Bytes,
    pub rule: Rule,
    /// What `until` was when that was last looked at, and the log's end when it was first seen so.
    progress: Option<(Bytes, u64)>,
    /// A batch has met a damaged one of the old rows: from now on batches go to these alone, or its pages would wait for ever.
    pub alone: bool,
    /// Whether the next page may be abridged: not the first, and not in place of one whose hash did not match.
    abridged: bool,
    /// The vector of the old rows when it began.
    pub knows: VersionVector,
    /// The page that is being merged.
    page: Option<Page>,
    /// Those of its texts that were merged ahead.
    unions: Unions,
    /// Operations that the last step has read from the log.
    tail: usize,
    /// The changes that readers will see.
    changes: Changes,
    missed: Vec<(Kind, Range)>,
}

impl Incoming {
    fn new(rows: Generation, rule: Rule) -> Self {
        Self {
            rows,
            flushed: Flushed::default(),
            until: first_row(),
            rule,
            progress: None,
            alone: false,
            abridged: false,
            knows: VersionVector::new(),
            page: None,
            unions: Unions::new(),
            tail: 0,
            changes: Changes::lasting(),
            missed: Vec::new(),
        }
    }

    /// Continues a transfer of an earlier process, with the log position that it includes; none when there is none.
    pub(super) fn load(
        engine: Arc<dyn KvBackend>,
        config: &CoreConfig,
    ) -> Result<Option<(Self, u64)>, CoreError> {
        let (rows, notes) = Generation::load(engine, config)?;
        let Some(Filled { until, rule }) = notes.filled else { return Ok(None) };
        let flushed = Flushed::new(notes.position, 0);
        // Earlier changes were not kept.
        let missed = Kind::ALL.map(|kind| (kind, Range::default())).into();
        Ok(Some((Self { until, flushed, missed, ..Self::new(rows, rule) }, notes.position)))
    }

    fn waits(&self) -> bool {
        self.page.as_ref().is_some_and(|page| !self.rows.vector.covers_vector(&page.vector))
    }

    /// Whether a page was merged.
    pub(super) fn has_begun(&self) -> bool {
        self.until > first_row()
    }

    /// Bytes by which the log has grown since rows were last seen to come.
    pub(super) fn log_since_progress(&mut self, log_end: u64) -> u64 {
        self.progress.take_if(|(until, _)| *until != self.until);
        log_end.saturating_sub(self.progress.get_or_insert_with(|| (self.until.clone(), log_end)).1)
    }

    /// How far it is, for the engine's notes.
    pub(super) fn filled(&self) -> Filled {
        Filled { until: self.until.clone(), rule: self.rule }
    }

    /// Applies a new batch to the rows that are merged already. `noticed` says that watchers were notified.
    pub(super) fn take(&mut self, batch: &Batch, noticed: bool) -> Result<(), CoreError> {
        let mut unheard = Changes::default();
        let changes = if noticed { &mut unheard } else { &mut self.changes };
        let there = Range { to: Some(self.until.clone()), ..Range::default() };
        self.rows.apply(batch.dot(), &batch.heads, &batch.ops, Some(&there), changes)?;
        self.shed_changes();
        Ok(())
    }

    fn shed_changes(&mut self) {
        while let Some(mut ranges) = self.changes.shed(MAX_CHANGES, self.missed.len()) {
            ranges.retain(|range| !self.missed.contains(range));
            self.missed.extend(ranges);
        }
    }

    /// The same for node-local writes.
    pub(super) fn take_local(&mut self, writes: &[LocalWrite]) {
        for (key, value) in writes {
            let name = name::local(key);
            if name < self.until {
                self.rows.staging.put_unread(&name, value.clone());
            }
        }
    }

    /// Merges a part of the page with the old rows.
    fn merge(
        &mut self,
        now: &Generation,
        log: &LogReader,
        log_end: u64,
        config: &CoreConfig,
    ) -> Result<(), CoreError> {
        let Some(page) = self.page.take() else { return Ok(()) };
        let merged = self.merge_part(&page, now, log, log_end, config);
        let to = page.to.clone().unwrap_or_else(end_of_rows);
        match merged {
            Ok(until) if until == to => {
                self.until = if config.has_bug(Planted::ByHalves) { end_of_rows() } else { to }
            }
            Ok(until) => (self.until, self.page) = (until, Some(page)),
            // A page that cannot be merged would not get better.
            Err(error) => return Err(error),
        }
        Ok(())
    }

    /// Answers up to where it got.
    fn merge_part(
        &mut self,
        page: &Page,
        now: &Generation,
        log: &LogReader,
        log_end: u64,
        config: &CoreConfig,
    ) -> Result<Bytes, CoreError> {
        let nobody = VersionVector::new();
        let supplied = Supplied::default();
        let access = Access::new(&now.shared, &supplied, true);
        let to = page.to.clone().unwrap_or_else(end_of_rows);
        let mut range = Range { from: self.until.clone(), to: Some(to.clone()), back: false };
        let part = Access::new(&now.shared, &supplied, true).up_to(STEP_BYTES);
        // Each step reads all batches that are newer than the page. Were it short beside those, they would come faster than steps end.
        let step = STEP.max(std::mem::take(&mut self.tail));
        let (own, rest) =
            if self.rule == Rule::Replace { Default::default() } else { part.rows(&range, step, false)? };
        let to = rest.map_or(to, |rest| rest.from);
        range.to = Some(to.clone());

        let mut rows: BTreeMap<&Bytes, (Option<&Bytes>, Option<&Content>)> = BTreeMap::new();
        for (name, row) in &own {
            rows.entry(name).or_default().0 = Some(row);
        }
        for (name, content) in page.rows.iter().filter(|(name, _)| range.contains(name)) {
            rows.entry(name).or_default().1 = Some(content);
        }
        let we_know = if self.rule == Rule::Merge { &now.vector } else { &nobody };
        let merge = Merge {
            access: &access,
            rule: self.rule,
            unions: &self.unions,
            we_know: if config.has_bug(Planted::TakenRows) { &nobody } else { we_know },
            they_know: if config.has_bug(Planted::KeptRows) { &nobody } else { &page.vector },
        };
        for (name, (ours, theirs)) in rows {
            merge.row(&mut self.rows, &mut self.changes, name, ours, theirs)?;
        }

        // The log has what neither of the two covers.
        let mut known = we_know.clone();
        known.merge(&page.vector);
        if !known.covers_vector(&self.rows.vector) && !config.has_bug(Planted::NoTail) {
            let knows = self.rows.vector.clone();
            let heads = name::value_prefix(Kind::Heads, b"");
            let applied = log.lacking(&known, &knows, log_end, |batch| {
                let batch = Batch::decode(batch)?;
                self.tail += batch.ops.len();
                if !knows.covers(batch.dot()) {
                    return Ok(());
                }
                if range.contains(&heads) {
                    self.rows.follow_heads(batch.dot(), &batch.heads);
                }
                self.rows.apply_ops(batch.dot(), &batch.ops, Some(&range), &mut self.changes)
            });
            match applied {
                // The sender does not cover what the pages before did, and the log does not have it.
                Err(CoreError::Log(LogError::Behind)) if config.has_bug(Planted::AnySender) => {}
                applied => applied?,
            }
        }
        self.rows.stage_heads()?;
        self.shed_changes();
        Ok(to)
    }

    /// Copies some of the node-local rows.
    fn copy_local(&mut self, now: &Generation) -> Result<(), CoreError> {
        let supplied = Supplied::default();
        let access = Access::new(&now.shared, &supplied, true).up_to(STEP_BYTES);
        let range = Range { from: self.until.clone(), to: Some(end()), back: false };
        let (rows, rest) = access.rows(&range, STEP, false)?;
        for (name, value) in rows {
            self.rows.staging.put_unread(&name, Some(value));
        }
        self.until = rest.map_or_else(end, |rest| rest.from);
        Ok(())
    }
}

impl Core {
    /// The progress of the state transfer that this node receives, if any.
    pub fn transfer_state(&self) -> Option<TransferState> {
        let incoming = self.incoming.as_ref()?;
        let has_begun = incoming.has_begun();
        let needs = match (incoming.rule, has_begun) {
            _ if self.config.has_bug(Planted::AnySender) => VersionVector::new(),
            (Rule::Replace, false) | (Rule::Unite, _) => self.unlogged(),
            (Rule::Replace, true) => incoming.rows.unlogged.clone(),
            (Rule::Merge, _) => {
                // What the old rows have is merged.
                let unlogged = incoming.rows.unlogged.iter().map(|(origin, seq)| (*origin, seq));
                unlogged.filter(|(origin, seq)| *seq > self.now.vector.get(origin)).collect()
            }
        };
        let tells = incoming.rule == Rule::Merge && !self.config.has_bug(Planted::TakenRows);
        Some(TransferState {
            from: if has_begun { incoming.until.clone() } else { Bytes::new() },
            knows: if tells { incoming.knows.clone() } else { VersionVector::new() },
            needs,
            abridged: incoming.abridged,
            finishing: incoming.page.is_some() || incoming.until >= end_of_rows(),
            waits: incoming.waits(),
        })
    }

    /// Whether rows were found lost, and all are being replaced.
    pub(super) fn is_distrusted(&self) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| incoming.rule == Rule::Replace)
    }

    /// Discards a state transfer.
    pub fn abandon_transfer(&mut self) {
        if self.incoming.take().is_some() {
            if let Err(error) = self.generations.discard() {
                tracing::warn!(%error, "cannot remove rows that are no longer needed");
            }
            self.log.reader().set_unlogged(&self.now.unlogged);
            self.advertise_anew();
        }
    }

    /// Takes a page of a peer's state. A first page restarts the transfer.
    pub(super) fn take_page(&mut self, bytes: Bytes) -> Result<(), CoreError> {
        let page = Page::decode(bytes).map_err(|error| invalid(&error.to_string()))?;
        self.take_prepared(Prepared { page, unions: Unions::new() })
    }

    pub(super) fn take_prepared(&mut self, Prepared { page, unions }: Prepared) -> Result<(), CoreError> {
        if !self.is_distrusted() && !self.config.has_bug(Planted::Unchecked) {
            self.check_rows()?;
        }
        if page.from == first_row() {
            self.begin_transfer(&page)?;
        }
        match &mut self.incoming {
            // It may take the place of one that waits for batches which went with its sender.
            Some(incoming) if incoming.until == page.from => {
                let is_first = page.from == first_row();
                let distrusted = incoming.rule == Rule::Replace;
                incoming.page = abridge::complete(page, &self.now.shared)?;
                incoming.unions = unions;
                incoming.abridged = incoming.page.is_some();
                let done = self.go_on_with_transfer();
                match done {
                    // No page was merged yet, so the next one need not continue this.
                    Err(_) if is_first && distrusted => self.distrust()?,
                    Err(_) if is_first => self.abandon_transfer(),
                    _ => {}
                }
                done
            }
            // Also one that was to take that place, if those batches have come first.
            _ => Err(invalid("a state transfer page arrived out of order")),
        }
    }

    /// What is not in the log here, so that only rows have it.
    pub fn unlogged(&self) -> VersionVector {
        let mut unlogged = self.log.first_vector();
        unlogged.merge(&self.now.unlogged);
        unlogged
    }

    fn begin_transfer(&mut self, page: &Page) -> Result<(), CoreError> {
        if self.incoming.is_none() && self.saved.makes_room() {
            return Err(CoreError::Refused(CommitError::Unavailable(
                "the disk is low on space; trimming the log first".to_string(),
            )));
        }
        let rule = self.incoming.as_ref().map_or(Rule::Merge, |incoming| incoming.rule);
        if rule == Rule::Unite && !self.now.vector.covers_vector(&page.vector) {
            // Without those batches, what they removed would stay.
            self.abandon_transfer();
            return Err(invalid(
                "the peer with different rows has newer writes now; the rows will be compared again",
            ));
        }
        let distrusted = rule == Rule::Replace;
        if distrusted && !page.vector.covers_vector(&self.unlogged()) {
            return Err(invalid(
                "the sender of a state transfer lacks writes that this node has only in damaged rows",
            ));
        }
        let (rows, _) = Generation::load(self.generations.begin()?, &self.config)?;
        let mut incoming = Incoming::new(rows, rule);
        incoming.knows.clone_from(&self.now.vector);
        let mut knows = self.now.vector.clone();
        knows.merge(&page.vector);
        for (origin, seq) in knows.iter() {
            let theirs = page.vector.get(origin);
            let ours = self.now.vector.get(origin);
            let by_rows = distrusted || theirs > ours;
            incoming.rows.know(*origin, seq, if by_rows { theirs } else { self.now.unlogged.get(origin) });
        }
        if self.config.has_bug(Planted::VectorFirst) {
            knows.iter().for_each(|(origin, seq)| self.now.know(*origin, seq, seq));
        }
        // Batches that wait for others that come as rows would wait for ever. They are requested again.
        self.pending.clear();
        self.begin_rows(incoming);
        Ok(())
    }

    /// The rows to be merged must match their checksum. If they do not, peers have to send all values.
    fn check_rows(&mut self) -> Result<(), CoreError> {
        let checked = self.unchecked()?.map_or(Ok(()), |rows| rows.check());
        if self.giving.has_lost_rows() {
            self.distrust()?;
            return Err(invalid(ROWS_LOST));
        }
        checked.map_err(|error| CoreError::Refused(CommitError::Unavailable(error.to_string())))
    }

    /// Starts building a generation.
    fn begin_rows(&mut self, mut incoming: Incoming) {
        // Origins that are only staged would go with the next group that writes nothing, and after a restart their numbers
        // would begin again.
        incoming.rows.publish(self.log.end());
        self.log.reader().set_unlogged(&incoming.rows.unlogged);
        self.incoming = Some(incoming);
        self.advertise_anew();
    }

    /// Rows are lost: all are to come from peers.
    pub(super) fn distrust(&mut self) -> Result<(), CoreError> {
        self.await_pages(Rule::Replace)
    }

    /// A peer has other rows under the same vector: both sides are to keep what either has.
    pub(super) fn unite(&mut self) -> Result<(), CoreError> {
        if self.incoming.is_some() { Ok(()) } else { self.await_pages(Rule::Unite) }
    }

    /// Begins a state transfer although no batch is lacking.
    fn await_pages(&mut self, rule: Rule) -> Result<(), CoreError> {
        let (mut rows, _) = Generation::load(self.generations.begin()?, &self.config)?;
        for (origin, seq) in self.now.vector.iter() {
            rows.know(*origin, seq, self.now.unlogged.get(origin));
        }
        self.begin_rows(Incoming::new(rows, rule));
        Ok(())
    }

    /// Does the next step of a state transfer.
    pub(super) fn go_on_with_transfer(&mut self) -> Result<(), CoreError> {
        self.log.write_buffer()?;
        let log_end = self.log.end();
        let is_ahead = self.is_transfer_ahead();
        let Some(incoming) = self.incoming.as_mut().filter(|_| !is_ahead) else { return Ok(()) };
        let done = match &incoming.page {
            // The batches that the page covers and this node lacks have been requested.
            Some(_) if incoming.waits() => Ok(()),
            Some(_) => incoming.merge(&self.now, self.log.reader(), log_end, &self.config),
            None if incoming.until >= end_of_rows() && incoming.until < end() => {
                incoming.copy_local(&self.now)
            }
            None => Ok(()),
        };
        match done {
            Ok(()) => {
                incoming.rows.publish(log_end);
                Ok(())
            }
            Err(error) => {
                incoming.rows.abandon();
                Err(error)
            }
        }
    }

    /// Whether so many rows of a transfer are only in memory that it makes no more.
    fn is_transfer_ahead(&self) -> bool {
        let in_memory = self.incoming.as_ref().map(|incoming| incoming.rows.shared.state().overlay_bytes());
        in_memory > Some(self.config.max_lag_bytes / 2)
    }

    /// Whether a transfer cannot go on before a flush: it is ahead, or all that it brings is here and not all of it in its engine.
    pub(crate) fn waits_for_engine(&self) -> bool {
        let is_here = self.incoming.as_ref().is_some_and(|incoming| incoming.until >= end());
        (is_here || self.is_transfer_ahead()) && !self.is_transferred()
    }

    /// Whether all that a transfer brings is in its engine, synced. From then on flushes must not be hurried: rows are replaced only
    /// between two.
    pub(crate) fn is_transferred(&self) -> bool {
        self.incoming.as_ref().is_some_and(|incoming| incoming.flushed.until >= end())
    }

    /// Whether a transfer is in its engine, and no flush is on its way to either engine.
    fn may_replace_rows(&self) -> bool {
        let may_end = self.incoming.as_ref().is_some_and(|incoming| incoming.flushed.may_end());
        self.is_transferred() && may_end && self.flushed.may_end()
    }

    /// Makes the new generation current, if it is complete.
    pub(super) fn replace_rows(&mut self) -> Result<Option<Applied>, CoreError> {
        if !self.may_replace_rows() {
            return Ok(None);
        }
        if let Err(error) = self.generations.switch() {
            match &error {
                KvError::Undecided { .. } => self.log.give_up(&error.to_string()),
                // The next step tries again.
                error if error.passes() => {}
                // The new rows may not be whole.
                _ => self.abandon_transfer(),
            }
            return Err(error.into());
        }
        let Some(Incoming { mut rows, flushed, changes, missed, .. }) = self.incoming.take() else {
            return Ok(None);
        };
        if !self.sessions.is_empty() {
            self.are_decisions_due = true;
            rows.staging.layers = Some(undecided::layers(&mut self.sessions, &mut rows, &Vec::new()));
            rows.publish(self.log.end());
        }
        // Readers have the old handle.
        std::mem::swap(&mut rows.shared, &mut self.now.shared);
        let next = std::mem::replace(&mut self.now, rows).shared;
        self.retired = Some(self.now.shared.take_over(&next));
        self.flushed = flushed;
        self.flushed.until = Bytes::new();
        self.saved.forget();
        self.reclaim.forget();
        self.giving.forget();
        self.advertise_anew();
        Ok(Some(Applied {
            position: self.log.end(),
            dot: None,
            bytes: Bytes::new(),
            remote: true,
            writer: None,
            changes: changes.into_list(),
            missed,
        }))
    }
}
