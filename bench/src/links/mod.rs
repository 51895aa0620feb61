//! Groups `links` and `sites`: replication over QUIC, through a relay that imitates a wide-area line.

mod line;
pub mod releases;
pub mod sites;

use crate::client::Client;
use crate::mesh::{Mesh, count};
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use line::Line;
use numax_relay::Relay;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::runtime::Runtime;

const GUEST: &str = "bulk";
const CONTROLS: [&str; 3] = ["cubic", "tolerant", "bbr"];
const LINE: Line = Line { kilobits: 50_000, round_trip: Duration::from_millis(50), loss_per_mille: 0 };
const LOSSY_LINE: Line = Line { loss_per_mille: 10, ..LINE };
const THIN_LINE: Line = Line { kilobits: 512, round_trip: Duration::from_millis(300), ..LINE };

/// The bytes of one write.
const PIECE: u64 = 250_000;
const TRANSFER_BYTES: u64 = 10_000_000;
const VALUE_BYTES: u64 = 900_000;
const LOOPBACK_BYTES: u64 = 200_000_000;

/// How long two flows share the line, and how long before that they settle.
const SHARED_TIME: Duration = Duration::from_secs(15);
const SETTLE: Duration = Duration::from_secs(5);

const TIMEOUT: Duration = Duration::from_secs(300);

pub fn run(product: &Product, rounds: usize) -> Result<Vec<Figure>> {
    let runtime = runtime()?;
    let mut figures = Vec::new();
    let mut loopbacks = [const { Vec::new() }; 3];
    for (control, loopback) in CONTROLS.into_iter().zip(&mut loopbacks) {
        let flags = ["--congestion-control", control];
        let [mut clean, mut lossy, mut shares] = [const { Vec::new() }; 3];
        for _ in 0..rounds {
            for (line, times) in [(LINE, &mut clean), (LOSSY_LINE, &mut lossy)] {
                let relay = runtime.block_on(Relay::start(2))?;
                line.install(&relay);
                let mesh = Mesh::relayed(product, GUEST, &relay, 0..2, &flags)?;
                times.push(runtime.block_on(transfer(&mesh, TRANSFER_BYTES))?);
            }
            shares.push(share(product, &runtime, &flags)?);
            loopback.push(
                runtime.block_on(transfer(&Mesh::with_flags(product, GUEST, 2, &flags)?, LOOPBACK_BYTES))?,
            );
        }
        let what = |text: &str| format!("{control}: {text}");
        figures.push(Figure::new(
            "links",
            &what("10 MB and a write, 1 % loss"),
            "s",
            &lossy,
            "no loss",
            &clean,
        ));
        figures.push(Figure::new(
            "links",
            &what("share of a line beside cubic"),
            "%",
            &shares,
            "half",
            &[50.0],
        ));
    }
    for (control, loopback) in CONTROLS.iter().zip(&loopbacks).skip(1) {
        let what = format!("{control}: 200 MB on loopback");
        figures.push(Figure::new("links", &what, "s", loopback, "cubic", &loopbacks[0]));
    }
    let carried = [kilobytes_for_value(product, &runtime)?];
    let value = [VALUE_BYTES as f64 / 1e3];
    figures.push(Figure::new("links", "a value on a line of 512 kbit/s", "kB", &carried, "its size", &value));
    Ok(figures)
}

/// What a thin line carries for one large value that does not compress, and for a small write that follows it.
fn kilobytes_for_value(product: &Product, runtime: &Runtime) -> Result<f64> {
    let relay = runtime.block_on(Relay::start(2))?;
    let delivered = THIN_LINE.install(&relay);
    let mesh = Mesh::relayed(product, GUEST, &relay, 0..2, &[])?;
    runtime.block_on(async {
        let (mut writer, mut reader) = connect(&mesh).await?;
        let before = delivered.load(Relaxed);
        writer.get(&format!("/{VALUE_BYTES}"), None).await?;
        write_and_wait(&mut writer, &mut reader).await?;
        // A second copy of the value could still be on its way.
        tokio::time::sleep(SETTLE).await;
        Ok((delivered.load(Relaxed) - before) as f64 / 1e3)
    })
}

/// The relay needs a thread while the caller waits for a node to start.
fn runtime() -> std::io::Result<Runtime> {
    tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build()
}

/// The seconds until the second node has so many bytes, and a small write that follows them.
async fn transfer(mesh: &Mesh, bytes: u64) -> Result<f64> {
    let (mut writer, mut reader) = connect(mesh).await?;
    let began = Instant::now();
    for _ in 0..bytes / PIECE {
        writer.get(&format!("/{PIECE}"), None).await?;
    }
    write_and_wait(&mut writer, &mut reader).await?;
    Ok(began.elapsed().as_secs_f64())
}

/// The percentage of a line that a pair of nodes with these flags takes, while a pair with Cubic also fills it.
fn share(product: &Product, runtime: &Runtime, flags: &[&str]) -> Result<f64> {
    let relay = runtime.block_on(Relay::start(4))?;
    LINE.install(&relay);
    let own = Mesh::relayed(product, GUEST, &relay, 0..2, flags)?;
    let other = Mesh::relayed(product, GUEST, &relay, 2..4, &["--congestion-control", "cubic"])?;
    let (own, other) = runtime.block_on(async { tokio::try_join!(flood(&own), flood(&other)) })?;
    Ok(100.0 * own / (own + other))
}

/// The bytes that reach the second node in [`SHARED_TIME`], while the first writes as fast as it may.
async fn flood(mesh: &Mesh) -> Result<f64> {
    let (mut writer, mut reader) = connect(mesh).await?;
    let write = async {
        loop {
            writer.get(&format!("/{PIECE}"), None).await?;
        }
    };
    let read = async {
        tokio::time::sleep(SETTLE).await;
        let before = total(&mut reader, "/").await?;
        tokio::time::sleep(SHARED_TIME).await;
        Ok((total(&mut reader, "/").await? - before) as f64)
    };
    tokio::select! {
        failed = write => failed,
        bytes = read => bytes,
    }
}

/// Connects to the first and the last node, once they replicate.
async fn connect(mesh: &Mesh) -> Result<(Client, Client)> {
    let mut writer = Client::connect(mesh.nodes[0].address).await?;
    let mut reader = Client::connect(mesh.nodes[mesh.nodes.len() - 1].address).await?;
    write_and_wait(&mut writer, &mut reader).await?;
    Ok((writer, reader))
}

/// Writes one byte, and waits until the reader's node has it.
async fn write_and_wait(writer: &mut Client, reader: &mut Client) -> Result<()> {
    let written = total(writer, "/1").await?;
    wait_for(reader, written).await
}

async fn wait_for(reader: &mut Client, written: u64) -> Result<()> {
    let began = Instant::now();
    while total(reader, "/").await? < written {
        ensure!(began.elapsed() < TIMEOUT, "a write has not reached its peer after {TIMEOUT:?}");
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    Ok(())
}

async fn total(client: &mut Client, path: &str) -> Result<u64> {
    count(&client.get(path, None).await?.0)
}
