//! The rules, one at a time. The simulator tests them together, under random faults.

mod takeover;
mod world;

use bytes::Bytes;
use numax_claims::Edit;
use numax_crdt::Key;
use numax_replica::Keys;

use self::world::{World, key};
use crate::{Event, Failure, Found};

/// Longer than a hold is granted to further turns, in milliseconds.
const HOLD_MS: u64 = 100;

fn value() -> Key {
    Key::new("value").unwrap()
}

impl World {
    /// What an unlocked reader sees.
    fn get(&self, node: usize) -> u8 {
        self.draft(node).register_get(&value()).unwrap().map_or(0, |bytes| bytes[0])
    }

    /// Ends a turn with a read-modify-write.
    fn finish(&mut self, node: usize, turn: u64) {
        self.end(node, turn, |draft| {
            let next = draft.register_get(&value())?.map_or(0, |bytes| bytes[0]) + 1;
            draft.register_set(&value(), vec![next].into())
        });
    }

    fn is_free(&self) -> bool {
        (0..self.nodes.len()).all(|node| self.found(node) == Found::default())
    }
}

#[test]
fn nodes_take_turns_in_the_order_of_their_arrival_without_a_timer() {
    let mut world = World::new();
    let turns = [0, 3, 1, 2].map(|node| (node, world.lock(node, "seat")));
    let again = (0, world.lock(0, "seat"));
    world.pass(HOLD_MS);
    for (done, (node, turn)) in turns.into_iter().chain([again]).enumerate() {
        assert_eq!((world.granted.len(), usize::from(world.get(node))), (done + 1, done));
        world.finish(node, turn);
        assert_eq!(world.confirmed[&turn], Ok(()));
    }
    assert!(world.is_free() && world.nodes.iter().all(|node| node.locks.has_released_all()));
}

#[test]
fn waiting_turns_share_a_hold_and_a_ballot() {
    let mut world = World::new();
    let turns = [(); 4].map(|()| world.lock(0, "seat"));
    world.slow.extend([(0, 1), (0, 2), (0, 3)]);
    turns[..3].iter().for_each(|turn| world.finish(0, *turn));
    // The last turn only reads, but it has seen batches that no majority stores.
    world.end(0, turns[3], |_| Ok(()));
    assert!(world.confirmed.is_empty() && !world.is_free());
    assert_eq!(world.get(0), 0);
    world.slow.clear();
    world.pass(5);
    assert!(turns.iter().all(|turn| world.confirmed[turn].is_ok()) && world.is_free());
    assert_eq!(world.get(1), 3);
    let counters = world.nodes[0].locks.counters();
    assert_eq!((counters.holds, counters.granted, counters.ballots), (1, 4, 2));
}

#[test]
fn a_lock_is_granted_only_when_the_previous_batches_are_visible() {
    let mut world = World::new();
    world.slow.extend([(0, 3), (1, 3), (2, 3)]);
    let first = world.lock(0, "seat");
    world.finish(0, first);
    let second = world.lock(3, "seat");
    world.pass(1_000);
    assert_eq!((&world.granted[..], world.get(3)), (&[first][..], 0));
    world.slow.clear();
    world.pass(5);
    assert_eq!((&world.granted[..], world.get(3)), (&[first, second][..], 1));
}

#[test]
fn an_eviction_does_not_replace_a_release_that_is_on_its_way() {
    let mut world = World::new();
    world.cut_off([3]);
    world.slow.extend([(0, 1), (0, 2), (1, 2), (2, 1)]);
    let first = world.lock(0, "seat");
    // One voter gets only the attempt, and the other also the mark. Neither gets the release, or the batch before it.
    for voter in [1, 2] {
        world.deliver(0, voter);
        world.pass(5);
    }
    world.write(0, |draft| draft.register_set(&value(), vec![1].into()));
    world.step(0, Event::Cancel(first));
    let second = world.lock(1, "seat");
    world.pass(2_000);
    world.cut_off([0, 3]);
    world.slow.clear();
    world.pass(1_000);
    assert_eq!(world.granted, [first]);
    world.cut_off([]);
    assert_eq!((&world.granted[..], world.get(1)), (&[first, second][..], 1));
}

#[test]
fn a_later_turn_overwrites_one_whose_clock_was_two_hours_ahead() {
    let mut world = World::new();
    world.nodes[0].skew_ms = 7_200_000;
    for (node, text) in [(0, "earlier"), (1, "later")] {
        let turn = world.lock(node, "seat");
        let now_ms = world.wall(node);
        let text = Bytes::from(text);
        world.end(node, turn, |draft| {
            draft.register_set(&value(), text.clone())?;
            draft.map_set(&value(), b"field", text.clone())?;
            numax_expiry::set(draft, &value(), text.clone(), 86_400_000, now_ms)
        });
    }
    assert!(
        !world.nodes[1].core.clocks().ahead.is_empty(),
        "the second node has not adopted the first one's time"
    );
    for node in 0..4 {
        let mut draft = world.draft(node);
        let expiring =
            numax_expiry::get(&draft, &value(), world.wall(node)).unwrap().map(|timed| timed.value);
        let found =
            [draft.register_get(&value()).unwrap(), draft.map_get(&value(), b"field").unwrap(), expiring];
        assert_eq!(found, [(); 3].map(|()| Some(Bytes::from("later"))));
    }
}

#[test]
fn released_locks_leave_no_rows_and_no_state_and_held_ones_count_for_no_quota() {
    let mut world = World::new();
    let stored = |world: &World| world.nodes[1].core.reader().stored_in_all(u64::MAX).unwrap();
    let take = |world: &mut World, name: &str| {
        let turn = world.lock(0, name);
        let all_claims = Keys { kind: Some(numax_crdt::Kind::CLAIMS), start: String::new(), below: true };
        assert_eq!(world.nodes[0].core.reader().stored(&[all_claims], u64::MAX).unwrap(), 0);
        world.finish(0, turn);
    };
    take(&mut world, "first");
    let before = stored(&world);
    (0..200).for_each(|number| take(&mut world, &format!("key {number}")));
    // The rows that name the latest batches hold larger numbers by now.
    assert!(stored(&world) <= before + 32, "{} bytes after {before}", stored(&world));
    let locks = &world.nodes[0].locks;
    assert!(
        locks.names.is_empty() && locks.turns.is_empty() && locks.open.is_empty() && locks.ended.is_empty()
    );
}

#[test]
fn a_veto_that_has_outlived_its_attempt_is_removed() {
    let mut world = World::new();
    let turn = world.lock(0, "seat");
    let veto = Edit::Veto(key("seat"), world.found(0).locks[0].1[0].clone());
    world.step(0, Event::Cancel(turn));
    let reader = world.nodes[1].core.reader();
    world.write(1, |draft| veto.apply(&reader, draft));
    assert_eq!(world.found(1).locks, [(key("seat"), Vec::new())]);
    world.pass(5_000);
    assert!(world.is_free());
}

#[test]
fn a_turn_is_not_confirmed_on_the_minority_side_and_later_ones_fail_at_once() {
    let mut world = World::new();
    let turn = world.lock(0, "seat");
    world.cut_off([0]);
    world.finish(0, turn);
    world.pass(6_000);
    let result = &world.confirmed[&turn];
    assert!(
        matches!(result, Err(Failure::Unknown(why)) if why.contains("a lock needs 2 of the voters")),
        "{result:?}"
    );
    world.pass(1_000);
    let next = world.lock(0, "other");
    assert!(world.why_refused(next).contains("b is unreachable"), "{:?}", world.refused);
}

#[test]
fn a_closing_node_refuses_turns_and_releases_after_the_running_one() {
    let mut world = World::new();
    let running = world.lock(0, "seat");
    let waiting = world.lock(0, "seat");
    world.step(0, Event::Close { reason: "it stops".to_owned(), deadline: world.now + 100 });
    let late = world.lock(0, "other");
    assert_eq!([world.why_refused(waiting), world.why_refused(late)], ["it stops"; 2]);
    assert!(!world.nodes[0].locks.has_released_all());
    world.finish(0, running);
    assert!(world.confirmed[&running].is_ok() && world.is_free() && world.nodes[0].locks.has_released_all());
    world.step(0, Event::Reopen);
    let next = world.lock(0, "seat");
    assert_eq!(world.granted.last(), Some(&next));
}

#[test]
fn a_node_that_fails_in_line_delays_the_next_one_only_briefly() {
    let mut world = World::new();
    let [first, _, third] = [0, 3, 1].map(|node| world.lock(node, "seat"));
    world.cut_off([3]);
    world.finish(0, first);
    world.pass(250);
    assert_eq!(world.granted, [first, third]);
}
