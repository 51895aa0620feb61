//! What pruning removes, and what it must not.

use super::*;

/// Writes once every seven hours. Each write is followed by a snapshot.
fn run(node: &Node, writes: usize) -> Vec<u64> {
    let step = |_| {
        let written = node.write();
        node.clocks.pass(7 * HOUR_MS);
        node.archive();
        written
    };
    (0..writes).map(step).collect()
}

#[test]
fn the_whole_period_stays_readable_and_only_own_files_are_removed() {
    let world = World::new();
    let node = world.start(1);
    let mut written = run(&node, 2);
    let first = world.archive_dir(1).join("000001");
    let second = world.archive_dir(1).join("000002");
    // One has a name that the index lists, and one the name of the next log file.
    let foreign = ["000000.log", "000001.log", "notes.txt"];
    foreign.iter().for_each(|name| fs::write(first.join(name), [b'x'; 100]).unwrap());
    assert!(second.is_dir());
    written.extend(run(&node, 5));

    let day_ago = world.clocks.now() - 24 * HOUR_MS;
    let from_ms = periods(&world.location, 1)[0].from_ms;
    assert!((day_ago - 7 * HOUR_MS..=day_ago).contains(&from_ms));
    let before = written.iter().filter(|at_ms| **at_ms <= day_ago).count();
    assert_eq!(state_at(&world.location, 1, day_ago).unwrap().0, before as u64);
    assert!(!second.exists());
    assert_eq!(Vec::from_iter(files(&first).into_keys()), foreign.map(PathBuf::from));
}

#[test]
fn a_clock_that_jumps_forward_prunes_nothing() {
    let world = World::new();
    let node = world.start(1);
    let written = run(&node, 2);
    let right_ms = world.clocks.now();
    world.clocks.jump_to(right_ms + 1000 * 24 * HOUR_MS);
    node.archive();
    node.writer.snapshot().unwrap();
    node.writer.prune().unwrap();
    node.close();
    // A restart under the wrong clock looks like a long downtime.
    let node = world.start(1);
    node.writer.prune().unwrap();
    world.clocks.jump_to(right_ms);
    let later = node.write();
    node.archive();
    assert!(!node.writer.is_snapshot_due());
    let counts = [written[0], later].map(|at_ms| state_at(&world.location, 1, at_ms).unwrap().0);
    assert_eq!(counts, [1, 3]);
}

#[test]
fn a_clock_that_is_set_back_loses_no_write() {
    let world = World::new();
    let node = world.start(1);
    let written = run(&node, 1);
    node.write();
    world.clocks.jump_to(START_MS - 24 * HOUR_MS);
    node.write();
    node.archive();
    let [period] = periods(&world.location, 1)[..] else { unreachable!("there is one period") };
    let counts = [written[0], period.to_ms].map(|at_ms| state_at(&world.location, 1, at_ms).unwrap().0);
    assert_eq!(counts, [1, 3]);
}

#[test]
fn an_idle_node_needs_no_file_older_than_one_and_a_half_periods() {
    let world = World::new();
    let node = world.start(1);
    node.write();
    for _ in 0..12 {
        world.clocks.pass(6 * HOUR_MS);
        node.archive();
        assert!(world.clocks.now() - periods(&world.location, 1)[0].from_ms <= 37 * HOUR_MS);
    }
}

#[test]
fn the_archive_of_a_lost_volume_stays_until_the_node_has_its_writes_or_it_is_deleted() {
    for catches_up in [true, false] {
        let world = World::new();
        let node = world.start(1);
        let peer = world.start(2);
        run(&node, 2);
        peer.fetch(&node);
        node.close();
        fs::remove_dir_all(world.datastore(1)).unwrap();
        let node = world.start(1);
        let [named] = &node.writer.last_copies()[..] else { unreachable!("the old period is named") };
        run(&node, 6);
        assert_eq!(node.writer.last_copies(), std::slice::from_ref(named));
        assert!(!world.archive_dir(1).join("000001").exists() && !node.writer.is_pruning_due());
        assert_eq!(world.merged(None).unwrap().0, 8);

        if catches_up {
            node.fetch(&peer)
        } else {
            fs::remove_dir_all(&named.place).unwrap()
        }
        node.writer.verify(true).unwrap();
        node.archive();
        assert_eq!((node.writer.last_copies(), node.writer.missing()), (Vec::new(), None));
        assert!(!Path::new(&named.place).exists());
    }
}

#[test]
fn a_retired_nodes_archive_goes_after_a_period_of_uptime_unless_it_is_the_last_copy() {
    let world = World::new();
    let node = world.start(1);
    let handed_over = world.start(2);
    let lost = world.start(3);
    run(&handed_over, 2);
    node.fetch(&handed_over);
    run(&lost, 2);
    [2, 3].into_iter().for_each(|other| world.clocks.retire(1, other));
    let survey = |node: &Node| {
        node.archive();
        node.writer.prune_retired().unwrap();
        node.archive();
    };
    survey(&node);
    let right_ms = world.clocks.now();
    let before = files(&world.archive_dir(2));
    world.clocks.jump_to(right_ms + 1000 * 24 * HOUR_MS);
    node.writer.prune_retired().unwrap();
    assert!(files(&world.archive_dir(2)) == before);
    world.clocks.jump_to(right_ms);

    world.clocks.pass(20 * HOUR_MS);
    survey(&node);
    assert!(!world.archive_dir(2).join("000001").exists() && world.archive_dir(2).join("000003").exists());
    node.close();
    let node = world.start(1);
    world.clocks.pass(5 * HOUR_MS);
    survey(&node);
    assert!(!world.archive_dir(2).exists());
    let [kept] = &node.writer.last_copies()[..] else { unreachable!("one archive is kept") };
    assert_eq!(state_at(&world.location, 3, kept.to_ms).unwrap().0, 2);
    fs::remove_dir_all(&kept.place).unwrap();
    survey(&node);
    assert!(!world.archive_dir(3).exists() && node.writer.last_copies().is_empty());
}
