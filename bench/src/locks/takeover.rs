//! How long a busy name pauses when its holder is killed, and how often nodes take locks over.

use super::{CLIENTS, VOTERS, wait_for_majority};
use crate::client::Client;
use crate::mesh::{Mesh, count};
use crate::product::Product;
use anyhow::{Context, Result, ensure};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

/// The time of load before the kill. After the kill, the load ends with the first turn that is at least this much later.
const LOAD: Duration = Duration::from_secs(2);

/// A name without a turn for this long counts as locked for ever.
const GIVE_UP: Duration = Duration::from_secs(30);

/// The pause after a refusal, which leaves the processor to the nodes.
const RETRY: Duration = Duration::from_millis(20);

const TAKEOVERS: &str = "numax_lock_takeovers_total ";

/// A confirmed turn.
struct Turn {
    node: usize,
    number: u64,
    time: Instant,
}

/// Starts three voters, and kills the one that has just served a busy name. Returns the longest time between two turns,
/// in milliseconds. It is infinite if the name stays locked.
pub async fn pause_after_kill(product: &Product) -> Result<f64> {
    let mut mesh = Mesh::with_flags(product, "locks", 3, &VOTERS)?;
    wait_for_majority(&mesh).await?;
    let (confirmed, mut turns) = mpsc::unbounded_channel();
    let nodes = mesh.nodes.iter().enumerate().cycle().take(CLIENTS);
    let _clients =
        JoinSet::from_iter(nodes.map(|(node, server)| increment(node, server.address, confirmed.clone())));
    let mut numbers = BTreeSet::new();
    let mut next = async || {
        let Ok(Some(turn)) = timeout(GIVE_UP, turns.recv()).await else { return Ok(None) };
        ensure!(numbers.insert(turn.number), "two requests got the number {}", turn.number);
        Ok(Some(turn))
    };

    let began = Instant::now();
    let mut last = loop {
        let turn = next().await?.context("no request got the lock")?;
        if turn.time > began + LOAD {
            break turn;
        }
    };
    drop(mesh.nodes.remove(last.node));
    let killed = Instant::now();
    let mut longest = Duration::ZERO;
    while last.time < killed + LOAD {
        let Some(turn) = next().await? else { return Ok(f64::INFINITY) };
        longest = longest.max(turn.time.duration_since(last.time));
        last = turn;
    }
    Ok(longest.as_secs_f64() * 1e3)
}

/// Increments until the connection ends.
async fn increment(node: usize, address: SocketAddr, confirmed: mpsc::UnboundedSender<Turn>) -> Result<()> {
    let mut client = Client::connect(address).await?;
    loop {
        let (head, body) = client.ask("/lock/busy", None).await?;
        if head.status == 200 {
            confirmed.send(Turn { node, number: count(&body)?, time: Instant::now() })?;
        } else {
            sleep(RETRY).await;
        }
    }
}

/// The takeovers that the nodes have completed since they started. NaN for a program that does not count them.
pub async fn completed(mesh: &Mesh) -> Result<f64> {
    let mut sum = 0.0;
    for number in 0..mesh.nodes.len() {
        let datastore = mesh.home.path().join(format!("n{number}"));
        let client = numax_admin::Client::of(&datastore).await?.context("a node has exited")?;
        let metrics = client.get("metrics", false).await?;
        let value = metrics.lines().find_map(|line| line.strip_prefix(TAKEOVERS));
        sum += value.map_or(Ok(f64::NAN), str::parse)?;
    }
    Ok(sum)
}
