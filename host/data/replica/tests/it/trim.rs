//! The log stays within its budget, and rows can be rebuilt all the same.

use std::sync::Arc;

use numax_crdt::VersionVector;
use numax_replica::{
    Ask, Core, CoreConfig, Durability, LogError, Request,
    core::machine::{Event, Machine},
};
use numax_store::{
    ALL_KEYS, FaultPlan, Generations, KvBackend, KvError, KvRead, MemGenerations, Survives, Table,
    WriteBatch, copy_rows,
};

use crate::common::{NOW, Node, bytes, config, exchange, key};

fn small(node: u8) -> Node {
    Node::with(CoreConfig { segment_bytes: 2_000, op_log_budget: 10_000, ..config(node, Durability::Fsync) })
}

fn write(node: &mut Node, count: u64) {
    for n in 0..count {
        node.commit(|draft| {
            draft.counter_increment(&key("n"), 1).unwrap();
            draft.register_set(&key(&format!("{}", n % 10)), bytes("some value")).unwrap();
        });
        if n % 20 == 0 {
            tidy(node);
        }
    }
    tidy(node);
}

fn tidy(node: &mut Node) {
    node.core.flush(true).unwrap();
    while let Some(job) = node.core.tidy(NOW) {
        let result = job.run();
        node.core.finish_save(result);
    }
}

fn log_bytes(node: &Node) -> usize {
    use numax_store::Disk;
    let files = node.disk.list("log").unwrap().into_iter();
    files.map(|name| node.disk.open_append(&format!("log/{name}")).unwrap().len().unwrap() as usize).sum()
}

#[test]
fn the_log_is_trimmed_to_its_budget_whoever_has_its_batches() {
    let mut node = small(1);
    let mut peer = Node::new(2);
    write(&mut node, 50);
    peer.pull(&mut node).unwrap();
    write(&mut node, 500);
    assert!(log_bytes(&node) < 16_000, "{} bytes", log_bytes(&node));
    assert!(matches!(peer.pull(&mut node), Err(LogError::Behind)));
    peer.take_state(&mut node, 1_000);
    exchange(&mut [&mut node, &mut peer]);
    assert_eq!(peer.counter("n"), 550);
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    assert_eq!(node.counter("n"), 550);
    write(&mut node, 300);
    assert!(log_bytes(&node) < 16_000, "{} bytes", log_bytes(&node));
}

#[test]
fn a_hold_keeps_the_log_beyond_its_budget_until_it_is_released() {
    let mut node = small(1);
    let mut peer = Node::new(2);
    write(&mut node, 200);
    peer.take_state(&mut node, 1_000);
    node.core.hold_log(Some(node.core.position()));
    write(&mut node, 500);
    assert!(log_bytes(&node) > 30_000, "{} bytes", log_bytes(&node));
    peer.pull(&mut node).unwrap();
    assert_eq!(peer.counter("n"), 700);
    node.core.hold_log(None);
    while let Some(job) = node.core.tidy(NOW + 120_000) {
        let result = job.run();
        node.core.finish_save(result);
    }
    assert!(log_bytes(&node) < 16_000, "{} bytes", log_bytes(&node));
}

#[test]
fn an_expired_log_is_trimmed_with_its_checkpoint_but_never_past_a_hold() {
    let mut node = Node::new(1);
    let seal = |node: &mut Node| {
        node.core.seal_log().unwrap();
        *node.core.log_boundaries().last().unwrap()
    };
    let checkpoint_has_value = |node: &Node| {
        let rows = node.rows.saved().unwrap().unwrap().scan(Table::Rows, ALL_KEYS, false, 100).unwrap();
        rows.iter().any(|(_, row)| row.windows(6).any(|part| part == b"secret"))
    };
    node.commit(|draft| draft.register_set(&key("r"), bytes("secret")).unwrap());
    let written = seal(&mut node);
    assert_eq!(seal(&mut node), written, "an empty segment stays open");
    node.core.expire_log(written);
    tidy(&mut node);
    assert!(node.log().is_empty() && checkpoint_has_value(&node));

    node.core.hold_log(Some(node.core.position()));
    node.commit(|draft| draft.register_clear(&key("r")).unwrap());
    let removed = seal(&mut node);
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    node.core.expire_log(removed);
    tidy(&mut node);
    assert_eq!(node.log().len(), 2);

    node.core.hold_log(Some(node.core.position()));
    tidy(&mut node);
    assert!(node.log().len() == 1 && !checkpoint_has_value(&node));
    seal(&mut node);
    assert_eq!(node.crash(Survives::SyncedOnly).unwrap().counter("n"), 1);
}

#[test]
fn a_segment_that_could_not_be_created_is_created_before_the_next_write() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    node.disk.faults().set_plan(FaultPlan { space_left: Some(10), ..FaultPlan::default() });
    node.core.seal_log().unwrap_err();
    node.disk.faults().set_plan(FaultPlan::default());
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    tidy(&mut node);
    assert_eq!(node.crash(Survives::Everything).unwrap().counter("n"), 2);
}

#[test]
fn rows_that_are_lost_are_made_anew_from_the_saved_copy_and_the_log() {
    let mut node = small(1);
    write(&mut node, 500);
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    let hash = node.hash();
    let rows = node.rows.crash(Survives::SyncedOnly);
    rows.start_over().unwrap();
    let rows: Arc<dyn Generations> = Arc::new(rows);
    let disk = Arc::new(node.disk.crash(Survives::SyncedOnly));
    let core = Core::open(node.config.clone(), disk, rows, NOW).unwrap();
    assert_eq!(core.state_hash().unwrap(), hash);
}

#[test]
fn rows_that_a_killed_process_did_not_sync_let_no_log_go() {
    let mut node = small(1);
    write(&mut node, 50);
    for _ in 0..300 {
        node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    }
    node.core.flush(false).unwrap();
    let mut node = node.crash(Survives::Everything).unwrap();
    let copied = node.core.tidy(NOW).unwrap().run();
    node.core.finish_save(copied);
    let _ = node.core.tidy(NOW);
    assert_eq!(node.crash(Survives::SyncedOnly).unwrap().counter("n"), 350);
}

#[test]
fn a_copy_of_rows_that_were_replaced_meanwhile_lets_nothing_go() {
    let mut node = small(1);
    let mut peer = Node::new(2);
    let job = loop {
        node.commit(|draft| draft.register_set(&key("r"), bytes("some value")).unwrap());
        node.core.flush(true).unwrap();
        if let Some(job) = node.core.tidy(NOW) {
            break job;
        }
    };
    let copied = job.run();
    peer.commit(|draft| draft.register_set(&key("theirs"), bytes("v")).unwrap());
    node.take_state(&mut peer, 1_000);
    node.core.finish_save(copied);
    node.core.flush(true).unwrap();
    assert!(node.core.tidy(NOW).is_some(), "the new rows have to be copied first");
    assert_eq!(node.core.log_start_vector(), VersionVector::new());
}

#[test]
fn a_transfer_that_was_given_up_and_not_removed_does_no_harm() {
    let mut node = small(1);
    let mut peer = Node::new(2);
    for n in 0..50 {
        peer.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
    }
    node.take_page(&mut peer, 500);
    node.core.flush(true).unwrap();
    let left = node.rows.next().unwrap().unwrap();
    node.core.abandon_transfer();
    write(&mut node, 500);
    copy_rows(&*left, &*node.rows.begin().unwrap()).unwrap();
    let node = node.crash(Survives::SyncedOnly).unwrap();
    assert_eq!((node.counter("n"), node.core.transfer_state()), (500, None));
}

#[test]
fn a_copy_of_rows_that_are_lost_does_not_take_the_place_of_a_good_one() {
    let mut node = small(1);
    write(&mut node, 500);
    let hash = node.hash();
    let engine = node.rows.engine();
    let lost = engine.scan(Table::Rows, ALL_KEYS, false, 9).unwrap().pop().unwrap().0;
    let mut batch = WriteBatch::new();
    batch.delete(Table::Rows, lost);
    engine.commit(batch).unwrap();
    for n in 0..300 {
        node.try_commit(|draft| draft.kv_set(b"k", bytes(&format!("{n:0100}"))).unwrap()).unwrap();
    }
    tidy(&mut node);
    assert!(node.core.transfer_state().is_some(), "others may have them");
    node.core.close().unwrap();
    let rows = node.rows.crash(Survives::SyncedOnly);
    rows.start_over().unwrap();
    let disk = node.disk.crash(Survives::SyncedOnly);
    assert_eq!(Node::open(node.config.clone(), disk, rows).unwrap().hash(), hash);
}

#[test]
fn rows_that_came_by_a_transfer_get_a_checkpoint_however_short_the_log_is() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    write(&mut peer, 10);
    assert!(peer.rows.saved().unwrap().is_none(), "its log has everything");
    node.take_state(&mut peer, 1_000);
    tidy(&mut node);
    node.rows.start_over().unwrap();
    assert_eq!(node.crash(Survives::SyncedOnly).unwrap().hash(), peer.hash());
}

#[test]
fn a_checkpoint_that_failed_is_not_tried_again_at_once() {
    let mut node = small(1);
    while node.core.tidy(NOW).is_none() {
        node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
        node.core.flush(true).unwrap();
    }
    let source = std::io::ErrorKind::StorageFull.into();
    node.core.finish_save(Err(KvError::Io { what: "writing".into(), source }));
    assert!(node.core.tidy(NOW + 1_000).is_none());
    assert!(node.core.tidy(NOW + 3_600_000).is_some());
}

#[test]
fn a_row_that_a_checkpoint_cannot_read_is_asked_for() {
    for table in [Table::Rows, Table::Local] {
        let mut node = small(1);
        node.try_commit(|draft| draft.kv_set(b"local", bytes("v")).unwrap()).unwrap();
        for _ in 0..300 {
            node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
        }
        node.core.flush(true).unwrap();
        let (row, _) = node.rows.engine().scan(table, ALL_KEYS, true, 1).unwrap().remove(0);
        node.rows.engine().hurt(&numax_store::mem::Damage::Row(table, row));
        tidy(&mut node);
        assert!(node.core.transfer_state().is_some(), "else the log is never trimmed again");
    }
}

#[test]
fn few_large_rows_are_rebuilt_in_bounded_memory() {
    let mut node = Node::with(CoreConfig { max_lag_bytes: 50_000, ..config(1, Durability::Fsync) });
    for n in 0..42 {
        node.commit(|draft| draft.register_set(&key(&format!("{n}")), vec![n; 10_000].into()).unwrap());
    }
    let rebuilt = Node::open(node.config.clone(), node.disk.snapshot(), MemGenerations::new()).unwrap();
    assert!(rebuilt.core.unflushed_rows() <= 6, "{} rows are in memory", rebuilt.core.unflushed_rows());
    assert_eq!(rebuilt.hash(), node.hash());
}

/// Rows on a disk that has so many bytes to spare.
struct Tight(MemGenerations, u64);

impl Generations for Tight {
    fn current(&self) -> Arc<dyn KvBackend> {
        self.0.current()
    }

    fn next(&self) -> Result<Option<Arc<dyn KvBackend>>, KvError> {
        self.0.next()
    }

    fn begin(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.0.begin()
    }

    fn switch(&self) -> Result<Arc<dyn KvBackend>, KvError> {
        self.0.switch()
    }

    fn discard(&self) -> Result<(), KvError> {
        self.0.discard()
    }

    fn saved(&self) -> Result<Option<Arc<dyn KvRead>>, KvError> {
        self.0.saved()
    }

    fn save(&self, view: &dyn KvRead) -> Result<(), KvError> {
        self.0.save(view)
    }

    fn spare(&self) -> u64 {
        self.1
    }
}

#[test]
fn a_log_within_its_budget_leaves_room_for_the_checkpoint_and_says_when_it_is_short() {
    let mut node = Node::with(CoreConfig { segment_bytes: 2_000, ..config(1, Durability::Fsync) });
    let rows = Arc::new(Tight(node.rows.clone(), 8_000));
    node.core = Core::open(node.config.clone(), Arc::new(node.disk.clone()), rows, NOW).unwrap();
    write(&mut node, 500);
    assert!(log_bytes(&node) < 16_000, "{} bytes", log_bytes(&node));
    node.commit(|draft| draft.register_set(&key("large"), vec![0; 20_000].into()).unwrap());
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    node.core.flush(true).unwrap();
    let checkpoint = node.core.tidy(NOW).unwrap();
    assert!(node.core.reader().is_crowded());
    node.core.finish_save(checkpoint.run());
    write(&mut node, 1);
    assert!(!node.core.reader().is_crowded());
}

#[test]
fn a_transfer_slows_writers_on_a_short_disk_and_gives_way_before_that_is_full() {
    let mut node = Node::with(CoreConfig { segment_bytes: 2_000, ..config(1, Durability::Fsync) });
    let rows = Arc::new(Tight(node.rows.clone(), 8_000));
    let mut peer = Node::new(2);
    node.core = Core::open(node.config.clone(), Arc::new(node.disk.clone()), rows, NOW).unwrap();
    write(&mut peer, 10);
    let first = Request::Peer(Ask::TakePage(node.page(&mut peer, 1)));
    node.transfer(first.clone()).unwrap();
    let mut was_slowed = false;
    let checkpoint = (0..50).find_map(|_| {
        was_slowed |= node.core.reader().scarcity() > 1;
        node.commit(|draft| draft.register_set(&key("r"), vec![0; 1_000].into()).unwrap());
        node.core.flush(true).unwrap();
        node.core.tidy(NOW)
    });
    assert!(was_slowed && node.transfer(first).is_err());
    node.core.finish_save(checkpoint.unwrap().run());
    write(&mut node, 100);
    assert!(log_bytes(&node) < 16_000 && node.core.reader().scarcity() == 1);
    node.take_state(&mut peer, 1_000);
    assert_eq!(node.counter("n"), 110);
}

#[test]
fn writers_are_told_to_go_slowly_before_all_have_to_wait_for_the_engine() {
    let mut node = Node::with(CoreConfig { max_lag_bytes: 50_000, ..config(1, Durability::Fsync) });
    node.commit(|draft| draft.register_set(&key("large"), vec![0; 30_000].into()).unwrap());
    let mut machine = Machine::new(node.core);
    machine.step(0, Event::Hurry);
    assert!(machine.core.reader().is_crowded() && !machine.is_full());
    machine.core.flush(true).unwrap();
    machine.step(0, Event::Hurry);
    assert!(!machine.core.reader().is_crowded());
}

#[test]
fn rows_under_a_long_key_count_as_lag_however_little_log_they_take() {
    let mut node = Node::with(CoreConfig { max_lag_bytes: 50_000, ..config(1, Durability::Fsync) });
    let map = key(&"k".repeat(4_000));
    node.commit(|draft| (0..20).for_each(|field| draft.map_set(&map, &[field], Vec::new().into()).unwrap()));
    let mut machine = Machine::new(node.core);
    assert!(machine.core.position() < 25_000 && machine.is_full());
    machine.core.flush(true).unwrap();
    assert!(!machine.is_full());
}
