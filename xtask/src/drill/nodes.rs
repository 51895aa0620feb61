//! The nodes of a drill: their datastores, addresses, settings and processes.

use super::script::Script;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::{Process, log_tail, reserve_address, retry};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::fs::File;

/// The names that members can have.
pub const NAMES: [char; 4] = ['a', 'b', 'c', 'd'];

/// The addresses of this name are for nodes that run beside the cluster.
const OUTSIDE: char = 'z';

/// All nodes keep their snapshots and log archives in one folder.
pub const BACKUPS: &str = "--history 30d --snapshot-dir backups";

/// A datastore with its own key. It displays as its folder: `b5` is named `b`, and is the drill's fifth datastore.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Node {
    pub name: char,
    pub serial: usize,
}

impl fmt::Display for Node {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.name, self.serial)
    }
}

/// The cluster as its operator has configured it.
pub struct Cluster {
    pub script: Script,
    /// The nodes that belong to the cluster, whether they run or not.
    pub members: BTreeSet<Node>,
    pub voters: BTreeSet<char>,
    /// The cluster's name, unless it has the default one.
    pub name: Option<&'static str>,
    processes: BTreeMap<Node, Process>,
    datastores: usize,
    /// Locks that keep other tests off the ports.
    _ports: Vec<File>,
}

impl Cluster {
    /// Reserves the addresses of each name, and puts them in variables such as `listen_a` and `http_a`.
    pub fn new(mut script: Script) -> Result<Self> {
        let mut ports = Vec::new();
        script.record("# These ports must be free.");
        for name in NAMES.into_iter().chain([OUTSIDE]) {
            for listener in ["listen", "http"] {
                let (address, lock) = reserve_address()?;
                script.set(&format!("{listener}_{name}"), &address.to_string());
                ports.push(lock);
            }
        }
        let (members, voters, processes) = Default::default();
        Ok(Self { script, members, voters, name: None, processes, datastores: 0, _ports: ports })
    }

    /// The members that have a process.
    pub fn running(&self) -> Vec<Node> {
        self.members.iter().copied().filter(|node| self.processes.contains_key(node)).collect()
    }

    /// Creates a datastore with a certificate, and makes it a member. Its node id is in the variable `id_NODE`.
    pub fn create(&mut self, name: char) -> Result<Node> {
        self.datastores += 1;
        let node = Node { name, serial: self.datastores };
        self.script.capture(&format!("id_{node}"), &format!("numax ca issue --data {node}"))?;
        self.members.insert(node);
        Ok(node)
    }

    pub fn id(&self, node: Node) -> &str {
        self.script.value(&format!("id_{node}"))
    }

    /// The `--cluster` and `--voter` flags. A restored node needs neither.
    pub fn settings(&self) -> String {
        let name = self.name.iter().map(|name| format!("--cluster {name}"));
        Vec::from_iter(name.chain(self.voters.iter().map(|voter| format!("--voter {voter}")))).join(" ")
    }

    /// Starts a node with the usual settings. [`Cluster::wait_until_started`] waits for it.
    pub fn launch(&mut self, node: Node) -> Result<()> {
        self.launch_with(node, &format!("{BACKUPS} {}", self.settings()))
    }

    /// Starts a node that dials the other members.
    pub fn launch_with(&mut self, node: Node, flags: &str) -> Result<()> {
        let peers = self.members.iter().filter(|peer| **peer != node);
        let peers = String::from_iter(peers.map(|peer| format!(" --peer {}", self.address(*peer, "listen"))));
        self.launch_alone(node, &format!("--listen {}{peers} {flags}", self.address(node, "listen")))
    }

    /// Starts a node that has no cluster address, unless `flags` gives it one.
    pub fn launch_alone(&mut self, node: Node, flags: &str) -> Result<()> {
        let name = node.name;
        let http = self.address(node, "http");
        let line =
            format!("numax serve --data {node} --node-name {name} --http {http} --trusted-keys $key {flags}");
        let process = self.script.serve(&node.to_string(), &line)?;
        self.processes.insert(node, process);
        Ok(())
    }

    /// Waits until the node has loaded its modules and caught up, or has given up waiting for its peers.
    pub fn wait_until_started(&mut self, node: Node) -> Result<()> {
        self.wait_for_status(node, r#""state": *"(ready|unavailable|revoked)""#)
    }

    /// Waits until the node's status in JSON matches a regular expression.
    pub fn wait_for_status(&mut self, node: Node, pattern: &str) -> Result<()> {
        let waited =
            self.script.wait_until(&format!("numax status --json --node {node} | grep -qE '{pattern}'"));
        self.check_processes().and(waited)
    }

    pub fn start(&mut self, node: Node) -> Result<()> {
        self.launch(node)?;
        self.wait_until_started(node)
    }

    /// Starts the members that are down, all at once.
    pub fn start_all(&mut self) -> Result<()> {
        let stopped =
            Vec::from_iter(self.members.iter().copied().filter(|it| !self.processes.contains_key(it)));
        stopped.iter().try_for_each(|node| self.launch(*node))?;
        self.running().into_iter().try_for_each(|node| self.wait_until_started(node))
    }

    /// Shuts a node down gracefully.
    pub fn stop(&mut self, node: Node) -> Result<()> {
        let status = self.signal(node, "TERM")?;
        ensure!(status.success(), "{node} shut down with {status}; its log:\n{}", self.log_tail(node));
        Ok(())
    }

    pub fn kill(&mut self, node: Node) -> Result<()> {
        self.signal(node, "KILL").map(drop)
    }

    /// Fails if a node has exited by itself.
    pub fn check_processes(&mut self) -> Result<()> {
        for (node, process) in &mut self.processes {
            if let Some(status) = process.0.try_wait()? {
                bail!(
                    "{node} ended with {status}; its log:\n{}",
                    log_tail(&self.script.log(&node.to_string()))
                );
            }
        }
        Ok(())
    }

    pub fn status(&mut self, node: Node) -> Result<Value> {
        self.script.query_json(&format!("numax status --json --node {node}"))
    }

    /// The ids of the peers that the node has a link with.
    pub fn links(&mut self, node: Node) -> Result<BTreeSet<String>> {
        let peers = self.script.query_json(&format!("numax peers --json --node {node}"))?;
        let linked = peers.as_array().into_iter().flatten().filter(|peer| peer["transport"].is_string());
        Ok(linked.filter_map(|peer| peer["id"].as_str().map(str::to_owned)).collect())
    }

    /// The variable that has the node's `listen` or `http` address, with its dollar sign.
    pub fn address(&self, node: Node, listener: &str) -> String {
        format!("${listener}_{}", if self.members.contains(&node) { node.name } else { OUTSIDE })
    }

    fn signal(&mut self, node: Node, signal: &str) -> Result<std::process::ExitStatus> {
        self.check_processes()?;
        let mut process = self.processes.remove(&node).with_context(|| format!("{node} is not running"))?;
        self.script.run(&format!("kill -{signal} $pid_{node}"))?;
        self.script.record(&format!("wait $pid_{node}"));
        retry(self.script.timeout(), || {
            process.0.try_wait()?.with_context(|| format!("{node} has not stopped"))
        })
    }

    fn log_tail(&self, node: Node) -> String {
        log_tail(&self.script.log(&node.to_string()))
    }
}
