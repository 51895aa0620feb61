//! Group `locks`: read-modify-write under cluster locks, beside claims and `lockHere`. Nodes are processes on loopback.

mod takeover;

use crate::client::Client;
use crate::mesh::{Mesh, count};
use crate::product::Product;
use crate::report::{Figure, median};
use anyhow::{Result, bail, ensure};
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

/// The requests of one round that are sent alone.
const SINGLE_REQUESTS: usize = 15;

/// The pause before each of them, in which the previous hold ends.
const SINGLE_PAUSE: Duration = Duration::from_millis(60);

/// The time within which a killed holder's names must be free, in milliseconds.
const TAKEOVER_MS: f64 = 10_000.0;

pub const VOTERS: [&str; 2] = ["--voter", "n0,n1,n2"];

/// How long nodes may take to get a majority, or the last write.
const TIMEOUT: Duration = Duration::from_secs(60);

/// What the clients request.
#[derive(Clone, Copy)]
enum Work {
    /// `/ACTION/NAME` with a new name each time. Every response must have the second text.
    NewNames(&'static str, &'static str),
    /// `/ACTION/NAME`, which counts on one name. The name must be new to the nodes.
    OneName(&'static str, &'static str),
}

/// The runs of one kind of work.
#[derive(Default)]
struct Runs {
    rates: Vec<f64>,
    longest_ms: f64,
    /// The responses to [`Work::OneName`].
    numbers: Vec<u64>,
}

/// `baseline` is another program. Without one, the program is compared with itself. One name gets `steady_seconds` of further
/// load before the takeovers are counted.
pub fn run(
    product: &Product,
    baseline: Option<&Product>,
    rounds: usize,
    seconds: u64,
    steady_seconds: u64,
) -> Result<Vec<Figure>> {
    let plan = (rounds, Duration::from_secs(seconds));
    // The relay needs a thread while this one waits for a node to start.
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let other = baseline.unwrap_or(product);
    let other_name = if baseline.is_some() { "--baseline" } else { "the same program again" };
    let rate = |what, runs: &Runs, against, limit: &Runs| {
        Figure::new("locks", what, "turn/s", &runs.rates, against, &limit.rates)
    };

    let mesh = Mesh::with_flags(product, "locks", 3, &VOTERS)?;
    let other_mesh = Mesh::with_flags(other, "locks", 3, &VOTERS)?;
    let mut figures = runtime.block_on(compare([&mesh, &other_mesh], "loopback", other_name, plan))?;
    drop(other_mesh);
    let steady = [(&mesh, Work::OneName("lock", "steady"))];
    runtime.block_on(measure(steady, CLIENTS, (1, Duration::from_secs(steady_seconds))))?;
    let sides = [(&mesh, Work::NewNames("lock", "1")), (&mesh, Work::NewNames("claim", "true"))];
    let [names, claims] = runtime.block_on(measure(sides, MANY_CLIENTS, plan))?;
    figures.push(rate("locked writes on different names, 192 clients", &names, "claims", &claims));
    let mut takeovers = runtime.block_on(takeover::completed(&mesh))?;
    drop(mesh);

    let relay = runtime.block_on(Relay::start(6))?;
    (0..6).for_each(|node| relay.set(node, Links::Delayed(DELAY)));
    let mesh = Mesh::relayed(product, "locks", &relay, 0..3, &VOTERS)?;
    let other_mesh = Mesh::relayed(other, "locks", &relay, 3..6, &["--voter", "n3,n4,n5"])?;
    figures.extend(runtime.block_on(compare([&mesh, &other_mesh], "50 ms round trip", other_name, plan))?);
    takeovers += runtime.block_on(takeover::completed(&mesh))?;
    drop((mesh, other_mesh, relay));
    figures.push(Figure::new(
        "locks",
        "takeovers under load without faults",
        "",
        &[takeovers],
        "none",
        &[0.0],
    ));

    let pauses = (0..rounds).map(|_| runtime.block_on(takeover::pause_after_kill(product)));
    let pauses = pauses.collect::<Result<Vec<f64>>>()?;
    let what = "one name: the pause after its holder is killed";
    figures.push(Figure::new("locks", what, "ms", &pauses, "10 s, for the longest", &[TAKEOVER_MS]));

    let node = Mesh::alone(product, &product.guest("locks")?)?;
    let sides = [(&node, Work::OneName("lock", "busy")), (&node, Work::OneName("here", "local"))];
    let [alone, here] = runtime.block_on(measure(sides, CLIENTS, plan))?;
    figures.push(rate("`lock` on a single node", &alone, "`lockHere`", &here));
    drop(node);

    // This guest does not import the locks, so an older program can run it.
    let wasm = product.guest("claims")?;
    let write = Work::NewNames("write", "true");
    let node = Mesh::alone(product, &wasm)?;
    let other_node = Mesh::alone(other, &wasm)?;
    let [plain, other] = runtime.block_on(measure([(&node, write), (&other_node, write)], CLIENTS, plan))?;
    figures.push(rate("a write without locks on a single node", &plain, other_name, &other));
    Ok(figures)
}

/// Measures single requests and one busy name on two clusters, in turns. `link` describes their links.
async fn compare(
    meshes: [&Mesh; 2],
    link: &str,
    against: &str,
    plan: (usize, Duration),
) -> Result<Vec<Figure>> {
    for mesh in meshes {
        wait_for_majority(mesh).await?;
    }
    let mut singles = [Vec::new(), Vec::new()];
    for _ in 0..plan.0 {
        for (mesh, medians) in meshes.iter().zip(&mut singles) {
            medians.push(single_request_ms(mesh).await?);
        }
    }
    let [own, other] =
        measure(meshes.map(|mesh| (mesh, Work::OneName("lock", "busy"))), CLIENTS, plan).await?;
    let figure = |what: &str, unit, own: &[f64], other: &[f64]| {
        Figure::new("locks", &format!("{what}, {link}"), unit, own, against, other)
    };
    Ok(vec![
        figure("a single request", "ms", &singles[0], &singles[1]),
        figure("one name, 32 clients on three nodes", "turn/s", &own.rates, &other.rates),
        figure("one name: the longest wait", "ms", &[own.longest_ms], &[other.longest_ms]),
    ])
}

/// The median time of a request for a new name on an idle cluster.
async fn single_request_ms(mesh: &Mesh) -> Result<f64> {
    let mut times = Vec::new();
    for node in mesh.nodes.iter().cycle().take(SINGLE_REQUESTS) {
        let mut client = Client::connect(node.address).await?;
        tokio::time::sleep(SINGLE_PAUSE).await;
        let began = Instant::now();
        client.get(&format!("/lock/{}", new_name()), None).await?;
        times.push(began.elapsed().as_secs_f64() * 1e3);
    }
    Ok(median(&times))
}

fn new_name() -> String {
    static NAMES: AtomicU64 = AtomicU64::new(0);
    format!("{:016x}", numax_crdt::mix(NAMES.fetch_add(1, Ordering::Relaxed)))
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
        if let Work::OneName(_, name) = work {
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
    let mut confirmed = 0;
    let mut own = Runs::default();
    while Instant::now() < end {
        let path = match work {
            Work::NewNames(action, _) => format!("/{action}/{}", new_name()),
            Work::OneName(action, name) => format!("/{action}/{name}"),
        };
        let began = Instant::now();
        let (head, body) = client.ask(&path, None).await?;
        own.longest_ms = own.longest_ms.max(began.elapsed().as_secs_f64() * 1e3);
        match (head.status.as_u16(), work) {
            (503, _) => continue,
            (200, Work::OneName(..)) => own.numbers.push(count(&body)?),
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
