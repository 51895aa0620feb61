//! What happens in a run. In a script, no fault overlaps a successful run, so no job may run twice.
//!
//! A script has five nodes. If it has voters, they are 0, 1 and 2. Node 3 is the first home.

use super::guests::Request;
use super::random;
use crate::job_history::Number;
use crate::plan::Step;
use crate::world::World;
use numax_claims::VoterList;
use rand::rngs::ChaCha8Rng;

/// The queue with a schedule, which has an occurrence each minute.
pub(super) const SCHEDULED: &str = "report";

const HOME: usize = 3;

/// The delay of a script's jobs, and the time in which another node surely takes them over, in milliseconds.
const DELAY_MS: u64 = 5_000;
const TAKEOVER_MS: u64 = 60_000;

/// What happens in a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Story {
    /// Requests of every kind, among random faults of every kind.
    Random,
    /// The same requests without a fault. The clocks may be hours apart.
    Calm,
    /// The same requests, while one node at a time is killed.
    Restarts,
    /// The home stays down until others have run its jobs, and then returns with its clock set back. There are no voters.
    ReturningHome,
    /// The home is cut off from the voters. It must run only its new jobs, and the majority only the old ones.
    Minority,
    /// The home is restored from a snapshot with jobs that have run since, and cannot reach its peers for a minute.
    RestoredHome,
    /// All nodes are down for five minutes. The schedule's missed occurrences must run once, and it must go on.
    Downtime,
}

impl Story {
    /// All stories, with their names in reports.
    pub const ALL: [(&str, Self); 7] = [
        ("random", Self::Random),
        ("calm", Self::Calm),
        ("restarts", Self::Restarts),
        ("returning-home", Self::ReturningHome),
        ("minority", Self::Minority),
        ("restored-home", Self::RestoredHome),
        ("downtime", Self::Downtime),
    ];

    pub(super) fn is_script(self) -> bool {
        !matches!(self, Self::Random | Self::Calm | Self::Restarts)
    }

    pub(super) fn tell(self, world: &mut World<'_>, voters: &VoterList, rng: &mut ChaCha8Rng) {
        world.workers.history.forbids_repeats = self.is_script();
        match self {
            Self::Random => random::all_faults(world, voters, rng),
            Self::Calm => random::calm(world, rng),
            Self::Restarts => random::restarts(world, rng),
            Self::ReturningHome => returning_home(world),
            Self::Minority => minority(world),
            Self::RestoredHome => restored_home(world),
            Self::Downtime => downtime(world),
        }
    }
}

/// Enqueues delayed jobs on the home, and lets them replicate and reach its disk.
fn enqueue_delayed(world: &mut World<'_>) -> Vec<Number> {
    let jobs = Vec::from_iter((0..6).map(|_| world.request(HOME, Request::plain(DELAY_MS, 10))));
    world.wait(2_000);
    jobs
}

/// Each job has run once, on the home or on another node.
fn expect_runs(world: &mut World<'_>, jobs: &[Number], on_home: bool) {
    for job in jobs {
        let nodes = world.workers.history.runners(*job);
        if !matches!(nodes[..], [node] if (node == HOME) == on_home) {
            world.oracle.violation("progress", format!("job {job} has run on the nodes {nodes:?}"));
        }
    }
}

fn returning_home(world: &mut World<'_>) {
    let jobs = enqueue_delayed(world);
    world.restart(HOME, TAKEOVER_MS);
    world.wait(TAKEOVER_MS - 1);
    expect_runs(world, &jobs, false);
    // Its peers remember it as dead since a time that is now in its future. They must count it as alive all the same.
    world.take(&Step::Jump { node: HOME, by: -3_600_000 });
    world.wait(TAKEOVER_MS);
    let jobs = enqueue_delayed(world);
    world.wait(2 * DELAY_MS);
    expect_runs(world, &jobs, true);
}

fn minority(world: &mut World<'_>) {
    // Until a node notices that it lacks the majority, it starts its old jobs.
    let old = Vec::from_iter((0..6).map(|_| world.request(HOME, Request::plain(30_000, 10))));
    world.wait(2_000);
    world.split(&[HOME, HOME + 1]);
    world.wait(20_000);
    let new = world.request(HOME, Request::plain(0, 10));
    let locked = world.request(HOME, Request { needs_majority: true, ..Request::plain(0, 10) });
    world.wait(TAKEOVER_MS);
    expect_runs(world, &old, false);
    expect_runs(world, &[new], true);
    if !world.workers.history.runners(locked).is_empty() {
        world.oracle.violation("jobs", format!("job {locked} has run without its lock's majority"));
    }
}

fn restored_home(world: &mut World<'_>) {
    let jobs = enqueue_delayed(world);
    world.take(&Step::Copy { node: HOME });
    world.wait(2 * DELAY_MS);
    expect_runs(world, &jobs, true);
    world.split(&[HOME]);
    world.replace_job_disk(HOME, true);
    world.wait(TAKEOVER_MS);
    world.heal();
    world.wait(TAKEOVER_MS);
    let new = world.request(HOME, Request::plain(0, 10));
    world.wait(DELAY_MS);
    expect_runs(world, &[new], true);
}

fn downtime(world: &mut World<'_>) {
    const MINUTE_MS: u64 = 60_000;
    world.wait_until(100, |world| world.workers.occurrences.len() == 2);
    world.wait(10_000);
    (0..world.nodes.len()).for_each(|node| world.restart(node, 5 * MINUTE_MS));
    world.wait(7 * MINUTE_MS);
    let times = &world.workers.occurrences;
    let gaps =
        Vec::from_iter(times.iter().zip(times.iter().skip(1)).map(|(a, b)| b.saturating_sub(*a) / MINUTE_MS));
    if gaps != [1, 1, 5, 1] {
        world.oracle.violation("jobs", format!("the minutes between the occurrences are {gaps:?}"));
    }
}
