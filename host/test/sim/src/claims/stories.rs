//! What happens in a run. Random faults rarely line up as the hardest cases need, so those have scripts.
//!
//! A script has the voters 0, 1 and 2, and the nodes 3 and 4, which do not vote.

use super::run::{key, name};
use crate::plan::{Crash, Step};
use crate::world::World;
use numax_claims::VoterList;
use rand::RngExt;
use rand::rngs::ChaCha8Rng;
use rand::seq::IteratorRandom;

/// The number of keys that a run contests.
pub(super) const KEYS: u64 = 6;

/// The racers of [`Story::Crowd`].
const CROWD: u64 = 200;

/// The faults and claims of a random run, in bursts.
const ROUNDS: u64 = 36;

/// What happens in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Story {
    /// Races, retries, releases, expiry and evictions, among random faults of every kind.
    Random,
    /// Two nodes claim one key at the same moment. Their disks are slow, so with `fsync` their questions overtake their attempts.
    Race,
    /// Many owners on all nodes claim one key. One must get true and the others false, without a timeout.
    Crowd,
    /// Both sides of a partition claim one key.
    Partition,
    /// A voter helps a claim to win, loses its disk, and reaches only the voter that missed the claim.
    LostDisk,
    /// A voter votes, loses its disk, catches up, and votes for a rival while the first ballot is open.
    ForgottenVote,
    /// A node that has missed a mark tries to evict the attempt.
    MissedMark,
    /// A claimant is cut off between its mark and the confirmation, and its guests ask for the owner.
    UnconfirmedMark,
    /// A claimant is cut off once the voters hold its mark, so a rival must repeat its vote.
    RepeatedVote,
    /// A voter is replaced while it is cut off, and then returns.
    Returning,
    /// Some nodes get a list whose majority shares no voter with a majority of the old one.
    OtherList,
}

impl Story {
    /// All stories, with their names in reports.
    pub const ALL: [(&str, Self); 11] = [
        ("random", Self::Random),
        ("race", Self::Race),
        ("crowd", Self::Crowd),
        ("partition", Self::Partition),
        ("lost-disk", Self::LostDisk),
        ("forgotten-vote", Self::ForgottenVote),
        ("missed-mark", Self::MissedMark),
        ("unconfirmed-mark", Self::UnconfirmedMark),
        ("repeated-vote", Self::RepeatedVote),
        ("returning", Self::Returning),
        ("other-list", Self::OtherList),
    ];

    /// Tells the story in a cluster whose voters all vote. Returns the list that all nodes are to have in the end.
    pub(super) fn tell(
        self,
        world: &mut World<'_>,
        mut voters: VoterList,
        rng: &mut ChaCha8Rng,
    ) -> VoterList {
        let key = &key(0);
        match self {
            Self::Random => return random(world, voters, rng),
            Self::Race => {
                [3, 4]
                    .into_iter()
                    .for_each(|node| world.take(&Step::SlowSync { node, by: 500, lasts: 1_000 }));
                world.claim(3, key, "ada");
            }
            Self::Crowd => {
                (0..CROWD)
                    .for_each(|racer| _ = world.claim(racer as usize % 5, key, &format!("racer {racer}")));
                world.wait(6_000);
                let counts = world.owners.counts;
                if (counts.won, counts.taken) != (1, CROWD - 1) {
                    world.oracle.violation("progress", format!("{CROWD} racers got {counts:?}"));
                }
            }
            Self::Partition => {
                world.split(&[0, 3]);
                world.claim(3, key, "ada");
            }
            Self::LostDisk => {
                world.split(&[2, 4]);
                world.claim(3, key, "ada");
                world.wait(3_000);
                world.take(&Step::Wipe { node: 0 });
                world.split(&[1, 3]);
                world.wait(10_000);
            }
            Self::ForgottenVote => {
                world.split(&[0, 3]);
                world.claim(3, key, "ada");
                world.wait(1_500);
                world.take(&Step::Wipe { node: 0 });
                world.split(&[3]);
                world.wait_until(100, |world| world.is_settled(0) && world.is_settled(4));
                world.split(&[1, 3]);
            }
            Self::MissedMark => {
                world.claim(3, key, "ada");
                world.wait_until(1, |world| world.entries(4, key).is_ok_and(|entries| !entries.is_empty()));
                world.split(&[2, 4]);
            }
            Self::UnconfirmedMark => {
                world.claim(3, key, "ada");
                world.wait_until(1, |world| world.owners.has_begun_mark);
                world.split(&[3]);
                world.wait(500);
                drop(world.entries(3, key));
            }
            Self::RepeatedVote => {
                world.claim(3, key, "ada");
                world.wait_until(1, |world| {
                    world.entries(0, key).is_ok_and(|all| all.iter().any(|it| it.marked))
                });
                world.split(&[3]);
            }
            Self::Returning => {
                world.split(&[0]);
                world.rename(3, name(0));
                world.wait_until(100, |world| world.is_settled(3) && world.is_settled(4));
                world.split(&[0, 1]);
                world.claim(0, key, "ada");
            }
            Self::OtherList => {
                world.split(&[1, 2]);
                world.claim(1, key, "ada");
                voters = [0, 3, 4].map(name).into_iter().collect();
                [0, 3, 4].into_iter().for_each(|node| world.set_voters(node, &voters));
                world.wait(10_000);
            }
        }
        world.claim(4, key, "bob");
        world.wait(6_000);
        voters
    }
}

fn random(world: &mut World<'_>, mut voters: VoterList, rng: &mut ChaCha8Rng) -> VoterList {
    let nodes = world.nodes.len();
    for round in 0..ROUNDS {
        // Each key is contested for some rounds, and then less often.
        let newest = round * KEYS / ROUNDS;
        let key = &key(if rng.random_bool(0.7) { newest } else { rng.random_range(0..=newest) });
        if rng.random_bool(0.5) {
            world.release(rng.random_range(0..nodes), key);
        }
        for _ in 0..rng.random_range(1..5) {
            let ttl_ms = rng.random_bool(0.3).then(|| rng.random_range(1..6_000));
            let owner = format!("owner {}", rng.random_range(0..3));
            world.claim_with_ttl(rng.random_range(0..nodes), key, &owner, ttl_ms);
            world.turn(rng.random_range(0..nodes), &[], false);
            world.wait(rng.random_range(0..40));
        }
        // A fault mostly hits while these claims run.
        world.wait(rng.random_range(0..120));
        world.remove_expired(rng.random_range(0..nodes), key);
        fault(world, &mut voters, rng);
        if rng.random_bool(0.3) {
            world.evict_attempts(rng.random_range(0..nodes), key);
        }
        let pause = if rng.random_bool(0.25) { 5_000 } else { 600 };
        world.wait(rng.random_range(0..pause));
        // A change of the list reaches one node after another.
        (0..nodes).filter(|_| rng.random_bool(0.4)).for_each(|node| world.set_voters(node, &voters));
        (0..nodes).for_each(|node| drop(world.entries(node, key)));
    }
    voters
}

fn fault(world: &mut World<'_>, voters: &mut VoterList, rng: &mut ChaCha8Rng) {
    let nodes = world.nodes.len();
    let node = rng.random_range(0..nodes);
    let down = rng.random_range(50..2_500);
    // Claims survive the loss of one voter's disk at a time, and one change of the list at a time.
    let is_whole =
        world.owners.machines.iter().all(|machine| machine.voters == *voters) && world.are_all_settled();
    if is_whole && rng.random_bool(0.4) {
        return lose_or_change_a_voter(world, voters, node, rng);
    }
    match rng.random_range(0..12) {
        0 | 1 => {
            let count = rng.random_range(1..=nodes / 2);
            world.split(&(0..nodes).sample(rng, count));
        }
        2 => world.take(&Step::Crash { node, how: Crash::Process, after: rng.random_range(0..3), down }),
        3 => world.take(&Step::Crash { node, how: Crash::Power(rng.random()), after: 0, down }),
        4 => (0..nodes)
            .for_each(|node| world.take(&Step::Crash { node, how: Crash::Power(0), after: 0, down })),
        5 => world.take(&Step::Pause { node, ms: 3 * down }),
        6 => world.take(&Step::Starve),
        7 => world.take(&Step::Copy { node }),
        _ => world.heal(),
    }
}

fn lose_or_change_a_voter(world: &mut World<'_>, voters: &mut VoterList, node: usize, rng: &mut ChaCha8Rng) {
    let names = Vec::from_iter(world.owners.machines.iter().map(|machine| machine.name.clone()));
    let Some(own) = names.get(node) else { return };
    match rng.random_range(0..5) {
        // Nobody can replace a sole voter.
        _ if voters.names().eq([own.as_str()]) => {}
        0 => world.take(&Step::Wipe { node }),
        1 => world.take(&Step::Restore { node }),
        2 if voters.contains(own) => {
            // The old voter returns while, or after, a spare node takes its name.
            if let Some(spare) = names.iter().position(|name| !voters.contains(name)) {
                world.restart(node, rng.random_range(2_000..12_000));
                world.rename(spare, own.clone());
            }
        }
        _ if !voters.contains(own) => *voters = voters.names().chain([own.as_str()]).collect(),
        _ if voters.names().len() > 2 => *voters = voters.names().filter(|name| name != own).collect(),
        _ => {}
    }
}
