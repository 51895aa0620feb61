//! A replica with a clock and a cleaner.

use std::sync::Arc;

use numax_crdt::{Key, Kind};
use numax_expiry::{Cleaner, Family, Now, Trust, Uptime, WRITER};
use numax_fixture::{Clock, run};
use numax_replica::{Applied, Draft, DraftError, Replica};
use tokio::sync::broadcast::Receiver;

pub use numax_fixture::key;

/// The start of all clocks. It is a multiple of an hour.
pub const START: u64 = 1_800_000_000_000;
pub const HOUR: u64 = 3_600_000;

pub struct Node {
    pub replica: Replica,
    pub cleaner: Cleaner,
    clock: Clock,
    /// The true milliseconds since [`START`], and how far the wall clock is ahead of them.
    elapsed_ms: u64,
    offset_ms: i64,
    run: u64,
    applied: Receiver<Arc<Applied>>,
    _dir: tempfile::TempDir,
}

impl Node {
    pub fn new(id: u8) -> Self {
        let clock = Clock::new(START);
        let (replica, dir) = numax_fixture::open(id, |config| config.given = Some(clock.given()));
        Self {
            applied: replica.applied(),
            cleaner: Cleaner::new(replica.node(), &[Family::EXPIRING]),
            replica,
            clock,
            elapsed_ms: 0,
            offset_ms: 0,
            run: id.into(),
            _dir: dir,
        }
    }

    /// Sets the clock to this many milliseconds after [`START`].
    pub fn at(&mut self, ms: u64) -> &mut Self {
        self.elapsed_ms = ms;
        self.clock.set((START + ms).saturating_add_signed(self.offset_ms));
        self
    }

    /// Sets the wall clock ahead of the true time.
    pub fn shift(&mut self, offset_ms: i64) -> &mut Self {
        self.offset_ms = offset_ms;
        self.at(self.elapsed_ms)
    }

    /// Begins another run, with a new cleaner.
    pub fn restart(&mut self) -> &mut Self {
        self.run += 256;
        self.cleaner = Cleaner::new(self.replica.node(), &[Family::EXPIRING]);
        self
    }

    pub fn uptime(&self) -> Uptime {
        // The uptimes of two runs are unrelated.
        Uptime { run: self.run, ms: self.run * HOUR + self.elapsed_ms }
    }

    pub fn now(&self, trust: Trust) -> Now {
        Now { ms: self.replica.now_ms(), trust, uptime: self.uptime() }
    }

    pub fn draft(&self, writer: u64) -> Draft {
        numax_fixture::draft(&self.replica, writer)
    }

    pub fn commit(&self, mut draft: Draft) {
        run(self.replica.commit(draft.take())).unwrap();
    }

    /// Runs and commits one turn.
    pub fn turn<T>(&self, calls: impl FnOnce(&mut Draft, u64) -> Result<T, DraftError>) -> T {
        numax_fixture::commit(&self.replica, |draft| calls(draft, self.replica.now_ms()).unwrap())
    }

    pub fn set(&self, name: &str, value: &'static str, ttl_ms: u64) {
        self.turn(|draft, now| numax_expiry::set(draft, &key(name), value.into(), ttl_ms, now));
    }

    pub fn get(&self, name: &str) -> Option<String> {
        let found = self.turn(|draft, now| numax_expiry::get(draft, &key(name), now));
        found.map(|found| String::from_utf8(found.value.into()).unwrap())
    }

    pub fn increment(&self, name: &str, by: u64, window_ms: u64) -> u64 {
        self.turn(|draft, now| numax_expiry::increment(draft, &key(name), by, window_ms, now))
    }

    pub fn count(&self, name: &str, window_ms: u64) -> u64 {
        self.turn(|draft, now| numax_expiry::count(draft, &key(name), window_ms, now))
    }

    /// Tells the cleaner of all batches that were applied.
    pub fn follow(&mut self) {
        // A batch is announced a moment after its commit returns, and before the next request is answered.
        run(self.replica.heads());
        self.replica.view().unwrap();
        while let Ok(applied) = self.applied.try_recv() {
            self.cleaner.note(&applied);
        }
    }

    /// Runs the cleaner until it has no work. Returns the number of keys that it visited.
    pub fn clean(&mut self, trust: Trust) -> usize {
        self.follow();
        let now = self.now(trust);
        self.cleaner.note_time(now);
        let mut visited = 0;
        for _ in 0..1000 {
            let mut draft = self.draft(WRITER);
            visited += self.cleaner.step(&mut draft, now).unwrap();
            self.commit(draft);
            if !self.cleaner.has_work(now.ms) {
                break;
            }
        }
        assert!(!self.cleaner.has_work(now.ms), "the cleaner does not finish");
        visited
    }

    /// The number of rows of the family in the storage engine, heads included.
    pub fn rows(&self) -> usize {
        let mut rows = 0;
        let count = |kind, _: &Key, _: &[u8], _: &bytes::Bytes| {
            rows += usize::from(kind == Kind::EXPIRING);
            Ok::<_, Box<dyn std::error::Error>>(())
        };
        self.replica.view().unwrap().verify_rows(count).unwrap();
        rows
    }

    /// Receives the batches of another node.
    pub fn receive(&self, from: &Self) {
        from.replica.view().unwrap();
        numax_fixture::send(&from.replica, &self.replica);
    }
}
