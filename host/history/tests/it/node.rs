//! A datastore in a temporary directory, and what a cluster would do to it.

use std::{
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::Relaxed},
    },
    thread::sleep,
    time::{Duration, Instant},
};

use numax_crdt::{Key, Kind, NodeId};
use numax_history::{HistoryError, Past, Scope, Timeline, quiet};
use numax_replica::{
    Ask, Draft, Given, PageRequest, Read, Replica, ReplicaConfig, Told,
    at_rest::{StateView, now_ms},
};
use numax_store_tools::value::get;
use tempfile::TempDir;
use tokio::runtime::{Builder, Runtime};

/// Where virtual clocks start.
pub const START: u64 = 1_700_000_000_000;

pub fn key(name: &str) -> Key {
    Key::new(name.to_owned()).unwrap()
}

#[track_caller]
pub fn until(what: &str, mut is_done: impl FnMut() -> bool) {
    let began = Instant::now();
    while !is_done() {
        assert!(began.elapsed() < Duration::from_secs(120), "timed out waiting until {what}");
        sleep(Duration::from_millis(1));
    }
}

/// A time of the wall clock that is after every earlier write, and before every later one.
pub fn moment() -> u64 {
    let ms = now_ms() + 1;
    until("the clock has advanced", || now_ms() > ms);
    ms
}

/// The register under a key.
pub fn register(past: &Past, name: &str) -> Option<String> {
    get(past.store(), &key(name), &[Kind::Register]).unwrap().pop().map(|(_, value)| value.shown())
}

pub struct Node {
    pub replica: Replica,
    pub runtime: Runtime,
    clock: Arc<AtomicU64>,
    pub dir: TempDir,
}

impl Node {
    /// With the wall clock, and a log that is soon trimmed.
    pub fn new(id: u8) -> Self {
        Self::open(id, false)
    }

    /// With a clock that the test sets.
    pub fn with_clock(id: u8) -> Self {
        Self::open(id, true)
    }

    fn open(id: u8, has_own_clock: bool) -> Self {
        let (dir, clock) = (TempDir::new().unwrap(), Arc::new(AtomicU64::new(START)));
        let mut config = ReplicaConfig::new(dir.path().join("data"), NodeId([id; 32]));
        (config.core.segment_bytes, config.core.op_log_budget) = (64 << 10, 1 << 20);
        config.core.flush_interval = Duration::from_millis(50);
        let read = clock.clone();
        config.given = has_own_clock.then(|| Given { now_ms: Arc::new(move || read.load(Relaxed)) });
        let runtime = Builder::new_current_thread().enable_all().build().unwrap();
        Self { replica: Replica::open(config).unwrap(), runtime, clock, dir }
    }

    /// Sets the clock to so many milliseconds after [`START`].
    pub fn at(&self, ms: u64) -> &Self {
        self.clock.store(START + ms, Relaxed);
        self
    }

    pub fn scratch(&self) -> PathBuf {
        self.dir.path().join("scratch")
    }

    pub fn timeline(&self) -> Timeline {
        Timeline::of(&self.replica, &self.scratch()).unwrap()
    }

    pub fn state_at(&self, ms: u64) -> Result<Past, HistoryError> {
        self.timeline().state_at(ms, &Scope::all(), &quiet)
    }

    pub fn commit(&self, write: impl FnOnce(&mut Draft)) {
        let mut draft = Draft::new(self.replica.reader(), 1);
        draft.load_inline(true);
        write(&mut draft);
        self.runtime.block_on(self.replica.commit(draft.take())).unwrap();
    }

    pub fn set(&self, name: &str, value: &str) {
        self.commit(|draft| draft.register_set(&key(name), value.to_owned().into()).unwrap());
    }

    /// Takes the batches that another node has.
    pub fn pull(&self, from: &Self) {
        let wanted = from.replica.recorded().unwrap().vector;
        until("the batches have arrived", || {
            let known = self.replica.recorded().unwrap().vector;
            let mut cursor = None;
            while !known.covers_vector(&wanted) {
                let page = from.replica.batches_after(&known, cursor, 1 << 20).unwrap();
                self.runtime.block_on(self.replica.ingest(page.batches)).unwrap();
                let Some(next) = page.next else { break };
                cursor = Some(next);
            }
            self.replica.recorded().unwrap().vector.covers_vector(&wanted)
        });
    }

    /// Takes another node's rows by a state transfer, and waits for the checkpoint that follows.
    pub fn take_state(&self, from: &Self) {
        let wanted = from.replica.view().unwrap().vector().clone();
        let request = PageRequest {
            from: Default::default(),
            knows: self.replica.recorded().unwrap().vector,
            needs: wanted.clone(),
            abridged: false,
            max_bytes: 16 << 20,
        };
        let mut page = None;
        until("the sender has a page", || {
            page = from.replica.read(Read::State(request.clone())).ok();
            page.is_some()
        });
        let Some(Told::State(page)) = page else { panic!("{page:?}") };
        self.runtime.block_on(self.replica.ask(Ask::TakePage(page))).unwrap();
        until("the transfer has ended", || {
            self.runtime.block_on(self.replica.ask(Ask::FinishTransfer)).unwrap();
            self.replica.transfer_state().is_none()
        });
        assert!(self.replica.recorded().unwrap().vector.covers_vector(&wanted));
        let generations = self.replica.recorded().unwrap().generations;
        until("the checkpoint has those rows", || {
            let saved = generations.saved().unwrap();
            saved.is_some_and(|rows| StateView::new(rows).unwrap().vector().covers_vector(&wanted))
        });
    }

    /// Writes until the log has lost every record that it has now. `between` runs after each write.
    pub fn trim(&self, mut between: impl FnMut()) {
        let segments = || self.replica.recorded().unwrap().segments;
        let end = segments().last().unwrap().positions().end;
        until("the log is trimmed", || {
            self.commit(|draft| draft.register_set(&key("filler"), vec![b'x'; 128 << 10].into()).unwrap());
            between();
            sleep(Duration::from_millis(10));
            segments()[0].positions().start >= end
        });
    }
}

impl Drop for Node {
    fn drop(&mut self) {
        let _ = self.runtime.block_on(self.replica.shutdown());
    }
}
