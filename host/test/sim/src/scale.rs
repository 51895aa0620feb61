//! Large clusters of whole nodes with the settings that nodes really have: how long healing takes, and what it costs.
//!
//! Nodes know only the first two, idle for a while, and then increment one counter in turn, until the end. The oracle
//! watches as in any other run.

use crate::families::Call;
use crate::net::NetFaults;
use crate::plan::{Crash, NodePlan, Step};
use crate::world::World;
use crate::{Outcome, Plan};
use numax_crdt::{Kind, NodeId, VersionVector};
use numax_replica::CoreConfig;
use numax_swim::State;

/// After how many milliseconds links that only served for joining are gone.
pub(crate) const SETTLED_MS: u64 = 75_000;

/// After how many milliseconds a cluster that has not healed is given up.
pub(crate) const GIVE_UP_MS: u64 = 60_000;

/// What happens to the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fault {
    /// Each node in turn is killed, and started a second later.
    Rolling,
    /// A tenth of all packets is lost throughout, and for a minute the cluster is in halves.
    Partition,
}

/// A scenario.
#[derive(Clone, Copy, Debug)]
pub struct Scale {
    /// What happens.
    pub fault: Fault,
    /// To how many nodes.
    pub nodes: usize,
    /// Milliseconds between two writes of each.
    pub period_ms: u64,
}

/// What one run has measured. Bytes are those that a node sends, with all headers, acknowledgements and repetitions.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    /// Milliseconds from the end of a fault until all nodes had all that was written before; for a restart also until the
    /// node and all others saw each other. The worst.
    pub healed_ms: u64,
    /// Bytes a second while nobody writes.
    pub idle: u64,
    /// Bytes beyond those for each increment that a node gets, from the first fault until the last is healed.
    pub increment: u64,
    /// Bytes of claims about members in that time, also for each increment. They are not part of `increment`: a fault
    /// costs them whether or not anybody writes.
    pub claims: u64,
    /// How often a node received each batch in that time.
    pub copies: f64,
}

impl Figures {
    /// The worse of each.
    #[must_use]
    pub fn worst(self, other: Self) -> Self {
        Self {
            healed_ms: self.healed_ms.max(other.healed_ms),
            idle: self.idle.max(other.idle),
            increment: self.increment.max(other.increment),
            claims: self.claims.max(other.claims),
            copies: self.copies.max(other.copies),
        }
    }
}

impl std::fmt::Display for Figures {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let seconds = self.healed_ms as f64 / 1e3;
        let Self { idle, increment, claims, copies, .. } = self;
        write!(
            f,
            "healed in {seconds:.1} s, idle {idle} B/s, an increment {increment} B, {copies:.2} copies"
        )?;
        if *claims < u64::MAX {
            write!(f, "; and {claims} B of claims for each")?;
        }
        Ok(())
    }
}

impl Scale {
    /// All, with their names on the command line. 200 nodes write less often, so that all their logs fit into memory.
    pub const ALL: [(&str, Self); 3] = [
        ("rolling", Self { fault: Fault::Rolling, nodes: 50, period_ms: 1_000 }),
        ("partition50", Self { fault: Fault::Partition, nodes: 50, period_ms: 1_000 }),
        ("partition200", Self { fault: Fault::Partition, nodes: 200, period_ms: 10_000 }),
    ];

    /// The worst that may be measured.
    #[must_use]
    pub fn limits(self) -> Figures {
        let healed_ms = if self.fault == Fault::Rolling { 10_000 } else { 30_000 };
        Figures {
            healed_ms,
            idle: 1_000,
            increment: if self.nodes <= 50 { 400 } else { 600 },
            claims: u64::MAX,
            copies: 1.2,
        }
    }

    /// Runs one seed.
    #[must_use]
    pub fn run(self, seed: u64) -> (Figures, Outcome) {
        let nodes = self.nodes as u64;
        let plan = Plan {
            nodes: (0..nodes).map(|node| NodePlan { start: Some(10 * node), skew: 0, newer: 0 }).collect(),
            lines: (1..self.nodes)
                .flat_map(|node| (0..node.min(2)).map(move |first| (node, first)))
                .collect(),
            open: true,
            net: NetFaults {
                packets: if self.fault == Fault::Partition { 100 } else { 0 },
                ..NetFaults::default()
            },
            active_ms: u64::MAX,
            ..Plan::bare(seed)
        };
        let mut world =
            World::new(&plan, CoreConfig::new(NodeId::default()), numax_cluster::Config::default());
        world.slow_jobs = false;
        world.run_until(SETTLED_MS);
        let before = world.net.bytes;
        let claims = world.claim_bytes;
        world.run_until(SETTLED_MS + 120_000);
        let idle = (world.net.bytes - before) / 120 / nodes;
        let idle_but_claims = idle - (world.claim_bytes - claims) / 120 / nodes;
        let keep_alive = world.net.keep_alive_bytes() / nodes;

        let mut run = Run { world, scale: self };
        // A writer's first batches find its tree.
        run.write_for(5_000 + 3 * self.period_ms);
        let began = run.world.now;
        let bytes = run.world.net.bytes;
        let stats = run.world.stats.clone();
        run.world.claim_bytes = 0;
        let healed_ms = match self.fault {
            Fault::Rolling => (0..self.nodes).map(|node| run.restart(node)).max().unwrap_or(0),
            Fault::Partition => run.partition(),
        };
        let Run { mut world, .. } = run;
        let got =
            ((world.stats.applied - stats.applied).saturating_sub(world.stats.turns - stats.turns)).max(1);
        let figures = Figures {
            healed_ms,
            idle: idle + keep_alive,
            increment: (world.net.bytes - bytes - world.claim_bytes)
                .saturating_sub(idle_but_claims * nodes * (world.now - began) / 1_000)
                / got,
            claims: world.claim_bytes / got,
            copies: (world.stats.received - stats.received) as f64 / got as f64,
        };
        world.calm_down();
        (figures, world.finish())
    }
}

struct Run<'a> {
    world: World<'a>,
    scale: Scale,
}

impl Run<'_> {
    fn write_for(&mut self, ms: u64) {
        let call =
            [Call { family: Kind::Counter.config_name(), verb: "increment", key: 0, item: 0, amount: 1 }];
        let end = self.world.now + ms;
        let gap = self.scale.period_ms / self.scale.nodes as u64;
        while self.world.now < end {
            self.world.turn(self.world.turns as usize % self.scale.nodes, &call, false);
            self.world.run_until(self.world.now + gap);
        }
    }

    /// Milliseconds until all nodes have what any has now, and something else holds.
    fn until_healed(&mut self, holds: impl Fn(&World<'_>) -> bool) -> u64 {
        let began = self.world.now;
        let mut all = VersionVector::default();
        self.world.lives().for_each(|life| all.merge(life.store.core.rows_vector()));
        let have_all =
            |world: &World<'_>| world.lives().all(|life| life.store.core.rows_vector().covers_vector(&all));
        while !(holds(&self.world) && have_all(&self.world)) && self.world.now - began < GIVE_UP_MS {
            self.write_for(100);
        }
        self.world.now - began
    }

    fn restart(&mut self, node: usize) -> u64 {
        let killed = self.world.now;
        self.world.crash(node, Crash::Process, 1_000);
        self.write_for(1_000);
        self.until_healed(|world| {
            let Some(back) = world.nodes.get(node) else { return false };
            let swims = || world.lives().map(|life| life.cluster.membership());
            let views = swims().filter_map(|swim| swim.member(back.id));
            let new =
                views.filter(|view| view.state() == State::Alive && view.life().began > back.wall(killed));
            let others = world.nodes.len() - 1;
            new.count() == others && swims().all(|swim| swim.count_living() == others)
        })
    }

    fn partition(&mut self) -> u64 {
        let nodes = self.scale.nodes;
        let pairs = (0..nodes).flat_map(|a| (0..nodes).map(move |b| (a, b)));
        self.world.take(&Step::Partition {
            ways: pairs.filter(|(a, b)| (*a < nodes / 2) != (*b < nodes / 2)).collect(),
        });
        self.write_for(15_000);
        self.world.take(&Step::Starve);
        self.write_for(45_000);
        self.world.take(&Step::Heal);
        self.until_healed(|_| true)
    }
}
