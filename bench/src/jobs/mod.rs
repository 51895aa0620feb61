//! Group `jobs`: one node beside graphile-worker on PostgreSQL, with the same durability and concurrency.

pub mod scale;
mod sides;

use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Context, Result, ensure};
use numax_harness::{Server, free_address};
use sides::Side;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::time::{sleep, timeout};

const GROUP: &str = "jobs";

/// The jobs of one run.
const JOBS: u64 = 10_000;

/// The jobs that one request enqueues.
const PER_REQUEST: u64 = 500;

/// Jobs whose start is timed, and the pause after each, in which the server becomes idle again.
const TIMED_JOBS: usize = 400;
const TIMED_PAUSE: Duration = Duration::from_millis(15);

const TIMEOUT: Duration = Duration::from_secs(180);

/// The runs of one side.
#[derive(Default)]
struct Runs {
    per_second: Vec<f64>,
    cpu_micros_each: Vec<f64>,
}

/// `baseline` is another program, for the module without queues. Without one, the program is compared with itself.
pub fn run(
    product: &Product,
    baseline: Option<&Product>,
    rounds: usize,
    seconds: u64,
) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let wasm = product.guest("jobs")?;
    let mut figures = Vec::new();
    for durability in ["interval", "fsync"] {
        figures.extend(runtime.block_on(beside_graphile(product, &wasm, durability, rounds))?);
    }
    figures.extend(without_queues(product, baseline, rounds, seconds)?);
    Ok(figures)
}

async fn beside_graphile(
    product: &Product,
    wasm: &Path,
    durability: &str,
    rounds: usize,
) -> Result<Vec<Figure>> {
    eprintln!("jobs: beside graphile-worker, with the durability {durability}");
    let sides = [
        Side::numax(product, wasm, durability).await?,
        Side::graphile(durability, "plain")?,
        Side::graphile(durability, "batched")?,
    ];
    let mut all = [(); 3].map(|()| Runs::default());
    for side in &sides {
        drain(side, JOBS / 5, &mut Runs::default()).await?;
    }
    for _ in 0..rounds {
        for (side, runs) in sides.iter().zip(&mut all) {
            drain(side, JOBS, runs).await?;
        }
    }
    let [ours, plain, batched] = all;
    let mut figures = Vec::new();
    for (name, peer) in [("graphile-worker", plain), ("graphile-worker with batching", batched)] {
        let rate = format!("empty jobs, {durability}");
        let cpu = format!("empty jobs, {durability}: CPU");
        figures.push(Figure::new(GROUP, &rate, "job/s", &ours.per_second, name, &peer.per_second));
        figures.push(Figure::new(GROUP, &cpu, "us/job", &ours.cpu_micros_each, name, &peer.cpu_micros_each));
    }
    let ours = start_delay_ms(&sides[0]).await?;
    let peer = start_delay_ms(&sides[1]).await?;
    let what = format!("from enqueue to start when idle, {durability}: p99");
    figures.push(Figure::new(GROUP, &what, "ms", &[ours], "graphile-worker; target 10 ms", &[peer]));
    Ok(figures)
}

/// Fills the paused queue, and measures from its resumption until no job is stored.
async fn drain(side: &Side, count: u64, runs: &mut Runs) -> Result<()> {
    enqueue(side, "add", count).await?;
    timeout(TIMEOUT, side.prepare(count)).await.context("the jobs were not stored in time")??;
    let cpu = side.cpu_micros()?;
    let start = Instant::now();
    side.resume().await?;
    timeout(TIMEOUT, side.drained()).await.context("the jobs did not finish in time")??;
    runs.per_second.push(count as f64 / start.elapsed().as_secs_f64());
    runs.cpu_micros_each.push((side.cpu_micros()? - cpu) / count as f64);
    side.pause().await
}

async fn enqueue(side: &Side, action: &str, count: u64) -> Result<()> {
    for _ in 0..count / PER_REQUEST {
        side.get(&format!("/{action}/{PER_REQUEST}")).await?;
    }
    Ok(())
}

/// The p99 of the time from the call that enqueues a job to the start of its handler.
async fn start_delay_ms(side: &Side) -> Result<f64> {
    side.resume().await?;
    for _ in 0..TIMED_JOBS {
        side.get("/time").await?;
        sleep(TIMED_PAUSE).await;
    }
    // The last job may not be in the node's counts yet.
    sleep(Duration::from_secs(1)).await;
    timeout(TIMEOUT, side.drained()).await.context("the timed jobs did not finish in time")??;
    let delays = side.get("/delays").await?.split(' ').map(str::parse).collect::<Result<Vec<f64>, _>>()?;
    ensure!(delays.len() == TIMED_JOBS, "{} of {TIMED_JOBS} timed jobs ran", delays.len());
    side.pause().await?;
    Ok(p99(delays) / 1e3)
}

/// A write on each request, by a guest that does not import jobs.
fn without_queues(
    product: &Product,
    baseline: Option<&Product>,
    rounds: usize,
    seconds: u64,
) -> Result<Vec<Figure>> {
    let wasm = product.guest("claims")?;
    let home = tempfile::tempdir()?;
    let start = |program: &Product, data: &str| {
        let mut command = program.node(home.path());
        let address = free_address()?;
        command.arg(&wasm).args(["--data", data, "--http", &address.to_string()]);
        Server::start(&mut command, address, None)
    };
    let nodes = [start(product, "n0")?, start(baseline.unwrap_or(product), "n1")?];
    let mut all = [(); 2].map(|()| Runs::default());
    for _ in 0..rounds {
        for (node, runs) in nodes.iter().zip(&mut all) {
            let cpu = node.process.cpu_micros()?;
            let began = Instant::now();
            let time = Duration::from_secs(seconds);
            let requests = numax_harness::load::run(&[node.address], "GET /write/one", time)? as f64;
            runs.per_second.push(requests / began.elapsed().as_secs_f64());
            runs.cpu_micros_each.push((node.process.cpu_micros()? - cpu) / requests);
        }
    }
    let [ours, other] = all;
    let against = if baseline.is_some() { "--baseline" } else { "the same program again" };
    Ok(vec![
        Figure::new(
            GROUP,
            "a write by a module without queues",
            "req/s",
            &ours.per_second,
            against,
            &other.per_second,
        ),
        Figure::new(GROUP, "the same: CPU", "us/req", &ours.cpu_micros_each, against, &other.cpu_micros_each),
    ])
}
