//! States at a time from a datastore without an archive.

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
};

use numax_history::{CheckpointTime, HistoryError, NodeSnapshots, Scope, quiet};
use numax_snapshots::{CreateOptions, Repository};

use super::node::{Node, START, key, moment, register};

#[test]
fn times_outside_the_history_are_refused() {
    let node = Node::with_clock(1);
    node.at(100).set("k", "one");
    assert_eq!(register(&node.state_at(START + 99).unwrap(), "k"), None);
    assert_eq!(register(&node.state_at(START + 100).unwrap(), "k").unwrap(), "one");
    for (ms, words) in [(98, "starts at 2023-11-14T22:13:20.099Z"), (101, "is in the future")] {
        let errors = [node.state_at(START + ms).err(), node.timeline().check(START + ms).err()];
        assert!(errors.iter().all(|error| error.as_ref().unwrap().to_string().contains(words)), "{errors:?}");
    }
    let cancelled = node.timeline().cancelled_by(Arc::new(AtomicBool::new(true)));
    assert!(matches!(cancelled.state_at(START + 100, &Scope::all(), &quiet), Err(HistoryError::Cancelled)));
}

#[test]
fn a_read_survives_trimming_and_later_ones_start_at_the_checkpoint() {
    let node = Node::new(1);
    node.set("k", "one");
    let first = moment();
    node.set("k", "two");
    let before = node.timeline();
    node.trim(|| ());
    assert_eq!(register(&before.state_at(first, &Scope::all(), &quiet).unwrap(), "k").unwrap(), "one");

    let Err(HistoryError::BeforeHistory { start_ms, .. }) = node.state_at(first) else {
        panic!("it was trimmed")
    };
    assert!(CheckpointTime::default().local_start_ms(&node.replica).unwrap() >= Some(start_ms));
    // Two states share the checkpoint, and outlive its replacement.
    let states = [(); 2].map(|()| node.state_at(moment()).unwrap());
    node.set("k", "three");
    node.trim(|| ());
    for past in states {
        assert_eq!(register(&past, "k").unwrap(), "two");
        assert!(past.rows().is_intact());
    }
}

#[test]
fn a_state_transfer_is_a_gap_that_a_snapshot_cannot_bridge() {
    let a = Node::new(1);
    let b = Node::new(2);
    b.set("k", "one");
    let heard = b.replica.recorded().unwrap().clock_ms;
    a.pull(&b);
    let repository = Repository::folder(a.dir.path().join("snapshots"));
    repository.create(&a.replica, &CreateOptions::default(), &quiet).unwrap();
    moment();
    b.set("k", "two");
    let missed = moment();
    // Its own later writes do not hide that it has missed one.
    a.set("own", "write");
    b.pull(&a);
    b.set("k", "three");
    a.take_state(&b);

    let timeline = a.timeline().with(Box::new(NodeSnapshots { repository, node: a.replica.node() }));
    let error = timeline.state_at(missed, &Scope::all(), &quiet).err().unwrap();
    assert!(matches!(error, HistoryError::Gap { to_ms: Some(to_ms), .. } if to_ms > missed), "{error}");
    let earlier = a.state_at(heard).unwrap();
    assert_eq!(
        (register(&earlier, "k").unwrap(), earlier.transfer_after_ms()),
        ("one".to_owned(), Some(heard))
    );
    assert!(earlier.notes()[0].contains("gap"));
    let later = a.state_at(moment()).unwrap();
    assert_eq!((register(&later, "k").unwrap(), later.transfer_after_ms()), ("three".to_owned(), None));
}

#[test]
fn a_snapshot_that_the_log_follows_reaches_back_beyond_the_checkpoint() {
    let a = Node::new(1);
    let b = Node::new(2);
    a.set("k", "one");
    a.trim(|| ());
    let repository = Repository::folder(a.dir.path().join("snapshots"));
    repository.create(&a.replica, &CreateOptions::default(), &quiet).unwrap();
    let time = moment();
    a.set("k", "two");
    b.set("other", "heard");
    a.pull(&b);
    // The transfer replaces the checkpoint.
    b.set("other", "missed");
    a.take_state(&b);
    let error = a.state_at(time).err();
    assert!(matches!(error, Some(HistoryError::BeforeHistory { .. })), "{error:?}");
    let timeline = a.timeline().with(Box::new(NodeSnapshots { repository, node: a.replica.node() }));
    assert_eq!(register(&timeline.state_at(time, &Scope::all(), &quiet).unwrap(), "k").unwrap(), "one");
}

#[test]
fn a_large_state_goes_to_the_scratch_directory_and_reports_progress() {
    let node = Node::with_clock(1);
    for number in 0..24 {
        node.at(number).commit(|draft| {
            draft.register_set(&key(&format!("k{number}")), vec![b'x'; 1 << 20].into()).unwrap()
        });
    }
    let timeline = node.timeline();
    let reports = AtomicU64::new(0);
    let progress = |done, total| assert!(done <= total && reports.fetch_max(done, Relaxed) <= done);
    let past = timeline.state_at(START + 22, &Scope::Prefix("k".into()), &progress).unwrap();
    assert!(reports.load(Relaxed) > 20 << 20);
    let size = |name| {
        numax_crdt::Rows::get(&past.rows().value(numax_crdt::Kind::Register, &key(name)), b"").unwrap()
    };
    assert!(size("k0").is_some() && size("k22").is_some() && size("k23").is_none());

    let mut later = Vec::new();
    let mut note = |batch: &numax_crdt::Batch| {
        later.push(batch.ops[0].key.to_string());
        Ok(())
    };
    timeline.batches_after(&past, &Scope::all(), &quiet, &mut note).unwrap();
    assert_eq!(later, ["k23"]);

    assert_eq!(node.scratch().read_dir().unwrap().count(), 1);
    drop(past);
    assert_eq!(node.scratch().read_dir().unwrap().count(), 0);
}
