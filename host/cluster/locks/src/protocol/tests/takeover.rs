//! When a session is taken over, and what becomes of its turns.

use numax_claims::{AttemptId, Entry, rows};

use super::world::{World, id, key};
use crate::{Event, Failure, HolderState, Refusal, Report};

#[test]
fn a_holder_that_is_down_loses_its_names_and_its_unconfirmed_turn() {
    let mut world = World::new();
    let first = world.lock(3, "seat");
    world.cut_off([3]);
    let second = world.lock(1, "seat");
    world.pass(2_500);
    world.finish(3, first);
    assert_eq!(world.granted, [first]);
    world.pass(3_000);
    world.finish(1, second);
    assert!(world.reports.iter().any(|(_, report)| *report == Report::TookOver("d".to_owned())));
    world.cut_off([]);
    world.pass(1_500);
    assert!(matches!(world.confirmed[&first], Err(Failure::Void(_))), "{:?}", world.confirmed);
    assert!(world.is_free() && world.get(3) == 1);
    let third = world.lock(3, "seat");
    world.finish(3, third);
    assert_eq!(world.get(0), 2);
}

#[test]
fn a_takeover_publishes_a_proposal_that_one_voter_has() {
    let mut world = World::new();
    let turn = world.lock(3, "seat");
    world.slow.extend([(3, 0), (3, 1), (3, 2)]);
    world.finish(3, turn);
    world.cut_off([3]);
    world.deliver(3, 0);
    assert_eq!(world.get(0), 0);
    world.pass(7_000);
    assert_eq!(world.get(1), 1);
    assert!(world.found(1).locks.is_empty());
}

#[test]
fn a_restarted_holder_takes_its_own_session_over_at_once() {
    let mut world = World::new();
    let turn = world.lock(0, "seat");
    world.cut_off([0]);
    world.finish(0, turn);
    world.restart(0);
    world.cut_off([]);
    world.pass(1_500);
    assert!(world.is_free() && world.get(1) == 1);
}

#[test]
fn a_turn_that_may_not_wait_for_a_takeover_is_told_so() {
    let mut world = World::new();
    world.lock(3, "seat");
    world.cut_off([3]);
    let turn = world.request(1, "seat", false);
    world.pass(50);
    assert_eq!(world.refused[&turn], Refusal::HolderDown);
}

#[test]
fn a_turn_that_ends_after_an_operators_takeover_is_void() {
    let mut world = World::new();
    let writer = world.lock(0, "seat");
    let reader = world.lock(0, "other");
    let session = *world.found(1).sessions.keys().next().unwrap();
    world.step(1, Event::TakeOver(session));
    world.pass(5);
    assert!(world.is_free());
    world.finish(0, writer);
    world.end(0, reader, |_| Ok(()));
    world.pass(500);
    assert!([writer, reader].iter().all(|turn| matches!(world.confirmed[turn], Err(Failure::Void(_)))));
    assert!(world.is_free() && world.get(0) == 0);
}

#[test]
fn a_long_turn_keeps_its_lock() {
    let mut world = World::new();
    let turn = world.lock(3, "seat");
    world.pass(20_000);
    world.finish(3, turn);
    assert_eq!(world.confirmed[&turn], Ok(()));
}

#[test]
fn the_hold_of_an_older_release_is_never_taken_over() {
    let mut world = World::new();
    let hold = Entry {
        id: AttemptId { run: 1, number: 1 },
        owner: format!("1/{}/1/1/1", id(3)),
        node: id(3),
        time_ms: 0,
        expires_ms: None,
        marked: true,
        won: true,
        vetoed: false,
    };
    world.write(3, |draft| draft.as_system(|draft| rows::put_won(draft, &key("seat"), &hold)));
    world.pass(5);
    world.cut_off([3]);
    let turn = world.lock(1, "seat");
    world.pass(20_000);
    assert!(world.why_refused(turn).contains("numax locks release"), "{:?}", world.refused);
    assert_eq!(world.nodes[1].locks.holder_state(&hold), HolderState::Abandoned);
    assert_eq!(world.found(1).locks, [(key("seat"), vec![hold])]);
}
