//! The short schedule of the soak test: faults of processes, clocks and disks, in quick succession.
//!
//! Some `numax run` processes with the Rust guest form a cluster over mutual TLS on loopback. Clients increment a counter and add
//! elements of their own to a set, over HTTP, each at one node. Meanwhile processes are killed and stopped, wall clocks jump,
//! a disk is full, an old copy of a datastore or of its disk is put back, a clone runs, a state transfer is cut.
//! Then everything is healed, the nodes must agree, and what
//! they agree on is compared with what clients were told (see [`super::history`]).
//!
//! What a machine does not permit is skipped and said so: clocks need a C compiler (a shim is loaded before the program; nothing in
//! the program knows of it), a small disk needs the right to mount one.

use super::check;
use super::client::{Shared, Target, work};
use super::clock::Shim;
use super::nemesis::{Nemesis, Victim};
use crate::random::Random;
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use numax_harness::{Node, connect};
use numax_testing::SmallDisk;
use std::collections::BTreeMap;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Clients of each node.
const CLIENTS: u64 = 2;

/// What a run is.
pub struct Storm<'a> {
    /// How many nodes.
    pub nodes: usize,
    /// Which faults, and when, as far as a seed can decide that.
    pub seed: u64,
    /// For how long.
    pub lasts: Duration,
    /// When commits count.
    pub durability: &'a str,
    /// What keeps the rows.
    pub engine: &'a str,
    /// With the faults that take long: full and rolled-back disks, clones, state transfers.
    pub long: bool,
}

impl Storm<'_> {
    /// Runs nodes, clients and faults for some time. Fails if a promise was broken.
    pub fn run(&self, numax: &Path, guest: &Path, home: &Path) -> Result<()> {
        let &Storm { nodes: count, seed, .. } = self;
        let &Storm { durability, engine, .. } = self;
        let mut victims = self.cluster(numax, guest, home)?;
        let targets: Vec<Target> = victims.iter().map(|victim| Target::new(victim.node.http)).collect();
        let shared = Shared::new();
        let mut random = Random::new(seed);
        let suffered = std::thread::scope(|scope| {
            for target in &targets {
                for _ in 0..CLIENTS {
                    let shared = &shared;
                    let random = Random::new(random.next());
                    scope.spawn(move || work(shared, target, random, || !shared.stop.load(Ordering::SeqCst)));
                }
            }
            let suffered = torment(self, &mut victims, (&shared, &targets), &mut random);
            shared.stop.store(true, Ordering::SeqCst);
            suffered
        })?;
        let faults = Vec::from_iter(suffered.iter().map(|(nemesis, times)| format!("{times} {nemesis}")));
        println!("storm: {count} nodes, seed {seed}, {durability}, {engine}; {}", faults.join(", "));
        ensure!(check::writes(&shared, &victims)?.ok > 0, "no element was acknowledged");
        if self.long {
            check::rows(numax, &mut victims)?;
        }
        Ok(())
    }

    /// Starts nodes that all know all. The first has a small disk, where that is permitted.
    fn cluster(&self, numax: &Path, guest: &Path, home: &Path) -> Result<Vec<Victim>> {
        let shim = skipped("clock jumps", Shim::compile(home));
        let mut victims = Vec::new();
        for index in 0..self.nodes {
            let mut node = Node::new(numax, home, &format!("n{index}"), guest)?;
            node.flag("--durability", self.durability);
            node.flag("--storage", self.engine);
            let disk = if self.long && index == 0 {
                skipped("full disks", SmallDisk::mount(&node.data, 256))
            } else {
                None
            };
            let clock = match &shim {
                Some(shim) => Some(shim.clock(home.join(format!("n{index}/clock")))?),
                None => None,
            };
            if let Some(clock) = &clock {
                clock.environment().iter().for_each(|(name, value)| node.variable(name, value));
            }
            victims.push(Victim { node, clock, small_disk: disk });
        }
        if self.long {
            self.ballast(numax, home, &victims)?;
        }
        connect(victims.iter_mut().map(|victim| &mut victim.node));
        victims.iter_mut().try_for_each(|victim| victim.node.start())?;
        victims.iter_mut().try_for_each(|victim| victim.node.ready())?;
        Ok(victims)
    }

    /// Gives all nodes many pages of rows by a snapshot. No log has them, so a node that is emptied needs a state transfer.
    fn ballast(&self, numax: &Path, home: &Path, victims: &[Victim]) -> Result<()> {
        let command = |words: &str, last: &Path| {
            let mut command = shell::program(numax);
            command.current_dir(home).env("NX_STORAGE", self.engine).env("NX_LOG_LEVEL", "warn");
            shell::output(command.args(words.split(' ')).arg(last)).map(drop)
        };
        let writer = setup::component(numax, "bench/guests/increments")?;
        command("run --data ballast --env BENCH_MODE=distinct --env BENCH_COUNT=60000", &writer)?;
        command("snapshot create --data", Path::new("ballast"))?;
        let restore = "snapshot restore ballast/snapshots/latest --data";
        victims.iter().try_for_each(|victim| command(restore, &victim.node.data))
    }
}

/// What this machine can do, or a line that says why not.
fn skipped<T>(what: &str, done: Result<T, impl std::fmt::Display>) -> Option<T> {
    done.map_err(|error| eprintln!("   skipped: {what} ({error:#})")).ok()
}

/// Does one thing after the other to one node after the other.
fn torment(
    &Storm { lasts, long, .. }: &Storm,
    victims: &mut [Victim],
    (shared, targets): (&Shared, &[Target]),
    random: &mut Random,
) -> Result<BTreeMap<Nemesis, u64>> {
    let start = Instant::now();
    let mut suffered = BTreeMap::new();
    let mut open: Vec<(usize, Nemesis)> = Vec::new();
    while start.elapsed() < lasts {
        sleep(Duration::from_millis(200 + random.up_to(800)));
        if open.is_empty() {
            // Everything once before anything comes again, in some order.
            open = victims
                .iter()
                .enumerate()
                .flat_map(|(index, victim)| {
                    victim.possible(long).into_iter().map(move |nemesis| (index, nemesis))
                })
                .collect();
        }
        let next = usize::try_from(random.up_to(open.len() as u64 - 1))?;
        let (index, nemesis) = open.swap_remove(next);
        let (before, rest) = victims.split_at_mut(index);
        let ([victim, after @ ..], Some(target)) = (rest, targets.get(index)) else { continue };
        let others: Vec<&Node> = before.iter().chain(&*after).map(|other| &other.node).collect();
        *suffered.entry(nemesis).or_default() += victim
            .suffer(nemesis, (shared, target), &others, random)
            .with_context(|| format!("{nemesis}, node {}", victim.node.name))?;
    }
    Ok(suffered)
}
