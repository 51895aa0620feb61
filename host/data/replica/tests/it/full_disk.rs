//! A datastore on a disk that is really full: it is read and sent from, takes no writes, loses nothing, and goes on by
//! itself once there is space.

use std::{ops::Range, path::Path, sync::Arc, time::Duration};

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_os::files::Space;
use numax_replica::{
    CommitError, Core, Draft, DraftError, Durability, Engine, Health, OpenError, Replica, ReplicaConfig,
    Request, Response, Trouble,
    core::machine::{Event, Machine, Task},
};
use numax_store::{FaultPlan, FsDisk, FsGenerations, Reserve, Room, Survives};
use numax_testing::SmallDisk;
use tempfile::TempDir;

use crate::common::{NOW, Node, key};

const MIB: u64 = 1 << 20;

fn config(dir: &Path, engine: Engine) -> ReplicaConfig {
    let mut config = ReplicaConfig { engine, ..ReplicaConfig::new(dir, NodeId([1; 32])) };
    // Every read goes to the engine.
    config.core.cache_rows = 0;
    config.core.segment_bytes = 2 << 20;
    config.core.flush_interval = Duration::from_millis(20);
    config
}

fn run<T>(work: impl Future<Output = T>) -> T {
    tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(work)
}

fn draft(replica: &Replica) -> Draft {
    let mut draft = Draft::new(replica.reader(), 1);
    draft.load_inline(true);
    draft
}

fn value(n: u32) -> Bytes {
    n.to_le_bytes().into_iter().cycle().map(|byte| byte.wrapping_mul(17)).take(20_000).collect()
}

fn write(replica: &Replica, n: u32) -> Result<(), CommitError> {
    let mut draft = draft(replica);
    draft.register_set(&key(&format!("r{n}")), value(n)).unwrap();
    draft.counter_increment(&key("n"), 1).unwrap();
    run(replica.commit(draft.take())).map(|_| ())
}

fn read_all(replica: &Replica, written: u32, when: &str) -> Result<(), DraftError> {
    let mut draft = draft(replica);
    for n in 0..written {
        assert!(draft.register_get(&key(&format!("r{n}")))? == Some(value(n)), "{when}: r{n}");
    }
    assert_eq!(draft.counter_value(&key("n"))?, u64::from(written), "{when}");
    Ok(())
}

fn check(replica: &Replica, written: u32, when: &str) {
    read_all(replica, written, when).unwrap_or_else(|error| panic!("{when}: {error}"));
}

/// Tries for as long as an engine may take to be opened again.
fn soon<E: std::fmt::Display>(mut attempt: impl FnMut() -> Result<(), E>) {
    let mut tries = 0;
    while let Err(error) = attempt() {
        tries += 1;
        assert!(tries < 200, "{error}");
        std::thread::sleep(Duration::from_millis(50));
    }
}

/// Gives one replica everything that the other has and it lacks.
fn send(from: &Replica, to: &Replica) -> Result<(), CommitError> {
    let mut cursor = None;
    let vector = to.vector();
    loop {
        let page = from.batches_after(&vector, cursor, 1 << 20).unwrap();
        run(to.ingest(page.batches))?;
        match page.next {
            Some(next) => cursor = Some(next),
            None => return Ok(()),
        }
    }
}

#[test]
fn a_full_disk_refuses_writes_and_nothing_else() {
    for engine in Engine::ALL {
        let Some(disk) = SmallDisk::new(160) else { return };
        // Full before fjall's memtable is: fjall writes that out unasked, and the reserve of so small a disk does not hold it.
        disk.fill(30 * MIB);
        let dir = disk.path().join("data");
        let elsewhere = TempDir::new().unwrap();
        // Not sled: its databases in one process wait for each other.
        let peer =
            ReplicaConfig { engine: Engine::Redb, ..ReplicaConfig::new(elsewhere.path(), NodeId([2; 32])) };
        let peer = Replica::open(peer).unwrap();
        let replica = Replica::open(config(&dir, engine)).unwrap();
        let mut written = 0;
        let mut last = Vec::new();
        let refused = loop {
            let before = replica.vector();
            match write(&replica, written) {
                Ok(()) => written += 1,
                Err(error) => break error,
            }
            // The log is trimmed meanwhile, so the peer follows: it lacks only the last batch.
            let newest = replica.batches_after(&before, None, 1 << 20).unwrap().batches;
            run(peer.ingest(std::mem::replace(&mut last, newest))).unwrap();
        };
        assert!(
            matches!(refused, CommitError::Unavailable(_)) && written > 100,
            "{engine}: {refused} ({written})"
        );
        assert!(refused.to_string().contains("will accept writes again"), "{refused}");
        assert_eq!(replica.trouble(), Some(Trouble::DiskFull));
        check(&replica, written, "when writes are refused");
        disk.fill(0);
        std::thread::sleep(Duration::from_millis(300));
        // An engine whose write found no space is opened again, which a read may fall into.
        soon(|| read_all(&replica, written, "when others have filled the disk"));
        // What it has goes to peers; what they have has to wait.
        send(&replica, &peer).unwrap();
        assert_eq!(peer.state_hash().unwrap(), replica.state_hash().unwrap(), "{engine}");
        write(&peer, written).unwrap();
        // A checkpoint that was being made gives its room back when it finds the disk full, which may be at any time.
        disk.fill(0);
        std::thread::sleep(Duration::from_millis(20));
        let sent = send(&peer, &replica);
        let free = Space::of(disk.path()).unwrap().free;
        assert!(matches!(sent, Err(CommitError::Unavailable(_))) || free > MIB, "{engine}: {sent:?}");
        // It can be started on a full disk, as long as what is kept for that is there.
        let _ = run(replica.shutdown());
        drop(replica);
        let replica = match Replica::open(config(&dir, engine)) {
            Ok(replica) if replica.health() != Health::Ok => {
                check(&replica, written, "started without room for a copy of the log's end");
                let _ = run(replica.shutdown());
                drop(replica);
                disk.free();
                Replica::open(config(&dir, engine)).unwrap()
            }
            Ok(replica) => {
                check(&replica, written, "started on a full disk");
                // An engine gives back what it does not need when it is opened.
                disk.fill(0);
                std::thread::sleep(Duration::from_millis(20));
                assert!(matches!(write(&replica, 0), Err(CommitError::Unavailable(_))), "{engine}");
                disk.free();
                replica
            }
            // A sled that found no space for the file of a large node can never be ended: it keeps its lock until the
            // process ends. The whole-product test of a full disk starts another process.
            Err(OpenError::Locked { .. }) if engine == Engine::Sled => continue,
            // What was kept for a start was needed before, to open the engine again. Nothing is lost by it.
            Err(error) if error.to_string().contains("no space left") => {
                disk.free();
                Replica::open(config(&dir, engine)).unwrap_or_else(|error| panic!("{engine}: {error}"))
            }
            Err(error) => panic!("{engine}: {error}"),
        };
        // And goes on.
        let mut tries = 0;
        while let Err(error) = send(&peer, &replica) {
            tries += 1;
            assert!(matches!(error, CommitError::Unavailable(_)) && tries < 100, "{engine}: {error}");
            std::thread::sleep(Duration::from_millis(50));
        }
        written += 1;
        soon(|| write(&replica, written));
        assert_eq!(draft(&replica).register_get(&key(&format!("r{written}"))).unwrap(), Some(value(written)));
        check_after(&replica, written, engine);
        run(replica.shutdown()).unwrap();
        drop(replica);
        let replica = Replica::open(config(&dir, engine)).unwrap();
        check_after(&replica, written, engine);
        run(replica.shutdown()).unwrap();
        run(peer.shutdown()).unwrap();
    }
}

fn check_after(replica: &Replica, written: u32, engine: Engine) {
    check(replica, written + 1, engine.name());
}

#[test]
fn what_a_start_on_a_full_disk_finds_survives_a_power_cut() {
    for has_sync_failed in [false, true] {
        let mut node = Node::with(crate::common::config(1, Durability::default()));
        let batch = node.batch(|draft| draft.register_set(&key("r"), value(1)).unwrap());
        node.core.run_group(vec![Request::Commit(batch)], NOW).results.remove(0).unwrap();
        if has_sync_failed {
            node.disk.faults().set_plan(FaultPlan { fail_sync: Some(0), ..FaultPlan::default() });
            node.core.sync().unwrap_err();
        }
        let disk = node.disk.crash(Survives::Everything);
        let rows = node.rows.crash(Survives::Everything);
        // There is no room for a copy of the last segment.
        disk.faults().set_plan(FaultPlan { space_left: Some(1_000), ..FaultPlan::default() });
        let node = Node::open(node.config, disk, rows).unwrap();
        assert_eq!((node.register("r"), node.core.health()), (Some(value(1)), Health::Ok));
        assert_eq!(node.crash(Survives::SyncedOnly).unwrap().register("r"), Some(value(1)));
    }
}

#[test]
fn a_full_disk_takes_removals_and_gets_their_space_back() {
    let Some(disk) = SmallDisk::new(128) else { return };
    let mut node = Stepped::open(disk);
    (0..30).for_each(|n| node.write_large(n..n + 1).unwrap());
    node.work(200);
    node.disk.fill(7 * MIB);
    node.write_large(30..31).unwrap_err();

    let batch = |write: &dyn Fn(&mut Draft)| {
        let mut draft = Draft::new(node.machine.core.reader(), 1);
        draft.load_inline(true);
        write(&mut draft);
        Request::Commit(draft.take())
    };
    let requests = vec![
        batch(&|draft| draft.register_set(&key("new"), value(1)).unwrap()),
        batch(&|draft| (0..12).for_each(|n| draft.register_clear(&key(&format!("r{n}"))).unwrap())),
    ];
    let results = node.step(Event::Requests { requests, unix_ms: NOW });
    assert!(matches!(results[..], [Err(CommitError::Unavailable(_)), Ok(_)]), "{results:?}");
    // Most rows are still there, so a copy of them does not fit.
    node.work(5);
    node.write_large(30..31).unwrap();
}

#[test]
fn closed_segments_take_no_more_room_than_they_need() {
    let Some(disk) = SmallDisk::new(160) else { return };
    let mut config = config(&disk.path().join("data"), Engine::Redb);
    config.core.segment_bytes = 100_000;
    let replica = Replica::open(config).unwrap();
    let free = || Space::of(disk.path()).unwrap().free;
    let before = free();
    (0..50).for_each(|_| write(&replica, 0).unwrap());
    assert!(before.saturating_sub(free()) < 8 * MIB, "{before} bytes were free, now {}", free());
    run(replica.shutdown()).unwrap();
}

/// A machine on a real disk, under a clock of the test's.
struct Stepped {
    machine: Machine,
    now: u64,
    due: Vec<(Task, u64)>,
    disk: SmallDisk,
    /// Another program leaves room for writes, and none for a copy of the rows.
    is_tight: bool,
}

impl Stepped {
    fn open(disk: SmallDisk) -> Self {
        let dir = disk.path();
        let room = Arc::new(Room::watch(dir, Reserve::default()));
        let rows = FsGenerations::open(&dir.join("rows"), Engine::default(), Some(room.clone())).unwrap();
        let log = FsDisk::within(dir, room).unwrap();
        let config = config(dir, Engine::default()).core;
        let core = Core::open(config, Arc::new(log), Arc::new(rows), NOW).unwrap();
        Self { machine: Machine::new(core), now: 0, due: Vec::new(), disk, is_tight: false }
    }

    /// Commits a megabyte to each of these rows, in one group, as the committer would.
    fn write_large(&mut self, rows: Range<u8>) -> Result<(), CommitError> {
        // An answer of the system about free space counts for a moment.
        std::thread::sleep(Duration::from_millis(11));
        if self.machine.is_full() {
            self.work(1);
        }
        let requests = rows.map(|n| {
            let mut draft = Draft::new(self.machine.core.reader(), 1);
            draft.load_inline(true);
            draft.register_set(&key(&format!("r{n}")), vec![n; 1_000_000].into()).unwrap();
            Request::Commit(draft.take())
        });
        let requests = requests.collect();
        self.step(Event::Requests { requests, unix_ms: NOW }).into_iter().try_for_each(|done| done.map(drop))
    }

    fn step(&mut self, event: Event) -> Vec<Result<Response, CommitError>> {
        let effects = self.machine.step(self.now, event);
        self.due.extend(effects.times);
        if let Some(job) = effects.job {
            self.step(Event::Done(job.run()));
        }
        effects.results
    }

    /// Lets time pass, in which only what the machine has planned happens.
    fn pass(&mut self, seconds: u64) {
        self.disk.free();
        if self.is_tight {
            self.disk.fill(30 * MIB);
        }
        self.work(seconds);
    }

    /// The same, while no other program touches the disk.
    fn work(&mut self, seconds: u64) {
        let end = self.now + 1000 * seconds;
        while let Some(next) = (0..self.due.len()).min_by_key(|at| self.due[*at].1)
            && self.due[next].1 <= end
        {
            let (task, at) = self.due.swap_remove(next);
            self.now = self.now.max(at);
            self.step(Event::Begin(task));
        }
        self.now = end;
    }

    fn write(&mut self, rows: u32) {
        for n in 0..rows {
            let mut draft = Draft::new(self.machine.core.reader(), 1);
            draft.load_inline(true);
            draft.register_set(&key(&format!("r{n}")), value(n)).unwrap();
            let requests = vec![Request::Commit(draft.take())];
            self.step(Event::Requests { requests, unix_ms: NOW }).remove(0).unwrap();
            if n % 100 == 0 {
                self.pass(1);
            }
        }
        self.pass(3);
    }
}

#[test]
fn a_checkpoint_gives_way_only_to_a_lasting_lack_of_room_and_is_back_when_that_ends() {
    let Some(disk) = SmallDisk::new(256) else { return };
    let dir = &disk.path().to_owned();
    let mut node = Stepped::open(disk);
    let has_checkpoint = || std::fs::read_to_string(dir.join("rows/CURRENT")).unwrap().contains("saved");
    let segments = || std::fs::read_dir(dir.join("log")).unwrap().count();
    node.write(800);
    node.is_tight = true;
    node.write(100);
    assert!(segments() > 8, "nothing is given up at once");
    node.pass(200);
    assert!(!has_checkpoint() && segments() < 5, "{} segments", segments());
    for _ in 0..2 {
        node.is_tight = false;
        node.pass(200);
        node.is_tight = true;
        node.write(600);
        assert!(has_checkpoint() && segments() >= 5, "{} segments", segments());
    }
    node.pass(200);
    assert!(has_checkpoint() && segments() < 5, "the last one makes room for the next");
}

#[test]
fn a_flood_of_overwrites_leaves_its_flushes_their_room() {
    let Some(disk) = SmallDisk::new(128) else { return };
    let mut node = Stepped::open(disk);
    for n in (0..18).step_by(3).cycle().take(50) {
        // The log may have to wait for its next checkpoint.
        if node.write_large(n..n + 3).is_err() {
            node.pass(200);
            node.write_large(n..n + 3).unwrap();
        }
        node.pass(0);
        assert_eq!(node.machine.core.flush_failure(), None);
    }
}

#[test]
fn a_group_whose_rows_could_not_be_flushed_is_refused_and_others_go_on() {
    let Some(disk) = SmallDisk::new(96) else { return };
    let mut node = Stepped::open(disk);
    let refused = node.write_large(0..30);
    assert!(matches!(refused, Err(CommitError::Unavailable(_))), "{refused:?}");
    node.write_large(0..1).unwrap();
    node.pass(3);
    assert_eq!(node.machine.core.lag_bytes(), 0);
}

#[test]
fn a_flush_without_room_gets_that_of_the_log_before_it_also_after_a_restart() {
    let Some(disk) = SmallDisk::new(256) else { return };
    let mut node = Stepped::open(disk);
    for _ in 0..20 {
        node.write_large(0..2).unwrap();
        node.pass(1);
    }
    node.write_large(0..14).unwrap();
    let Stepped { machine, disk, .. } = node;
    drop(machine);
    let mut node = Stepped { is_tight: true, ..Stepped::open(disk) };
    node.pass(0);
    std::thread::sleep(Duration::from_millis(11));
    node.step(Event::Hurry);
    node.work(0);
    assert!(node.machine.core.flush_failure().is_some());
    assert!(node.write_large(0..1).is_err(), "the log takes no more of what the flush lacks");
    for _ in 0..10 {
        std::thread::sleep(Duration::from_millis(11));
        node.work(20);
    }
    assert_eq!((node.machine.core.flush_failure(), node.machine.core.lag_bytes()), (None, 0));
}
