//! Group `live`: held connections, beside the y-websocket server from npm, which stores nothing.

mod clients;
pub mod edits;
pub mod join;
pub mod saved;

use crate::client::Client;
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::{Figure, p99};
use anyhow::{Context, Result, ensure};
use clients::Clients;
use numax_harness::{Server, free_address};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};
use tokio::time::sleep;

/// Covers one round of keep-alives.
const IDLE_TIME: Duration = Duration::from_secs(26);

/// Longer than the pause of a feed after an event.
const PAUSE: Duration = Duration::from_millis(60);

/// The costs of many connections to one document or feed.
struct Crowd {
    count: usize,
    kib_each: f64,
    /// Percent of a core, for the whole process.
    idle_cpu: f64,
    fan_out_ms: Vec<f64>,
}

pub fn run(product: &Product, rounds: usize, connections: usize) -> Result<Vec<Figure>> {
    numax_os::process::raise_open_files();
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let editors = crowd(&start(product, 1).await?.nodes[0], "/doc/all", connections, rounds).await?;
        let count = editors.count;
        if count < connections {
            eprintln!("the node holds {count} of {connections} connections; raise `ulimit -Hn` for all");
        }
        let feeds = crowd(&start(product, 1).await?.nodes[0], "/feed", count, rounds).await?;
        let peer = crowd(&start_peer()?, "/doc/all", count, rounds).await?;
        let [key, todo] = across_nodes(&start(product, 3).await?, 30 * rounds).await?;

        let mut figures = Vec::new();
        let mut add = |what: &str, unit, runs: &[f64], against, limit: &[f64]| {
            figures.push(Figure::new("live", what, unit, runs, against, limit));
        };
        for (name, ours) in [("editors", editors), ("feeds", feeds)] {
            let what = format!("{} idle {name}: memory each", ours.count);
            add(&what, "KiB", &[ours.kib_each], "y-websocket; target 16 KiB", &[peer.kib_each]);
            add("the same: CPU of the node", "% core", &[ours.idle_cpu], "the target for 10,000", &[1.0]);
            add(
                "the same: one change to the last",
                "ms",
                &ours.fan_out_ms,
                "y-websocket; target 0.7",
                &peer.fan_out_ms,
            );
        }
        add("an edit to another node's client, p99", "ms", &[key], "its target", &[50.0]);
        add("a todo to another node's client, p99", "ms", &[todo], "its target", &[500.0]);
        Ok(figures)
    })
}

/// Starts nodes, and waits until each serves the module.
async fn start(product: &Product, count: usize) -> Result<Mesh> {
    let mesh = Mesh::with_guest(product, "live", count)?;
    let began = Instant::now();
    for node in &mesh.nodes {
        while !Clients::new().listen(node.address, "/feed").await? {
            ensure!(began.elapsed() < Duration::from_secs(120), "the module does not start");
            sleep(PAUSE).await;
        }
    }
    Ok(mesh)
}

/// The folder of the Yjs scripts, with their packages installed.
fn yjs_folder() -> Result<PathBuf> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../xtask/yjs");
    if !folder.join("node_modules/y-websocket").is_dir() {
        let status =
            Command::new("npm").current_dir(&folder).args(["ci", "--no-audit", "--no-fund"]).status();
        ensure!(status.context("this group needs node and npm")?.success(), "cannot install y-websocket");
    }
    Ok(folder)
}

fn start_peer() -> Result<Server> {
    let script = yjs_folder()?.join("node_modules/y-websocket/bin/server.cjs");
    let mut node = Command::new("node");
    let address = free_address()?;
    Server::start(
        node.arg(script).env("HOST", "127.0.0.1").env("PORT", address.port().to_string()),
        address,
        None,
    )
}

async fn crowd(server: &Server, path: &str, wanted: usize, rounds: usize) -> Result<Crowd> {
    let mut clients = Clients::new();
    let mut count = 0;
    let mut typist = clients.typist(server.address, "/doc/all").await?;
    let memory = server.process.anonymous_kib()?;
    while count < wanted && clients.listen(server.address, path).await? {
        count += 1;
    }
    let cpu = server.process.cpu_micros()?;
    sleep(IDLE_TIME).await;
    let idle_cpu = 100.0 * (server.process.cpu_micros()? - cpu) / IDLE_TIME.as_micros() as f64;
    let kib_each = (server.process.anonymous_kib()? - memory) / count as f64;
    let mut fan_out_ms = Vec::new();
    let mut http = Client::connect(server.address).await?;
    for round in 0..3 * rounds {
        let began = Instant::now();
        match path {
            "/feed" => drop(http.get(&format!("/{round}"), None).await?),
            _ => typist.press_key().await?,
        }
        fan_out_ms.push(clients.wait(count, began).await?);
        sleep(PAUSE).await;
    }
    Ok(Crowd { count, kib_each, idle_cpu, fan_out_ms })
}

/// The p99 in milliseconds of a keystroke, and of a write that a feed reports.
async fn across_nodes(mesh: &Mesh, samples: usize) -> Result<[f64; 2]> {
    let mut clients = Clients::new();
    let here = mesh.nodes[1].address;
    let there = mesh.nodes[2].address;
    ensure!(
        clients.listen(there, "/doc/far").await? && clients.listen(there, "/feed").await?,
        "the node is full"
    );
    let mut typist = clients.typist(here, "/doc/far").await?;
    let mut http = Client::connect(here).await?;
    let mut keys = Vec::new();
    let mut todos = Vec::new();
    for sample in 0..=samples {
        let began = Instant::now();
        typist.press_key().await?;
        keys.push(clients.wait(1, began).await?);
        let began = Instant::now();
        http.get(&format!("/{sample}"), None).await?;
        todos.push(clients.wait(1, began).await?);
        sleep(PAUSE).await;
    }
    // The first sample waits for the nodes to connect.
    Ok([keys, todos].map(|mut all| p99(all.split_off(1))))
}
