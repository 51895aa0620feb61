//! Deleted data frees the disk: in the engine's files, the checkpoint and the log.

use std::{collections::BTreeSet, fs, ops::Range, path::Path, sync::Arc};

use bytes::Bytes;
use numax_replica::{
    Core, CoreConfig, Draft, Durability, Engine, LogError, Request,
    core::machine::{Event, Job, Machine, Task},
};
use numax_store::{FsDisk, FsGenerations, Generations, Reserve, Room};

use crate::common::{NOW, Node, config, key};

const VALUE_BYTES: u64 = 50_000;
const VALUES: u32 = 100;
const ALL_BYTES: u64 = VALUES as u64 * VALUE_BYTES;

fn value(n: u32) -> Bytes {
    vec![n as u8; VALUE_BYTES as usize].into()
}

fn set(draft: &mut Draft, n: u32) {
    draft.register_set(&key(&format!("r{n}")), value(n)).unwrap();
}

fn clear(draft: &mut Draft, n: u32) {
    draft.register_clear(&key(&format!("r{n}"))).unwrap();
}

/// A machine on real files, under the test's clock.
struct Store {
    machine: Machine,
    rows: Arc<FsGenerations>,
    now: u64,
    due: Vec<(Task, u64)>,
    reclaim_jobs: usize,
    /// Every generation that has been current.
    generations: BTreeSet<String>,
    dir: Box<Path>,
}

impl Store {
    fn open(dir: &Path, engine: Engine) -> Self {
        let config = CoreConfig {
            segment_bytes: 64 << 10,
            op_log_budget: 200_000,
            ..config(1, Durability::default())
        };
        let disk = FsDisk::within(dir, Arc::new(Room::watch(dir, Reserve { bytes: 0 }))).unwrap();
        let rows = Arc::new(FsGenerations::open(&dir.join("rows"), engine, None).unwrap());
        let machine = Machine::new(Core::open(config, Arc::new(disk), rows.clone(), NOW).unwrap());
        let due = vec![(Task::Flush, 0)];
        let generations = BTreeSet::new();
        Self { machine, rows, now: 0, due, reclaim_jobs: 0, generations, dir: dir.into() }
    }

    fn step(&mut self, event: Event) {
        let effects = self.machine.step(self.now, event);
        assert!(effects.results.iter().all(Result::is_ok), "{:?}", effects.results);
        self.due.extend(effects.times);
        if let Some(job) = effects.job {
            self.reclaim_jobs += usize::from(matches!(job, Job::Reclaim(_)));
            self.step(Event::Done(job.run()));
        }
    }

    /// Lets time pass, in which only what the machine has planned happens.
    fn pass(&mut self, seconds: u64) {
        let end = self.now + 1000 * seconds;
        while let Some(next) = (0..self.due.len()).min_by_key(|at| self.due[*at].1)
            && self.due[next].1 <= end
        {
            let (task, at) = self.due.swap_remove(next);
            self.now = self.now.max(at);
            self.step(Event::Begin(task));
            let current = fs::read_to_string(self.dir.join("rows/CURRENT")).unwrap();
            self.generations.extend(current.lines().nth(1).map(str::to_owned));
        }
        self.now = end;
    }

    fn draft(&self) -> Draft {
        let mut draft = Draft::new(self.machine.core.reader(), 1);
        draft.load_inline(true);
        draft
    }

    /// Commits one batch for each ten numbers.
    fn write(&mut self, numbers: Range<u32>, write: impl Fn(&mut Draft, u32)) {
        for part in Vec::from_iter(numbers).chunks(10) {
            let mut draft = self.draft();
            part.iter().for_each(|n| write(&mut draft, *n));
            self.step(Event::Requests { requests: vec![Request::Commit(draft.take())], unix_ms: NOW });
        }
    }

    /// Bytes of the rows, the checkpoint and the log.
    fn sizes(&self) -> [u64; 3] {
        let segments = fs::read_dir(self.dir.join("log")).unwrap();
        let log = segments.map(|segment| segment.unwrap().metadata().unwrap().len()).sum();
        let files = self.rows.file_bytes();
        [files.rows, files.checkpoint, log]
    }

    #[track_caller]
    fn assert_small(&self) {
        assert!(self.sizes().iter().all(|bytes| *bytes < ALL_BYTES / 5), "{:?}", self.sizes());
    }
}

/// Writes all values twice, so that there is a checkpoint with all of them.
fn filled(dir: &Path, engine: Engine, write: impl Fn(&mut Draft, u32)) -> Store {
    let mut store = Store::open(dir, engine);
    for _ in 0..2 {
        store.write(0..VALUES, &write);
        store.pass(10);
    }
    assert!(store.sizes()[1] > ALL_BYTES / 2, "{engine}: {:?}", store.sizes());
    store
}

#[test]
fn deleted_values_free_the_disk_and_the_rest_can_be_rebuilt() {
    for engine in Engine::ALL {
        let dir = tempfile::tempdir().unwrap();
        let mut store = filled(dir.path(), engine, set);
        store.write(2..VALUES, clear);
        store.pass(10);
        store.assert_small();
        let hash = store.machine.core.state_hash().unwrap();
        store.machine.core.close().unwrap();
        store.rows.start_over().unwrap();
        drop(store);
        let store = Store::open(dir.path(), engine);
        assert_eq!(store.machine.core.state_hash().unwrap(), hash, "{engine}");
        assert_eq!(store.draft().register_get(&key("r1")).unwrap(), Some(value(1)), "{engine}");
    }
}

#[test]
fn node_local_values_that_shrink_free_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = filled(dir.path(), Engine::Redb, |draft, n| draft.kv_set(&[n as u8], value(n)).unwrap());
    store.write(0..VALUES, |draft, n| draft.kv_set(&[n as u8], "small".into()).unwrap());
    store.pass(10);
    store.assert_small();
    assert_eq!(store.draft().kv_get(&[7]).unwrap().unwrap(), "small");
}

#[test]
fn values_that_an_earlier_process_deleted_free_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = filled(dir.path(), Engine::Redb, set);
    store.write(2..VALUES, clear);
    store.machine.core.close().unwrap();
    drop(store);
    let mut store = Store::open(dir.path(), Engine::Redb);
    store.pass(10);
    store.assert_small();
}

#[test]
fn only_the_loss_of_half_the_rows_causes_a_rewrite() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = filled(dir.path(), Engine::Redb, set);
    store.write(0..40, clear);
    store.pass(3600);
    assert_eq!((store.reclaim_jobs, store.generations.len()), (1, 1), "the rows are counted once");
    assert!(store.sizes()[2] < ALL_BYTES * 7 / 10, "the log follows the live rows: {:?}", store.sizes());
    store.write(40..60, clear);
    store.pass(2);
    assert_eq!(store.generations.len(), 2);
    // These go during the pause after a rewrite, and nothing is written after them.
    store.write(60..VALUES, clear);
    store.pass(3600);
    assert_eq!((store.reclaim_jobs, store.generations.len()), (3, 3));
    store.assert_small();
}

#[test]
fn rows_that_share_a_long_key_do_not_raise_the_target_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), Engine::Redb);
    let map = key(&"k".repeat(4_000));
    store.write(0..1_000, |draft, n| draft.map_set(&map, &n.to_be_bytes(), Bytes::new()).unwrap());
    store.pass(10);
    for _ in 0..2 * VALUES {
        store.write(0..1, set);
    }
    store.pass(10);
    assert!(store.sizes()[2] < ALL_BYTES, "{:?}", store.sizes());
}

#[test]
fn a_peer_that_missed_the_deletion_catches_up() {
    let dir = tempfile::tempdir().unwrap();
    let mut store = Store::open(dir.path(), Engine::Redb);
    let mut peer = Node::new(2);
    store.write(0..10, set);
    let page = store.machine.core.batches_after(&peer.core.vector(), None, 1 << 20).unwrap();
    peer.ingest(page.batches);
    assert_eq!(peer.register("r5"), Some(value(5)));
    store.write(10..VALUES, set);
    store.pass(10);
    store.write(2..VALUES, clear);
    store.pass(10);
    store.assert_small();
    let mut sender = Node::new(1);
    sender.core = store.machine.core;
    assert!(matches!(peer.pull(&mut sender), Err(LogError::Behind)));
    peer.take_state(&mut sender, 1 << 20);
    assert_eq!((peer.hash(), peer.register("r5")), (sender.hash(), None));
}
