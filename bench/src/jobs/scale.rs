//! Group `scale`: how the costs of jobs and receipts grow with their number, on one node with the default settings.

use super::sides::Side;
use super::{Runs, TIMEOUT, drain, enqueue};
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Context, Result, ensure};
use std::path::Path;
use std::time::Duration;
use tokio::time::{sleep, timeout};

const GROUP: &str = "scale";

const FEW_JOBS: u64 = 20_000;

/// The most that a module may store.
const DELAYED_JOBS: u64 = 1_000_000;

const FEW_RECEIPTS: u64 = 50_000;

/// The most locks of one turn.
const RECEIPTS_PER_REQUEST: u64 = 100;

/// A node is idle when it uses less than a twentieth of a core for this long.
const IDLE: Duration = Duration::from_secs(2);

pub fn run(product: &Product) -> Result<Vec<Figure>> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let wasm = product.guest("jobs")?;
    let mut figures = vec![runtime.block_on(draining(product, &wasm))?];
    figures.extend(runtime.block_on(delayed_jobs(product, &wasm))?);
    figures.push(runtime.block_on(receipts(product, &wasm))?);
    Ok(figures)
}

async fn draining(product: &Product, wasm: &Path) -> Result<Figure> {
    let node = Side::numax(product, wasm, "fsync").await?;
    let seconds = async |count: u64| -> Result<f64> {
        let mut runs = Runs::default();
        drain(&node, count, &mut runs).await?;
        Ok(count as f64 / runs.per_second[0])
    };
    seconds(FEW_JOBS / 10).await?;
    let few = [seconds(FEW_JOBS).await?, seconds(FEW_JOBS).await?, seconds(FEW_JOBS).await?];
    let many = [seconds(10 * FEW_JOBS).await?];
    Ok(Figure::new(GROUP, "draining 200,000 jobs", "s", &many, "20,000 jobs", &few))
}

async fn delayed_jobs(product: &Product, wasm: &Path) -> Result<[Figure; 2]> {
    let mut node = Side::numax(product, wasm, "fsync").await?;
    node.resume().await?;
    let [empty_seconds, empty_mib] = restart(&mut node).await?;
    enqueue(&node, "delay", DELAYED_JOBS).await?;
    let [seconds, mib] = restart(&mut node).await?;
    timeout(TIMEOUT, node.prepare(DELAYED_JOBS)).await.context("the node does not count all jobs")??;
    node.restart()?;
    ensure!(node.get("/delay/1").await.is_err(), "a node that starts has accepted a job beyond the limit");
    Ok([
        Figure::new(
            GROUP,
            "a start with 1,000,000 delayed jobs: CPU",
            "s",
            &[seconds],
            "no jobs",
            &[empty_seconds],
        ),
        Figure::new(GROUP, "the same: anonymous memory", "MiB", &[mib], "no jobs", &[empty_mib]),
    ])
}

async fn receipts(product: &Product, wasm: &Path) -> Result<Figure> {
    let mut node = Side::numax(product, wasm, "fsync").await?;
    let mut add_and_restart = async |count: u64| -> Result<[f64; 1]> {
        for _ in 0..count / RECEIPTS_PER_REQUEST {
            node.get(&format!("/once/{RECEIPTS_PER_REQUEST}")).await?;
        }
        let [seconds, _] = restart(&mut node).await?;
        Ok([seconds])
    };
    let few = add_and_restart(FEW_RECEIPTS).await?;
    let many = add_and_restart(9 * FEW_RECEIPTS).await?;
    Ok(Figure::new(GROUP, "a start with 500,000 receipts: CPU", "s", &many, "50,000 receipts", &few))
}

/// Returns the new process's seconds of CPU time and its MiB of memory, once it is idle.
async fn restart(node: &mut Side) -> Result<[f64; 2]> {
    wait_until_idle(node).await?;
    node.restart()?;
    wait_until_idle(node).await?;
    Ok([node.cpu_micros()? / 1e6, node.anonymous_kib()? / 1024.0])
}

async fn wait_until_idle(node: &Side) -> Result<()> {
    let idle = async {
        loop {
            let before = node.cpu_micros()?;
            sleep(IDLE).await;
            if node.cpu_micros()? - before < IDLE.as_micros() as f64 / 20.0 {
                return Ok(());
            }
        }
    };
    timeout(TIMEOUT, idle).await.context("the node does not become idle")?
}
