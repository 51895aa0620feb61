//! What happens in a run. Random faults rarely line up as the hardest cases need, so those have scripts.
//!
//! A script has the voters 0, 1 and 2. Node 3 is the holder. Node 4 is often the only one that gets its last batch.

use super::random;
use crate::holders::{Guest, Stage};
use crate::plan::{Crash, Step};
use crate::world::World;
use numax_claims::VoterList;
use rand::rngs::ChaCha8Rng;

const HOLDER: usize = 3;
const WITNESS: usize = 4;

/// Time enough for a committed batch to be synced and to cross a line, in milliseconds.
const DELIVERY_MS: u64 = 600;

/// What happens in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Story {
    /// Turns of every kind, among random faults of every kind.
    Random,
    /// Clients on all nodes keep locking one name. None may be refused, and each node must get its share.
    Crowd,
    /// Two turns take two names in opposite orders on two nodes. At least one is refused, and both names become free.
    OppositeOrders,
    /// Another node waits while a turn runs for long.
    SlowTurn,
    /// The holder loses power while its batch waits for a sync.
    PowerCut,
    /// The holder is restored from a snapshot that lacks its last batch.
    RestoredHolder,
    /// The holder is retired while the only node with its last batch is cut off.
    RetiredHolder,
    /// A turn reads an unconfirmed increment on a holder that is cut off, and then loses its disk.
    Reader,
    /// The holder is cut off for so long that it is declared dead, and then returns.
    CutOffHolder,
    /// Just after a confirmation, the holder loses its disk and all other nodes lose power.
    Blackout,
    /// The holder loses its disk, and so forgets the node that has its last batch. All running nodes have restarted since they saw it.
    ForgottenMember,
    /// The node with a retired holder's last batch hands it to a member that has already answered, and then loses its disk.
    PassedBatch,
    /// A snapshot brings an unconfirmed increment back after its number was used again. This is the promise's exception.
    RevivedTurn,
}

impl Story {
    /// All stories, with their names in reports.
    pub const ALL: [(&str, Self); 13] = [
        ("random", Self::Random),
        ("crowd", Self::Crowd),
        ("opposite-orders", Self::OppositeOrders),
        ("slow-turn", Self::SlowTurn),
        ("power-cut", Self::PowerCut),
        ("restored-holder", Self::RestoredHolder),
        ("retired-holder", Self::RetiredHolder),
        ("reader", Self::Reader),
        ("cut-off-holder", Self::CutOffHolder),
        ("blackout", Self::Blackout),
        ("forgotten-member", Self::ForgottenMember),
        ("passed-batch", Self::PassedBatch),
        ("revived-turn", Self::RevivedTurn),
    ];

    /// Tells the story in a cluster whose voters all vote. Returns the list that all nodes are to have in the end.
    pub(super) fn tell(self, world: &mut World<'_>, voters: VoterList, rng: &mut ChaCha8Rng) -> VoterList {
        match self {
            Self::Random => return random::tell(world, voters, rng),
            Self::Crowd => crowd(world),
            Self::OppositeOrders => {
                let turns = [(HOLDER, [0, 1]), (WITNESS, [1, 0])]
                    .map(|(node, names)| world.begin_turn(node, &names, Guest::Increment, 1));
                turns.into_iter().for_each(|turn| _ = world.wait_for_response(turn));
            }
            Self::SlowTurn => {
                hold(world, 3_000);
                increment(world, 0);
            }
            Self::PowerCut => {
                hold(world, 200);
                world.take(&Step::SlowSync { node: HOLDER, by: 2_000, lasts: 1_000 });
                strand_batch(world, &[HOLDER, WITNESS]);
                world.take(&Step::Crash { node: HOLDER, how: Crash::Power(0), after: 0, down: 500 });
                world.split(&[WITNESS]);
                increment(world, 0);
            }
            Self::RestoredHolder => {
                hold(world, 200);
                world.take_snapshot(HOLDER);
                strand_batch(world, &[HOLDER, WITNESS]);
                world.restore_snapshot(HOLDER);
                world.split(&[WITNESS]);
                increment(world, 0);
            }
            Self::RetiredHolder => {
                hold(world, 200);
                strand_batch(world, &[HOLDER, WITNESS]);
                world.take(&Step::Leave { node: HOLDER });
                world.retire(HOLDER, 0);
                increment(world, 0);
            }
            Self::Reader => {
                hold(world, 1);
                world.begin_turn(HOLDER, &[0], Guest::Read, 1);
                strand_batch(world, &[HOLDER]);
                world.lose_disk(HOLDER);
            }
            Self::CutOffHolder => {
                hold(world, 200);
                strand_batch(world, &[HOLDER]);
                world.take(&Step::Starve);
                world.wait(20_000);
                increment(world, 0);
            }
            Self::Blackout => {
                let turn = hold(world, 1_500);
                world.wait(1_400);
                let others = [0, 1, 2, WITNESS];
                others
                    .into_iter()
                    .for_each(|node| world.take(&Step::SlowSync { node, by: 1_500, lasts: 1_500 }));
                world.wait_for_response(turn);
                world.lose_disk(HOLDER);
                for node in others {
                    world.take(&Step::Crash { node, how: Crash::Power(0), after: 0, down: 500 });
                }
            }
            Self::ForgottenMember => {
                hold(world, 200);
                strand_batch(world, &[HOLDER, WITNESS]);
                world.lose_disk(HOLDER);
                world.split(&[WITNESS]);
                (0..HOLDER).for_each(|node| world.restart(node, 100));
                increment(world, HOLDER);
            }
            Self::PassedBatch => passed_batch(world),
            Self::RevivedTurn => {
                hold(world, 200);
                strand_batch(world, &[HOLDER]);
                world.take_snapshot(HOLDER);
                world.lose_disk(HOLDER);
                world.heal();
                increment(world, 0);
                world.restore_snapshot(HOLDER);
            }
        }
        voters
    }
}

/// Begins an increment on the holder, and returns once it runs.
fn hold(world: &mut World<'_>, work_ms: u64) -> u64 {
    let turn = world.begin_turn(HOLDER, &[0], Guest::Increment, work_ms);
    world.wait_for_stage(turn, Stage::Running);
    turn
}

/// Lets the batch of the running turn reach only one side.
fn strand_batch(world: &mut World<'_>, side: &[usize]) {
    world.split(side);
    world.wait(200 + DELIVERY_MS);
}

/// Tries an increment until it is confirmed, or for 20 s.
fn increment(world: &mut World<'_>, node: usize) {
    let end = world.now + 20_000;
    world.wait_until(100, |world| {
        let turn = world.begin_turn(node, &[0], Guest::Increment, 1);
        world.wait_for_response(turn) || world.now >= end
    });
}

/// Node 0 recovers the lock. Node 2 answers it, and is then cut off with the witness.
fn passed_batch(world: &mut World<'_>) {
    hold(world, 200);
    strand_batch(world, &[HOLDER, WITNESS]);
    world.take(&Step::Starve);
    world.take(&Step::Leave { node: HOLDER });
    [0, 1, 2, WITNESS].into_iter().for_each(|node| world.learn_retirements(node, &[HOLDER].into()));
    world.retire(HOLDER, 0);
    world.wait(1_000);
    world.split(&[2, WITNESS]);
    world.wait_until(20, |world| {
        world.core(2).zip(world.core(WITNESS)).is_some_and(|(a, b)| a.vector() == b.vector())
    });
    world.lose_disk(WITNESS);
    world.split(&[2]);
    increment(world, 0);
}

fn crowd(world: &mut World<'_>) {
    const CLIENTS_PER_NODE: usize = 3;
    let nodes = world.nodes.len();
    for line in world.plan.lines.clone() {
        world.net.slow(line, 2, 10_000);
    }
    let mut clients = vec![0_u64; nodes * CLIENTS_PER_NODE];
    let mut confirmed = vec![0_u64; nodes];
    let end = world.now + 8_000;
    while world.now < end {
        for (client, turn) in clients.iter_mut().enumerate() {
            if !world.holders.turns.contains_key(turn) {
                let count =
                    confirmed.get_mut(client % nodes).filter(|_| world.holders.confirmed.contains(turn));
                count.into_iter().for_each(|count| *count += 1);
                *turn = world.begin_turn(client % nodes, &[0], Guest::Increment, 1);
            }
        }
        world.wait(5);
    }
    let counts = world.holders.counts;
    let total = confirmed.iter().sum::<u64>();
    if counts.refused + counts.unconfirmed > 0
        || confirmed.iter().any(|count| 2 * count * nodes as u64 <= total)
    {
        world.oracle.violation("progress", format!("the nodes got {confirmed:?} turns, with {counts:?}"));
    }
}
