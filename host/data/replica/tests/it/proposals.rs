//! Proposed batches: who sees them, and who can publish them.

use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use bytes::Bytes;
use numax_crdt::{Dot, Kind, NodeId, Origin, Range};
use numax_replica::core::machine::{Event, Machine};
use numax_replica::{BrokenSession, CommitError, Core, Draft, DraftError, Durability, Request, Response};
use numax_store::{Disk, DiskError, DiskFile, FaultPlan, Faults, Low, MemDisk, MemGenerations, Survives};

use crate::common::{NOW, Node, bytes, config, exchange, key};

const SESSION: Origin = Origin { node: NodeId([1; 32]), start: 99 };

fn in_session(node: &Node) -> Draft {
    let mut draft = node.draft();
    draft.set_session(Some(SESSION));
    draft
}

fn try_propose(node: &mut Node, write: impl FnOnce(&mut Draft)) -> Result<u64, CommitError> {
    let (ticket, _) = node.try_commit(|draft| {
        draft.set_session(Some(SESSION));
        write(draft);
    })?;
    Ok(ticket.proposed.unwrap().seq)
}

fn increment(node: &mut Node) -> u64 {
    try_propose(node, |draft| draft.counter_increment(&key("n"), 1).unwrap()).unwrap()
}

fn publish(node: &mut Node, seq: u64) -> u64 {
    match node.one(Request::Publish(Dot { origin: SESSION, seq })).unwrap() {
        Response::Published(last) => last,
        other => panic!("{other:?}"),
    }
}

fn remove_proposals(node: &mut Node) {
    node.commit(|draft| assert!(draft.remove_proposals(SESSION).unwrap()));
}

#[test]
fn only_its_session_sees_a_proposal_until_it_is_published() {
    let mut node = Node::new(1);
    assert_eq!([increment(&mut node), increment(&mut node)], [1, 2]);
    node.commit(|draft| draft.counter_increment(&key("n"), 10).unwrap());
    assert_eq!(node.counter("n"), 10);
    assert_eq!(in_session(&node).counter_value(&key("n")).unwrap(), 12);
    assert_eq!(publish(&mut node, 1), 1);
    assert_eq!(node.counter("n"), 11);
    assert_eq!(in_session(&node).counter_value(&key("n")).unwrap(), 12);
    assert_eq!(publish(&mut node, 2), 2);
    assert_eq!(node.counter("n"), 12);
    assert!(!node.core.has_undecided() && node.draft().proposing_sessions().unwrap().is_empty());
}

#[test]
fn a_session_lists_and_removes_what_it_has_proposed() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.map_set(&key("m"), b"old", bytes("1")).unwrap());
    try_propose(&mut node, |draft| {
        draft.map_set(&key("m"), b"new", bytes("2")).unwrap();
        draft.map_set(&key("other"), b"x", bytes("3")).unwrap();
    })
    .unwrap();
    let keys = in_session(&node).keys(Kind::Map, &Range::default(), 10).unwrap().items;
    assert_eq!(keys, [bytes("m"), bytes("other")]);
    let rows = [("m", "new"), ("other", "x")].map(|(map, field)| (Kind::Map, key(map), bytes(field)));
    assert_eq!(in_session(&node).undecided(), rows);
    try_propose(&mut node, |draft| draft.map_remove(&key("m"), b"new").unwrap()).unwrap();
    let entries = |mut draft: Draft| draft.map_entries(&key("m"), &Range::default(), 10).unwrap().items;
    assert_eq!(entries(in_session(&node)), [(bytes("old"), bytes("1"))]);
    publish(&mut node, 2);
    assert_eq!(entries(node.draft()), [(bytes("old"), bytes("1"))]);
}

#[test]
fn any_nodes_can_publish_a_prefix_at_once_and_the_rest_is_void() {
    let [mut holder, mut b, mut c] = [1, 2, 3].map(Node::new);
    (0..3).for_each(|_| _ = increment(&mut holder));
    for taker in [&mut b, &mut c] {
        taker.pull(&mut holder).unwrap();
        assert_eq!(taker.draft().last_proposal(SESSION).unwrap(), 3);
        assert_eq!(publish(taker, 2), 2);
        remove_proposals(taker);
    }
    exchange(&mut [&mut holder, &mut b, &mut c]);
    assert_eq!(holder.counter("n"), 2);
    assert!(!holder.core.has_undecided());
    let late = try_propose(&mut holder, |draft| draft.counter_increment(&key("n"), 1).unwrap());
    assert!(late.unwrap_err().to_string().contains("taken over"));
}

#[test]
fn the_largest_turn_is_carried_in_parts() {
    let [mut holder, mut taker] = [1, 2].map(Node::new);
    let value = Bytes::from(vec![7; 1_040_000]);
    let names = ["a", "b", "c", "d"];
    let write = |draft: &mut Draft| {
        names.iter().for_each(|name| draft.register_set(&key(name), value.clone()).unwrap());
    };
    try_propose(&mut holder, write).unwrap();
    taker.pull(&mut holder).unwrap();
    publish(&mut taker, 1);
    exchange(&mut [&mut holder, &mut taker]);
    assert!(names.iter().all(|name| holder.register(name) == Some(value.clone())));
}

#[test]
fn local_writes_wait_for_the_decision_across_a_crash() {
    let [mut holder, mut taker] = [1, 2].map(Node::new);
    for name in ["kept", "void"] {
        try_propose(&mut holder, |draft| draft.kv_set(name.as_bytes(), bytes("1")).unwrap()).unwrap();
    }
    assert!(in_session(&holder).kv_exists(b"void").unwrap());
    taker.pull(&mut holder).unwrap();
    let mut holder = holder.crash(Survives::SyncedOnly).unwrap();
    assert!(!holder.draft().kv_exists(b"kept").unwrap());
    publish(&mut taker, 1);
    remove_proposals(&mut taker);
    holder.pull(&mut taker).unwrap();
    let holder = holder.crash(Survives::SyncedOnly).unwrap();
    assert!(holder.draft().kv_exists(b"kept").unwrap() && !holder.draft().kv_exists(b"void").unwrap());
    assert!(!holder.core.has_undecided());
}

#[test]
fn local_writes_follow_a_state_transfer_without_another_commit() {
    let [mut holder, mut taker] = [1, 2].map(Node::new);
    try_propose(&mut holder, |draft| {
        draft.counter_increment(&key("n"), 1).unwrap();
        draft.kv_set(b"kept", bytes("1")).unwrap();
    })
    .unwrap();
    taker.pull(&mut holder).unwrap();
    publish(&mut taker, 1);
    while holder.take_page(&mut taker, 1 << 16).is_some() {}
    assert_eq!(holder.counter("n"), 1);

    let restarted = holder.copy();
    for node in [holder, restarted] {
        let mut machine = Machine::new(node.core);
        machine.step(0, Event::Hurry);
        let mut draft = Draft::new(machine.core.reader(), 7);
        draft.load_inline(true);
        assert!(draft.kv_exists(b"kept").unwrap() && !machine.core.has_undecided());
    }
}

#[test]
fn a_guard_lasts_until_the_decision_across_a_crash() {
    let mut node = Node::new(1);
    let mut draft = in_session(&node);
    draft.counter_increment(&key("n"), 1).unwrap();
    let mut batch = draft.take();
    batch.guard(b"mine");
    node.one(Request::Commit(batch)).unwrap();
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    assert!(node.core.reader().is_guarded(b"mine") && !node.core.reader().is_guarded(b"other"));
    publish(&mut node, 1);
    assert!(!node.core.reader().is_guarded(b"mine"));
}

#[test]
fn a_proposal_keeps_its_documents_and_its_session_waits_to_read_them() {
    let mut node = Node::new(1);
    try_propose(&mut node, |draft| draft.text_insert(&key("t"), 0, "ab").unwrap()).unwrap();
    assert_eq!(node.draft().text_read(&key("t")).unwrap(), "");
    assert!(matches!(node.draft().text_insert(&key("t"), 0, "x"), Err(DraftError::Busy(_))));
    assert!(matches!(in_session(&node).text_read(&key("t")), Err(DraftError::Busy(_))));
    assert!(matches!(in_session(&node).keys(Kind::Doc, &Range::default(), 10), Err(DraftError::Busy(_))));
    publish(&mut node, 1);
    node.commit(|draft| draft.text_insert(&key("t"), 2, "c").unwrap());
    assert_eq!(in_session(&node).text_read(&key("t")).unwrap(), "abc");
}

#[test]
fn a_session_still_reads_its_proposals_after_a_state_transfer() {
    let [mut holder, mut peer] = [1, 2].map(Node::new);
    peer.commit(|draft| draft.counter_increment(&key("n"), 10).unwrap());
    increment(&mut holder);
    holder.take_state(&mut peer, 1 << 16);
    assert_eq!(in_session(&holder).counter_value(&key("n")).unwrap(), 11);
    increment(&mut holder);
    publish(&mut holder, 2);
    assert_eq!(holder.counter("n"), 12);
}

#[test]
fn a_failed_append_breaks_the_session() {
    let faults = Faults::default();
    let mut node = Node::on(config(1, Durability::Fsync), faults.clone()).unwrap();
    increment(&mut node);
    let mut draft = in_session(&node);
    draft.counter_increment(&key("n"), 1).unwrap();
    faults.set_plan(FaultPlan { space_left: Some(50), ..FaultPlan::default() });
    assert!(node.one(Request::Commit(draft.take())).is_err());
    assert_eq!(node.core.reader().undecided(SESSION), Err(BrokenSession));
    assert!(in_session(&node).counter_value(&key("n")).is_err());
}

#[test]
fn a_publication_during_a_state_transfer_keeps_the_parts_until_readers_see_the_batch() {
    let [mut holder, mut taker] = [1, 2].map(Node::new);
    // The state takes more than one page.
    holder.commit(|draft| {
        (0..2_000).for_each(|n| draft.set_add(&key("s"), format!("{n:0100}").into()).unwrap());
    });
    (0..2).for_each(|_| _ = increment(&mut holder));
    taker.pull(&mut holder).unwrap();
    publish(&mut holder, 1);
    assert!(taker.take_page(&mut holder, 1).is_some());
    assert_eq!(publish(&mut taker, 2), 0);
    taker.core.abandon_transfer();
    assert_eq!(publish(&mut taker, 2), 2);
    assert_eq!(taker.counter("n"), 2);
}

/// A disk that reports too little room once, after so many questions.
struct Tight(MemDisk, AtomicI64);

impl Disk for Tight {
    fn list(&self, dir: &str) -> Result<Vec<String>, DiskError> {
        self.0.list(dir)
    }
    fn create_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.0.create_dir(dir)
    }
    fn create(&self, name: &str) -> Result<Arc<dyn DiskFile>, DiskError> {
        self.0.create(name)
    }
    fn open_append(&self, name: &str) -> Result<Arc<dyn DiskFile>, DiskError> {
        self.0.open_append(name)
    }
    fn rename(&self, from: &str, to: &str) -> Result<(), DiskError> {
        self.0.rename(from, to)
    }
    fn remove(&self, name: &str) -> Result<(), DiskError> {
        self.0.remove(name)
    }
    fn sync_dir(&self, dir: &str) -> Result<(), DiskError> {
        self.0.sync_dir(dir)
    }
    fn check_room(&self, _: u64) -> Result<(), Low> {
        if self.1.fetch_sub(1, Relaxed) == 0 { Err(Low { free: 0, kept: 1 }) } else { Ok(()) }
    }
}

#[test]
fn a_document_keeps_a_peers_edit_that_comes_between_a_failed_publication_and_the_next() {
    let disk = Arc::new(Tight(MemDisk::default(), AtomicI64::new(-1)));
    let rows = MemGenerations::default();
    let config = config(1, Durability::Fsync);
    let core = Core::open(config.clone(), disk.clone(), Arc::new(rows.clone()), NOW).unwrap();
    let mut holder = Node { core, disk: disk.0.clone(), rows, config };
    let mut peer = Node::new(2);
    try_propose(&mut holder, |draft| draft.text_insert(&key("t"), 0, "own").unwrap()).unwrap();
    // The group is admitted, and then does not fit.
    disk.1.store(1, Relaxed);
    assert!(holder.one(Request::Publish(Dot { origin: SESSION, seq: 1 })).is_err());
    peer.commit(|draft| draft.text_insert(&key("t"), 0, "peer").unwrap());
    holder.pull(&mut peer).unwrap();
    assert_eq!(publish(&mut holder, 1), 1);
    assert_eq!(holder.draft().text_size(&key("t")).unwrap(), 7);
}
