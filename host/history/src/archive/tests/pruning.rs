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
    let (first, second) = (world.archive_dir(1).join("000001"), world.archive_dir(1).join("000002"));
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
