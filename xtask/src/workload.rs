//! The workload of the regression gate and the profilers: three nodes on loopback that run `bench/guests/turns`.

use crate::statistics::p99;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node, load};
use std::path::Path;
use std::time::{Duration, Instant};

/// The guest's folder in a checkout.
pub const GUEST: &str = "bench/guests/turns";
/// Counters that one request increments.
pub const OPERATIONS: u64 = 10;
/// In a response, the batch that was written. In a request, a batch that the node waits for.
const BATCH_HEADER: &str = "numax-batch";

/// A running cluster. It is killed when it is dropped.
pub struct Workload {
    /// All nodes replicate to each other.
    pub nodes: Vec<Node>,
    client: ureq::Agent,
    /// Write requests so far.
    writes: u64,
    _home: tempfile::TempDir,
}

impl Workload {
    /// Starts a new cluster and waits until it replicates. `configure` is applied to the first node.
    pub fn start(numax: &Path, guest: &Path, configure: impl FnOnce(&mut Node)) -> Result<Self> {
        let home = tempfile::Builder::new().prefix("numax-workload-").tempdir()?;
        let nodes = ["a", "b", "c"].into_iter().map(|name| Node::new(numax, home.path(), name, guest));
        let mut nodes = nodes.collect::<Result<Vec<_>>>()?;
        configure(&mut nodes[0]);
        let mut peers = Vec::new();
        for node in &mut nodes {
            node.join(&peers);
            node.launch()?;
            peers.push(node.cluster);
        }
        // With a global timeout, ureq would start a resolver thread for each request.
        let client = ureq::Agent::config_builder().timeout_recv_response(Some(AGREE)).build().into();
        let mut workload = Self { nodes, client, writes: 0, _home: home };
        for index in 0..workload.nodes.len() {
            workload.write(index)?;
        }
        workload.wait_for_replication()?;
        Ok(workload)
    }

    /// Makes `count` writes, one at a time and on each node in rotation. Returns the 99th percentile of the time from
    /// sending a write to having read it on both other nodes, in milliseconds.
    pub fn sync_p99(&mut self, count: usize) -> Result<f64> {
        let mut delays = Vec::new();
        for writer in (0..self.nodes.len()).cycle().take(count) {
            let start = Instant::now();
            let batch = self.write(writer)?;
            for (_, node) in self.nodes.iter().enumerate().filter(|(index, _)| *index != writer) {
                ensure!(self.read(node, Some(&batch))? == self.writes, "node {} lacks a write", node.name);
            }
            delays.push(start.elapsed().as_secs_f64() * 1e3);
        }
        Ok(p99(&delays))
    }

    /// Writes to all nodes as fast as possible. Returns operations per second, counted until every node has them all.
    pub fn throughput(&mut self, duration: Duration) -> Result<f64> {
        let start = Instant::now();
        let request = format!("GET /{OPERATIONS}");
        let writes = load::run(&Vec::from_iter(self.nodes.iter().map(|node| node.http)), &request, duration)?;
        self.writes += writes;
        self.wait_for_replication()?;
        Ok((writes * OPERATIONS) as f64 / start.elapsed().as_secs_f64())
    }

    /// The mean resident set size of a node, in MiB.
    pub fn rss(&self) -> Result<f64> {
        let bytes = self.nodes.iter().map(|node| node.memory("VmRSS")).sum::<Result<u64>>()?;
        Ok(bytes as f64 / (self.nodes.len() << 20) as f64)
    }

    /// Returns the id of the batch that was written.
    fn write(&mut self, index: usize) -> Result<String> {
        let mut response =
            self.client.get(format!("http://{}/{OPERATIONS}", self.nodes[index].http)).call()?;
        response.body_mut().read_to_vec()?;
        self.writes += 1;
        Ok(response.headers().get(BATCH_HEADER).context("the response names no batch")?.to_str()?.to_owned())
    }

    /// Returns the number of writes that a node has.
    fn read(&self, node: &Node, after_batch: Option<&str>) -> Result<u64> {
        let mut request = self.client.get(format!("http://{}/", node.http));
        if let Some(batch) = after_batch {
            request = request.header(BATCH_HEADER, batch);
        }
        Ok(request.call()?.body_mut().read_to_string()?.parse()?)
    }

    fn wait_for_replication(&self) -> Result<()> {
        let start = Instant::now();
        for node in &self.nodes {
            while self.read(node, None)? != self.writes {
                ensure!(
                    start.elapsed() < AGREE,
                    "node {} lacks writes; its log:\n{}",
                    node.name,
                    node.tail()
                );
                std::thread::sleep(Duration::from_millis(2));
            }
        }
        Ok(())
    }
}
