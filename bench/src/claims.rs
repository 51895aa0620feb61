//! Group `claims`: claims on different keys, beside `fsync` writes with `copies = 2`. Three processes on loopback.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Result, ensure};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Connections under load, spread over the nodes.
const CLIENTS: u32 = 192;

/// The time between two requests of all clients together, for 1,000 a second.
const SPACING: Duration = Duration::from_millis(1);

/// What one round measures, in the order of [`round`].
const FIGURES: [(&str, &str); 4] = [
    ("a claim, one client: p99", "ms"),
    ("claims paced to 1 k/s", "call/s"),
    ("claims paced to 1 k/s: p99", "ms"),
    ("claims, 192 clients at full speed", "call/s"),
];

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let flags = ["--durability", "fsync", "--copies", "2", "--voter", "n0,n1,n2"];
    let mesh = Mesh::with_flags(product, "claims", 3, &flags)?;
    let time = Duration::from_secs(seconds);
    let mut claims = Vec::new();
    let mut writes = Vec::new();
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        mesh.wait_until_served("/claim/first").await?;
        for _ in 0..rounds {
            writes.push(round(&mesh, "write", time).await?);
            claims.push(round(&mesh, "claim", time).await?);
        }
        anyhow::Ok(())
    })?;
    let figure = |(index, (what, unit)): (usize, (&str, &'static str))| {
        let column = |rounds: &[[f64; 4]]| Vec::from_iter(rounds.iter().map(|round| round[index]));
        Figure::new("claims", what, unit, &column(&claims), "fsync write, copies = 2", &column(&writes))
    };
    Ok(FIGURES.into_iter().enumerate().map(figure).collect())
}

async fn round(mesh: &Mesh, action: &'static str, time: Duration) -> Result<[f64; 4]> {
    let (_, alone) = load(mesh, action, 1, time, Duration::ZERO).await?;
    let (paced_rate, paced) = load(mesh, action, CLIENTS, time, SPACING).await?;
    let (rate, _) = load(mesh, action, CLIENTS, time, Duration::ZERO).await?;
    Ok([p99(alone), paced_rate, p99(paced), rate])
}

/// Returns the requests a second, and the latency of each in milliseconds.
async fn load(
    mesh: &Mesh,
    action: &'static str,
    count: u32,
    time: Duration,
    spacing: Duration,
) -> Result<(f64, Vec<f64>)> {
    let mut clients = Vec::new();
    for node in mesh.nodes.iter().cycle().take(count as usize) {
        clients.push(Client::connect(node.address).await?);
    }
    let start = Instant::now();
    let running = clients.into_iter().zip(0..).map(|(client, number): (Client, u32)| {
        request(client, action, start + spacing * number..start + time, spacing * count)
    });
    let results = running.collect::<JoinSet<_>>().join_all().await;
    let latencies = results.into_iter().collect::<Result<Vec<_>>>()?.concat();
    Ok((latencies.len() as f64 / start.elapsed().as_secs_f64(), latencies))
}

/// Sends a request for a new key once in each period, or as soon as the last response has arrived.
async fn request(
    mut client: Client,
    action: &str,
    time: std::ops::Range<Instant>,
    period: Duration,
) -> Result<Vec<f64>> {
    static KEYS: AtomicU64 = AtomicU64::new(0);
    let mut next = time.start;
    let mut latencies = Vec::new();
    while next.max(Instant::now()) < time.end {
        if next > Instant::now() {
            tokio::time::sleep_until(next.into()).await;
        }
        next += period;
        let path = format!("/{action}/{:016x}", numax_crdt::mix(KEYS.fetch_add(1, Ordering::Relaxed)));
        let began = Instant::now();
        let (body, _) = client.get(&path, None).await?;
        latencies.push(began.elapsed().as_secs_f64() * 1e3);
        ensure!(body == "true", "{path} found its new key taken");
    }
    Ok(latencies)
}
