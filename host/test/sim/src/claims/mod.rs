//! Claims on whole simulated nodes, with the real protocols and datastores.
//!
//! - `claims`: no key has two owners at once, in any node's rows or among all marks, and a claim that returned true, or that
//!   a node has reported as the owner, stays until it is given up or expires.
//! - `progress`: once the faults end, every node can claim a new key, and no contested key stays blocked.

mod host;
mod run;
mod stories;

pub(crate) use self::run::name;
pub use self::stories::Story;
pub use crate::owners::Counts;
pub use numax_claims::Planted;

use crate::net::NetFaults;
use crate::owners::Voter;
use crate::plan::NodePlan;
use crate::trace::stream;
use crate::world::World;
use crate::{Outcome, Plan};
use numax_claims::{TIMEOUT_MS, VoterList};
use numax_crdt::NodeId;
use numax_replica::{CoreConfig, Durability};
use rand::RngExt;
use rand::rngs::ChaCha8Rng;

/// Each planted bug, with the story that finds it.
pub const PLANTED: [(Planted, Story); 8] = [
    (Planted::HalfIsEnough, Story::Partition),
    (Planted::VoteWithoutStoring, Story::Race),
    (Planted::NewDiskVotesAtOnce, Story::LostDisk),
    (Planted::NewDiskCopiesOneVoter, Story::LostDisk),
    (Planted::ForgottenVotesCount, Story::ForgottenVote),
    (Planted::EvictWithoutAsking, Story::MissedMark),
    (Planted::NewListAtOnce, Story::OtherList),
    (Planted::MarkCountsAtOnce, Story::UnconfirmedMark),
];

/// Within so many seeds, each planted bug must be found.
pub const WITHIN: u64 = 12;

/// The first seed with which a story shows two owners, or a lost claim, because of a planted bug.
#[must_use]
pub fn find(bug: Planted, story: Story, first_seed: u64) -> Option<u64> {
    let is_found =
        |seed: &u64| run(*seed, story, Some(bug)).1.violations.first().is_some_and(|it| it.kind == "claims");
    (first_seed..first_seed + WITHIN).find(is_found)
}

/// Runs one story with one seed.
#[must_use]
pub fn run(seed: u64, story: Story, planted: Option<Planted>) -> (Counts, Outcome) {
    let rng = &mut stream(seed, u64::MAX, 0);
    let is_random = story == Story::Random;
    let plan = plan(seed, is_random, rng);
    let (mut world, voters) = with_voters(&plan, is_random, rng);
    world.owners.planted = planted;
    // Safety must not depend on the timeout. With a long one, a ballot stays open while a voter recovers.
    world.owners.timeout_ms = if story == Story::ForgottenVote { 8 * TIMEOUT_MS } else { TIMEOUT_MS };
    world.wait_for_voters();
    let voters = story.tell(&mut world, voters, rng);
    world.check_recovery(&voters, stories::KEYS);
    let counts = world.owners.counts;
    world.calm_down();
    (counts, world.finish())
}

/// The cluster of a run. A script has five nodes that can all connect.
pub(crate) fn plan(seed: u64, is_random: bool, rng: &mut ChaCha8Rng) -> Plan {
    let nodes = if is_random && rng.random_bool(0.3) { 6 } else { 5 };
    // On a ring behind firewalls, most votes cross other nodes.
    let is_ring = is_random && rng.random_bool(0.3);
    let is_near = |(a, b): &(usize, usize)| !is_ring || b - a == 1 || b - a == nodes - 1;
    let is_lossy = is_random && rng.random_bool(0.3);
    // Short logs make nodes catch up by state transfers.
    let has_short_log = is_random && rng.random_bool(0.3);
    let durability = match rng.random_range(0..3) {
        0 => Durability::Fsync,
        1 => Durability::None,
        _ => Durability::default(),
    };
    Plan {
        nodes: (0..nodes)
            .map(|_| NodePlan { start: Some(0), skew: rng.random_range(-7_200_000..7_200_000), newer: 0 })
            .collect(),
        lines: (0..nodes).flat_map(|a| (a + 1..nodes).map(move |b| (a, b))).filter(is_near).collect(),
        open: !is_ring,
        durability,
        net: if is_lossy {
            NetFaults { loss: 10, duplicates: 10, reorder: 20, ..NetFaults::default() }
        } else {
            NetFaults::default()
        },
        active_ms: u64::MAX,
        segment_bytes: if has_short_log { 2_000 } else { 1 << 20 },
        op_log_budget: if has_short_log { 8_000 } else { 1 << 30 },
        ..Plan::bare(seed)
    }
}

/// A world whose first nodes are the voters, and their list.
pub(crate) fn with_voters<'a>(
    plan: &'a Plan,
    is_random: bool,
    rng: &mut ChaCha8Rng,
) -> (World<'a>, VoterList) {
    let Plan { durability, segment_bytes, op_log_budget, .. } = *plan;
    let config =
        CoreConfig { durability, segment_bytes, op_log_budget, ..CoreConfig::new(NodeId::default()) };
    let mut world = World::new(plan, config, numax_cluster::Config::default());
    world.slow_jobs = is_random && rng.random_bool(0.2);
    let nodes = plan.nodes.len();
    let voting = if nodes > 5 { 5 } else { 3 };
    let voting = if is_random && rng.random_bool(0.2) { 1 } else { voting };
    let voters = VoterList::from_iter((0..voting).map(name));
    let voter = |node| Voter { name: name(node), voters: voters.clone(), ..Voter::default() };
    world.owners.machines = (0..nodes).map(voter).collect();
    world.owners.timeout_ms = TIMEOUT_MS;
    (world, voters)
}
