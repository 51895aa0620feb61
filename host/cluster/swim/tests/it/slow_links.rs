//! A slow link is not a dead one.

use crate::world::{World, id, pair};
use numax_swim::{Event, State};

fn two(delay_ms: u64) -> World {
    let mut world = World::new();
    world.delay_ms = delay_ms;
    world.start(0, &[]);
    world.start(1, &[0]);
    world.run(60);
    assert!(world.whole(), "{:?}", world.changes);
    world.changes.clear();
    world
}

/// For so many seconds, node 0 gets parts of a long frame from node 1.
fn receive_for(world: &mut World, seconds: u64) {
    for _ in 0..seconds {
        world.run(1);
        world.give(id(0), Event::Heard { peer: id(1) });
    }
}

#[test]
fn a_member_is_suspected_only_when_its_bytes_stop() {
    let mut world = two(10);
    world.cut.insert(pair(id(0), id(1)));
    receive_for(&mut world, 60);
    assert_eq!(world.state(id(1), id(0)), Some(State::Alive));
    world.run(3);
    assert_eq!(world.state(id(1), id(0)), Some(State::Suspect));
}

#[test]
fn a_suspect_is_declared_dead_only_when_its_bytes_stop() {
    let mut world = two(10);
    world.cut.insert(pair(id(0), id(1)));
    world.run(4);
    receive_for(&mut world, 60);
    assert_eq!(world.state(id(1), id(0)), Some(State::Suspect));
    world.run(7);
    assert_eq!(world.state(id(1), id(0)), Some(State::Dead));
}

#[test]
fn nobody_is_suspected_on_an_idle_link_with_a_round_trip_of_six_seconds() {
    let mut world = two(3_000);
    world.run(600);
    assert_eq!(world.changes, []);
    world.nodes.remove(&id(1));
    world.run(30);
    assert_eq!(world.state(id(1), id(0)), Some(State::Dead));
}
