//! Group `locks`: read-modify-write under cluster locks, beside claims and `lockHere`. Nodes are processes on loopback.

use crate::client::Client;
use crate::mesh::{Mesh, count};
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, bail, ensure};
use numax_harness::{Server, free_address};
use numax_relay::{Links, Relay};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};
use tokio::task::JoinSet;

/// Connections on different names, as in the group `claims`.
const MANY_CLIENTS: usize = 192;

/// Connections on one name, and on a single node.
const CLIENTS: usize = 32;

/// The delay of a packet between two distant nodes, for a round trip of 50 ms.
const DELAY: Duration = Duration::from_millis(25);

pub const VOTERS: [&str; 2] = ["--voter", "n0,n1,n2"];

/// How long nodes may take to get a majority, or the last write.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What the clients request.
#[derive(Clone, Copy)]
enum Work {
    /// `/ACTION/NAME` with a new name each time. Every response must have the second text.
    NewNames(&'static str, &'static str),
    /// `/ACTION/ACTION`, which counts on one name.
    OneName(&'static str),
}

/// The runs of one kind of work.
#[derive(Default)]
struct Runs {
    rates: Vec<f64>,
    longest_ms: f64,
    /// The responses to [`Work::OneName`].
    numbers: Vec<u64>,
}

/// `baseline` is another program, for the write without locks. Without one, the program is compared with itself.
pub fn run(
    product: &Product,
    baseline: Option<&Product>,
    rounds: usize,
    seconds: u64,
) -> Result<Vec<Figure>> {
    let plan = (rounds, Duration::from_secs(seconds));
    // The relay needs a thread while this one waits for a node to start.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let locked = Work::NewNames("lock", "1");
    let one_name = Work::OneName("lock");

    let mesh = Mesh::with_flags(product, "locks", 3, &VOTERS)?;
    runtime.block_on(wait_for_majority(&mesh))?;
    let sides = [(&mesh, locked), (&mesh, Work::NewNames("claim", "true"))];
    let [names, claims] = runtime.block_on(measure(sides, MANY_CLIENTS, plan))?;
    let [near] = runtime.block_on(measure([(&mesh, one_name)], CLIENTS, plan))?;
    drop(mesh);

    let relay = runtime.block_on(Relay::start(3))?;
    (0..3).for_each(|node| relay.set(node, Links::Delayed(DELAY)));
    let mesh = Mesh::relayed(product, "locks", &relay, 0..3, &VOTERS)?;
    runtime.block_on(wait_for_majority(&mesh))?;
    let [far] = runtime.block_on(measure([(&mesh, one_name)], CLIENTS, plan))?;
    drop((mesh, relay));

    let node = start_alone(product, &product.guest("locks")?)?;
    let sides = [(&node, one_name), (&node, Work::OneName("here"))];
    let [alone, here] = runtime.block_on(measure(sides, CLIENTS, plan))?;
    drop(node);

    // This guest does not import the locks, so an older program can run it.
    let wasm = product.guest("claims")?;
    let write = Work::NewNames("write", "true");
    let node = start_alone(product, &wasm)?;
    let other = start_alone(baseline.unwrap_or(product), &wasm)?;
    let [plain, other] = runtime.block_on(measure([(&node, write), (&other, write)], CLIENTS, plan))?;

    let rate = |what, runs: &Runs, against, limit: &[f64]| {
        Figure::new("locks", what, "turn/s", &runs.rates, against, limit)
    };
    let wait = |what, runs: &Runs, against, limit| {
        Figure::new("locks", what, "ms", &[runs.longest_ms], against, &[limit])
    };
    let other_name = if baseline.is_some() { "--baseline" } else { "the same program again" };
    Ok(vec![
        rate("locked writes on different names, 192 clients", &names, "claims", &claims.rates),
        rate("one name, 32 clients on three nodes", &near, "1,000 a second", &[1000.0]),
        wait("one name: the longest wait", &near, "a second", 1000.0),
        rate("one name, 50 ms round trip", &far, "loopback", &near.rates),
        wait("one name, 50 ms round trip: the longest wait", &far, "loopback", near.longest_ms),
        rate("`lock` on a single node", &alone, "`lockHere`", &here.rates),
        rate("a write without locks on a single node", &plain, other_name, &other.rates),
    ])
}

/// Starts a node outside any cluster.
fn start_alone(product: &Product, wasm: &std::path::Path) -> Result<Mesh> {
    let home = tempfile::tempdir()?;
    let address = free_address()?;
    let mut command = product.node(home.path());
    command.arg(wasm).args(["--data", "n0", "--http", &address.to_string()]);
    Ok(Mesh { nodes: vec![Server::start(&mut command, address, None)?], home })
}

pub async fn wait_for_majority(mesh: &Mesh) -> Result<()> {
    mesh.wait_until_served("/lock/first").await
}

/// Runs the sides in turns, and then verifies their counts.
async fn measure<const N: usize>(
    sides: [(&Mesh, Work); N],
    clients: usize,
    (rounds, time): (usize, Duration),
) -> Result<[Runs; N]> {
    let mut all = [(); N].map(|()| Runs::default());
    for _ in 0..rounds {
        for ((mesh, work), runs) in sides.iter().zip(&mut all) {
            load(mesh, *work, clients, time, runs).await?;
        }
    }
    for ((mesh, work), runs) in sides.iter().zip(&mut all) {
        if let Work::OneName(name) = work {
            verify(mesh, name, &mut runs.numbers).await?;
        }
    }
    Ok(all)
}

async fn load(mesh: &Mesh, work: Work, count: usize, time: Duration, runs: &mut Runs) -> Result<()> {
    let mut clients = Vec::new();
    for node in mesh.nodes.iter().cycle().take(count) {
        clients.push(Client::connect(node.address).await?);
    }
    let start = Instant::now();
    let running = JoinSet::from_iter(clients.into_iter().map(|client| request(client, work, start + time)));
    let mut turns = 0;
    for result in running.join_all().await {
        let (confirmed, own) = result?;
        turns += confirmed;
        runs.longest_ms = runs.longest_ms.max(own.longest_ms);
        runs.numbers.extend(own.numbers);
    }
    runs.rates.push(f64::from(turns) / start.elapsed().as_secs_f64());
    Ok(())
}

/// Sends one request after another, and returns how many were confirmed. A refused lock counts only as a wait.
async fn request(mut client: Client, work: Work, end: Instant) -> Result<(u32, Runs)> {
    static NAMES: AtomicU64 = AtomicU64::new(0);
    let mut confirmed = 0;
    let mut own = Runs::default();
    while Instant::now() < end {
        let path = match work {
            Work::NewNames(action, _) => {
                format!("/{action}/{:016x}", numax_crdt::mix(NAMES.fetch_add(1, Ordering::Relaxed)))
            }
            Work::OneName(action) => format!("/{action}/{action}"),
        };
        let began = Instant::now();
        let (head, body) = client.ask(&path, None).await?;
        own.longest_ms = own.longest_ms.max(began.elapsed().as_secs_f64() * 1e3);
        match (head.status.as_u16(), work) {
            (503, _) => continue,
            (200, Work::OneName(_)) => own.numbers.push(count(&body)?),
            (200, Work::NewNames(_, wanted)) if body == wanted => {}
            (status, _) => bail!("{path} got {status}: {}", String::from_utf8_lossy(&body)),
        }
        confirmed += 1;
    }
    Ok((confirmed, own))
}

/// The responses must be the numbers from 1 up, each once, and every node must reach the last.
async fn verify(mesh: &Mesh, name: &str, numbers: &mut [u64]) -> Result<()> {
    numbers.sort_unstable();
    if let Some((found, wanted)) = numbers.iter().zip(1_u64..).find(|(found, wanted)| **found != *wanted) {
        bail!("increment {wanted} of the name `{name}` got the number {found}");
    }
    let start = Instant::now();
    let path = format!("/read/{name}");
    let wanted = numbers.len() as u64;
    ensure!(wanted > 0, "no request got the lock `{name}`");
    for node in &mesh.nodes {
        let mut client = Client::connect(node.address).await?;
        while count(&client.get(&path, None).await?.0)? != wanted {
            ensure!(start.elapsed() < TIMEOUT, "a node does not have the count {wanted} of `{name}`");
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }
    Ok(())
}
