//! Group `memory`: three voters under a steady load of locks, receipts, jobs and SQL on a fixed set of data.
//!
//! With the usual sizes, the caches take hours to fill, and growth looks like a leak. So these nodes see a machine of 256 MiB, on which
//! the caches are smallest. That needs `unshare`.

use crate::client::Client;
use crate::locks::VOTERS;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::Result;
use std::net::SocketAddr;
use std::time::Duration;
use tokio::time::{Instant, MissedTickBehavior};

const CLIENTS: u32 = 12;
const ACCOUNTS: u32 = 1200;

/// The time between two requests of one client, for 120 a second in all.
const SPACING: Duration = Duration::from_millis(100);

const SAMPLES: u32 = 30;

/// Runs a program in a mount namespace of its own, where `/proc/meminfo` is the file `$0`.
const WITH_MEMINFO: &str = r#"mount --bind "$0" /proc/meminfo && exec "$@""#;

/// Compares the last third of the run with the third before it.
pub fn run(product: &Product, seconds: u64) -> Result<Vec<Figure>> {
    let meminfo = tempfile::NamedTempFile::new()?;
    std::fs::write(&meminfo, "MemTotal: 262144 kB\n")?;
    let wrapper = ["unshare", "--map-root-user", "--mount", "sh", "-c", WITH_MEMINFO].map(Into::into);
    let small = product.wrapped([&wrapper[..], &[meminfo.path().into()]].concat());
    let mesh = Mesh::with_flags(&small, "steady", 3, &[&VOTERS[..], &["--op-log-budget", "8MiB"]].concat())?;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()?;
    runtime.block_on(mesh.wait_until_served("/0"))?;

    let start = Instant::now();
    let end = start + Duration::from_secs(seconds);
    let clients = mesh.nodes.iter().cycle().zip(0..CLIENTS);
    let clients: Vec<_> =
        clients.map(|(node, number)| runtime.spawn(visit(node.address, number, end))).collect();
    let mut largest = Vec::new();
    for number in 1..=SAMPLES {
        let due = (end - start) * number / SAMPLES;
        std::thread::sleep(due.saturating_sub(start.elapsed()));
        let all = mesh.nodes.iter().map(|node| Ok(node.process.anonymous_kib()? / 1024.0));
        let all = all.collect::<Result<Vec<f64>>>()?;
        eprintln!("memory: after {due:.0?}: {all:.1?} MiB");
        largest.push(all.into_iter().fold(0.0, f64::max));
    }
    let served = clients.into_iter().map(|client| runtime.block_on(client)?).sum::<Result<u32>>()?;
    let rate = f64::from(served) / seconds as f64;
    let sent = f64::from(CLIENTS) / SPACING.as_secs_f64();
    let (middle, last) = largest[largest.len() / 3..].split_at(largest.len() / 3);
    let what = format!("anonymous memory, last third of {seconds} s");
    Ok(vec![
        Figure::new("memory", "requests served", "req/s", &[rate], "the planned rate", &[sent]),
        Figure::new("memory", &what, "MiB", last, "the middle third", middle),
    ])
}

/// Returns how many requests were served.
async fn visit(address: SocketAddr, number: u32, end: Instant) -> Result<u32> {
    let mut client = Client::connect(address).await?;
    let mut ticks = tokio::time::interval(SPACING);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let mut served = 0;
    while ticks.tick().await < end {
        let account = (served * CLIENTS + number) % ACCOUNTS;
        served += u32::from(client.status(&format!("/{account}")).await? == 200);
    }
    Ok(served)
}
