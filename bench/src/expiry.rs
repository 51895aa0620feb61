//! Group `expiry`: three processes on loopback get 10,000 expiring keys a minute. Their disk and memory must stop growing.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::Instant;

/// The time between two keys, for 10,000 a minute.
const SPACING: Duration = Duration::from_millis(6);

/// Connections, spread over the nodes. One alone would be held up by each sync.
const WRITERS: u32 = 12;

/// The run is divided into this many periods, each with a sample at its end. A key lives for one period.
const PERIODS: u32 = 15;

/// The log keeps removed values until it reaches its budget. With this budget it does so within the first third of a default run.
const LOG_BUDGET: &str = "8MiB";

/// What one sample holds. Each is the largest value of the three nodes.
const FIGURES: [(&str, &str); 4] = [
    ("live keys", "key"),
    ("rows on disk", "MiB"),
    ("log on disk, budget 8 MiB", "MiB"),
    ("anonymous memory", "MiB"),
];

/// Compares the last third of the run with the third before it.
pub fn run(product: &Product, seconds: u64) -> Result<Vec<Figure>> {
    let mesh = Mesh::with_flags(product, "expiry", 3, &["--op-log-budget", LOG_BUDGET])?;
    let period = Duration::from_secs(seconds) / PERIODS;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    let start = Instant::now();
    let writers = mesh.nodes.iter().cycle().zip(0..WRITERS);
    let writers = Vec::from_iter(
        writers.map(|(node, number)| runtime.spawn(write(node.address, number, start, period))),
    );
    let mut samples = Vec::new();
    for number in 1..=PERIODS {
        std::thread::sleep((start + period * number).saturating_duration_since(Instant::now()));
        let found = sample(product, &mesh)?;
        eprintln!("expiry: after {:.0?}: {found:.1?}", period * number);
        samples.push(found);
    }
    let rates = writers.into_iter().map(|writer| runtime.block_on(writer)?);
    let rate = rates.sum::<Result<f64>>()?;
    let third = samples.len() / 3;
    let mut figures =
        vec![Figure::new("expiry", "keys written", "key/min", &[rate], "the target", &[10_000.0])];
    for (index, (what, unit)) in FIGURES.into_iter().enumerate() {
        let column = |samples: &[[f64; 4]]| Vec::from_iter(samples.iter().map(|sample| sample[index]));
        let middle = column(&samples[third..2 * third]);
        let last = column(&samples[2 * third..]);
        let what = format!("{what}, last third of {seconds} s");
        figures.push(Figure::new("expiry", &what, unit, &last, "the middle third", &middle));
    }
    Ok(figures)
}

/// Writes every [`WRITERS`]th key. Returns its keys a minute.
async fn write(address: SocketAddr, number: u32, start: Instant, period: Duration) -> Result<f64> {
    let mut client = Client::connect(address).await?;
    let mut ticks = tokio::time::interval_at(start + SPACING * number, SPACING * WRITERS);
    let mut written = 0_u32;
    while ticks.tick().await < start + period * PERIODS {
        // Keys are in random order, as hashes of session tokens are.
        let key = numax_crdt::mix(u64::from(written) << 32 | u64::from(number));
        client.get(&format!("/{key:016x}/{}", period.as_millis()), None).await?;
        written += 1;
    }
    Ok(f64::from(written) * 60.0 / start.elapsed().as_secs_f64())
}

fn sample(product: &Product, mesh: &Mesh) -> Result<[f64; 4]> {
    const MIB: f64 = (1 << 20) as f64;
    let mut largest = [0.0; 4];
    for (number, node) in mesh.nodes.iter().enumerate() {
        let data = mesh.home.path().join(format!("n{number}"));
        let size = |part| numax_os::usage::of_folder(&data.join(part)).map(|usage| usage.bytes as f64 / MIB);
        let keys = product.command().args(["keys", "--family", "expiring", "--data"]).arg(&data).output()?;
        ensure!(keys.status.success(), "`numax keys` failed for {}", data.display());
        let keys = String::from_utf8(keys.stdout)?.lines().count() as f64;
        let found = [keys, size("rows")?, size("log")?, node.process.anonymous_kib()? / 1024.0];
        largest = std::array::from_fn(|index| found[index].max(largest[index]));
    }
    Ok(largest)
}
