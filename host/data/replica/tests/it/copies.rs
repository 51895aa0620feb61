//! Old copies put back, copies started beside the original, and memory that was copied: whatever became of the disk, no name is
//! used twice, and what was removed stays removed.

use std::sync::{
    Arc,
    atomic::{AtomicU64, Ordering::Relaxed},
};

use numax_crdt::{NodeId, OpKind};
use numax_replica::{
    Ask, CoreConfig, Draft, Durability, Engine, Place, Random, Read, Replica, ReplicaConfig, Request,
};
use numax_store::Survives;
use tempfile::TempDir;

use crate::common::{Node, bytes, config, dot, exchange, key, vector};

fn fill(node: &mut Node, from: u64, to: u64) {
    for n in from..to {
        node.commit(|draft| {
            draft.counter_increment(&key("n"), 1).unwrap();
            draft.set_add(&key("s"), bytes(&format!("{n}"))).unwrap();
            draft.map_set(&key("m"), b"last", bytes(&format!("{n}"))).unwrap();
        });
    }
}

#[test]
fn an_old_copy_that_is_put_back_gets_what_it_lacks_and_brings_nothing_back() {
    let mut node = Node::new(1);
    let mut peer = Node::new(2);
    fill(&mut node, 0, 10);
    node.core.flush(true).unwrap();
    exchange(&mut [&mut node, &mut peer]);
    let old = node.copy();
    // What comes after it: more writes, and removals of what the copy has.
    fill(&mut node, 10, 20);
    node.commit(|draft| draft.set_remove(&key("s"), b"3").unwrap());
    node.commit(|draft| draft.map_remove(&key("m"), b"last").unwrap());
    exchange(&mut [&mut node, &mut peer]);
    let last = node.core.origin().unwrap();
    drop(node);

    // Nothing in the copy says that it is one.
    let mut node = old;
    let applied = node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    assert_ne!(applied.dot.unwrap().origin, last, "it writes as somebody new");
    exchange(&mut [&mut node, &mut peer]);
    assert_eq!((node.counter("n"), node.elements("s").len()), (21, 19));
    assert_eq!(node.draft().map_size(&key("m")).unwrap(), 0);
    assert!(node.core.doubled().is_empty() && peer.core.doubled().is_empty());
}

#[test]
fn two_copies_that_run_at_once_are_two_writers() {
    let mut one = Node::new(1);
    let mut peer = Node::new(2);
    fill(&mut one, 0, 5);
    let mut two = one.copy();
    fill(&mut one, 5, 10);
    fill(&mut two, 10, 15);
    two.commit(|draft| draft.set_remove(&key("s"), b"0").unwrap());
    exchange(&mut [&mut one, &mut peer, &mut two]);
    assert_eq!((peer.counter("n"), peer.elements("s").len()), (15, 14));
}

#[test]
fn a_node_that_comes_back_after_a_year_removes_what_was_removed_meanwhile() {
    let mut away = Node::new(1);
    let mut here = Node::new(2);
    fill(&mut away, 0, 50);
    exchange(&mut [&mut away, &mut here]);
    // It goes on writing, alone.
    away.commit(|draft| draft.set_add(&key("s"), bytes("mine")).unwrap());
    away.commit(|draft| draft.set_add(&key("s"), bytes("7")).unwrap());
    for n in 0..50 {
        here.commit(|draft| draft.set_remove(&key("s"), format!("{n}").as_bytes()).unwrap());
    }
    for n in 0..500 {
        here.commit(|draft| draft.register_set(&key("r"), bytes(&format!("{n}"))).unwrap());
    }
    // Nobody remembers the removals: the log is long gone, and state is all that there is.
    away.take_state(&mut here, 500);
    assert_eq!(away.elements("s"), [bytes("7"), bytes("mine")], "what was added again or anew stays");
    here.pull(&mut away).unwrap();
    assert_eq!((here.hash(), here.elements("s").len()), (away.hash(), 2));
}

#[test]
fn a_process_that_meets_its_own_name_elsewhere_takes_another() {
    let mut one = Node::new(1);
    fill(&mut one, 0, 3);
    let name = one.core.origin().unwrap();
    // The memory of a running process is copied: both go on under one name.
    let mut two = one.copy();
    assert!(two.core.go_on_as(numax_crdt::Dot { origin: name, seq: 3 }));
    let ours = one.commit(|draft| draft.set_add(&key("s"), bytes("one")).unwrap());
    let theirs = two.commit(|draft| draft.set_add(&key("s"), bytes("two")).unwrap());
    assert_eq!(ours.dot, theirs.dot, "the same name for two batches");
    assert_eq!(one.ingest(vec![theirs.bytes.clone()]).duplicates, 1);
    assert_eq!(two.ingest(vec![ours.bytes.clone()]).duplicates, 1);
    for node in [&mut one, &mut two] {
        assert_eq!(node.core.doubled().iter().collect::<Vec<_>>(), [&name], "the operator is told whose");
        let next = node.commit(|draft| draft.set_add(&key("s"), bytes("next")).unwrap());
        assert_ne!(next.dot.unwrap().origin, name);
    }
    // One that is not known yet is taken like any other.
    let mut three = one.copy();
    let ahead = three.core.go_on_as(numax_crdt::Dot { origin: name, seq: 4 });
    assert!(ahead);
    let batch = three.commit(|draft| draft.set_add(&key("s"), bytes("three")).unwrap());
    assert!(one.core.go_on_as(numax_crdt::Dot { origin: name, seq: 4 }));
    one.pull(&mut three).unwrap();
    assert!(one.core.vector().covers(batch.dot.unwrap()) && one.core.origin() != Some(name));
    assert!(one.elements("s").contains(&bytes("three")));
}

/// Two processes that wrote different batches under one dot, and go on under origins of their own.
fn diverged() -> (Node, Node) {
    let mut one = Node::new(1);
    one.commit(|draft| {
        draft.set_add(&key("s"), bytes("old")).unwrap();
        // More than a page comes before the set.
        (0..40).for_each(|n| draft.register_set(&key(&format!("a{n}")), bytes("value")).unwrap());
        draft.counter_increment(&key("n"), 1).unwrap();
    });
    let mut two = one.copy();
    assert!(two.core.go_on_as(one.core.last_written().unwrap()));
    for (node, name, amount) in [(&mut one, "one", 5), (&mut two, "two", 3)] {
        node.commit(|draft| {
            draft.set_add(&key("s"), bytes(name)).unwrap();
            draft.register_set(&key("r"), bytes(name)).unwrap();
            draft.counter_increment(&key("n"), amount).unwrap();
            draft.text_insert(&key("t"), 0, name).unwrap();
        });
    }
    assert_eq!(one.core.vector(), two.core.vector());
    (one.copy(), two.copy())
}

fn digest(node: &mut Node) -> [u8; 32] {
    node.core.flush(true).unwrap();
    match node.core.begin_read(Read::Digest, 0)() {
        Ok(numax_replica::Told::Digest { rows, .. }) => rows,
        other => panic!("{other:?}"),
    }
}

#[test]
fn rows_that_differ_under_equal_vectors_are_united_through_writes_and_a_restart() {
    let (mut one, mut two) = diverged();
    assert_ne!(digest(&mut one), digest(&mut two));
    one.transfer(Request::Peer(Ask::Unite)).unwrap();
    assert!(one.take_page(&mut two, 1).is_some());
    one.commit(|draft| draft.set_remove(&key("s"), b"old").unwrap());
    one.core.flush(true).unwrap();
    let mut one = one.crash(Survives::SyncedOnly).unwrap();
    one.take_state(&mut two, 1);
    assert_eq!(
        one.elements("s"),
        [bytes("one"), bytes("two")],
        "the removal holds, though the sender lacked it"
    );
    assert_eq!((one.register("r"), one.counter("n")), (Some(bytes("two")), 6), "the greater of two contents");
    two.pull(&mut one).unwrap();
    two.transfer(Request::Peer(Ask::Unite)).unwrap();
    two.take_state(&mut one, 1);
    assert_eq!(digest(&mut one), digest(&mut two));
}

#[test]
fn rows_are_not_united_with_those_of_a_peer_that_is_ahead() {
    let (mut one, mut two) = diverged();
    one.transfer(Request::Peer(Ask::Unite)).unwrap();
    two.commit(|draft| draft.set_remove(&key("s"), b"old").unwrap());
    let page = one.page(&mut two, 1 << 20);
    assert!(one.transfer(Request::Peer(Ask::TakePage(page))).is_err());
    assert_eq!(one.core.transfer_state(), None);
}

#[test]
fn clones_of_a_process_give_list_ids_of_their_own_whenever_they_have_origins_of_their_own() {
    let insert = |node: &Node| node.draft().list_insert(&key("l"), &Place::Last, bytes("x")).unwrap();
    for has_written in [false, true] {
        // Both have drawn the same numbers up to the moment of cloning.
        let [mut one, mut two] = [1 << 60, 2 << 60].map(|after_cloning| {
            let next = Arc::new(AtomicU64::new(0));
            let drawn = next.clone();
            let random = Random::new(move || drawn.fetch_add(1 << 20, Relaxed));
            let mut node = Node::with(CoreConfig { random, ..config(1, Durability::Fsync) });
            if has_written {
                insert(&node);
                fill(&mut node, 0, 1);
            }
            next.store(after_cloning, Relaxed);
            node
        });
        if has_written {
            assert_eq!(insert(&one), insert(&two), "until they meet, neither can know");
            fill(&mut one, 1, 2);
            two.pull(&mut one).unwrap();
        }
        assert_ne!(insert(&one), insert(&two), "has written: {has_written}");
    }
}

#[test]
fn a_write_of_unknown_fate_uses_up_the_name() {
    use numax_store::{FaultPlan, Faults};
    let faults = Faults::default();
    let mut node = Node::on(config(1, Durability::default()), faults.clone()).unwrap();
    fill(&mut node, 0, 1);
    let name = node.core.origin().unwrap();
    faults.set_plan(FaultPlan { space_left: Some(20), ..FaultPlan::default() });
    assert!(node.try_commit(|draft| draft.register_set(&key("r"), bytes("lost")).unwrap()).is_err());
    faults.set_plan(FaultPlan::default());
    let next = node.commit(|draft| draft.register_set(&key("r"), bytes("next")).unwrap()).dot.unwrap();
    assert!(next.origin != name && next.seq == 1, "{next}");
}

#[test]
fn a_lost_tail_comes_back_from_peers() {
    let mut node = Node::with(config(1, Durability::default()));
    let mut peer = Node::new(2);
    node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    node.core.sync().unwrap();
    let lost = node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    assert_eq!(peer.pull(&mut node).ok(), Some(()), "it may leave before it is synced");
    let mut node = node.crash(Survives::SyncedOnly).unwrap();
    assert_eq!(node.counter("n"), 1);
    let next = node.commit(|draft| draft.counter_increment(&key("n"), 1).unwrap());
    assert_ne!(next.dot.unwrap().origin, lost.dot.unwrap().origin);
    exchange(&mut [&mut node, &mut peer]);
    assert_eq!(node.counter("n"), 3);
}

#[test]
fn turns_never_leave_by_half() {
    for durability in [Durability::default(), Durability::None] {
        let mut node = Node::with(config(1, durability));
        let mut peer = Node::new(2);
        let plain = node.commit(|draft| draft.register_set(&key("r"), bytes("0")).unwrap());
        assert_eq!(node.core.vector(), vector(&[plain.dot.unwrap()]));
        // Peers can give the one half back after a power cut, and nobody the other.
        node.commit(|draft| {
            draft.register_set(&key("r"), bytes("1")).unwrap();
            draft.kv_set(b"sent", bytes("1")).unwrap();
        });
        let after = node.commit(|draft| draft.register_set(&key("r"), bytes("2")).unwrap());
        assert!(after.position > node.core.leaves() && node.core.wants_sync());
        assert_eq!(node.core.vector(), vector(&[plain.dot.unwrap()]), "nobody is told");
        peer.pull(&mut node).unwrap();
        assert_eq!(peer.register("r"), Some(bytes("0")));
        node.core.sync().unwrap();
        peer.pull(&mut node).unwrap();
        assert_eq!(peer.register("r"), Some(bytes("2")));
        let mut node = node.crash(Survives::SyncedOnly).unwrap();
        assert_eq!(node.draft().kv_get(b"sent").unwrap(), Some(bytes("1")));
        exchange(&mut [&mut node, &mut peer]);
    }
}

#[test]
fn batches_leave_although_local_writes_never_pause() {
    let mut node = Node::with(config(1, Durability::default()));
    let turn = |draft: &mut Draft| {
        draft.counter_increment(&key("n"), 1).unwrap();
        draft.kv_set(b"sent", bytes("1")).unwrap();
    };
    let mut synced = node.commit(turn);
    for _ in 0..3 {
        let sync = node.core.begin_sync().unwrap();
        let meanwhile = node.commit(turn);
        node.core.finish_sync(&sync.run());
        assert_eq!(node.core.leaves(), synced.position);
        assert_eq!(node.core.vector(), vector(&[synced.dot.unwrap()]));
        synced = meanwhile;
    }
}

/// A process that opens a datastore, counts, and ends in order.
fn once(config: &ReplicaConfig) -> Option<numax_crdt::Origin> {
    let replica = Replica::open(config.clone()).unwrap();
    let mut draft = Draft::new(replica.reader(), 1);
    draft.load_inline(true);
    draft.counter_increment(&key("n"), 1).unwrap();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(replica.commit(draft.take())).unwrap();
    let origin = replica.origin();
    runtime.block_on(replica.shutdown()).unwrap();
    origin
}

#[test]
fn who_ends_in_order_leaves_the_next_process_the_name_and_nobody_takes_it_twice() {
    if !std::path::Path::new("/dev/shm").is_dir() {
        return numax_testing::skip("this machine has no /dev/shm");
    }
    // No other test has this node.
    let node = NodeId(std::array::from_fn(|at| std::process::id().to_le_bytes()[at % 4] ^ at as u8));
    let dir = TempDir::new().unwrap();
    let copied = TempDir::new().unwrap();
    let config =
        |dir: &TempDir| ReplicaConfig { engine: Engine::Redb, ..ReplicaConfig::new(dir.path(), node) };
    let first = once(&config(&dir));
    assert!((0..3).all(|_| once(&config(&dir)) == first), "a job that runs each minute costs one origin");
    copy(dir.path(), copied.path());
    assert_eq!(once(&config(&copied)), first, "the copy was first");
    assert_ne!(once(&config(&dir)), first, "the original comes too late");
    // The name was left for a log that ends elsewhere.
    assert_ne!(once(&config(&copied)), first);
    std::fs::remove_file(format!("/dev/shm/numax-{node}")).unwrap();
}

fn copy(from: &std::path::Path, to: &std::path::Path) {
    for entry in std::fs::read_dir(from).unwrap().map(Result::unwrap) {
        let to = to.join(entry.file_name());
        if entry.file_type().unwrap().is_dir() {
            std::fs::create_dir_all(&to).unwrap();
            copy(&entry.path(), &to);
        } else {
            std::fs::copy(entry.path(), to).unwrap();
        }
    }
}

#[test]
fn what_is_written_is_told_by_value() {
    let mut node = Node::new(1);
    let applied = node.commit(|draft| {
        draft.map_set(&key("m"), b"a", bytes("1")).unwrap();
        draft.map_set(&key("m"), b"b", bytes("2")).unwrap();
    });
    assert_eq!(applied.changes.len(), 1);
    let change = &applied.changes[0];
    assert_eq!(
        (change.op, change.removed, &change.entries[..]),
        (OpKind::Set, false, &[bytes("a"), bytes("b")][..])
    );
    assert_eq!(dot(&applied.bytes), applied.dot.unwrap());
    let removal = node.batch(|draft| draft.map_remove(&key("m"), b"a").unwrap());
    let applied = node.group(vec![Request::Commit(removal)]).applied.remove(0);
    assert!(applied.changes[0].removed);
}
