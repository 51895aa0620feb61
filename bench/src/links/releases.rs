//! Part of the group `sites`: two deployments of `examples/login` to three nodes.

use super::line::Line;
use super::{LINE, runtime, total};
use crate::client::Client;
use crate::locks::{VOTERS, wait_for_majority};
use crate::mesh::Mesh;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Context, Result, ensure};
use numax_relay::Relay;
use std::cell::Cell;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::{Duration, Instant};

/// The first node reaches both peers through this one line.
const SLOW_LINE: Line = Line { kilobits: 4_000, round_trip: Duration::from_millis(80), ..LINE };

/// The pause between two writes, and between two locks.
const PAUSE: Duration = Duration::from_millis(100);

pub fn run(product: &Product) -> Result<Vec<Figure>> {
    let home = tempfile::tempdir()?;
    let app = App::new(product, home.path())?;
    let runtime = runtime()?;
    let relay = runtime.block_on(Relay::start(3))?;
    SLOW_LINE.install(&relay);
    let flags = [&VOTERS[..], &["--trusted-keys", &app.key_id]].concat();
    let mesh = Mesh::relayed(product, "locks", &relay, 0..3, &flags)?;
    runtime.block_on(wait_for_majority(&mesh))?;

    app.build()?;
    let (slowest_write, locks) = runtime.block_on(under_load(app.deploy(&mesh), &mesh))?;

    app.edit("src/main.ts", "const app = new Hono();", "app.get('/api/ping', (c) => c.text('pong'));")?;
    let size = app.build()?;
    let received = count_bytes(&relay);
    succeed(&mut app.deploy(&mesh))?;
    let most = received[1..].iter().map(|bytes| bytes.load(Relaxed)).max().unwrap_or(0);

    let figure =
        |what, unit, value, against, limit| Figure::new("sites", what, unit, &[value], against, &[limit]);
    Ok(vec![
        figure(
            "bytes to a peer for a change of one line",
            "MB",
            most as f64 / 1e6,
            "the component",
            size as f64 / 1e6,
        ),
        figure(
            "the slowest write during a deployment at 4 Mbit/s",
            "s",
            slowest_write.as_secs_f64(),
            "the target",
            2.0,
        ),
        figure("locks that failed during it", "locks", locks.failed.into(), "all", locks.all.into()),
    ])
}

/// A copy of `examples/login`, and the key that signs its releases.
struct App<'a> {
    product: &'a Product,
    folder: PathBuf,
    key: PathBuf,
    key_id: String,
}

impl<'a> App<'a> {
    fn new(product: &'a Product, home: &Path) -> Result<Self> {
        succeed(
            product.command().args(["new", "login", "--lang", "ts", "--template", "login"]).current_dir(home),
        )?;
        let key = home.join("release.key");
        let printed = succeed(product.command().args(["policy", "keygen"]).arg(&key))?;
        let key_id = printed.split_whitespace().last().context("keygen printed no id")?.to_owned();
        let app = Self { product, folder: home.join("login"), key, key_id };
        // The guest `locks` has the other routes.
        app.edit("policy.toml", "[http]", "routes = ['/api/*']")?;
        Ok(app)
    }

    /// Adds a line after another.
    fn edit(&self, file: &str, after: &str, line: &str) -> Result<()> {
        let path = self.folder.join(file);
        let text = fs::read_to_string(&path)?;
        ensure!(text.contains(after), "{file} of examples/login no longer has the line {after}");
        Ok(fs::write(path, text.replacen(after, &format!("{after}\n{line}"), 1))?)
    }

    fn component(&self) -> PathBuf {
        self.folder.join("dist/login.wasm")
    }

    /// Returns the size of the component.
    fn build(&self) -> Result<u64> {
        succeed(self.product.command().arg("build").arg(&self.folder))?;
        Ok(fs::metadata(self.component())?.len())
    }

    fn deploy(&self, mesh: &Mesh) -> Command {
        let mut command = self.product.command();
        command.arg("deploy").arg(self.component()).args(["--cluster", "--key"]).arg(&self.key);
        command.args(["--watch", "0", "--data"]).arg(mesh.home.path().join("n0"));
        command
    }
}

/// Runs a command, and returns its standard output.
fn succeed(command: &mut Command) -> Result<String> {
    let output = command.stderr(Stdio::piped()).output()?;
    let printed = String::from_utf8(output.stdout)?;
    let is_complete = output.status.success() && !printed.contains("unreachable");
    ensure!(is_complete, "{command:?} failed:\n{printed}{}", String::from_utf8_lossy(&output.stderr));
    Ok(printed)
}

/// Replaces the line with one that only delays. Returns the bytes that each node receives from now on.
fn count_bytes(relay: &Relay) -> Arc<[AtomicU64; 3]> {
    let received = Arc::<[AtomicU64; 3]>::default();
    let counters = received.clone();
    relay.shape(move |_, to, length| {
        counters[to].fetch_add(length as u64, Relaxed);
        Some(SLOW_LINE.round_trip / 2)
    });
    received
}

#[derive(Default)]
struct Locks {
    all: u32,
    failed: u32,
}

/// Writes and takes locks on the first node while a command runs. Returns the longest time of a write to the last node.
async fn under_load(mut command: Command, mesh: &Mesh) -> Result<(Duration, Locks)> {
    let has_ended = Cell::new(false);
    let run = async {
        let result = tokio::task::spawn_blocking(move || succeed(&mut command)).await;
        has_ended.set(true);
        result?
    };
    let write = async {
        let mut slowest = Duration::ZERO;
        while !has_ended.get() {
            let began = Instant::now();
            write_to_all(mesh).await?;
            slowest = slowest.max(began.elapsed());
            tokio::time::sleep(PAUSE).await;
        }
        anyhow::Ok(slowest)
    };
    let lock = async {
        let mut client = Client::connect(mesh.nodes[0].address).await?;
        let mut locks = Locks::default();
        while !has_ended.get() {
            locks.all += 1;
            locks.failed += u32::from(client.status("/lock/stock").await? != 200);
            tokio::time::sleep(PAUSE).await;
        }
        anyhow::Ok(locks)
    };
    let (_, slowest, locks) = tokio::try_join!(run, write, lock)?;
    Ok((slowest, locks))
}

async fn write_to_all(mesh: &Mesh) -> Result<()> {
    let written = total(&mut Client::connect(mesh.nodes[0].address).await?, "/here/probe").await?;
    for node in &mesh.nodes[1..] {
        let mut client = Client::connect(node.address).await?;
        while total(&mut client, "/read/probe").await? < written {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    }
    Ok(())
}
