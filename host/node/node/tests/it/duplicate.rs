//! Two nodes that run with one key, because a datastore or a running process was copied.

use std::path::Path;

use bytes::Bytes;
use numax_crdt::{Batch, Hlc, Key, Kind, NodeId, Op, Origin, Put, RowName};
use numax_harness::nonblocking::eventually;

use super::world::{Running, World};

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).unwrap();
    for entry in std::fs::read_dir(from).unwrap() {
        let entry = entry.unwrap();
        let target = to.join(entry.file_name());
        match entry.file_type().unwrap().is_dir() {
            true => copy(&entry.path(), &target),
            false => drop(std::fs::copy(entry.path(), target).unwrap()),
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_datastore_and_its_copy_both_write_and_nothing_is_lost_or_doubled() {
    let world = World::new();
    let a = world.node("a", &[]).await;
    a.increment("k", 1).await;
    a.stop().await;
    copy(&world.path("a"), &world.path("copy"));
    let a = world.node("a", &[]).await;
    // Each of the two has a friend of its own.
    let friend = world.node("friend", &[&a]).await;
    let others_friend = world.node("others-friend", &[&friend]).await;
    let copy = Running::start(&world.path("copy"), &[&others_friend], &[]).await.unwrap();
    a.increment("k", 10).await;
    copy.increment("k", 100).await;
    assert_eq!(a.replica.node(), copy.replica.node());
    for node in [&a, &copy, &friend, &others_friend] {
        node.reaches("k", 111).await;
    }
    for node in [a, copy, friend, others_friend] {
        node.stop().await;
    }
}

/// The first batch of a process whose memory was cloned: each clone has given it the same dot.
fn batch_of_a_clone(name: &'static str) -> Bytes {
    let hlc = Hlc::from_parts(1_700_000_000_000, 0);
    let set = |key| Op {
        kind: Kind::Register,
        key: Key::new(key).unwrap(),
        row: RowName::Named(Bytes::new()),
        takes: Vec::new(),
        put: Some(Put { hlc, value: name.into() }),
    };
    let origin = Origin { node: NodeId([9; 32]), start: 1 };
    Batch { origin, seq: 1, hlc, heads: Vec::new(), ops: vec![set(name), set("both")] }.encode()
}

/// Slow, because nodes compare their rows only when nothing was written for 10 to 20 s.
#[tokio::test(flavor = "multi_thread")]
async fn rows_that_differ_under_equal_vectors_are_found_and_united() {
    let world = World::new();
    for name in ["a", "b"] {
        let alone = world.node(name, &[]).await;
        assert_eq!(alone.replica.ingest(vec![batch_of_a_clone(name)]).await.unwrap().applied, 1);
        alone.stop().await;
    }
    let a = world.node("a", &[]).await;
    let b = world.node("b", &[&a]).await;
    assert_eq!(a.replica.vector(), b.replica.vector());
    eventually("the rows are united", async || a.get("b").await.is_some() && b.get("a").await.is_some())
        .await;
    a.increment("k", 1).await;
    b.reaches("k", 1).await;
    assert_eq!(a.replica.state_hash().unwrap(), b.replica.state_hash().unwrap());
    a.stop().await;
    b.stop().await;
    // No log has what was united.
    for name in ["a", "b"] {
        let alone = world.node(name, &[]).await;
        for (key, value) in [("a", "a"), ("b", "b"), ("both", "b")] {
            assert_eq!(alone.get(key).await.as_deref(), Some(value), "{key} on {name}");
        }
        alone.stop().await;
    }
}
