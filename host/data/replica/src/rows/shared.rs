//! Rows shared by readers and the committer: those that the engine does not hold yet, caches, and the engine.

use parking_lot::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::sync::{
    self, Arc, PoisonError,
    atomic::{AtomicBool, AtomicU64, Ordering},
};

use bytes::Bytes;
use numax_crdt::{Key, NodeId, Origin, RowError, VersionVector, text::Author};
use numax_store::{KvBackend, KvError};

use super::{
    cache::Cache,
    closed::ClosedEngine,
    leases::{Lease, Leases},
    name,
    origins::Origins,
    overlay::{Cell, Overlay},
    ranges::RangeCache,
    scan::{Page, Want, engine_get},
    state::State,
};
use crate::{config::CoreConfig, places::Places, planted::Planted, random::Random};

/// Rows that are moved to the caches under one hold of the lock.
const CACHE_CHUNK: usize = 256;

/// Committed rows of a datastore.
pub(crate) struct Shared {
    engine: RwLock<Arc<dyn KvBackend>>,
    /// Not parking_lot's lock, which would make the committer yield the processor to wait for a reader.
    state: sync::RwLock<State>,
    leases: Leases,
    /// The version vector that peers see.
    advertised: RwLock<VersionVector>,
    /// During a state transfer that vector is ahead of the rows. This is what they have.
    rows_in_transfer: RwLock<Option<VersionVector>>,
    writer: Mutex<Writer>,
    /// All processes of the node edit texts as one client. A bug on purpose.
    one_client: bool,
    /// No reader can have seen rows behind this log position. Only grows, unless rows are rolled back.
    visible: AtomicU64,
    /// Counts the times that rows were rolled back.
    taken_back: AtomicU64,
    /// Counts the times that all rows were replaced.
    generation: AtomicU64,
    /// Counts the times that rows changed without a notice.
    pub(crate) unannounced: AtomicU64,
    /// The operator knows that a row is damaged.
    damage_is_known: AtomicBool,
    /// See [`Reader::is_crowded`](crate::Reader::is_crowded).
    crowded: AtomicBool,
    /// See [`Reader::scarcity`](crate::Reader::scarcity).
    scarcity: AtomicU64,
    /// Texts that are being edited.
    pub(crate) texts: Arc<crate::texts::Texts>,
    pub(crate) uploads: crate::uploads::ActiveUploads,
}

/// Under which names this process writes.
struct Writer {
    node: NodeId,
    random: Random,
    origin: Option<Origin>,
    /// Where it inserts into lists. Drawn as late and as often as the origin, or clones of a process would give the same ids.
    places: Option<Places>,
}

impl Shared {
    pub(crate) fn new(engine: Arc<dyn KvBackend>, config: &CoreConfig, origins: Origins) -> Self {
        let state = State {
            cache: Cache::new(config.cache_rows, config.cache_bytes),
            ranges: RangeCache::new(config.cache_rows.min(config.cache_bytes >> 10)),
            origins,
            ..State::default()
        };
        let random = config.random.clone();
        let places = config.has_bug(Planted::SamePlace).then(|| Places::new(0));
        Self {
            engine: RwLock::new(engine),
            state: sync::RwLock::new(state),
            leases: Leases::default(),
            advertised: RwLock::default(),
            rows_in_transfer: RwLock::default(),
            writer: Mutex::new(Writer { node: config.node, random, origin: None, places }),
            one_client: config.has_bug(Planted::NodeClient),
            visible: AtomicU64::new(0),
            taken_back: AtomicU64::new(0),
            generation: AtomicU64::new(0),
            unannounced: AtomicU64::new(0),
            damage_is_known: AtomicBool::new(false),
            crowded: AtomicBool::new(false),
            scarcity: AtomicU64::new(1),
            texts: Arc::new(crate::texts::Texts::new(config.text_cache_bytes)),
            uploads: crate::uploads::ActiveUploads::default(),
        }
    }

    /// The node that writes here.
    pub(crate) fn node(&self) -> NodeId {
        self.writer.lock().node
    }

    /// The origin under which this process writes, if it has one yet.
    pub(crate) fn origin(&self) -> Option<Origin> {
        self.writer.lock().origin
    }

    /// The same, drawn now if there is none. Nobody hears of it before the first batch.
    pub(crate) fn draw_origin(&self) -> Origin {
        let Writer { node, random, origin, .. } = &mut *self.writer.lock();
        *origin.get_or_insert_with(|| Origin { node: *node, start: random.draw() })
    }

    /// A new id for an upload. It includes the log position, because deterministic runs on one datastore draw the same numbers.
    pub(crate) fn draw_upload_id(&self) -> crate::uploads::UploadId {
        let random = self.writer.lock().random.clone();
        let number = u128::from(random.draw()) << 64 | u128::from(random.draw() ^ self.visible());
        crate::uploads::UploadId(number.to_be_bytes())
    }

    /// Goes on under another origin, or under one that is drawn at the next write.
    pub(crate) fn set_origin(&self, origin: Option<Origin>) {
        let mut writer = self.writer.lock();
        (writer.origin, writer.places) = (origin, None);
    }

    /// The author of an origin's edits to a document, as of its last committed one.
    pub(crate) fn text_author(&self, origin: &Origin, key: &Key) -> Author {
        let start = if self.one_client { 0 } else { origin.start };
        self.texts.author(Author::of(&Origin { start, ..*origin }, key))
    }

    /// Positions for this process's insertions into lists.
    pub(crate) fn with_places<T>(&self, act: impl FnOnce(&mut Places) -> T) -> T {
        let Writer { random, places, .. } = &mut *self.writer.lock();
        act(places.get_or_insert_with(|| Places::new(random.draw())))
    }

    pub(crate) fn engine(&self) -> Arc<dyn KvBackend> {
        self.engine.read().clone()
    }

    /// Puts a closed engine in the place of the open one, which is handed out: readers may outlive the datastore, and
    /// must not keep its files open.
    pub(crate) fn close_engine(&self) -> Arc<dyn KvBackend> {
        self.replace_engine(Arc::new(ClosedEngine))
    }

    fn replace_engine(&self, engine: Arc<dyn KvBackend>) -> Arc<dyn KvBackend> {
        std::mem::replace(&mut *self.engine.write(), engine)
    }

    pub(crate) fn state(&self) -> sync::RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn state_mut(&self) -> sync::RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn advertised(&self) -> RwLockReadGuard<'_, VersionVector> {
        self.advertised.read()
    }

    pub(crate) fn advertised_mut(&self) -> RwLockWriteGuard<'_, VersionVector> {
        self.advertised.write()
    }

    /// Replaces the vector that peers see. During a state transfer the rows have only those of `rows_in_transfer`.
    pub(crate) fn advertise(&self, vector: VersionVector, rows_in_transfer: Option<VersionVector>) {
        let mut advertised = self.advertised_mut();
        self.set_rows_in_transfer(rows_in_transfer);
        *advertised = vector;
    }

    /// The rows have got batches during a state transfer.
    pub(crate) fn set_rows_in_transfer(&self, rows: Option<VersionVector>) {
        *self.rows_in_transfer.write() = rows;
    }

    /// Whether peers and readers both see a batch.
    pub(crate) fn has(&self, batch: numax_crdt::Dot) -> bool {
        let advertised = self.advertised();
        let rows = self.rows_in_transfer.read();
        advertised.covers(batch) && rows.as_ref().is_none_or(|rows| rows.covers(batch))
    }

    /// Changes with each replacement of all rows: what was read before counts no more, however its rows are numbered.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.load(Ordering::Acquire)
    }

    /// From now on readers may see rows up to this log position.
    pub(crate) fn shows(&self, position: u64) {
        self.visible.store(position, Ordering::Release);
    }

    /// The log position after which no reader can have seen rows.
    pub(crate) fn visible(&self) -> u64 {
        self.visible.load(Ordering::Acquire)
    }

    /// How often rows were rolled back.
    pub(crate) fn times_taken_back(&self) -> u64 {
        self.taken_back.load(Ordering::Acquire)
    }

    /// Reports damage to the operator once. Guests get an error each time.
    pub(crate) fn note(&self, error: &KvError) {
        if matches!(error, KvError::Corrupt { .. }) && self.is_first_damage() {
            tracing::error!(
                "{error}; fetching all rows from peers. A restart rebuilds them from the log, and `numax repair` \
                 lists other options (only the first damaged row is logged)"
            );
        }
    }

    pub(crate) fn set_crowded(&self, crowded: bool) {
        self.crowded.store(crowded, Ordering::Relaxed);
    }

    pub(crate) fn set_scarcity(&self, times: u64) {
        self.scarcity.store(times, Ordering::Relaxed);
    }

    pub(crate) fn scarcity(&self) -> u64 {
        self.scarcity.load(Ordering::Relaxed)
    }

    pub(crate) fn is_crowded(&self) -> bool {
        self.crowded.load(Ordering::Relaxed)
    }

    /// Whether no damaged row was met before.
    pub(crate) fn is_first_damage(&self) -> bool {
        !self.damage_is_known.swap(true, Ordering::Relaxed)
    }

    /// Whether one was met among these rows.
    pub(crate) fn has_damage(&self) -> bool {
        self.damage_is_known.load(Ordering::Relaxed)
    }

    /// Rolls back to the rows of an earlier log position.
    pub(crate) fn take_back(&self, earlier: &Self, position: u64) {
        self.replace_state(&mut self.state_mut(), earlier);
        self.taken_back.fetch_add(1, Ordering::AcqRel);
        self.shows(position);
        self.texts.forget_kept();
    }

    /// Puts the rows of another generation, engine and all, in the place of these. Returns the old engine.
    pub(crate) fn take_over(&self, next: &Self) -> Arc<dyn KvBackend> {
        // With the state locked nobody takes what the one engine has for what the other lacks.
        let mut state = self.state_mut();
        self.replace_state(&mut state, next);
        self.generation.fetch_add(1, Ordering::AcqRel);
        self.damage_is_known.store(false, Ordering::Relaxed);
        self.replace_engine(next.engine())
    }

    fn replace_state(&self, state: &mut State, other: &Self) {
        // What a reader has loaded by now must not get among these rows.
        self.leases.revoke(|_| true);
        let epoch = state.epoch + 1;
        *state = State { epoch, ..std::mem::take(&mut *other.state_mut()) };
    }

    /// The committed row; may block.
    pub(crate) fn get_blocking(&self, row: &[u8]) -> Result<Cell, KvError> {
        loop {
            let (epoch, generation) = {
                let state = self.state();
                if let Some(cell) = state.get(row) {
                    return Ok(cell);
                }
                (state.epoch, self.generation())
            };
            let cell = engine_get(&*self.engine(), row).inspect_err(|error| self.note(error))?;
            let cell = self.admit(row, cell, epoch);
            // Otherwise it may be a row of another generation, with other numbers for origins.
            if self.generation() == generation {
                return Ok(cell);
            }
        }
    }

    /// The same for the committer, under which no row changes. It is not cached: it is about to be replaced.
    pub(crate) fn get_to_write(&self, row: &[u8]) -> Result<Cell, KvError> {
        if let Some(cell) = self.state().get(row) {
            return Ok(cell);
        }
        engine_get(&*self.engine(), row).inspect_err(|error| self.note(error))
    }

    /// Takes a row that was read from the engine in an epoch, and returns what counts.
    fn admit(&self, row: &[u8], cell: Cell, epoch: u64) -> Cell {
        let mut state = self.state_mut();
        if let Some(newer) = state.get(row) {
            return newer;
        }
        if state.epoch == epoch && !state.caching {
            state.keep(&Bytes::copy_from_slice(row), &cell);
        }
        cell
    }

    /// Reads from the engine what a reader wants, or `enough` bytes of it; blocks.
    pub(crate) fn load(&self, want: &Want, enough: usize) -> Result<(Arc<Lease>, Page), KvError> {
        let (epoch, lease) = {
            let state = self.state();
            (state.epoch, self.leases.grant(want, &state))
        };
        let page = want.read(&*self.engine(), enough).inspect_err(|error| self.note(error))?;
        let mut state = self.state_mut();
        if state.epoch == epoch && !state.caching {
            want.keep(&page, &mut state);
        }
        Ok((lease, page))
    }

    /// Freezes the active overlay, also an empty one, to be written to the engine; none when a frozen one is left.
    pub(crate) fn freeze(&self) -> Option<Arc<Overlay>> {
        let mut state = self.state_mut();
        if state.frozen.is_some() {
            return None;
        }
        let frozen = Arc::new(std::mem::take(&mut state.active));
        state.frozen = Some(frozen.clone());
        Some(frozen)
    }

    /// The frozen overlay is in the engine: its rows move to the caches, in pieces so that nobody waits long.
    pub(crate) fn thaw(&self) {
        let frozen = {
            let mut state = self.state_mut();
            state.caching = state.frozen.is_some();
            state.frozen.clone()
        };
        // A flush that is tried again after its rows came here finds none.
        let Some(frozen) = frozen else { return };
        // Who gets one from here on finds these rows in the engine.
        self.leases.revoke(|want| want.meets(&frozen));
        let rows: Vec<(&Bytes, &Cell)> = frozen.iter().collect();
        for chunk in rows.chunks(CACHE_CHUNK) {
            let mut state = self.state_mut();
            for (row, cell) in chunk {
                if let Some(len) = name::value_prefix_len(row)
                    && let Some(prefix) = row.get(..len)
                {
                    state.ranges.follow(prefix, row, cell);
                }
                state.keep(row, cell);
            }
        }
        let mut state = self.state_mut();
        state.frozen = None;
        state.caching = false;
        state.epoch += 1;
    }
}

/// An engine's error as a family sees it.
pub(crate) fn row_error(error: &KvError) -> RowError {
    RowError::Unavailable(error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_store::{WriteBatch, mem::MemBackend};

    fn flush(shared: &Shared) {
        let frozen = shared.freeze().unwrap();
        let mut batch = WriteBatch::new();
        for (row, cell) in frozen.iter() {
            let (table, key) = name::table_and_key(row).unwrap();
            batch.put(table, row.slice_ref(key), cell.clone().unwrap());
        }
        shared.engine().commit(batch).unwrap();
        shared.thaw();
    }

    #[test]
    fn what_was_read_before_a_flush_is_not_kept_after_it() {
        let config = CoreConfig { cache_rows: 100, cache_bytes: 1 << 20, ..CoreConfig::new(NodeId([1; 32])) };
        let shared = Shared::new(Arc::new(MemBackend::new()), &config, Origins::default());
        let row = Bytes::from(name::local(b"k"));
        let put = |value: &'static str| shared.state_mut().active.put(&row, Some(value.into()));
        put("old");
        flush(&shared);
        // A reader reads "old" from the engine; before it comes back, the row is written and flushed, and pushed
        // out of the cache.
        let epoch = shared.state().epoch;
        let stale = engine_get(&*shared.engine(), &row).unwrap();
        put("new");
        flush(&shared);
        shared.state_mut().cache = Cache::new(100, 1 << 20);
        shared.admit(&row, stale, epoch);
        assert_eq!(shared.get_blocking(&row).unwrap(), Some("new".into()));
        // Within one epoch the overlay says what counts.
        put("newer");
        let epoch = shared.state().epoch;
        let stale = engine_get(&*shared.engine(), &row).unwrap();
        assert_eq!(shared.admit(&row, stale, epoch), Some("newer".into()));
    }

    #[test]
    fn each_row_is_counted_once_wherever_it_lies() {
        use crate::rows::stored::{Keys, stored};
        let config = CoreConfig::new(NodeId([1; 32]));
        let shared = Shared::new(Arc::new(MemBackend::new()), &config, Origins::default());
        let put = |n: u16, cell| shared.state_mut().active.put(&name::local(&n.to_be_bytes()), cell);
        (0..3000).for_each(|n| put(n, Some("old".into())));
        flush(&shared);
        (2000..4000).for_each(|n| put(n, Some("new".into())));
        shared.freeze();
        (0..4000).step_by(4).for_each(|n| put(n, None));
        let all = Keys { kind: None, start: String::new(), below: true }.ranges();
        assert_eq!(stored(&shared, all, u64::MAX).unwrap(), 3000 * numax_store::footprint(3, 3) as u64);
    }
}
