//! Rows that are gone without anybody having removed them, and rows that cannot be read.

use std::sync::Arc;

use numax_crdt::{Dot, Kind, NodeId, VersionVector};
use numax_replica::{
    Ask, CommitError, Draft, Engine, Given, OpenError, PageRequest, Read, Replica, ReplicaConfig, Request,
    Response, StateError, Told,
    at_rest::{ROWS, hand_over},
};
use numax_store::{FsGenerations, Generations, KvBackend, KvRead, Survives, Table, WriteBatch};
use tempfile::TempDir;

use crate::common::{NOW, Node, bytes, exchange, key};

/// The engine's key of a register's row.
fn register(name: &str) -> Vec<u8> {
    [&[Kind::Register.number()], name.as_bytes(), &[0, 1]].concat()
}

fn change(node: &Node, name: &str, value: Option<&'static [u8]>) {
    let engine = node.rows.engine();
    let mut batch = WriteBatch::new();
    assert!(engine.get(Table::Rows, &register(name)).unwrap().is_some());
    match value {
        Some(value) => batch.put(Table::Rows, register(name), value),
        None => batch.delete(Table::Rows, register(name)),
    }
    engine.commit(batch).unwrap();
    engine.sync().unwrap();
}

fn first_page() -> PageRequest {
    let nothing = VersionVector::new;
    PageRequest {
        from: Default::default(),
        knows: nothing(),
        needs: nothing(),
        abridged: false,
        max_bytes: 1 << 20,
    }
}

#[test]
fn who_has_lost_a_row_gives_no_state_and_gets_the_row_again() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    for n in 0..20 {
        node.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
    }
    exchange(&mut [&mut node, &mut peer]);
    let hash = node.hash();
    node.core.close().unwrap();
    change(&node, "7", None);
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    // To whoever reads it, it looks removed; given away, it would be removed everywhere.
    assert_eq!(node.register("7"), None);
    assert!(matches!(node.core.state_page(&first_page(), NOW), Err(StateError::Lost)));
    assert!(node.core.tidy(NOW).is_none());
    node.core.flush(true).unwrap();
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    node.commit(|draft| draft.register_set(&key("while"), bytes("it waits")).unwrap());
    let state = node.core.transfer_state().unwrap();
    assert!(state.from.is_empty() && state.knows.is_empty());
    node.take_state(&mut peer, 500);
    exchange(&mut [&mut node, &mut peer]);
    assert_eq!((node.register("7"), node.register("while")), (Some(bytes("v")), Some(bytes("it waits"))));
    assert!(node.hash() != hash && node.core.state_page(&first_page(), NOW).is_ok());
}

/// Loses a row, and finds out when somebody asks for state.
fn lose(node: &mut Node, name: &str) -> Node {
    node.core.close().unwrap();
    change(node, name, None);
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    assert!(matches!(node.core.state_page(&first_page(), NOW), Err(StateError::Lost)));
    assert!(node.core.tidy(NOW).is_none());
    node
}

#[test]
fn what_was_lost_here_is_not_removed_where_state_is_taken() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    for n in 0..20 {
        peer.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
    }
    exchange(&mut [&mut node, &mut peer]);
    node.core.close().unwrap();
    change(&node, "7", None);
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    peer.commit(|draft| draft.register_set(&key("new"), bytes("v")).unwrap());
    // The page does not have the values that this node seems to have.
    let page = node.page(&mut peer, 500);
    assert!(node.transfer(Request::Peer(Ask::TakePage(page))).is_err());
    node.take_state(&mut peer, 500);
    assert_eq!((node.register("7"), node.hash()), (Some(bytes("v")), peer.hash()));
}

#[test]
fn who_waits_for_its_rows_goes_on_counting_its_batches_after_a_restart() {
    let mut node = Node::new(1);
    for n in 0..5 {
        node.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
    }
    let last = node.core.last_written().unwrap();
    let mut node = lose(&mut node, "3");
    node.core.close().unwrap();
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    assert!(node.core.go_on_as(last));
    let next = node.commit(|draft| draft.register_set(&key("next"), bytes("v")).unwrap());
    assert_eq!(next.dot, Some(Dot { seq: last.seq + 1, ..last }));
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    let mut peer = Node::new(2);
    peer.pull(&mut node).unwrap();
    assert_eq!((peer.register("3"), peer.register("next")), (Some(bytes("v")), Some(bytes("v"))));
}

#[test]
fn a_batch_that_the_log_has_twice_counts_once() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    let mut behind = Node::new(3);
    for n in 0..20 {
        peer.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
    }
    behind.pull(&mut peer).unwrap();
    node.take_page(&mut peer, 300);
    // It is kept for the transfer, and comes again when that is given up.
    let late = peer.commit(|draft| draft.register_set(&key("late"), bytes("v")).unwrap());
    assert_eq!(node.ingest(vec![late.bytes.clone()]).applied, 1);
    node.core.abandon_transfer();
    node.pull(&mut peer).unwrap();
    let mut node = lose(&mut node, "7");
    node.take_state(&mut behind, 500);
    assert_eq!(node.hash(), peer.hash());
}

#[test]
fn damaged_rows_stay_where_the_log_does_not_bring_them_back() {
    let dir = TempDir::new().unwrap();
    let given = Some(Given { now_ms: Arc::new(|| NOW) });
    let config =
        ReplicaConfig { engine: Engine::Redb, given, ..ReplicaConfig::new(dir.path(), NodeId([1; 32])) };
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let write = |name: &str| {
        let replica = Replica::open(config.clone()).unwrap();
        let mut draft = Draft::new(replica.reader(), 1);
        draft.load_inline(true);
        let before = draft.register_get(&key("first")).unwrap();
        draft.register_set(&key(name), bytes("v")).unwrap();
        runtime.block_on(replica.commit(draft.take())).unwrap();
        runtime.block_on(replica.shutdown()).unwrap();
        before
    };
    let rows = || FsGenerations::open(&dir.path().join(ROWS), Engine::Redb, None).unwrap().current();
    write("first");
    // Rows of a snapshot were put in their place: the log begins behind them.
    hand_over(&*rows(), 1 << 20).unwrap();
    assert_eq!(write("second"), Some(bytes("v")));
    let origin = rows().get(Table::Origins, &[0; 4]).unwrap().unwrap();
    let put = |row| {
        let mut batch = WriteBatch::new();
        batch.put(Table::Origins, &[0; 4][..], row);
        rows().commit(batch).unwrap();
        rows().sync().unwrap();
    };
    put(bytes("damage"));
    for _ in 0..2 {
        assert!(matches!(Replica::open(config.clone()), Err(OpenError::RowsLost { .. })));
    }
    put(origin);
    assert_eq!(write("third"), Some(bytes("v")));
    // Nor does it matter whether the engine can be opened at all.
    let mut there = std::fs::read_dir(dir.path().join(ROWS)).unwrap().map(|entry| entry.unwrap().path());
    let file = there.find(|path| path.is_dir()).unwrap().join("rows.redb");
    let whole = std::fs::read(&file).unwrap();
    std::fs::write(&file, [7; 5000]).unwrap();
    assert!(matches!(Replica::open(config.clone()), Err(OpenError::RowsLost { .. })));
    std::fs::write(&file, whole).unwrap();
    assert_eq!(write("fourth"), Some(bytes("v")));
}

#[test]
fn one_damaged_row_fails_its_own_request_and_no_other() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    for name in ["bad", "good"] {
        node.commit(|draft| draft.register_set(&key(name), bytes("v")).unwrap());
    }
    exchange(&mut [&mut node, &mut peer]);
    let batches = ["bad", "good", "new"].map(|name| {
        let set = |node: &Node| node.batch(|draft| draft.register_set(&key(name), bytes("w")).unwrap());
        set(&node)
    });
    // Two batches of a peer, of which the second does not build on the first.
    let theirs = peer.commit(|draft| draft.register_set(&key("bad"), bytes("theirs")).unwrap());
    let mut other = Node::new(3);
    let others = other.commit(|draft| draft.register_set(&key("good"), bytes("others")).unwrap());
    node.core.close().unwrap();
    change(&node, "bad", Some(b"\x80"));
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    let mut requests: Vec<Request> = batches.into_iter().map(Request::Commit).collect();
    requests.push(Request::Peer(Ask::Ingest(vec![theirs.bytes.clone(), others.bytes.clone()])));
    let outcome = node.group(requests);
    assert!(matches!(outcome.results[0], Err(CommitError::Unavailable(_))), "{outcome:?}");
    assert!(matches!((&outcome.results[1], &outcome.results[2]), (Ok(_), Ok(_))), "{outcome:?}");
    match &outcome.results[3] {
        Ok(Response::Told(Told::Ingested(ingested))) => {
            assert_eq!((ingested.applied, ingested.rejected), (1, 1))
        }
        other => panic!("{other:?}"),
    }
    assert_eq!((node.register("new"), outcome.applied.len()), (Some(bytes("w")), 3));
    assert!(node.draft().register_get(&key("bad")).is_err());
}

#[test]
fn rows_that_came_by_a_transfer_stay_when_nothing_says_that_they_count() {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let one = TempDir::new().unwrap();
    let two = TempDir::new().unwrap();
    let config = |dir: &TempDir, node| ReplicaConfig::new(dir.path(), NodeId([node; 32]));
    let read = |replica: &Replica| {
        let mut draft = Draft::new(replica.reader(), 1);
        draft.load_inline(true);
        draft.register_get(&key("r")).unwrap()
    };
    let old = Replica::open(config(&one, 1)).unwrap();
    let new = Replica::open(config(&two, 2)).unwrap();
    let mut draft = Draft::new(old.reader(), 1);
    draft.load_inline(true);
    draft.register_set(&key("r"), bytes("v")).unwrap();
    runtime.block_on(old.commit(draft.take())).unwrap();
    // The engine may be behind for a moment.
    let page = loop {
        if let Ok(Told::State(page)) = old.read(Read::State(first_page())) {
            break page;
        }
    };
    let mut told = runtime.block_on(new.ask(Ask::TakePage(page))).unwrap();
    while !matches!(told, Told::Progress { transfer: None, .. }) {
        told = runtime.block_on(new.ask(Ask::FinishTransfer)).unwrap();
    }
    assert_eq!(read(&new), Some(bytes("v")));
    runtime.block_on(new.shutdown()).unwrap();
    drop(new);
    // Its log begins at the beginning, and does not have what came.
    let file = two.path().join(ROWS).join("CURRENT");
    let current = std::fs::read(&file).unwrap();
    std::fs::remove_file(&file).unwrap();
    assert!(matches!(Replica::open(config(&two, 2)), Err(OpenError::RowsLost { .. })));
    std::fs::write(&file, current).unwrap();
    assert_eq!(read(&Replica::open(config(&two, 2)).unwrap()), Some(bytes("v")));
}

#[test]
fn a_row_that_is_lost_long_after_state_was_given_is_noticed_the_next_time() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.register_set(&key("r"), bytes("v")).unwrap());
    node.core.flush(true).unwrap();
    node.core.state_page(&first_page(), NOW).unwrap();
    change(&node, "r", None);
    assert!(matches!(node.core.state_page(&first_page(), NOW + 3_600_000), Err(StateError::Lost)));
}

#[test]
fn a_node_without_peers_gets_lost_rows_from_its_log_at_the_next_start() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.register_set(&key("r"), bytes("v")).unwrap());
    let mut node = lose(&mut node, "r");
    node.commit(|draft| draft.register_set(&key("later"), bytes("v")).unwrap());
    node.core.close().unwrap();
    let disk = node.disk.crash(Survives::SyncedOnly);
    let rows = node.rows.crash(Survives::SyncedOnly);
    let config = ReplicaConfig::new("", node.config.node);
    let replica = Replica::open_on(config, Arc::new(disk), Arc::new(rows)).unwrap();
    let mut draft = Draft::new(replica.reader(), 1);
    draft.load_inline(true);
    for name in ["r", "later"] {
        assert_eq!(draft.register_get(&key(name)).unwrap(), Some(bytes("v")));
    }
    assert_eq!(replica.transfer_state(), None);
}

#[test]
fn a_peer_is_sent_to_the_rows_where_the_log_is_damaged() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.register_set(&key("r"), bytes(&"v".repeat(100_000))).unwrap());
    node.disk.flip_bit("log/", 400_000).unwrap();
    let read = Read::Log { after: VersionVector::new(), cursor: None, max_bytes: 1 << 20 };
    assert!(matches!(node.core.begin_read(read, NOW)(), Ok(Told::Log(None))));
}

#[test]
fn lost_rows_have_no_digest_and_are_asked_for() {
    let mut node = Node::new(1);
    node.commit(|draft| draft.register_set(&key("r"), bytes("value")).unwrap());
    node.core.flush(true).unwrap();
    change(&node, "r", None);
    assert!(node.core.begin_read(Read::Digest, NOW)().is_err());
    node.core.tidy(NOW);
    assert!(node.core.transfer_state().is_some());
}

#[test]
fn a_damaged_row_that_batches_of_peers_meet_is_replaced() {
    let set =
        |node: &mut Node, value| node.commit(|draft| draft.register_set(&key("bad"), bytes(value)).unwrap());
    // Found by a batch, or by a reader before any batch has met it.
    for by_reader in [false, true] {
        let mut node = Node::new(1);
        let mut peer = Node::new(2);
        for n in 0..20 {
            peer.commit(|draft| draft.register_set(&key(&format!("{n}")), bytes("v")).unwrap());
        }
        set(&mut peer, "first");
        node.pull(&mut peer).unwrap();
        node.core.close().unwrap();
        change(&node, "bad", Some(b"\x80"));
        let mut node = node.crash(Survives::SyncedOnly).unwrap();
        match by_reader {
            true => assert!(node.draft().register_get(&key("bad")).is_err()),
            false => assert_eq!(node.ingest(vec![set(&mut peer, "second").bytes.clone()]).rejected, 1),
        }
        node.core.tidy(NOW);
        assert!(node.core.transfer_state().is_some());
        node.take_page(&mut peer, 300);
        // A batch that was rejected is pulled again.
        node.ingest(vec![set(&mut peer, "last").bytes.clone()]);
        node.take_state(&mut peer, 300);
        node.core.tidy(NOW);
        assert_eq!((node.register("bad"), node.core.transfer_state()), (Some(bytes("last")), None));
    }
}
