//! Group `copies`: writes that wait for a second node, beside writes that do not. Three processes on loopback.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Result, ensure};
use http_body_util::BodyExt;
use hyper::Request;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Connections, spread over the nodes.
const WRITERS: u32 = 256;

/// The time between two writes of all writers together, for 10,000 writes a second.
const SPACING: Duration = Duration::from_micros(100);

/// What one round measures, in the order of [`Cluster::round`].
const FIGURES: [(&str, &str); 5] = [
    ("copies = 2, 256 writers at full speed", "write/s"),
    ("copies = 2, at full speed: p99", "ms"),
    ("copies = 2, at full speed: CPU of all nodes", "us/write"),
    ("copies = 2, 256 writers paced to 10 k/s", "write/s"),
    ("copies = 2, paced: p99", "ms"),
];

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let (one, two) = (Cluster::start(product, "1")?, Cluster::start(product, "2")?);
    let (mut baseline, mut measured) = (Vec::new(), Vec::new());
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        for cluster in [&one, &two] {
            cluster.load(Duration::from_secs(1), Duration::ZERO).await?; // warm up
        }
        for _ in 0..rounds {
            baseline.push(one.round(Duration::from_secs(seconds)).await?);
            measured.push(two.round(Duration::from_secs(seconds)).await?);
        }
        anyhow::Ok(())
    })?;
    let figure = |(index, (what, unit)): (usize, (&str, &'static str))| {
        let column = |rounds: &[[f64; 5]]| Vec::from_iter(rounds.iter().map(|round| round[index]));
        Figure::new("copies", what, unit, &column(&measured), "copies = 1", &column(&baseline))
    };
    Ok(FIGURES.into_iter().enumerate().map(figure).collect())
}

struct Cluster {
    mesh: Mesh,
    copies: &'static str,
}

impl Cluster {
    fn start(product: &Product, copies: &'static str) -> Result<Self> {
        Ok(Self { mesh: Mesh::with_flags(product, "turns", 3, &["--copies", copies])?, copies })
    }

    async fn round(&self, time: Duration) -> Result<[f64; 5]> {
        let cpu = || self.mesh.nodes.iter().map(|node| node.process.cpu_micros()).sum::<Result<f64>>();
        let before = cpu()?;
        let (rate, latencies) = self.load(time, Duration::ZERO).await?;
        let cpu_per_write = (cpu()? - before) / latencies.len() as f64;
        let (paced_rate, paced_latencies) = self.load(time, SPACING).await?;
        Ok([rate, p99(latencies), cpu_per_write, paced_rate, p99(paced_latencies)])
    }

    /// Returns the writes a second, and the latency of each in milliseconds.
    async fn load(&self, time: Duration, spacing: Duration) -> Result<(f64, Vec<f64>)> {
        let addresses: Vec<SocketAddr> = self.mesh.nodes.iter().map(|node| node.address).collect();
        let mut clients = Vec::new();
        for address in addresses.iter().cycle().take(WRITERS as usize) {
            clients.push(Client::connect(*address).await?);
        }
        let start = Instant::now();
        let writers = clients.into_iter().zip(0..).map(|(client, number): (Client, u32)| {
            write(client, self.copies, start + spacing * number..start + time, spacing * WRITERS)
        });
        let results = writers.collect::<JoinSet<_>>().join_all().await;
        let latencies = results.into_iter().collect::<Result<Vec<_>>>()?.concat();
        Ok((latencies.len() as f64 / start.elapsed().as_secs_f64(), latencies))
    }
}

/// Increments a counter once in each period, or as soon as the last response has arrived.
async fn write(
    mut client: Client,
    copies: &str,
    time: std::ops::Range<Instant>,
    period: Duration,
) -> Result<Vec<f64>> {
    let (mut next, mut latencies) = (time.start, Vec::new());
    while next.max(Instant::now()) < time.end {
        if next > Instant::now() {
            tokio::time::sleep_until(next.into()).await;
        }
        next += period;
        let began = Instant::now();
        let (head, body) = client.open(Request::get("/1").header("host", "bench")).await?.into_parts();
        body.collect().await?;
        latencies.push(began.elapsed().as_secs_f64() * 1e3);
        let stored = head.headers.get("numax-copies").map_or(Ok("1"), |value| value.to_str())?;
        ensure!(head.status == 200 && stored == copies, "a write got {} with {stored} copies", head.status);
    }
    Ok(latencies)
}
