//! Group `copies`: writes with the default settings, beside writes that wait for neither the disk nor a peer.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Result, ensure};
use http_body_util::BodyExt;
use hyper::Request;
use numax_harness::Server;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

const NODES: [usize; 2] = [1, 3];

/// Connections, spread over the nodes.
const CLIENTS: [usize; 2] = [1, 32];

const DEFAULTS: &[&str] = &["--durability", "fsync", "--copies", "auto"];
const NO_WAITS: &[&str] = &["--durability", "interval", "--copies", "1"];

/// What one round measures, in the order of [`Cluster::round`].
const FIGURES: [(&str, &str); 3] = [("rate", "write/s"), ("p99", "ms"), ("CPU of all nodes", "us/write")];

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let mut figures = Vec::new();
    for nodes in NODES {
        let safe = Cluster::start(product, nodes, DEFAULTS, nodes.min(2))?;
        let fast = Cluster::start(product, nodes, NO_WAITS, 1)?;
        for clients in CLIENTS {
            figures.extend(runtime.block_on(compare(&safe, &fast, clients, rounds, seconds))?);
        }
    }
    Ok(figures)
}

async fn compare(
    safe: &Cluster,
    fast: &Cluster,
    clients: usize,
    rounds: usize,
    seconds: u64,
) -> Result<Vec<Figure>> {
    for cluster in [safe, fast] {
        cluster.round(clients, Duration::from_secs(1)).await?; // warm up
    }
    let mut measured = Vec::new();
    let mut baseline = Vec::new();
    for _ in 0..rounds {
        baseline.push(fast.round(clients, Duration::from_secs(seconds)).await?);
        measured.push(safe.round(clients, Duration::from_secs(seconds)).await?);
    }
    let figure = |(index, (what, unit)): (usize, (&str, &'static str))| {
        let column = |rounds: &[[f64; 3]]| rounds.iter().map(|round| round[index]).collect::<Vec<_>>();
        let what = format!("defaults, nodes: {}, clients: {clients}: {what}", safe.mesh.nodes.len());
        Figure::new("copies", &what, unit, &column(&measured), "interval, copies = 1", &column(&baseline))
    };
    Ok(FIGURES.into_iter().enumerate().map(figure).collect())
}

struct Cluster {
    mesh: Mesh,
    /// How many copies each write must get.
    copies: usize,
}

impl Cluster {
    fn start(product: &Product, nodes: usize, flags: &[&str], copies: usize) -> Result<Self> {
        Ok(Self { mesh: Mesh::with_flags(product, "turns", nodes, flags)?, copies })
    }

    async fn round(&self, clients: usize, time: Duration) -> Result<[f64; 3]> {
        round(&self.mesh.nodes, self.copies, clients, time).await
    }
}

/// Spreads clients over servers. Returns the rate, the p99 and the servers' CPU time for a write.
pub async fn round(servers: &[Server], copies: usize, clients: usize, time: Duration) -> Result<[f64; 3]> {
    let mut connections = Vec::new();
    for server in servers.iter().cycle().take(clients) {
        connections.push(Client::connect(server.address).await?);
    }
    let cpu = || servers.iter().map(|server| server.process.cpu_micros()).sum::<Result<f64>>();
    let cpu_before = cpu()?;
    let start = Instant::now();
    let writers = connections.into_iter().map(|client| write(client, copies, start + time));
    let results = writers.collect::<JoinSet<_>>().join_all().await;
    let latencies = results.into_iter().collect::<Result<Vec<_>>>()?.concat();
    let writes = latencies.len() as f64;
    let rate = writes / start.elapsed().as_secs_f64();
    Ok([rate, p99(latencies), (cpu()? - cpu_before) / writes])
}

/// Increments a counter again as soon as the last response has arrived. Returns the latencies in milliseconds.
async fn write(mut client: Client, copies: usize, end: Instant) -> Result<Vec<f64>> {
    let mut latencies = Vec::new();
    while Instant::now() < end {
        let began = Instant::now();
        let (head, body) = client.open(Request::get("/1").header("host", "bench")).await?.into_parts();
        body.collect().await?;
        latencies.push(began.elapsed().as_secs_f64() * 1e3);
        let stored = head.headers.get("numax-copies").map_or(Ok("1"), |value| value.to_str())?;
        ensure!(
            head.status == 200 && stored.parse() == Ok(copies),
            "a write got {} with {stored} copies",
            head.status
        );
    }
    Ok(latencies)
}
