//! The stories in which a fault hits one turn at a chosen moment.
//!
//! The voters are 0, 1 and 2. Node 3 is the holder. Node 4 is often the only one that gets its last proposal.

use super::records::{DOCUMENT, FILE, JOB, NAMES};
use crate::holders::{Guest, Stage, Work};
use crate::plan::{Crash, Step};
use crate::world::World;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

pub(super) const HOLDER: usize = 3;
const WITNESS: usize = 4;

/// Time enough for a short turn to end, and for its proposal to be synced and to cross a line, in milliseconds.
const DELIVERY_MS: u64 = 300;

/// Begins turns on the holder, and returns the first once it runs. The others follow under the same hold.
fn hold<const N: usize>(world: &mut World<'_>, turns: [Work; N]) -> u64 {
    let first = turns.map(|work| world.begin_turn(HOLDER, work)).into_iter().min().unwrap_or_default();
    world.wait_for_stage(first, Stage::Running);
    first
}

fn short_turn(name: u64) -> Work {
    Work::increment(&[name], 10)
}

/// A turn that writes every kind of value.
fn whole_turn() -> Work {
    Work { writes_local: true, ..Work::increment(&NAMES, 10) }
}

/// Lets the proposal of the running turn reach only one side.
fn strand_proposal(world: &mut World<'_>, side: &[usize]) {
    world.split(side);
    world.wait(DELIVERY_MS);
}

fn cut_power(world: &mut World<'_>, node: usize) {
    world.take(&Step::Crash { node, how: Crash::Power(0), after: 0, down: 500 });
}

pub(super) fn opposite_orders(world: &mut World<'_>) {
    let first = world.begin_turn(HOLDER, Work::increment(&[JOB, DOCUMENT], 1));
    let second = world.begin_turn(WITNESS, Work::increment(&[DOCUMENT, JOB], 1));
    world.wait_for_response(first);
    world.wait_for_response(second);
    world.expect_no_takeover();
}

pub(super) fn returning_holder(world: &mut World<'_>) {
    hold(world, [short_turn(JOB), Work::new(Guest::Read, &[JOB], 1), Work::new(Guest::Rollback, &[JOB], 1)]);
    strand_proposal(world, &[HOLDER]);
    world.take_over(HOLDER, 0);
    world.increment(0, JOB);
}

pub(super) fn stranded_proposal(world: &mut World<'_>) {
    hold(world, [short_turn(JOB)]);
    strand_proposal(world, &[HOLDER, WITNESS]);
    world.wait(numax_claims::TIMEOUT_MS);
    world.restart(HOLDER, 15_000);
    world.heal();
    world.increment(0, JOB);
}

/// The first turn is confirmed. Neither its publication nor the second turn's proposal leaves the holder.
pub(super) fn one_way(world: &mut World<'_>) {
    let first =
        hold(world, [short_turn(JOB), Work::increment(&[JOB], 250), Work::new(Guest::Read, &[JOB], 1)]);
    world.split(&[2]);
    for node in [0, 1] {
        world.take(&Step::SlowSync { node, by: 1_000, lasts: 500 });
    }
    world.wait(150);
    world.take(&Step::Partition { ways: [0, 1, WITNESS].map(|node| (HOLDER, node)).into() });
    world.wait_for_response(first);
    world.take_over(HOLDER, 2);
    world.wait(50);
    world.split(&[HOLDER]);
    world.increment(0, JOB);
}

pub(super) fn lost_name(world: &mut World<'_>) {
    let blocker = world.begin_turn(WITNESS, Work::increment(&[DOCUMENT], 2_500));
    world.wait_for_stage(blocker, Stage::Running);
    let turn = world.begin_turn(HOLDER, Work::increment(&[JOB, DOCUMENT], 1));
    world.wait_until(5, |world| world.open_turn(turn).is_none_or(|turn| turn.shares.open.len() == 2));
    world.wait(DELIVERY_MS);
    world.take_over(HOLDER, 0);
    world.begin_turn(0, Work::increment(&[JOB], 4_000));
}

pub(super) fn takers(world: &mut World<'_>, rng: &mut ChaCha8Rng) {
    for _ in 0..3 {
        hold(world, [whole_turn()]);
        strand_proposal(world, &[HOLDER, WITNESS]);
        for taker in [0, 1, WITNESS] {
            world.take_over(HOLDER, taker);
        }
        world.wait(rng.random_range(0..250));
        cut_power(world, 0);
        world.wait(rng.random_range(0..250));
        world.heal();
        world.increment(1, JOB);
    }
}

pub(super) fn power_cut(world: &mut World<'_>) {
    hold(world, [Work { writes_local: true, ..short_turn(JOB) }]);
    world.take(&Step::SlowSync { node: HOLDER, by: 2_000, lasts: 1_000 });
    world.wait(1_000);
    cut_power(world, HOLDER);
    world.increment(0, JOB);
}

pub(super) fn blackout(world: &mut World<'_>) {
    let turn = hold(world, [Work::increment(&[JOB], 1_500)]);
    world.wait(1_400);
    let others = [0, 1, 2, WITNESS];
    for node in others {
        world.take(&Step::SlowSync { node, by: 1_500, lasts: 1_500 });
    }
    world.wait_for_response(turn);
    world.lose_disk(HOLDER);
    for node in others {
        cut_power(world, node);
    }
}

pub(super) fn full_disk(world: &mut World<'_>) {
    for stage in [Stage::Running, Stage::Confirming] {
        let turn = hold(world, [whole_turn()]);
        world.wait_for_stage(turn, stage);
        world.take(&Step::Full { node: HOLDER, bytes: 0 });
        world.increment(0, JOB);
        world.take(&Step::Room { node: HOLDER });
        world.increment(HOLDER, JOB);
    }
}

pub(super) fn restored_holder(world: &mut World<'_>) {
    hold(world, [whole_turn()]);
    strand_proposal(world, &[HOLDER]);
    world.take(&Step::Copy { node: HOLDER });
    world.lose_disk(HOLDER);
    world.heal();
    world.increment(0, JOB);
    world.restore_snapshot(HOLDER);
    world.increment(HOLDER, DOCUMENT);
}

pub(super) fn retired_holder(world: &mut World<'_>) {
    hold(world, [whole_turn()]);
    strand_proposal(world, &[HOLDER, WITNESS]);
    world.take(&Step::Leave { node: HOLDER });
    world.retire(HOLDER, 0);
    world.increment(0, JOB);
}

pub(super) fn clean_stop(world: &mut World<'_>) {
    world.increment(HOLDER, DOCUMENT);
    world.stop_cleanly(HOLDER, 200);
    world.increment(HOLDER, DOCUMENT);
    world.expect_no_takeover();
    if world.holders.sessions.len() > 1 {
        world.oracle.violation("origins", "a clean stop has not passed the session on".to_owned());
    }
    hold(world, [Work { writes_local: true, ..short_turn(DOCUMENT) }]);
    strand_proposal(world, &[HOLDER]);
    world.stop_cleanly(HOLDER, 200);
    world.heal();
    world.increment(HOLDER, DOCUMENT);
}

pub(super) fn large_turn(world: &mut World<'_>) {
    let work = Work { large_values: 3, ..short_turn(JOB) };
    let turn = hold(world, [work.clone()]);
    world.wait_for_response(turn);
    world.wait_until(50, |world| world.agree());
    for line in world.plan.lines.clone() {
        world.net.limit_speed(line, 2_000);
    }
    hold(world, [work]);
    world.wait_until(5, |world| world.with_draft(0, |_, draft| draft.proposing_sessions()) != Ok(Vec::new()));
    world.lose_disk(HOLDER);
    world.heal();
    world.increment(0, JOB);
}

pub(super) fn files(world: &mut World<'_>) {
    let turn = hold(world, [short_turn(FILE), Work::new(Guest::Rollback, &[FILE], 1)]);
    world.wait_for_response(turn);
    hold(world, [short_turn(FILE)]);
    strand_proposal(world, &[HOLDER]);
    world.restart(HOLDER, 100);
    world.wait(200);
    world.clean_up(HOLDER);
    world.heal();
    world.increment(0, FILE);
}
