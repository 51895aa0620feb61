//! The random stories: bursts of requests of every kind, without faults, between single restarts, or among all faults.

use super::guests::Request;
use crate::plan::{Crash, Step};
use crate::workers::{Ending, Handler};
use crate::world::World;
use numax_claims::VoterList;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::{IndexedRandom, IteratorRandom};

/// The bursts of a run.
const ROUNDS: u64 = 20;

/// The fewest members that retirements leave.
const MIN_MEMBERS: usize = 3;

/// The greatest skew of a clock, in milliseconds.
const SKEW_MS: i64 = 7_200_000;

#[derive(Clone, Copy)]
enum Fault {
    Partition,
    BreakLinks,
    Kill,
    PowerCut,
    Blackout,
    Stall,
    Stop,
    Reload,
    BadDisk,
    LoseDisk,
    Restore,
    Retire,
    SetClock,
    PauseQueue,
}

const FAULTS: [Fault; 14] = [
    Fault::Partition,
    Fault::BreakLinks,
    Fault::Kill,
    Fault::PowerCut,
    Fault::Blackout,
    Fault::Stall,
    Fault::Stop,
    Fault::Reload,
    Fault::BadDisk,
    Fault::LoseDisk,
    Fault::Restore,
    Fault::Retire,
    Fault::SetClock,
    Fault::PauseQueue,
];

/// No fault happens, so nothing may run twice.
pub(super) fn calm(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    (world.workers.is_calm, world.workers.history.forbids_repeats) = (true, true);
    for round in 0..ROUNDS {
        burst(world, round, rng);
        world.wait(rng.random_range(0..15_000));
    }
}

/// One node at a time is killed or loses power. Only the runs that overlap its end or its start may repeat.
pub(super) fn restarts(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    for round in 0..ROUNDS / 2 {
        burst(world, round, rng);
        world.wait(rng.random_range(0..100));
        let node = rng.random_range(0..world.nodes.len());
        let down = *[100, 3_000, 70_000].choose(rng).unwrap_or(&0);
        let how = if rng.random_bool(0.5) { Crash::Process } else { Crash::Power(rng.random()) };
        world.take(&Step::Crash { node, how, after: 0, down });
        burst(world, round, rng);
        world.wait(down + rng.random_range(5_000..20_000));
    }
}

pub(super) fn all_faults(world: &mut World<'_>, voters: &VoterList, rng: &mut ChaCha8Rng) {
    // With every fault in every run, one would hide another.
    let count = rng.random_range(1..=FAULTS.len());
    let faults = FAULTS.into_iter().sample(rng, count);
    let nodes = world.nodes.len();
    let join_round = rng.random_range(0..ROUNDS / 2);
    for round in 0..ROUNDS {
        if round == join_round && world.nodes.last().is_some_and(|host| host.gone) {
            world.join(nodes - 1);
        }
        let node = burst(world, round, rng);
        world.wait(*[0, 5, 20, 60, 200].choose(rng).unwrap_or(&0));
        if rng.random_bool(0.3) {
            world.take(&Step::Copy { node: rng.random_range(0..nodes) });
        }
        if let Some(fault) = faults.choose(rng).filter(|_| world.members().contains(&node)) {
            inject(world, *fault, node, voters, rng);
            world.note_outages();
        }
        // A takeover needs a long fault, and the check for repeats needs a long pause after one.
        let pause = *[800, 800, 6_000, 60_000].choose(rng).unwrap_or(&1);
        world.wait(rng.random_range(0..pause));
        if rng.random_bool(0.6) {
            world.heal();
            (0..nodes).for_each(|node| world.take(&Step::Room { node }));
            world.wait(rng.random_range(0..2_000));
        }
    }
}

/// Sends requests to random nodes, and returns the last of those. The keys move on, because a finished one refuses jobs.
fn burst(world: &mut World<'_>, round: u64, rng: &mut ChaCha8Rng) -> usize {
    let mut node = 0;
    for index in 0..rng.random_range(1..16) {
        if index == 0 || rng.random_bool(0.5) {
            node = rng.random_range(0..world.nodes.len());
        }
        let key = rng.random_bool(0.5).then(|| 2 * round + rng.random_range(0..4));
        let cancels = key.is_some() && rng.random_bool(0.4);
        let delay_ms = if rng.random_bool(0.5) { 0 } else { up_to_one_of(&[50, 5_000, 40_000], rng) };
        let enqueues = (!cancels || rng.random_bool(0.6)).then(|| (delay_ms, handler(rng)));
        let needs_majority = rng.random_bool(0.1);
        let rolls_back = rng.random_bool(0.05);
        world.request(node, Request { key, cancels, enqueues, needs_majority, rolls_back });
        world.wait(up_to_one_of(&[3, 30], rng));
    }
    node
}

fn handler(rng: &mut ChaCha8Rng) -> Handler {
    let mut handler = Handler { work_ms: up_to_one_of(&[5, 100, 3_000], rng), ..Handler::default() };
    while handler.endings.len() < 4 && rng.random_bool(0.35) {
        let later = Ending::Later(up_to_one_of(&[10, 8_000], rng));
        handler.endings.extend([later, later, Ending::Retry, Ending::Retry, Ending::Fail].choose(rng));
    }
    handler
}

fn up_to_one_of(limits: &[u64], rng: &mut ChaCha8Rng) -> u64 {
    let limit = limits.choose(rng).copied().unwrap_or(0);
    rng.random_range(0..=limit)
}

fn inject(world: &mut World<'_>, fault: Fault, node: usize, voters: &VoterList, rng: &mut ChaCha8Rng) {
    let nodes = world.nodes.len();
    let down = 50 + up_to_one_of(&[2_500, 2_500, 50_000], rng);
    match fault {
        Fault::Partition => {
            let count = rng.random_range(0..nodes / 2);
            world.split(&[(0..nodes).sample(rng, count), vec![node]].concat());
        }
        Fault::BreakLinks => world.take(&Step::Starve),
        Fault::Kill => {
            world.take(&Step::Crash { node, how: Crash::Process, after: rng.random_range(0..3), down })
        }
        Fault::PowerCut => {
            let how = Crash::Power(rng.random());
            world.take(&Step::Crash { node, how, after: rng.random_range(0..3), down });
        }
        Fault::Blackout => {
            (0..nodes)
                .for_each(|node| world.take(&Step::Crash { node, how: Crash::Power(0), after: 0, down }));
        }
        Fault::Stall => world.take(&Step::Pause { node, ms: down }),
        Fault::Stop | Fault::Reload => {
            world.stop_module(node);
            world.wait(if matches!(fault, Fault::Stop) { 50 } else { down / 10 });
            if matches!(fault, Fault::Stop) {
                world.take(&Step::Stop { node, down });
            }
            // A stalled process has not stopped.
            world.workers.history.note_change(world.now);
            world.load_module(node);
        }
        Fault::BadDisk => world.take(&match rng.random_range(0..3) {
            0 => Step::Full { node, bytes: rng.random_range(0..400) },
            1 => Step::BadSync { node },
            _ => Step::SlowSync { node, by: down.min(2_500), lasts: down.min(5_000) },
        }),
        Fault::SetClock => {
            world
                .nodes
                .get_mut(node)
                .into_iter()
                .for_each(|it| it.skew = rng.random_range(-SKEW_MS..SKEW_MS));
        }
        Fault::PauseQueue => world.pause_queue(node, rng.random_bool(0.4)),
        Fault::LoseDisk | Fault::Restore | Fault::Retire => change_member(world, fault, node, voters, rng),
    }
}

/// The vote survives the loss of one voter's disk at a time. Only nodes that do not vote are retired.
fn change_member(world: &mut World<'_>, fault: Fault, node: usize, voters: &VoterList, rng: &mut ChaCha8Rng) {
    let is_voter = voters.contains(&crate::claims::name(node));
    if is_voter && (voters.names().len() == 1 || !world.are_all_settled()) {
        return;
    }
    let members = world.members();
    // A ring falls apart without two of its nodes.
    let may_shrink = members.len() > MIN_MEMBERS && (world.plan.open || world.holders.retired.is_empty());
    match fault {
        Fault::Retire if may_shrink && !is_voter => {
            world.retire(node, *members.choose(rng).unwrap_or(&node));
            world.note_outages();
            if rng.random_bool(0.7) {
                world.take(&Step::Leave { node });
            }
        }
        Fault::Retire => {}
        _ => world.replace_job_disk(node, matches!(fault, Fault::Restore)),
    }
}
