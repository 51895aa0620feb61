//! Group `blobs`: the memory that an upload adds on three nodes, and a download beside that of a static file.

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use http_body_util::BodyExt;
use hyper::Request;
use std::io::Write;
use std::net::SocketAddr;
use std::time::{Duration, Instant};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::time::{sleep, timeout};

const GUEST: &str = "files";
const PATH: &str = "/file";

/// The memory that an upload may add on a node, in MiB.
const MEMORY_TARGET: f64 = 32.0;

/// The first upload also fills the engine's cache, as any other writes would. The second replaces the file.
const MEMORY_FIGURES: [&str; 4] = [
    "first upload: memory added on its node",
    "first upload: memory added on a peer",
    "second upload: memory added on its node",
    "second upload: memory added on a peer",
];

const SAMPLE_INTERVAL: Duration = Duration::from_millis(10);

/// How long memory is sampled after all nodes have the file. The engines take the last rows meanwhile.
const AFTERWARDS: Duration = Duration::from_secs(2);

const TIMEOUT: Duration = Duration::from_secs(600);

pub fn run(product: &Product, rounds: usize, file_mib: usize) -> Result<Vec<Figure>> {
    let mebibyte = noise();
    let public = product.guest_folder(GUEST).join("public");
    let mut static_file = tempfile::Builder::new().prefix("large-").tempfile_in(public)?;
    (0..file_mib).try_for_each(|_| static_file.write_all(&mebibyte))?;
    let static_path = format!("/{}", static_file.path().file_name().unwrap_or_default().display());
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let [mut uploads, mut downloads, mut statics] = [const { Vec::new() }; 3];
    let mut added = [const { Vec::new() }; MEMORY_FIGURES.len()];
    for _ in 0..rounds {
        // New nodes, whose engines have empty caches.
        let mesh = Mesh::with_guest(product, GUEST, 3)?;
        let round = async {
            replicate(&mesh, &mebibyte[..1024], 1).await?; // warm up
            let (time, first) = measure_upload(&mesh, &mebibyte, file_mib).await?;
            uploads.push(file_mib as f64 / time.as_secs_f64());
            downloads.push(download(mesh.nodes[0].address, PATH, file_mib).await?);
            statics.push(download(mesh.nodes[0].address, &static_path, file_mib).await?);
            // Another length shows when a node has the new version.
            let (_, second) = measure_upload(&mesh, &mebibyte[1..], file_mib).await?;
            added.iter_mut().zip([first, second].concat()).for_each(|(runs, mib)| runs.push(mib));
            anyhow::Ok(())
        };
        runtime.block_on(async { timeout(TIMEOUT, round).await? })?;
    }
    let memory = MEMORY_FIGURES.iter().zip(&added).map(|(what, runs)| {
        Figure::new("blobs", &format!("{file_mib} MiB, {what}"), "MiB", runs, "the target", &[MEMORY_TARGET])
    });
    let rate = |what, runs| Figure::new("blobs", what, "MiB/s", runs, "a static download", &statics);
    Ok(memory
        .chain([rate("upload, until three nodes have it", &uploads), rate("download", &downloads)])
        .collect())
}

/// Returns the time of [`replicate`], and the most memory that it added on the first node and on a peer.
async fn measure_upload(mesh: &Mesh, piece: &[u8], count: usize) -> Result<(Duration, [f64; 2])> {
    let before = memory(mesh)?;
    let mut peaks = before.clone();
    let upload = async {
        let time = replicate(mesh, piece, count).await;
        sleep(AFTERWARDS).await;
        time
    };
    let time = tokio::select! {
        time = upload => time?,
        Err(error) = sample_peaks(mesh, &mut peaks) => return Err(error),
    };
    let added = |node: usize| peaks[node] - before[node];
    Ok((time, [added(0), added(1).max(added(2))]))
}

/// One MiB that does not compress.
fn noise() -> Vec<u8> {
    (0..1_u64 << 17).flat_map(|number| numax_crdt::mix(number).to_le_bytes()).collect()
}

/// The anonymous memory of each node, in MiB.
fn memory(mesh: &Mesh) -> Result<Vec<f64>> {
    mesh.nodes.iter().map(|node| Ok(node.process.anonymous_kib()? / 1024.0)).collect()
}

/// Runs until it is dropped or fails.
async fn sample_peaks(mesh: &Mesh, peaks: &mut [f64]) -> Result<()> {
    loop {
        sleep(SAMPLE_INTERVAL).await;
        peaks.iter_mut().zip(memory(mesh)?).for_each(|(peak, now)| *peak = peak.max(now));
    }
}

/// Uploads `count` copies of `piece` as one file to the first node. Returns the time until all nodes have it.
async fn replicate(mesh: &Mesh, piece: &[u8], count: usize) -> Result<Duration> {
    let began = Instant::now();
    let length = (piece.len() * count).to_string();
    let mut stream = TcpStream::connect(mesh.nodes[0].address).await?;
    let head = format!(
        "PUT {PATH} HTTP/1.1\r\nhost: bench\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n"
    );
    stream.write_all(head.as_bytes()).await?;
    for _ in 0..count {
        stream.write_all(piece).await?;
    }
    let mut response = String::new();
    stream.read_to_string(&mut response).await?;
    ensure!(response.starts_with("HTTP/1.1 200"), "the upload failed: {response}");
    for node in &mesh.nodes {
        let mut client = Client::connect(node.address).await?;
        loop {
            let response = client.open(Request::head(PATH).header("host", "bench")).await?;
            if response.status() == 200
                && response.headers().get("content-length").is_some_and(|it| *it == length)
            {
                break;
            }
            sleep(SAMPLE_INTERVAL).await;
        }
    }
    Ok(began.elapsed())
}

/// Returns the rate in MiB a second.
async fn download(address: SocketAddr, path: &str, file_mib: usize) -> Result<f64> {
    let mut client = Client::connect(address).await?;
    let began = Instant::now();
    let mut length = 0;
    let mut body = client.open(Request::get(path).header("host", "bench")).await?.into_body();
    while let Some(frame) = body.frame().await {
        length += frame?.data_ref().map_or(0, |data| data.len());
    }
    ensure!(length == file_mib << 20, "{path} has {length} bytes");
    Ok(file_mib as f64 / began.elapsed().as_secs_f64())
}
