//! Counts the instructions of a request, a commit, and applying a peer's batch. Other load hardly changes them.

use super::callgrind::{self, CountedNode};
use super::comparison::{Comparison, Kind, Metric, Verdict};
use crate::statistics::median;
use crate::workload::OPERATIONS;
use anyhow::{Context, Result, anyhow};
use numax_harness::{AGREE, Node};
use std::net::SocketAddr;
use std::path::Path;
use std::thread;
use std::time::Duration;

/// Sampling of a metric continues until it has a verdict. A busy machine needs more samples, because the node's periodic
/// work is spread over fewer requests.
const MIN_SAMPLES: usize = 12;
const MAX_SAMPLES: usize = 80;
/// The sequential requests in one sample.
const REQUESTS: u32 = 30;
/// Allows for several failed handshakes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(300);

/// One of the two programs. Fields are dropped in this order, so the nodes end before their folder is deleted.
struct Side {
    counted: CountedNode,
    peer: Option<Node>,
    client: ureq::Agent,
    /// The thousands of instructions that are subtracted from each sample.
    overhead: f64,
    _home: tempfile::TempDir,
}

/// `programs` are the base and the new program.
pub fn compare(programs: [&Path; 2], guest: &Path) -> Result<Vec<Comparison>> {
    let folder = tempfile::tempdir()?;
    let launcher = callgrind::build_launcher(folder.path())?;
    let mut sides = on_both(programs, |program| {
        Side::start(&launcher, program, guest).with_context(|| format!("starting {}", program.display()))
    })?;
    let write = format!("/{OPERATIONS}");

    let request = measure("request", &mut sides, "/")?;
    for (side, samples) in sides.iter_mut().zip(request.samples()) {
        side.overhead = median(samples);
    }
    let commit = measure("commit", &mut sides, &write)?;
    on_both(sides.each_mut(), Side::connect_peer)?;
    Ok(vec![request, commit, measure("apply", &mut sides, &write)?])
}

fn measure(name: &'static str, sides: &mut [Side; 2], path: &str) -> Result<Comparison> {
    let metric = Metric { name, unit: "k instr", higher_is_better: false, kind: Kind::Instructions };
    let mut sample_both = || on_both(sides.each_mut(), |side| side.sample(path));
    // The first sample warms up, and includes whatever happened before.
    sample_both()?;
    let mut base = Vec::new();
    let mut new = Vec::new();
    loop {
        let [of_base, of_new] = sample_both()?;
        base.push(of_base);
        new.push(of_new);
        if base.len() >= MIN_SAMPLES {
            let comparison = Comparison::new(metric, base.clone(), new.clone())?;
            if comparison.verdict() != Verdict::Inconclusive || base.len() == MAX_SAMPLES {
                eprintln!("   {name}: {} pairs of samples", base.len());
                return Ok(comparison);
            }
        }
    }
}

/// Works on both programs at the same time, so that they meet the same load.
fn on_both<T: Send, R: Send>(inputs: [T; 2], work: impl Fn(T) -> Result<R> + Sync) -> Result<[R; 2]> {
    let work = &work;
    let [base, new] = thread::scope(|scope| {
        let threads = inputs.map(|input| scope.spawn(move || work(input)));
        threads.map(|thread| thread.join().unwrap_or_else(|_| Err(anyhow!("a measurement panicked"))))
    });
    Ok([base.context("the base program")?, new.context("the new program")?])
}

impl Side {
    fn start(launcher: &Path, program: &Path, guest: &Path) -> Result<Self> {
        let home = tempfile::Builder::new().prefix("numax-gate-").tempdir()?;
        let counted = CountedNode::start(launcher, program, guest, home.path())?;
        let client = ureq::Agent::config_builder().timeout_recv_response(Some(AGREE)).build().into();
        let side = Self { counted, peer: None, client, overhead: 0.0, _home: home };
        // Reads must find a value.
        side.get(side.counted.node.http, "/1")?;
        Ok(side)
    }

    /// Sends further requests to a peer. It responds once the counted node has stored the batch, so that node gets the
    /// batches one at a time.
    fn connect_peer(&mut self) -> Result<()> {
        // On a busy machine, a counted handshake takes longer than the peer waits.
        self.counted.set_counting(false)?;
        let mut peer = self.counted.node.sibling("peer")?;
        peer.join(&[self.counted.node.cluster]);
        // QUIC acknowledges and retransmits on timers, so its work depends on the speed of the machine.
        peer.flag("--transport", "tcp");
        peer.flag("--copies", 2);
        peer.flag("--copies-wait", "60s");
        peer.launch()?;
        peer.until("it has connected", CONNECT_TIMEOUT, || Ok(self.get(peer.http, "/1").is_ok()))?;
        (self.peer, self.overhead) = (Some(peer), 0.0);
        self.counted.set_counting(true)
    }

    /// Returns the counted node's instructions for each request, in thousands.
    fn sample(&mut self, path: &str) -> Result<f64> {
        let node = self.peer.as_ref().unwrap_or(&self.counted.node);
        for _ in 0..REQUESTS {
            let response = self.get(node.http, path);
            response.with_context(|| format!("GET {path} failed; the node's log:\n{}", node.tail()))?;
        }
        Ok(self.counted.take_count()? as f64 / f64::from(REQUESTS) / 1e3 - self.overhead)
    }

    /// Any status but 2xx is an error.
    fn get(&self, address: SocketAddr, path: &str) -> Result<()> {
        self.client.get(format!("http://{address}{path}")).call()?.body_mut().read_to_vec()?;
        Ok(())
    }
}
