//! Measures what adaptive fanout changes when nodes write more than some links can carry.
//!
//! All nodes write large values for some seconds, over slow links. Each case runs twice with the same seed: with a fixed
//! fanout, and with the default settings. The oracle checks both runs.

use crate::families::Call;
use crate::plan::NodePlan;
use crate::scale::{GIVE_UP_MS, SETTLED_MS};
use crate::world::World;
use crate::{Outcome, Plan};
use numax_cluster::Config;
use numax_crdt::{Kind, NodeId};
use numax_replica::CoreConfig;
use std::fmt;

/// The speed of a link in each direction: 1 Mbit/s.
const LINK_BYTES_PER_MS: u64 = 125;

/// The time between two writes of a node.
const PERIOD_MS: u64 = 250;

/// The size of a value. A write under overload sets two.
const VALUE_BYTES: u32 = 4_000;

/// For how long small writes build the trees of a warm cluster.
const WARM_UP_MS: u64 = 3_000;

/// How long the traffic is still counted after convergence, so that it includes late prunes and grafts.
const DRAIN_MS: u64 = 2_000;

/// One kind of overload.
#[derive(Clone, Copy, Debug)]
pub struct Overload {
    /// The size of the cluster.
    pub nodes: usize,
    /// For how long the nodes write.
    pub load_ms: u64,
    /// Whether the nodes have written before, so that their trees exist.
    pub is_warm: bool,
    /// Whether writers request acknowledgements, as with `network.flow_control`. They are not throttled.
    pub acks: bool,
}

/// What one run has measured.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Cost {
    /// The bytes that all nodes sent, with all headers.
    pub bytes: u64,
    /// The time from the last write until all nodes had all writes.
    pub converged_ms: u64,
    /// How many children the nodes shed.
    pub shed: u64,
}

impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let megabytes = self.bytes as f64 / 1e6;
        let seconds = self.converged_ms as f64 / 1e3;
        write!(f, "{megabytes:.0} MB, converged after {seconds:.1} s, {} children shed", self.shed)
    }
}

impl Overload {
    const COLD: Self = Self { nodes: 24, load_ms: 6_000, is_warm: false, acks: true };

    /// All cases, with their names.
    pub const ALL: [(&str, Self); 3] = [
        ("first writes", Self::COLD),
        ("first writes, no flow control", Self { acks: false, ..Self::COLD }),
        ("existing trees", Self { is_warm: true, ..Self::COLD }),
    ];

    /// Runs one seed with a fixed fanout, and then with an adaptive one.
    #[must_use]
    pub fn compare(self, seed: u64) -> [(Cost, Outcome); 2] {
        let fixed = Config { congestion_bytes: u64::MAX, ..Config::default() };
        [fixed, Config::default()].map(|protocol| self.run(seed, protocol))
    }

    fn run(self, seed: u64, protocol: Config) -> (Cost, Outcome) {
        let starts =
            (0..self.nodes as u64).map(|node| NodePlan { start: Some(10 * node), skew: 0, newer: 0 });
        let plan = Plan {
            nodes: starts.collect(),
            lines: (1..self.nodes).map(|node| (node, 0)).collect(),
            open: true,
            acks: self.acks,
            active_ms: u64::MAX,
            ..Plan::bare(seed)
        };
        let mut world = World::new(&plan, CoreConfig::new(NodeId::default()), protocol);
        world.slow_jobs = false;
        world.run_until(SETTLED_MS);
        for a in 0..self.nodes {
            (0..a).for_each(|b| world.net.limit_speed((a, b), LINK_BYTES_PER_MS));
        }
        if self.is_warm {
            self.write_for(&mut world, WARM_UP_MS, 1);
        }

        let bytes_before = world.net.bytes;
        self.write_for(&mut world, self.load_ms, VALUE_BYTES);
        let last_write = world.now;
        while world.now - last_write < GIVE_UP_MS {
            world.run_until(world.now + 100);
            if world.agree() {
                break;
            }
        }
        let converged_ms = world.now - last_write;
        world.run_until(world.now + DRAIN_MS);
        let shed = world.lives().map(|life| life.cluster.totals().children_shed).sum();
        let cost = Cost { bytes: world.net.bytes - bytes_before, converged_ms, shed };
        world.calm_down();
        (cost, world.finish())
    }

    /// Lets the nodes overwrite two registers in turn.
    fn write_for(self, world: &mut World<'_>, ms: u64, amount: u32) {
        let calls = [0, 1].map(|key| Call {
            family: Kind::Register.config_name(),
            verb: "set",
            key,
            item: 0,
            amount,
        });
        let end = world.now + ms;
        let gap = (PERIOD_MS / self.nodes as u64).max(1);
        while world.now < end {
            world.turn(world.turns as usize % self.nodes, &calls, false);
            world.run_until(world.now + gap);
        }
    }
}
