//! Group `nodes`: three processes on loopback, ten operations a turn, beside a plain QUIC stream.

use crate::client::Client;
use crate::mesh::{Mesh, count};
use crate::product::Product;
use crate::quic::Echo;
use crate::report::{Figure, p99};
use anyhow::{Context, Result, ensure};
use numax_harness::load;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::task::{JoinSet, spawn_blocking};

const OPERATIONS: f64 = 10.0;
const TURN: &str = "/10";

/// Clients while delay is measured. Each writes once in as many milliseconds: 10,000 operations a second together.
const PACED: u64 = 30;

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let mesh = Mesh::start(product, 3)?;
    let time = Duration::from_secs(seconds);
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut echo = Echo::start().await?;
        let mut turns = 0;
        let [mut rates, mut streamed, mut delays, mut trips] = [const { Vec::new() }; 4];
        for _ in 0..rounds {
            let start = Instant::now();
            let addresses = Vec::from_iter(mesh.nodes.iter().map(|node| node.address));
            let written =
                spawn_blocking(move || load::run(&addresses, &format!("GET {TURN}"), time)).await??;
            turns += written;
            mesh.agree(turns).await?;
            rates.push(written as f64 * OPERATIONS / start.elapsed().as_secs_f64());
            streamed.push(echo.messages_a_second().await? * OPERATIONS);
        }
        for _ in 0..rounds {
            let start = Instant::now();
            let client = |number: u64| {
                let nodes = [0, 1, 2].map(|next| mesh.nodes[(number as usize + next) % 3].address);
                paced(nodes, start + Duration::from_millis(number), start + time)
            };
            let all = (0..PACED).map(client).collect::<JoinSet<_>>().join_all().await;
            delays.push(p99(all.into_iter().collect::<Result<Vec<_>>>()?.concat()));
            trips.push(p99(echo.round_trips().await?));
        }
        Ok(vec![
            Figure::new(
                "nodes",
                "operations on each of three nodes",
                "op/s",
                &rates,
                "a QUIC stream",
                &streamed,
            ),
            Figure::new(
                "nodes",
                "write to visible on the last, p99 at 10 k/s",
                "ms",
                &delays,
                "its round trip",
                &trips,
            ),
        ])
    })
}

/// Writes to the first node and reads that on the others; milliseconds from before the write to the last answer.
async fn paced([here, second, third]: [SocketAddr; 3], start: Instant, end: Instant) -> Result<Vec<f64>> {
    let (mut here, mut second, mut third) =
        tokio::try_join!(Client::connect(here), Client::connect(second), Client::connect(third))?;
    let mut ticks = tokio::time::interval_at(start.into(), Duration::from_millis(PACED));
    let mut delays = Vec::new();
    while ticks.tick().await < end.into() {
        let began = Instant::now();
        let (written, batch) = here.get(TURN, None).await?;
        let batch = batch.context("the answer names no batch")?;
        let (a, b) = tokio::try_join!(second.get("/", Some(&batch)), third.get("/", Some(&batch)))?;
        delays.push(began.elapsed().as_secs_f64() * 1e3);
        ensure!(count(&a.0)?.min(count(&b.0)?) >= count(&written)?, "a node answered without the write");
    }
    Ok(delays)
}
