//! Group `neighbours`: the p99 of nine modules that commit a turn for each request, during an attack by a tenth and before it.

use crate::client::Client;
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Result, ensure};
use numax_harness::{Server, criteria, free_address};
use std::convert::Infallible;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::io::AsyncWriteExt;
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use tokio::time::sleep;

/// What the guest `hostile` does, and at which path; none for an attack of clients alone.
const ATTACKS: [(&str, Option<&str>); 10] = [
    ("an endless loop", Some("/loop")),
    ("a handler that never rests", Some("/handler")),
    ("a memory bomb", Some("/memory")),
    ("a leak of handles", Some("/handles")),
    ("a leak of timers", Some("/timers")),
    ("a flood of log lines", Some("/log")),
    ("a flood of writes", Some("/writes")),
    ("huge values", Some("/values")),
    ("endless recursion", Some("/recursion")),
    ("trickling bodies", None),
];

const NEIGHBOURS: usize = 9;

/// Connections that trickle: what fits into the usual limit of open files.
const TRICKLING: usize = 900;

/// Between two requests to neighbours. Without a pause nearly all would be made in the moments when nothing is in their way.
const PAUSE: Duration = Duration::from_millis(1);

/// The shortest round. In a shorter one, opening the trickling connections would decide the p99.
const MIN_SECONDS: u64 = 6;

const GROUP: &str = "neighbours";

/// Fails if an attack has slowed the neighbours too much. It ignores the figures of other groups.
pub fn check(figures: &[Figure]) -> Result<()> {
    let own = figures.iter().filter(|figure| figure.group == GROUP);
    criteria::neighbours(&Vec::from_iter(own.map(|figure| (figure.what.as_str(), figure.ratio))))
}

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let home = tempfile::tempdir()?;
    let time = Duration::from_secs(seconds.max(MIN_SECONDS));
    let node = start(product, home.path())?;
    let visitor = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let attacker = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    visitor
        .block_on(async { tokio::time::timeout(Duration::from_secs(120), all_run(node.address)).await })??;
    let mut figures = Vec::new();
    for (name, path) in ATTACKS {
        let mut before = Vec::new();
        let mut during = Vec::new();
        for _ in 0..rounds {
            before.push(visitor.block_on(visit(node.address, time))?);
            let mut attacks = JoinSet::new();
            for _ in 0..attackers() {
                attacks.spawn_on(attack(node.address, path), attacker.handle());
            }
            during.push(visitor.block_on(visit(node.address, time))?);
            if let Some(ended) = attacks.try_join_next() {
                ended??;
            }
            drop(attacks);
            // Calls under way use up their quota.
            std::thread::sleep(Duration::from_secs(1));
        }
        let what = format!("p99 of nine neighbours during {name}");
        figures.push(Figure::new(GROUP, &what, "us", &during, "before it", &before));
    }
    Ok(figures)
}

/// A node with the guest `turns` at `/1` to `/9`, each with different quotas, and `hostile` at all other paths.
fn start(product: &Product, home: &Path) -> Result<Server> {
    let turns = product.guest("turns")?;
    let mut config = format!("[[module]]\npath = {:?}\n", product.guest("hostile")?);
    for number in 1..=NEIGHBOURS {
        let grants = "[capabilities]\ncounters = ['bench:*']\nnetwork.serve = true";
        let quotas = format!("[quotas]\nmemory_max_mb = {}\ncpu_ms_per_run = {}", 8 * number, 100 * number);
        std::fs::write(
            home.join(format!("{number}.toml")),
            format!("{grants}\n{quotas}\n[http]\nroutes = ['/{number}']"),
        )?;
        config +=
            &format!("[[module]]\nname = 'good-{number}'\npath = {turns:?}\npolicy = '{number}.toml'\n");
    }
    std::fs::write(home.join("numax.toml"), config)?;
    let address = free_address()?;
    Server::start(product.node(home).args(["--http", &address.to_string()]), address, None)
}

async fn all_run(address: SocketAddr) -> Result<()> {
    let mut client = Client::connect(address).await?;
    for number in 0..=NEIGHBOURS {
        while client.status(&format!("/{number}")).await? != 200 {
            sleep(Duration::from_millis(50)).await;
        }
    }
    Ok(())
}

/// Asks the neighbours in turn, and gives the p99 in microseconds.
async fn visit(address: SocketAddr, time: Duration) -> Result<f64> {
    let mut client = Client::connect(address).await?;
    let end = Instant::now() + time;
    let mut took = Vec::new();
    while Instant::now() < end {
        sleep(PAUSE).await;
        let began = Instant::now();
        client.get(&format!("/{}", took.len() % NEIGHBOURS + 1), None).await?;
        took.push(began.elapsed().as_secs_f64() * 1e6);
    }
    Ok(p99(took))
}

async fn attack(address: SocketAddr, path: Option<&str>) -> Result<Infallible> {
    let Some(path) = path else { return trickle(address).await };
    let mut client = Client::connect(address).await?;
    loop {
        let status = client.status(path).await?;
        ensure!(status == 500, "{path} was not stopped by a limit, but answered {status}");
    }
}

/// Sends a byte now and then on each of many connections, and begins again when the node ends one.
async fn trickle(address: SocketAddr) -> Result<Infallible> {
    loop {
        let mut streams = Vec::new();
        for _ in 0..TRICKLING / attackers() {
            let mut stream = TcpStream::connect(address).await?;
            stream.write_all(b"POST / HTTP/1.1\r\nhost: bench\r\ncontent-length: 1000000\r\n\r\n").await?;
            streams.push(stream);
        }
        for stream in streams.iter().cycle() {
            sleep(PAUSE).await;
            if stream.try_write(b"x").is_err() {
                break;
            }
        }
    }
}

/// Enough to leave no processor idle.
fn attackers() -> usize {
    (2 * std::thread::available_parallelism().map_or(1, usize::from)).min(TRICKLING)
}
