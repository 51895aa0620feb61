//! Applies batches to rows without a log, to rebuild an earlier state, and merges such states.

use std::{collections::BTreeMap, sync::Arc};

use bytes::Bytes;
use numax_crdt::{Batch, Hlc, NodeId, PageRequest, Range, VersionVector};
use numax_store::{KvBackend, KvError, Table};

use super::{
    generation::Generation,
    give::Pages,
    merge::Merge,
    page::{Content, Page},
    prepare::Unions,
};
use crate::{
    applied::Changes,
    config::CoreConfig,
    error::{CoreError, OpenError, StateError},
    rows::{
        name::end_of_rows,
        notes::{Notes, Rule},
        state_view::StateView,
        view::{Access, Supplied},
    },
};

/// Rows, and bytes of rows, that are kept in memory before they go to the engine.
const BUFFER_ROWS: usize = 16_384;
const BUFFER_BYTES: usize = 4 << 20;

/// The same for a replay, on a machine with enough memory. A log writes the same rows again and again, and a row that has left
/// memory must be read back each time.
const REPLAY_BYTES: u64 = 64 << 20;

/// Writes to an engine that holds a copy of some datastore's rows, or none.
pub struct Rebuilder {
    rows: Generation,
    clock: Hlc,
    replay_bytes: usize,
}

impl Rebuilder {
    /// Continues from the rows that the engine has.
    ///
    /// # Errors
    /// The engine's, as for every function here.
    pub fn new(engine: Arc<dyn KvBackend>) -> Result<Self, OpenError> {
        let config = CoreConfig {
            cache_rows: BUFFER_ROWS,
            cache_bytes: BUFFER_BYTES,
            ..CoreConfig::new(NodeId::default())
        };
        let (rows, notes) = Generation::load(engine, &config)?;
        Ok(Self {
            rows,
            clock: notes.clock,
            replay_bytes: numax_os::memory::for_storage(REPLAY_BYTES) as usize,
        })
    }

    /// Applies a batch after those that it depends on. A caller that needs only some keys may leave out the batches and
    /// operations of the others.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn apply(&mut self, batch: &Batch) -> Result<(), OpenError> {
        self.clock = self.clock.max(batch.hlc);
        // With batches left out, a head may never be named again, and the heads would grow without bound.
        self.rows.heads.retain(|head| head.origin != batch.origin);
        self.rows.apply(batch.dot(), &batch.heads, &batch.ops, None, &mut Changes::default())?;
        self.rows.stage_heads()?;
        self.publish(self.replay_bytes)
    }

    /// Merges these rows with another replica's, as a state transfer does, into the empty engine `into`. Node-local rows are
    /// left out.
    ///
    /// # Errors
    /// The engine's, and either side does not match its checksum.
    pub fn merge(mut self, theirs: StateView, into: Arc<dyn KvBackend>) -> Result<Self, OpenError> {
        // A lost row would look like one that was removed.
        self.view()?.verify::<KvError>(&[Table::Rows], |_| Ok(()))?;
        let mut merged = Self { clock: self.clock.max(theirs.clock()), ..Self::new(into)? };
        let mut vector = self.rows.vector.clone();
        vector.merge(theirs.vector());
        for (origin, seq) in vector.iter() {
            merged.rows.know(*origin, seq, seq);
        }
        merged.publish(BUFFER_BYTES)?;
        let pages = Pages::of(theirs);
        let mut next = Some(Bytes::new());
        while let Some(from) = next {
            let knows = self.rows.vector.clone();
            let needs = VersionVector::new();
            let request = PageRequest { from, knows, needs, abridged: false, max_bytes: BUFFER_BYTES };
            let page = pages.page(&request).map_err(|error| match error {
                StateError::Store(error) => error,
                other => KvError::Corrupt { detail: other.to_string() },
            })?;
            let page = Page::decode(page).map_err(|error| KvError::Corrupt { detail: error.to_string() })?;
            merged.merge_page(&self.rows, &page)?;
            next = page.to;
        }
        Ok(merged)
    }

    fn merge_page(&mut self, ours: &Generation, page: &Page) -> Result<(), OpenError> {
        let supplied = Supplied::default();
        let unions = Unions::new();
        let to = Some(page.to.clone().unwrap_or_else(end_of_rows));
        let mut rest = Some(Range { from: page.from.clone(), to, back: false });
        while let Some(mut range) = rest {
            let reader = Access::new(&ours.shared, &supplied, true).up_to(BUFFER_BYTES);
            let own;
            (own, rest) = reader.rows(&range, BUFFER_ROWS, false).map_err(CoreError::from)?;
            range.to = rest.as_ref().map(|rest| rest.from.clone()).or(range.to);
            let mut rows: BTreeMap<&Bytes, (Option<&Bytes>, Option<&Content>)> =
                own.iter().map(|(name, row)| (name, (Some(row), None))).collect();
            for (name, content) in page.rows.iter().filter(|(name, _)| range.contains(name)) {
                rows.entry(name).or_default().1 = Some(content);
            }
            let merge = Merge {
                access: &Access::new(&ours.shared, &supplied, true),
                rule: Rule::Merge,
                unions: &unions,
                we_know: &ours.vector,
                they_know: &page.vector,
            };
            for (name, (own, theirs)) in rows {
                merge.row(&mut self.rows, &mut Changes::default(), name, own, theirs)?;
            }
            self.publish(BUFFER_BYTES)?;
        }
        Ok(())
    }

    fn publish(&mut self, max_bytes: usize) -> Result<(), OpenError> {
        self.rows.publish(0);
        let is_full = {
            let state = self.rows.shared.state();
            state.active.len() >= max_bytes / (BUFFER_BYTES / BUFFER_ROWS)
                || state.overlay_bytes() >= max_bytes as u64
        };
        if is_full { self.flush() } else { Ok(()) }
    }

    /// Adds batches that were left out to the version vector.
    pub fn cover(&mut self, vector: &VersionVector) {
        for (origin, seq) in vector.iter() {
            self.rows.know(*origin, seq, self.rows.unlogged.get(origin));
        }
        self.rows.publish(0);
    }

    /// The rows so far. They have no owner, so a node that opens a copy of them starts a new log.
    ///
    /// # Errors
    /// See [`new`](Self::new).
    pub fn view(&mut self) -> Result<StateView, OpenError> {
        self.flush()?;
        Ok(StateView::new(self.rows.shared.engine().view()?)?)
    }

    fn flush(&mut self) -> Result<(), OpenError> {
        let frozen = self.rows.shared.freeze().unwrap_or_default();
        let notes = Notes { node: None, position: 1, clock: self.clock, sum: self.rows.sum, filled: None };
        self.rows.shared.engine().commit(notes.batch(&frozen, &self.rows.take_changed()))?;
        self.rows.shared.thaw();
        Ok(())
    }
}
