//! The faults of a soak test. Each fails the run if it does not take effect.

use super::client::{Shared, Target};
use super::nemesis::{Nemesis, Victim};
use super::network::Network;
use super::nodes::{allow_peers, metric, write_hostile_policy};
use crate::random::Random;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node};
use std::fmt;
use std::time::{Duration, Instant};

/// The share of packets that [`Fault::PacketLoss`] drops.
const LOSS_PERCENT: u64 = 10;

/// Something that is done to a node under load.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    /// The module that serves the clients is reloaded.
    Reload,
    /// The hostile module loses a grant, and gets it back.
    Revocation,
    /// SIGKILL and a new start, up to three times in a row.
    Crash,
    /// A node is cut off from its peers. Meanwhile one node crashes.
    Partition,
    /// A graceful shutdown and a new start.
    Restart,
    /// SIGSTOP, and SIGCONT later.
    Pause,
    /// Packets between all nodes are lost for 5 to 15 seconds.
    PacketLoss,
}

impl Fault {
    /// All faults, in the order in which they are injected.
    pub const ALL: [Self; 7] = [
        Self::Reload,
        Self::Revocation,
        Self::Crash,
        Self::Partition,
        Self::Restart,
        Self::Pause,
        Self::PacketLoss,
    ];
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Reload => "reload",
            Self::Revocation => "revocation",
            Self::Crash => "crash",
            Self::Partition => "partition",
            Self::Restart => "restart",
            Self::Pause => "pause",
            Self::PacketLoss => "packet loss",
        })
    }
}

/// Injects faults into random nodes.
pub struct Injector<'a> {
    shared: &'a Shared,
    targets: &'a [Target],
    network: &'a Network,
    node_ids: Vec<String>,
    random: Random,
}

impl<'a> Injector<'a> {
    /// Asks the running nodes for their ids.
    pub fn new(
        victims: &[Victim],
        shared: &'a Shared,
        targets: &'a [Target],
        network: &'a Network,
        random: Random,
    ) -> Result<Self> {
        let node_ids = victims.iter().map(|victim| node_id(&victim.node)).collect::<Result<_>>()?;
        Ok(Self { shared, targets, network, node_ids, random })
    }

    /// Injects a fault and repairs it. A partition is healed early if the run reaches its `end`.
    pub fn inject(&mut self, fault: Fault, victims: &mut [Victim], end: Instant) -> Result<()> {
        // The first node is never restarted.
        let first = usize::from(matches!(fault, Fault::Crash | Fault::Restart));
        let index = first + usize::try_from(self.random.up_to((victims.len() - 1 - first) as u64))?;
        let victim = &mut victims[index];
        let clients = (self.shared, &self.targets[index]);
        match fault {
            // On every node, so that a leak per reload adds up on the first.
            Fault::Reload => victims.iter().try_for_each(|victim| reload(&victim.node, "visits")),
            Fault::Revocation => revoke(&victim.node),
            Fault::Crash => (0..=self.random.up_to(2))
                .try_for_each(|_| victim.suffer(Nemesis::Kill, clients, &[], &mut self.random).map(drop)),
            Fault::Partition => self.partition(victims, index, end),
            Fault::Restart => victim.stop().and_then(|()| victim.node.launch()),
            Fault::Pause => victim.suffer(Nemesis::Pause, clients, &[], &mut self.random).map(drop),
            Fault::PacketLoss => self.lose_packets(),
        }
    }

    fn lose_packets(&mut self) -> Result<()> {
        let before = self.network.counts().dropped;
        self.network.set_loss(LOSS_PERCENT);
        std::thread::sleep(Duration::from_secs(5 + self.random.up_to(10)));
        self.network.set_loss(0);
        ensure!(self.network.counts().dropped > before, "no packet was dropped; the nodes bypass the relay");
        Ok(())
    }

    fn partition(&mut self, victims: &mut [Victim], index: usize, end: Instant) -> Result<()> {
        let node = &victims[index].node;
        allow_peers(node, &self.node_ids[index..=index])?;
        node.until("it has no links", AGREE, || Ok(is_connected(node) == Some(false)))?;
        self.inject(Fault::Crash, victims, end)?;

        // During a long partition the peers trim their logs, so the node needs a state transfer.
        let seconds = if self.random.up_to(5) == 0 { 90 } else { 2 + self.random.up_to(10) };
        std::thread::sleep(Duration::from_secs(seconds).min(end.saturating_duration_since(Instant::now())));

        let node = &victims[index].node;
        allow_peers(node, &self.node_ids)?;
        node.until("it reconnects", AGREE, || Ok(is_connected(node) == Some(true)))
    }
}

fn reload(node: &Node, module: &str) -> Result<()> {
    node.json(&["reload", module]).map(drop)
}

fn revoke(node: &Node) -> Result<()> {
    write_hostile_policy(node, false)?;
    reload(node, "hostile")?;
    let before = denials(node)?;
    let is_denied = || Ok(node.ask("GET", "/writes").is_ok() && denials(node).is_ok_and(|now| now > before));
    node.until("it denies writes", AGREE, is_denied)?;
    write_hostile_policy(node, true)?;
    reload(node, "hostile")
}

fn node_id(node: &Node) -> Result<String> {
    Ok(node.json(&["status"])?["id"].as_str().context("the status has no node id")?.to_owned())
}

fn denials(node: &Node) -> Result<f64> {
    metric(node, "numax_module_denials_total{module=\"hostile\"}")
}

fn is_connected(node: &Node) -> Option<bool> {
    metric(node, "numax_peers_connected").ok().map(|peers| peers > 0.0)
}
