//! Which times an archive covers, and that each of them is restored exactly.

use numax_replica::CoreConfig;
use numax_snapshots::CreateOptions;

use super::*;
use crate::archive::Copied;

#[test]
fn a_restore_equals_the_datastore_at_that_time_across_snapshots_and_a_restart() {
    let world = World::new();
    let mut moments = Vec::new();
    for _ in 0..2 {
        let node = world.start(1);
        for number in 0..25 {
            moments.push((node.write(), node.replica.state_hash().unwrap()));
            if number % 4 == 0 {
                node.archive();
            }
        }
        node.close();
    }
    assert_eq!(periods(&world.location, 1).len(), 1);
    assert!(world.archive_dir(1).join("000003").is_dir(), "the log was long enough for several snapshots");
    for (number, (at_ms, hash)) in moments.iter().enumerate().step_by(7) {
        assert_eq!(state_at(&world.location, 1, *at_ms).unwrap(), (number as u64 + 1, *hash));
        assert_eq!(state_at(&world.location, 1, at_ms - 1).unwrap().0, number as u64);
    }
    assert!(state_at(&world.location, 1, START_MS).unwrap_err().to_string().contains("no archive in"));
}

#[test]
fn a_batch_that_arrives_after_later_snapshots_counts_from_its_own_time() {
    let world = World::new();
    let node = world.start(1);
    let peer = world.start(2);
    let written = peer.write();
    for _ in 0..30 {
        node.write();
        node.archive();
    }
    let page = peer.replica.batches_after(&VersionVector::new(), None, 1 << 20).unwrap();
    assert_eq!(block_on(node.replica.ingest(page.batches)).unwrap().applied, 1);
    node.archive();
    assert_eq!(state_at(&world.location, 1, written).unwrap(), (1, peer.replica.state_hash().unwrap()));
}

#[test]
fn a_restore_starts_a_new_period_and_the_old_one_stays_readable() {
    let world = World::new();
    let node = world.start(1);
    let first = node.write();
    let second = node.write();
    node.archive();
    node.close();
    world.restore(1, Some(first)).unwrap();
    world.clocks.pass(HOUR_MS);
    let node = world.start(1);
    let restarted = world.clocks.now();
    let third = node.write();
    node.archive();
    let [old, new] = periods(&world.location, 1)[..] else { unreachable!("there are two periods") };
    assert_eq!((old.to_ms, new.from_ms), (second + 1000, restarted));
    let counts = [second, restarted, third].map(|at_ms| state_at(&world.location, 1, at_ms).unwrap().0);
    assert_eq!(counts, [2, 1, 2]);
    assert!(state_at(&world.location, 1, restarted - 1).unwrap_err().to_string().contains("no archive in"));
}

#[test]
fn rows_that_bypass_the_log_leave_a_gap_from_the_last_write_of_a_peer() {
    let world = World::new();
    let node = world.start(1);
    let peer = world.start(2);
    let last = peer.write();
    node.fetch(&peer);
    node.archive();
    let missed = peer.write();
    // A node writes and copies its log while it is cut off.
    node.write();
    node.archive();
    peer.fetch(&node);
    node.close();
    let snapshot = world.location.create(&peer.replica, &CreateOptions::default(), &quiet).unwrap();
    let options = RestoreOptions { node: id(1), engine: None, cluster: None, other_cluster: false };
    snapshot.restore(&world.datastore(1), &options, &quiet).unwrap();
    let _node = world.start(1);
    assert_eq!(periods(&world.location, 1)[0].to_ms, last);
    assert!(state_at(&world.location, 1, missed).unwrap_err().to_string().contains("no archive in"));
    assert_eq!(state_at(&world.location, 1, world.clocks.now()).unwrap().0, 3);
}

/// Writes many times the log's budget between two copies. Returns the number of periods afterwards.
fn periods_after_a_burst(keeps_hold: bool) -> usize {
    let world = World::new();
    let core = CoreConfig {
        segment_bytes: 2_000,
        op_log_budget: 4_000,
        flush_interval: Duration::from_millis(5),
        ..CoreConfig::new(id(1))
    };
    let config = ReplicaConfig { core, ..ReplicaConfig::new(world.datastore(1), id(1)) };
    let node = Node::with(config, &world.location, &world.clocks);
    node.archive();
    if !keeps_hold {
        node.replica.hold_log(None);
    }
    let held = node.replica.readable_position();
    (0..300).for_each(|_| _ = node.write());
    node.replica.view().unwrap();
    for _ in 0..if keeps_hold { 30 } else { 6000 } {
        if node.replica.log_start_position() > held {
            break;
        }
        node.write();
        std::thread::sleep(Duration::from_millis(10));
    }
    assert_eq!(node.writer.copy().unwrap() == Copied::NeedsSnapshot, !keeps_hold);
    node.archive();
    let all = periods(&world.location, 1);
    let end = state_at(&world.location, 1, all.last().unwrap().to_ms).unwrap();
    assert_eq!(end.1, node.replica.state_hash().unwrap());
    all.len()
}

#[test]
fn the_log_is_not_trimmed_before_it_is_copied() {
    assert_eq!(periods_after_a_burst(true), 1);
}

#[test]
fn log_that_was_trimmed_anyway_is_a_gap_that_a_snapshot_ends() {
    assert_eq!(periods_after_a_burst(false), 2);
}

#[test]
fn nodes_share_a_location_with_each_other_and_with_ordinary_snapshots() {
    let world = World::new();
    let one = world.start(1);
    let two = world.start(2);
    let both = one.write();
    one.archive();
    two.fetch(&one);
    two.archive();
    let only_two = world.clocks.now();
    let ordinary = world.location.create(&one.replica, &CreateOptions::default(), &quiet).unwrap();
    assert_eq!(world.location.list().unwrap().len(), 1);
    assert_eq!(world.location.prune(0, None).unwrap(), [ordinary.manifest().id.clone()]);
    assert_eq!(state_at(&world.location, 1, both).unwrap().0, 1);

    let error = plan(&world.location, &[1], Some(only_two)).unwrap_err().to_string();
    assert!(error.contains("node 01010101: 2023-11-14T22:13:21.000Z to"), "{error}");
    let error = plan(&world.location, &[3], None).unwrap_err().to_string();
    assert!(error.contains("exactly one of the nodes"), "{error}");
}

#[test]
fn a_writer_stops_when_a_copy_of_its_datastore_takes_the_archive_over() {
    let world = World::new();
    let node = world.start(1);
    writer(&node.replica, &world.location, &world.clocks).copy().unwrap();
    let before = files(&world.archive_dir(1));
    node.write();
    assert!(matches!(node.writer.copy(), Err(ArchiveError::OtherWriter { .. })));
    assert!(files(&world.archive_dir(1)) == before);
}
