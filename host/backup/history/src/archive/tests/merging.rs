//! Which archives a restore merges, and which it leaves out.

use rand::{RngExt, SeedableRng, rngs::ChaCha8Rng};

use super::*;
use crate::archive::Verdict::{Covered, Empty, Later, Revoked, RolledBack, UnusedCopy, Used};

/// Two nodes that share one write. Each then makes one that the other never gets, and both are lost.
fn lose_two_nodes(world: &World) -> u64 {
    let one = world.start(1);
    let two = world.start(2);
    let shared = one.write();
    two.fetch(&one);
    for node in [one, two] {
        node.write();
        node.archive();
        node.close();
    }
    shared
}

fn refusal(world: &World, at_ms: Option<u64>) -> String {
    world.merged(at_ms).unwrap_err().to_string()
}

#[test]
fn neither_an_empty_nor_a_lagging_node_hides_writes() {
    let world = World::new();
    let shared = lose_two_nodes(&world);
    fs::remove_dir_all(world.datastore(1)).unwrap();
    let _same_key = world.start(1);
    let _new_key = world.start(3);
    assert_eq!(world.merged(None).unwrap(), (3, vec![Used, Empty, Used, Empty]));
    assert_eq!(world.merged(Some(world.clocks.now())).unwrap().0, 3);
    assert_eq!(world.merged(Some(shared)).unwrap(), (1, vec![Covered, Later, Used, Later]));
}

#[test]
fn a_replacement_that_wrote_before_any_restore_is_merged() {
    let world = World::new();
    lose_two_nodes(&world);
    world.restore(3, None).unwrap();
    let restored = world.start(3);
    restored.write();
    restored.archive();
    let members = BTreeMap::from([(id(4).to_string(), Default::default())]);
    world.clocks.facts.lock().insert(id(4), Facts { members, ..Facts::default() });
    let replacement = world.start(4);
    replacement.write();
    replacement.archive();
    assert_eq!(world.merged(None).unwrap().0, 5);
    restored.archive();
    assert!(refusal(&world, None).contains("--from"), "now both ran at the same time");
}

#[test]
fn archives_without_writes_and_those_of_unrelated_nodes_are_refused() {
    let world = World::new();
    let one = world.start(1);
    let two = world.start(2);
    assert!(refusal(&world, None).contains("no archive has writes"));
    for node in [&one, &two] {
        node.write();
        node.archive();
    }
    let error = refusal(&world, None);
    assert!(error.contains("unrelated nodes") && error.contains("node 02020202: "), "{error}");
    carry_out(plan(&world.location, &[1, 2], None).unwrap(), &world.datastore(3), 3, |_| ()).unwrap();
    assert_eq!(state(&world.datastore(3), 3).0, 2);
}

#[test]
fn what_a_rollback_left_out_stays_out_of_later_restores() {
    for restored in [1, 3] {
        let world = World::new();
        let shared = lose_two_nodes(&world);
        let before_rollback = world.clocks.now();
        world.restore(restored, Some(shared)).unwrap();
        let node = world.start(restored);
        assert_eq!(world.merged(None).unwrap().0, 1);
        node.write();
        node.archive();
        node.close();
        world.restore(4, None).unwrap();
        world.start(4).close();
        let (count, verdicts) = world.merged(None).unwrap();
        assert_eq!((count, verdicts.iter().filter(|it| **it == RolledBack).count()), (2, 2));
        assert_eq!(world.merged(Some(before_rollback)).unwrap().0, 3);
    }
}

#[test]
fn a_snapshot_rolls_back_only_the_datastore_that_it_replaces() {
    for (restored, count) in [(&[1][..], Some(2)), (&[1, 2], Some(1)), (&[3], None)] {
        let world = World::new();
        let members = BTreeMap::from([(id(1).to_string(), Default::default())]);
        world.clocks.facts.lock().insert(id(2), Facts { members, ..Facts::default() });
        let shared = lose_two_nodes(&world);
        for node in restored {
            world.restore(*node, Some(shared)).unwrap();
            world.clocks.facts.lock().get_mut(&id(*node)).unwrap().restores[0].intent = Intent::Snapshot;
        }
        let running = Vec::from_iter(restored.iter().map(|node| world.start(*node)));
        running.iter().rev().for_each(Node::archive);
        assert_eq!(world.merged(None).ok().map(|(count, _)| count), count, "{restored:?}");
    }
}

#[test]
fn a_node_that_was_seeded_into_a_running_cluster_is_no_rollback() {
    let world = World::new();
    let shared = lose_two_nodes(&world);
    let running = world.start(1);
    world.restore(3, Some(shared)).unwrap();
    let seen = numax_snapshots::facts::Member { seen_ms: u64::MAX, ..Default::default() };
    world.clocks.facts.lock().entry(id(3)).and_modify(|facts| {
        facts.restores[0].intent = Intent::Snapshot;
        facts.members.insert(id(1).to_string(), seen);
    });
    let _seeded = world.start(3);
    running.archive();
    assert_eq!(world.merged(None).unwrap().0, 3);
}

#[test]
fn an_old_node_that_returns_after_a_rollback_counts_again() {
    let world = World::new();
    world.restore(3, Some(lose_two_nodes(&world))).unwrap();
    let new = world.start(3);
    let old = world.start(2);
    new.fetch(&old);
    new.archive();
    old.write();
    old.archive();
    assert_eq!(world.merged(None).unwrap(), (3, vec![RolledBack, Used, Covered]));
}

#[test]
fn a_copy_beside_the_cluster_is_skipped_until_it_writes_and_then_refused() {
    for at_past_time in [false, true] {
        let world = World::new();
        let node = world.start(1);
        let (first, _) = (node.write(), node.write());
        node.archive();
        world.restore(2, at_past_time.then_some(first)).unwrap();
        let copy = world.start(2);
        node.archive();
        assert_eq!(
            world.merged(None).unwrap(),
            (2, vec![Used, if at_past_time { UnusedCopy } else { Covered }])
        );
        copy.write();
        copy.archive();
        let error = refusal(&world, None);
        assert!(error.contains("test copy") && error.contains("restored on"), "{error}");
        assert_eq!(world.merged(Some(first)).unwrap().0, 1);
    }
}

#[test]
fn writes_that_only_a_revoked_node_had_are_left_out() {
    let world = World::new();
    let shared = lose_two_nodes(&world);
    world.clocks.retire(1, 2);
    world.start(1).close();
    assert_eq!(world.merged(None).unwrap(), (2, vec![Used, Revoked]));

    world.restore(3, None).unwrap();
    world.clocks.retire(3, 1);
    world.start(3).close();
    // Only the archives of retired nodes reach back to these times.
    assert_eq!(world.merged(Some(shared)).unwrap().0, 1);
    assert_eq!(
        world.merged(Some(periods(&world.location, 2)[0].to_ms)).unwrap(),
        (2, vec![Used, Revoked, Later])
    );
}

#[test]
fn a_node_that_handed_over_fills_in_for_archives_that_lag() {
    let world = World::new();
    lose_two_nodes(&world);
    world.clocks.retire(2, 2);
    world.start(2).close();
    world.clocks.facts.lock().clear();
    world.clocks.retire(1, 2);
    [1, 2].into_iter().for_each(|node| world.start(node).close());
    assert_eq!(world.merged(None).unwrap(), (3, vec![Used, Used]));
}

#[test]
fn a_node_that_handed_over_does_not_undo_a_rollback_by_a_node_that_is_now_revoked() {
    for intent in [Intent::Rollback, Intent::Snapshot] {
        let world = World::new();
        let first = world.start(1);
        let retiring = world.start(2);
        let lagging = world.start(3);
        let before = first.write();
        retiring.fetch(&first);
        lagging.fetch(&first);
        retiring.write();
        first.fetch(&retiring);
        world.clocks.retire(1, 2);
        world.clocks.retire(2, 2);
        for node in [lagging, retiring, first] {
            node.archive();
            node.close();
        }

        world.restore(1, Some(before)).unwrap();
        world.clocks.facts.lock().get_mut(&id(1)).unwrap().restores[0].intent = intent;
        let rolled_back = world.start(1);
        rolled_back.write();
        rolled_back.archive();
        world.clocks.retire(3, 1);
        let successor = world.start(3);
        successor.fetch(&rolled_back);
        rolled_back.close();
        successor.archive();
        assert_eq!(world.merged(None).unwrap().0, 2, "{intent:?}");
    }
}

#[test]
fn an_archive_without_the_clusters_name_belongs_to_the_cluster_with_its_id() {
    let world = World::new();
    world.clocks.facts.lock().entry(id(1)).or_default().name = Some("shop".to_owned());
    lose_two_nodes(&world);
    let is_own_cluster = &|_: Option<&str>, facts: &Facts| facts.name.is_some();
    let plan = Plan::new(
        &world.location,
        &Choice { at_ms: None, from: &[], known: &Facts::default(), is_own_cluster },
    );
    carry_out(plan.unwrap(), &world.datastore(3), 3, |_| ()).unwrap();
    assert_eq!(state(&world.datastore(3), 3).0, 3);
}

#[test]
fn a_rollback_holds_although_a_clock_was_ahead_before_it() {
    let world = World::new();
    let node = world.start(1);
    let (first, _) = (node.write(), node.write());
    let right_ms = world.clocks.now();
    world.clocks.jump_to(right_ms + 2 * HOUR_MS);
    node.archive();
    node.close();
    world.clocks.jump_to(right_ms);
    world.restore(1, Some(first)).unwrap();
    world.start(1).close();
    assert_eq!(world.merged(None).unwrap(), (1, vec![RolledBack, Used]));
}

#[test]
fn a_damaged_archive_fails_the_restore_only_if_no_other_has_its_writes() {
    let world = World::new();
    let one = world.start(1);
    let two = world.start(2);
    one.write();
    two.fetch(&one);
    [&one, &two].into_iter().for_each(Node::archive);
    fs::remove_file(world.archive_dir(2).join("000001/000000.log")).unwrap();
    assert_eq!(world.merged(None).unwrap(), (1, vec![Used, Covered]));
    two.write();
    two.archive();
    assert!(refusal(&world, None).contains("000000.log"));
}

/// The writes are in the first snapshots only, so no replay of a log could merge them.
#[test]
fn a_merge_equals_the_state_that_the_nodes_would_have_reached() {
    let world = World::new();
    let mut random = ChaCha8Rng::seed_from_u64(7);
    let nodes =
        [1, 2, 3].map(|number| Node::open(&world.datastore(number), number, &world.location, &world.clocks));
    for step in 0..240 {
        let node = &nodes[random.random_range(0..3)];
        let name = random.random_range(0..6).to_string();
        let mut draft = draft(&node.replica);
        let value = vec![random.random::<u8>(); random.random_range(1..3000)];
        world.clocks.pass(1);
        match random.random_range(0..8) {
            0 => draft.counter_increment(&key("n"), 1),
            1 => draft.register_set(&key(&name), value.into()),
            2 => draft.register_clear(&key(&name)),
            3 => draft.map_set(&key("map"), name.as_bytes(), value.into()),
            4 => draft.map_remove(&key("map"), name.as_bytes()),
            5 => draft.set_add(&key("set"), name.into()),
            6 => draft.set_remove(&key("set"), name.as_bytes()),
            _ => draft.text_insert(&key("text"), 0, &name),
        }
        .unwrap();
        block_on(node.replica.commit(draft.take())).unwrap();
        if step < 150 && step % 7 == 0 {
            node.fetch(&nodes[random.random_range(0..3)]);
        }
    }
    nodes.iter().for_each(Node::archive);
    assert_eq!(
        world.restore(4, None).unwrap().archives.iter().filter(|it| it.verdict == Some(Used)).count(),
        3
    );
    let restored = world.start(4);
    nodes.iter().for_each(|other| nodes[0].fetch(other));
    assert_eq!(restored.replica.state_hash().unwrap(), nodes[0].replica.state_hash().unwrap());
    // Its next batch must depend on the heads of all three.
    restored.write();
    nodes[0].fetch(&restored);
    assert_eq!(restored.replica.state_hash().unwrap(), nodes[0].replica.state_hash().unwrap());
}
