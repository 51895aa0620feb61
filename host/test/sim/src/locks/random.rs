//! The random story: bursts of turns, and a fault that mostly hits while one of them has its names.

use super::records::{JOB, NAMES};
use crate::families::{Call, FAMILIES};
use crate::holders::{Guest, Stage, Work};
use crate::plan::{Crash, Step};
use crate::world::World;
use numax_claims::VoterList;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom, SliceRandom};

/// The bursts of a run.
const ROUNDS: u64 = 24;

/// The fewest members that retirements leave.
const MIN_MEMBERS: usize = 3;

#[derive(Clone, Copy)]
enum Fault {
    Partition,
    BreakLinks,
    Kill,
    PowerCut,
    Blackout,
    Stall,
    Stop,
    BadDisk,
    LoseDisk,
    Restore,
    Retire,
    ChangeVoters,
    TakeOver,
    KillTaker,
}

const FAULTS: [Fault; 14] = [
    Fault::Partition,
    Fault::BreakLinks,
    Fault::Kill,
    Fault::PowerCut,
    Fault::Blackout,
    Fault::Stall,
    Fault::Stop,
    Fault::BadDisk,
    Fault::LoseDisk,
    Fault::Restore,
    Fault::Retire,
    Fault::ChangeVoters,
    Fault::TakeOver,
    Fault::KillTaker,
];

/// Returns the list that all nodes are to have in the end.
pub(super) fn tell(world: &mut World<'_>, mut voters: VoterList, rng: &mut ChaCha8Rng) -> VoterList {
    // With every fault in every run, one would hide another.
    let count = rng.random_range(1..=FAULTS.len());
    let faults = FAULTS.into_iter().sample(rng, count);
    let nodes = world.nodes.len();
    let count = rng.random_range(1..=NAMES.len());
    let names = NAMES.into_iter().sample(rng, count);
    let join_round = rng.random_range(0..ROUNDS / 2);
    for round in 0..ROUNDS {
        if round == join_round && world.nodes.last().is_some_and(|machine| machine.gone) {
            world.join(nodes - 1);
        }
        let turns = burst(world, &names, rng);
        let mut node = rng.random_range(0..nodes);
        if rng.random_bool(0.7) {
            node = aim_at_holder(world, rng).unwrap_or(node);
        }
        world.wait(*[0, 5, 20, 60, 200].choose(rng).unwrap_or(&0));
        turns.into_iter().filter(|_| rng.random_bool(0.05)).for_each(|turn| world.lose_client(turn));
        if rng.random_bool(0.3) {
            world.take(&Step::Copy {
                node: if rng.random_bool(0.5) { node } else { rng.random_range(0..nodes) },
            });
        }
        if let Some(fault) = faults.choose(rng).filter(|_| world.members().contains(&node)) {
            inject(world, *fault, node, &mut voters, rng);
        }
        let pause = if rng.random_bool(0.3) { 9_000 } else { 800 };
        world.wait(rng.random_range(0..pause));
        if rng.random_bool(0.5) {
            world.heal();
            (0..nodes).for_each(|node| world.take(&Step::Room { node }));
            world.wait(rng.random_range(0..2_000));
        }
        // A change of the list reaches one node after another.
        (0..nodes).filter(|_| rng.random_bool(0.4)).for_each(|node| world.set_voters(node, &voters));
    }
    voters
}

/// The same turns without a fault. Then one runs for longer than a hold may last without a report.
pub(super) fn calm(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    for _ in 0..ROUNDS / 2 {
        burst(world, &NAMES, rng);
        world.wait(rng.random_range(0..1_000));
    }
    world.wait_until(100, |world| world.open_turns().next().is_none());
    let turn = world.begin_turn(rng.random_range(0..world.nodes.len()), Work::increment(&[JOB], 20_000));
    world.wait_for_response(turn);
    world.expect_no_takeover();
}

/// A few calls on the replicated values that turns with and without locks share.
fn shared_calls(rng: &mut ChaCha8Rng) -> Vec<Call> {
    let count = rng.random_range(0..3);
    let call = |_| {
        let family = FAMILIES.into_iter().filter(|family| family.kind().is_some()).choose(rng)?;
        let (verb, _) = family.verbs().choose(rng)?;
        Some(Call {
            family: family.name(),
            verb,
            key: 0,
            item: rng.random_range(0..3),
            amount: rng.random_range(1..30),
        })
    };
    (0..count).filter_map(call).collect()
}

/// Begins turns on some of the names, several on one node at times. Retired nodes get their share.
fn burst(world: &mut World<'_>, names: &[u64], rng: &mut ChaCha8Rng) -> Vec<u64> {
    let mut turns = Vec::new();
    let mut node = 0;
    for index in 0..rng.random_range(1..8) {
        if index == 0 || rng.random_bool(0.5) {
            node = rng.random_range(0..world.nodes.len());
        }
        let count = if rng.random_bool(0.7) { 1 } else { rng.random_range(1..=names.len()) };
        let mut names = names.iter().copied().sample(rng, count);
        // A guest that locks in several calls can take its names in any order.
        if rng.random_bool(0.9) {
            names.sort_unstable()
        } else {
            names.shuffle(rng)
        }
        let guest = match rng.random_range(0..10) {
            0 | 1 => Guest::Read,
            2 => Guest::Rollback,
            3 => Guest::Trap,
            _ => Guest::Increment,
        };
        let most_ms = if rng.random_bool(0.1) { 1_000 } else { 15 };
        let work = Work::new(guest, &names, rng.random_range(0..most_ms));
        let work = Work { writes_local: rng.random_bool(0.3), calls: shared_calls(rng), ..work };
        turns.push(world.begin_turn(node, work));
        let unlocked = if rng.random_bool(0.5) { node } else { rng.random_range(0..world.nodes.len()) };
        world.turn(unlocked, &shared_calls(rng), false);
        world.wait(rng.random_range(0..10));
    }
    turns
}

/// Waits briefly for a turn to run, and returns its node. Often cuts that node off, so that at most one other gets the batch.
fn aim_at_holder(world: &mut World<'_>, rng: &mut ChaCha8Rng) -> Option<usize> {
    let holder = |world: &World<'_>| {
        world.open_turns().find(|(_, turn)| turn.stage == Stage::Running).map(|(_, turn)| turn.node)
    };
    let end = world.now + rng.random_range(0..2_000);
    world.wait_until(2, |world| world.now >= end || holder(world).is_some());
    let node = holder(world)?;
    if rng.random_bool(0.5) {
        world.split(&[node, rng.random_range(0..world.nodes.len())]);
    }
    Some(node)
}

fn inject(world: &mut World<'_>, fault: Fault, node: usize, voters: &mut VoterList, rng: &mut ChaCha8Rng) {
    let nodes = world.nodes.len();
    let down = rng.random_range(50..2_500);
    match fault {
        Fault::Partition => {
            let count = rng.random_range(1..=nodes / 2);
            world.split(&(0..nodes).sample(rng, count));
        }
        Fault::BreakLinks => world.take(&Step::Starve),
        Fault::Kill => {
            let down = down * rng.random_range(1..6);
            world.take(&Step::Crash { node, how: Crash::Process, after: rng.random_range(0..3), down });
        }
        Fault::PowerCut => {
            world.take(&Step::Crash {
                node,
                how: Crash::Power(rng.random()),
                after: rng.random_range(0..3),
                down,
            });
        }
        Fault::Blackout => {
            (0..nodes)
                .for_each(|node| world.take(&Step::Crash { node, how: Crash::Power(0), after: 0, down }));
        }
        Fault::Stall => world.take(&Step::Pause { node, ms: down * rng.random_range(1..8) }),
        Fault::Stop => world.stop_cleanly(node, down),
        Fault::TakeOver => {
            (0..nodes).filter(|_| rng.random_bool(0.5)).for_each(|at| world.take_over(node, at))
        }
        Fault::KillTaker => {
            let taker = rng.random_range(0..nodes);
            world.take_over(node, taker);
            world.wait(rng.random_range(0..400));
            world.take(&Step::Crash { node: taker, how: Crash::Power(rng.random()), after: 0, down });
        }
        Fault::BadDisk => world.take(&match rng.random_range(0..3) {
            0 => Step::Full { node, bytes: rng.random_range(0..400) },
            1 => Step::BadSync { node },
            _ => Step::SlowSync { node, by: down, lasts: 2 * down },
        }),
        Fault::LoseDisk | Fault::Restore | Fault::Retire | Fault::ChangeVoters => {
            change_member(world, fault, node, voters, rng);
        }
    }
}

/// The vote survives the loss of one voter's disk at a time, and one change of the list at a time.
fn change_member(
    world: &mut World<'_>,
    fault: Fault,
    node: usize,
    voters: &mut VoterList,
    rng: &mut ChaCha8Rng,
) {
    let members = world.members();
    let machines = members.iter().filter_map(|node| Some((*node, world.owners.machines.get(*node)?)));
    let Some(own) = machines.clone().find(|(it, _)| *it == node).map(|(_, machine)| machine.name.clone())
    else {
        return;
    };
    let spare = machines.clone().find(|(_, machine)| !voters.contains(&machine.name)).map(|(node, _)| node);
    let has_one_list = machines.clone().all(|(_, machine)| machine.voters == *voters);
    // A former voter keeps its seat, because the others may need it to complete their change of the list.
    let has_voted =
        voters.contains(&own) || machines.clone().any(|(it, machine)| it == node && machine.seat.is_some());
    let is_whole = has_one_list && world.are_all_settled();
    if voters.names().eq([own.as_str()]) || !has_one_list || (has_voted && !is_whole) {
        return;
    }
    // A ring falls apart without two of its nodes.
    let may_shrink = members.len() > MIN_MEMBERS && (world.plan.open || world.holders.retired.is_empty());
    match fault {
        Fault::LoseDisk => world.lose_disk(node),
        Fault::Restore => world.restore_snapshot(node),
        Fault::Retire if may_shrink && (spare.is_some() || !voters.contains(&own)) => {
            match rng.random_range(0..3) {
                0 => world.restart(node, 3_600_000),
                1 => world.close_locks(node),
                _ => {}
            }
            world.retire(node, *members.choose(rng).unwrap_or(&node));
            if let Some(spare) = spare.filter(|_| voters.contains(&own)) {
                world.rename(spare, own);
            }
        }
        Fault::ChangeVoters if is_whole && !voters.contains(&own) => {
            *voters = voters.names().chain([own.as_str()]).collect();
        }
        Fault::ChangeVoters if is_whole && voters.names().len() > 2 => {
            *voters = voters.names().filter(|name| *name != own).collect();
        }
        _ => {}
    }
}
