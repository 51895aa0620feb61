//! The log: torn ends, damage, foreign files, and finding what a peer lacks.

use numax_crdt::VersionVector;
use numax_replica::{Ask, CoreConfig, Durability, LogError, OpenError, Request};
use numax_store::{Disk, MemGenerations, Survives};

use crate::common::{NOW, Node, bytes, config, key};

const SMALL: u64 = 2048;

/// A node with several segments; the engine has nothing.
fn filled() -> Node {
    let mut node = Node::with(CoreConfig { segment_bytes: SMALL, ..config(1, Durability::Fsync) });
    for n in 0..100 {
        node.commit(|draft| draft.register_set(&key(&format!("key{n}")), bytes("some value")).unwrap());
    }
    assert!(segments(&node).len() > 3);
    node
}

fn segments(node: &Node) -> Vec<String> {
    node.disk.list("log").unwrap().into_iter().map(|name| format!("log/{name}")).collect()
}

/// Replaces a file by what `change` makes of its bytes.
fn rewrite(node: &Node, name: &str, change: impl FnOnce(&mut Vec<u8>)) {
    let file = node.disk.open_append(name).unwrap();
    let mut data = file.read_at(0, 1 << 30).unwrap().to_vec();
    change(&mut data);
    file.truncate(0).unwrap();
    file.append(&data).unwrap();
    file.sync().unwrap();
}

fn reopen(node: &Node) -> Result<Node, OpenError> {
    node.crash(Survives::Everything)
}

#[test]
fn a_torn_end_is_cut_off_and_written_over() {
    for torn in 1..40 {
        let node = filled();
        let last = segments(&node).pop().unwrap();
        rewrite(&node, &last, |data| data.truncate(data.len() - torn));
        let mut node = reopen(&node).unwrap();
        let count = node.log().len() as u64;
        assert!((98..100).contains(&count), "{count} batches after {torn} bytes were torn");
        node.commit(|draft| draft.register_set(&key("after"), bytes("v")).unwrap());
        let mut node = reopen(&node).unwrap();
        assert_eq!(node.log().len() as u64, count + 1);
        assert_eq!(node.register("after"), Some(bytes("v")));
    }
}

#[test]
fn rubbish_behind_the_end_is_cut_off() {
    let node = filled();
    let last = segments(&node).pop().unwrap();
    rewrite(&node, &last, |data| data.extend_from_slice(&[0x55; 700]));
    let mut node = reopen(&node).unwrap();
    assert_eq!(node.log().len(), 100);
}

#[test]
fn records_behind_a_hole_are_cut_off_unless_they_say_that_it_was_synced() {
    for durability in [Durability::default(), Durability::Fsync] {
        let mut node = Node::with(config(1, durability));
        for n in 0..100 {
            node.commit(|draft| draft.register_set(&key(&format!("key{n}")), bytes("some value")).unwrap());
        }
        let last = segments(&node).pop().unwrap();
        rewrite(&node, &last, |data| {
            let at = data.len() - 300;
            data[at] ^= 1;
        });
        match (durability, reopen(&node)) {
            (Durability::Fsync, Err(OpenError::Log(LogError::Corrupt { .. }))) => {}
            (Durability::Interval(_), Ok(mut node)) => assert!((90..99).contains(&node.log().len())),
            (_, other) => panic!("{durability:?}: {:?}", other.map(|_| ())),
        }
    }
}

#[test]
fn damage_elsewhere_is_said_and_not_repaired() {
    let node = filled();
    for (index, name) in segments(&node).iter().enumerate().rev().skip(1) {
        let node = filled();
        rewrite(&node, name, |data| {
            let at = data.len() - 5;
            data[at] ^= 1;
        });
        match reopen(&node).map(|_| ()) {
            Err(OpenError::Log(LogError::Corrupt { file, .. })) => assert_eq!(&file, name),
            other => panic!("segment {index}: {other:?}"),
        }
    }
    // Also in the last segment, when the engine says that the log was synced beyond it.
    let mut node = filled();
    node.core.flush(true).unwrap();
    let last = segments(&node).pop().unwrap();
    rewrite(&node, &last, |data| data.truncate(data.len() - 5));
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Corrupt { .. }))));
}

#[test]
fn a_missing_segment_is_damage() {
    let node = filled();
    node.disk.remove(&segments(&node)[1]).unwrap();
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Corrupt { .. }))));
    let node = filled();
    node.disk.remove(&segments(&node)[0]).unwrap();
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::RowsLost { .. })));
    // All of it.
    let node = filled();
    segments(&node).iter().for_each(|name| node.disk.remove(name).unwrap());
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Corrupt { .. }))));
}

#[test]
fn a_segment_whose_making_was_interrupted_is_made_again() {
    let node = filled();
    let last = segments(&node).pop().unwrap();
    let end = node.core.position();
    let torn = node.disk.create(&format!("log/{end:016x}.seg")).unwrap();
    torn.append(b"numax").unwrap();
    torn.sync().unwrap();
    let mut node = reopen(&node).unwrap();
    assert_eq!(segments(&node).pop().unwrap(), last);
    assert_eq!(node.log().len(), 100);
}

#[test]
fn foreign_and_newer_files_are_refused() {
    let node = filled();
    let first = segments(&node).remove(0);
    rewrite(&node, &first, |data| data[..8].copy_from_slice(b"leveldb!"));
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Foreign { .. }))));
    let node = filled();
    rewrite(&node, &first, |data| data[8] = 2);
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Schema { found: 2, .. }))));
    let node = filled();
    node.disk.create("log/notes.txt").unwrap();
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Log(LogError::Foreign { .. }))));
    let node = filled();
    rewrite(&node, "meta.json", |data| {
        *data = format!("{{\"format\": 99, \"node\": \"{}\"}}", "00".repeat(32)).into_bytes()
    });
    assert!(matches!(reopen(&node).map(|_| ()), Err(OpenError::Schema { found: 99, .. })));
    // Another node's datastore, told by meta.json and by the engine.
    let node = filled();
    let other = config(2, Durability::Fsync);
    let result = Node::open(other.clone(), node.disk.snapshot(), MemGenerations::new());
    assert!(matches!(result.map(|_| ()), Err(OpenError::Foreign { .. })));
    let mut node = filled();
    node.core.flush(true).unwrap();
    let result = Node::open(other, Default::default(), node.rows.snapshot());
    assert!(matches!(result.map(|_| ()), Err(OpenError::Foreign { .. })));
}

#[test]
fn an_engine_ahead_of_the_log_is_damage() {
    let mut node = filled();
    node.core.flush(true).unwrap();
    let result = Node::open(node.config.clone(), Default::default(), node.rows.snapshot());
    assert!(matches!(result.map(|_| ()), Err(OpenError::Log(LogError::Corrupt { .. }))));
}

#[test]
fn a_peer_gets_what_it_lacks_in_pages_and_from_a_near_place() {
    let mut node = filled();
    let origin = node.core.origin().unwrap();
    for known in [0, 1, 57, 99, 100] {
        let vector: VersionVector = [(origin, known)].into_iter().filter(|(_, seq)| *seq > 0).collect();
        let mut batches = Vec::new();
        let mut cursor = None;
        let mut pages = 0;
        loop {
            let page = node.core.batches_after(&vector, cursor, 500).unwrap();
            batches.extend(page.batches);
            pages += 1;
            match page.next {
                Some(next) => cursor = Some(next),
                None => break,
            }
        }
        let seqs: Vec<u64> =
            batches.iter().map(|batch| numax_crdt::BatchHeader::peek(batch).unwrap().seq).collect();
        assert_eq!(seqs, (known + 1..=100).collect::<Vec<_>>());
        assert!(pages <= 2 + (100 - known) / 4, "{pages} pages from {known}");
    }
    // After an open the same holds from the segments' headers.
    let mut node = reopen(&node).unwrap();
    let vector: VersionVector = [(origin, 90)].into_iter().collect();
    assert_eq!(node.core.batches_after(&vector, None, 1 << 20).unwrap().batches.len(), 10);
}

#[test]
fn what_a_new_segment_has_synced_is_told_to_peers() {
    let mut node = Node::with(CoreConfig { segment_bytes: 100, ..config(1, Durability::Fsync) });
    let batch = node.batch(|draft| draft.register_set(&key("r"), vec![b'x'; 200].into()).unwrap());
    node.core.run_group(vec![Request::Commit(batch)], NOW);
    assert_ne!(node.core.vector(), *node.core.rows_vector());
    // It brings nothing, but finds the segment full.
    node.core.run_group(vec![Request::Peer(Ask::Ingest(vec![]))], NOW);
    assert_eq!(node.core.vector(), *node.core.rows_vector());
}
