//! What members do for each other.

use crate::world::{World, id, pair};
use numax_crdt::NodeId;
use numax_swim::{Event, Life, Message, Profile, Report, Says, State, Update};

/// So many nodes that know only the first.
fn star(nodes: u8) -> World {
    let mut world = World::new();
    world.start(0, &[]);
    (1..nodes).for_each(|node| {
        world.start(node, &[0]);
    });
    world.run(5);
    assert!(world.whole(), "{:?}", world.changes);
    world
}

fn believes(world: &World, of: NodeId, state: State) -> bool {
    world.nodes.keys().filter(|by| **by != of).all(|by| world.state(of, *by) == Some(state))
}

#[test]
fn nodes_that_know_only_the_first_stay_linked_when_it_dies() {
    let mut world = star(3);
    world.kill(id(0));
    assert!(world.links.contains(&pair(id(1), id(2))), "they found each other before");
    world.run(15);
    assert!(believes(&world, id(0), State::Dead));
    assert!(world.whole());
}

#[test]
fn a_large_cluster_links_with_few_and_all_know_of_a_death() {
    let mut world = star(40);
    world.run(70);
    let most = world
        .nodes
        .keys()
        .map(|node| world.links.iter().filter(|link| link.0 == *node || link.1 == *node).count());
    assert!(most.max().unwrap() <= 16, "links that nobody needs have ended");
    // Its links stay, as when a machine loses power: nobody tells the others.
    world.nodes.remove(&id(7));
    world.run(12);
    assert!(believes(&world, id(7), State::Dead));
    assert!(world.changes.iter().all(|(_, of, state)| *of == id(7) || *state == State::Alive));
}

#[test]
fn a_member_that_is_cut_off_from_one_neighbour_refutes_it() {
    let mut world = star(4);
    world.cut.insert(pair(id(1), id(2)));
    world.run(600);
    assert!(!world.changes.iter().any(|(_, _, state)| *state == State::Dead), "{:?}", world.changes);
    let accused = world.changes.iter().filter(|(_, _, state)| *state == State::Suspect).count();
    assert!((1..80).contains(&accused), "accused {accused} times");
}

#[test]
fn halves_find_each_other_again() {
    let mut world = star(20);
    let ids: Vec<NodeId> = world.nodes.keys().copied().collect();
    let (one, other) = ids.split_at(8);
    for a in one {
        for b in other {
            world.cut.insert(pair(*a, *b));
            if world.links.contains(&pair(*a, *b)) {
                world.unlink(pair(*a, *b));
            }
        }
    }
    world.run(60);
    assert_eq!(world.state(other[0], one[0]), Some(State::Dead));
    world.cut.clear();
    let before = world.changes.len();
    world.run(5);
    assert!(world.whole());
    assert!(!world.changes[before..].iter().any(|(_, _, state)| *state == State::Dead));
}

#[test]
fn a_node_says_goodbye_and_comes_back() {
    let mut world = star(3);
    world.give(id(1), Event::Leave);
    world.run(1);
    assert!(believes(&world, id(1), State::Left));
    world.kill(id(1));
    world.run(10);
    assert!(believes(&world, id(1), State::Left), "nobody accuses it");
    world.start(1, &[0]);
    world.run(2);
    assert!(world.whole());
}

#[test]
fn a_restarted_node_is_known_again_even_if_its_clock_went_back() {
    let mut world = star(3);
    world.kill(id(1));
    world.start_as(1, 5, vec!["n1".into()], &[2]);
    world.run(3);
    assert!(world.whole());
    assert!(world.nodes[&id(0)].member(id(1)).unwrap().life().began > 5);
}

#[test]
fn behind_one_listener_a_crash_is_known_as_soon_as_elsewhere() {
    let mut world = World::new();
    world.start(0, &[]);
    (1..6).for_each(|node| _ = world.start_as(node, world.now, vec![], &[0]));
    world.run(5);
    for crashed in [id(3), id(0)] {
        world.nodes.remove(&crashed);
        world.run(15);
        assert!(believes(&world, crashed, State::Dead));
    }
}

#[test]
fn a_member_whose_address_another_has_taken_is_not_looked_for_there() {
    let mut world = star(3);
    world.kill(id(2));
    world.start_as(3, world.now, vec!["n2".into()], &[0]);
    world.run(60);
    world.dialled.clear();
    world.run(60);
    assert!(!world.dialled.contains(&id(2)));
}

#[test]
fn a_node_that_knows_nobody_who_lives_is_found_among_many_that_have_left() {
    let mut world = star(3);
    world.kill(id(0));
    for job in 10..210 {
        let addresses = if job % 2 == 0 { vec![format!("n{job}")] } else { vec![] };
        let job = world.start_as(job, world.now, addresses, &[1]);
        world.run(1);
        world.give(job, Event::Leave);
        world.run(1);
        world.kill(job);
    }
    world.kill(id(2));
    world.run(20);
    world.start(2, &[0]);
    world.run(45);
    assert!(world.whole());
}

#[test]
fn nodes_that_do_not_listen_dial_their_neighbours() {
    let mut world = World::new();
    world.start(0, &[]);
    for node in 1..5 {
        let addresses = if node < 3 { vec![] } else { vec![format!("n{node}")] };
        world.start_as(node, world.now, addresses, &[0]);
    }
    world.run(10);
    assert!(world.whole());
    for (a, b) in [(1, 2), (1, 3), (1, 4), (2, 3), (2, 4)] {
        assert_eq!(world.links.contains(&pair(id(a), id(b))), (a, b) != (1, 2), "{a} and {b}");
    }
    world.run(60);
    assert!(!world.changes.iter().any(|(_, _, state)| *state != State::Alive), "{:?}", world.changes);
}

#[test]
fn what_a_node_says_of_itself_reaches_all() {
    let mut world = star(5);
    let profile = Profile::new("new".into(), vec!["n1".into()], vec![7; 512].into()).unwrap();
    world.give(id(1), Event::Profile(profile.clone()));
    world.run(1);
    for node in [0, 2, 3, 4] {
        assert_eq!(*world.nodes[&id(node)].member(id(1)).unwrap().profile(), profile);
    }
}

#[test]
fn two_processes_with_one_key_do_not_outdo_each_other_for_ever() {
    let mut world = star(3);
    // The second runs in a world of its own, and their updates are carried over by hand.
    let node = id(1);
    let mut lives = vec![];
    for _ in 0..10 {
        let mut life = world.nodes[&id(0)].member(node).unwrap().life();
        lives.push(life);
        life.renewed += 1;
        let profile = Profile::new("twin".into(), vec![], Default::default()).unwrap();
        let says = Says::Alive(profile.into());
        let updates = Message::Updates(vec![Update { node, life, says }]);
        world.give(id(0), Event::Message { peer: id(2), message: updates });
        world.run(1);
    }
    assert_eq!(world.reports, [(node, Report::Twin)]);
    assert!(lives[9].renewed <= lives[0].renewed + 11, "{lives:?}");
}

#[test]
fn a_node_that_said_goodbye_is_found_again_when_its_only_contact_is_gone() {
    let mut world = star(3);
    world.kill(id(0));
    world.give(id(1), Event::Leave);
    world.run(1);
    world.kill(id(1));
    world.run(60);
    world.start(1, &[0]);
    world.run(20);
    assert!(world.whole());
}

#[test]
fn no_lie_is_too_great_to_be_refuted() {
    for began in [1 << 44, u64::MAX] {
        let mut world = star(3);
        let update = |says| Update { node: id(1), life: Life { began, renewed: u32::MAX }, says };
        let lie = Message::Updates(vec![update(Says::Alive(Default::default())), update(Says::Left)]);
        world.give(id(0), Event::Message { peer: id(2), message: lie });
        world.run(5);
        assert!(world.whole(), "{began}");
    }
}
