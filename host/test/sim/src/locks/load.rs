//! The stories that concern speed, fairness, and faults under a steady load. They have the same nodes as the [scripts](super::scripts).

use super::records::{JOB, NAMES};
use super::scripts::HOLDER;
use crate::holders::{Stage, Work};
use crate::plan::Step;
use crate::world::World;
use numax_locks::Query;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

/// The promised time within which a failed node's names are free, in milliseconds.
const FAILOVER_MS: u64 = 10_000;

/// For `ms`, a client on each of `nodes` sends one request after another. Returns how many were confirmed for each.
fn keep_busy(world: &mut World<'_>, nodes: &[usize], work: &Work, ms: u64) -> Vec<u64> {
    let mut turns = vec![0; nodes.len()];
    let mut confirmed = vec![0; nodes.len()];
    let end = world.now + ms;
    world.wait_until(5, |world| {
        for ((node, turn), count) in nodes.iter().zip(&mut turns).zip(&mut confirmed) {
            if world.open_turn(*turn).is_none() {
                *count += u64::from(world.holders.confirmed.contains(turn));
                *turn = world.begin_turn(*node, work.clone());
            }
        }
        world.now >= end
    });
    confirmed
}

pub(super) fn crowd(world: &mut World<'_>) {
    const CLIENTS_PER_NODE: usize = 3;
    for line in world.plan.lines.clone() {
        world.net.slow(line, 2, 10_000);
    }
    let clients: Vec<_> = (0..world.nodes.len()).flat_map(|node| [node; CLIENTS_PER_NODE]).collect();
    let confirmed = keep_busy(world, &clients, &Work::increment(&[JOB], 1), 8_000);
    let by_node: Vec<u64> = confirmed.chunks(CLIENTS_PER_NODE).map(|counts| counts.iter().sum()).collect();
    let fair_share = by_node.iter().sum::<u64>() / by_node.len() as u64;
    let counts = world.holders.counts;
    if counts.refused + counts.unconfirmed > 0 || by_node.iter().any(|count| 2 * count <= fair_share) {
        world.oracle.violation("progress", format!("the nodes got {by_node:?} turns, with {counts:?}"));
    }
    world.expect_no_takeover();
}

pub(super) fn failover(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    const OUTAGE_MS: u64 = FAILOVER_MS + 2_000;
    let nodes = world.nodes.len();
    for fault in ["killed", "frozen", "cut off"] {
        let node = rng.random_range(0..nodes);
        let turn = world.begin_turn(node, Work::increment(&[JOB], 10));
        world.wait_for_stage(turn, Stage::Running);
        world.wait(rng.random_range(0..40));
        match fault {
            "killed" => world.restart(node, OUTAGE_MS),
            "frozen" => world.take(&Step::Pause { node, ms: OUTAGE_MS }),
            _ => world.split(&[node]),
        }
        let began = world.now;
        if rng.random_bool(0.5) {
            world.begin_turn((node + 1) % nodes, Work::increment(&[JOB], 1));
        }
        world.wait_until(50, |world| world.now > began + FAILOVER_MS || has_lost_its_names(world, node));
        let took = world.now - began;
        world.holders.counts.longest_failover_ms = world.holders.counts.longest_failover_ms.max(took);
        if took > FAILOVER_MS {
            world
                .oracle
                .violation("takeover", format!("node {node} keeps its names {took} ms after it was {fault}"));
        }
        world.wait(OUTAGE_MS.saturating_sub(took));
        world.heal();
        world.increment(node, JOB);
        world.wait(5_000);
    }
}

/// Whether no other node has a claim of this node.
fn has_lost_its_names(world: &World<'_>, node: usize) -> bool {
    let id = world.nodes.get(node).map(|machine| machine.id);
    let others = (0..world.nodes.len()).filter(|other| *other != node);
    let locks = others.flat_map(|other| world.query(other, &Query::All).unwrap_or_default().locks);
    locks.flat_map(|(_, entries)| entries).all(|entry| Some(entry.node) != id)
}

pub(super) fn flapping(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    let work = Work::increment(&[JOB], 200);
    for _ in 0..4 {
        keep_busy(world, &[HOLDER, HOLDER, 0], &work, rng.random_range(500..3_000));
        world.split(&[HOLDER]);
        if rng.random_bool(0.5) {
            world.take(&Step::Starve);
        }
        world.wait(rng.random_range(1_000..8_000));
        world.heal();
    }
}

pub(super) fn returning_voter(world: &mut World<'_>) {
    let turn = world.begin_turn(HOLDER, Work::increment(&[JOB], 25_000));
    world.wait_for_stage(turn, Stage::Running);
    world.wait(1_000);
    world.split(&[0]);
    world.take(&Step::Starve);
    world.wait(17_000);
    world.heal();
    world.wait_for_response(turn);
    world.expect_no_takeover();
}

/// The voters' snapshots are the newest. The turns since the first snapshot may be lost.
pub(super) fn restored_cluster(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    let nodes = world.nodes.len();
    let mut run_turns = |world: &mut World<'_>, most_ms: u64| {
        for name in NAMES {
            world.begin_turn(rng.random_range(0..nodes), Work::increment(&[name], 10));
        }
        world.wait(rng.random_range(0..most_ms));
    };
    (0..4).for_each(|_| run_turns(world, 1_000));
    let results = world.holders.increments.results.clone();
    for node in (0..nodes).rev() {
        run_turns(world, 300);
        world.take(&Step::Copy { node });
    }
    run_turns(world, 2_000);
    (0..nodes).for_each(|node| world.restore_snapshot(node));
    world.holders.increments.results = results;
    world.owners.forget_marks();
}
