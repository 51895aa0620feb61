//! A datastore in a temporary directory, and what a cluster would do to it.

use std::{path::PathBuf, thread::sleep, time::Duration};

use numax_crdt::Kind;
use numax_fixture::{Clock, run};
use numax_harness::until;
use numax_history::{HistoryError, Past, Scope, Timeline, quiet};
use numax_replica::{
    Ask, Draft, PageRequest, Read, Replica, Told,
    at_rest::{StateView, now_ms},
};
use numax_store_tools::value::get;
use tempfile::TempDir;

pub use numax_fixture::key;

/// Where virtual clocks start.
pub const START: u64 = 1_700_000_000_000;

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
    clock: Clock,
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
        let clock = Clock::new(START);
        let (replica, dir) = numax_fixture::open(id, |config| {
            config.core.segment_bytes = 64 << 10;
            config.core.op_log_budget = 1 << 20;
            config.core.flush_interval = Duration::from_millis(50);
            config.given = has_own_clock.then(|| clock.given());
        });
        Self { replica, clock, dir }
    }

    /// Sets the clock to so many milliseconds after [`START`].
    pub fn at(&self, ms: u64) -> &Self {
        self.clock.set(START + ms);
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
        numax_fixture::commit(&self.replica, write);
    }

    pub fn set(&self, name: &str, value: &str) {
        self.commit(|draft| draft.register_set(&key(name), value.to_owned().into()).unwrap());
    }

    /// Takes the batches that another node has.
    pub fn pull(&self, from: &Self) {
        let wanted = from.replica.recorded().unwrap().vector;
        until("the batches have arrived", || {
            let known = self.replica.recorded().unwrap().vector;
            if !known.covers_vector(&wanted) {
                run(self.replica.ingest(numax_fixture::batches_after(&from.replica, &known))).unwrap();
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
        run(self.replica.ask(Ask::TakePage(page))).unwrap();
        until("the transfer has ended", || {
            run(self.replica.ask(Ask::FinishTransfer)).unwrap();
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
        let _ = run(self.replica.shutdown());
    }
}
