//! The two job systems behind one interface. Both serve the routes of `bench/guests/jobs`.

use crate::client::Client;
use crate::npm;
use crate::postgres::Postgres;
use crate::product::Product;
use anyhow::{Context, Result, ensure};
use http_body_util::BodyExt;
use hyper::{Method, Request};
use numax_harness::nonblocking::retry;
use numax_harness::{PATIENCE, Server, free_address};
use serde_json::Value;
use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

/// Jobs that run at once. The guest's policy has the same number.
const CONCURRENCY: &str = "24";

const TOKEN: &str = "the-token-of-the-jobs-benchmark";

/// A server that runs jobs. Its queue `empty` starts paused.
pub struct Side {
    server: Server,
    kind: Kind,
    command: Command,
    home: tempfile::TempDir,
}

enum Kind {
    Numax { api: SocketAddr },
    Graphile { database: Postgres },
}

impl Side {
    /// `durability` is `fsync` or `interval`.
    pub async fn numax(product: &Product, wasm: &Path, durability: &str) -> Result<Self> {
        let home = tempfile::tempdir()?;
        let address = free_address()?;
        let api = free_address()?;
        let mut command = product.node(home.path());
        command.arg(wasm).args(["--data", "n0", "--durability", durability]).env("NX_API_TOKEN", TOKEN);
        command.args(["--http", &address.to_string(), "--api-listen", &api.to_string()]);
        let server = Server::start(&mut command, address, Some(&home.path().join("log")))?;
        retry(PATIENCE, || call_api(api, Method::GET, "ready")).await?;
        let side = Self { server, kind: Kind::Numax { api }, command, home };
        side.pause().await?;
        Ok(side)
    }

    /// `mode` is `plain` or `batched`.
    pub fn graphile(durability: &str, mode: &str) -> Result<Self> {
        let database = Postgres::start(durability == "fsync")?;
        let home = tempfile::tempdir()?;
        let address = free_address()?;
        let mut node = Command::new("node");
        node.arg(npm::install("graphile")?).args([&address.port().to_string(), CONCURRENCY, mode]);
        node.env("DATABASE_URL", &database.url).env("NODE_ENV", "production");
        let server = Server::start(&mut node, address, Some(&home.path().join("log")))?;
        Ok(Self { server, kind: Kind::Graphile { database }, command: node, home })
    }

    /// Stops the server in order, and starts it again.
    pub fn restart(&mut self) -> Result<()> {
        self.server.process.signal("TERM")?;
        self.server.process.0.wait()?;
        self.server =
            Server::start(&mut self.command, self.server.address, Some(&self.home.path().join("log")))?;
        Ok(())
    }

    /// The CPU time of all its processes so far, in microseconds.
    pub fn cpu_micros(&self) -> Result<f64> {
        let database = match &self.kind {
            Kind::Numax { .. } => 0.0,
            Kind::Graphile { database } => database.cpu_micros()?,
        };
        Ok(self.server.process.cpu_micros()? + database)
    }

    /// The server's anonymous memory, without that of a database.
    pub fn anonymous_kib(&self) -> Result<f64> {
        self.server.process.anonymous_kib()
    }

    /// Requests one of its routes, and returns the body.
    pub async fn get(&self, path: &str) -> Result<String> {
        let (head, body) = Client::connect(self.server.address).await?.ask(path, None).await?;
        let body = String::from_utf8_lossy(&body).into_owned();
        ensure!(head.status == 200, "{path} got {}: {body}", head.status);
        Ok(body)
    }

    pub async fn pause(&self) -> Result<()> {
        self.control("pause").await
    }

    pub async fn resume(&self) -> Result<()> {
        self.control("resume").await
    }

    async fn control(&self, action: &str) -> Result<()> {
        match self.kind {
            Kind::Numax { api } => {
                call_api(api, Method::POST, &format!("queues/jobs/empty/{action}")).await.map(drop)
            }
            Kind::Graphile { .. } => self.get(&format!("/{action}")).await.map(drop),
        }
    }

    /// Waits until the paused queue is ready to run its `count` jobs.
    pub async fn prepare(&self, count: u64) -> Result<()> {
        match self.kind {
            Kind::Numax { api } => wait_for_stored(api, count).await,
            Kind::Graphile { .. } => self.get("/vacuum").await.map(drop),
        }
    }

    /// Waits until no job is stored.
    pub async fn drained(&self) -> Result<()> {
        match self.kind {
            Kind::Numax { api } => wait_for_stored(api, 0).await,
            Kind::Graphile { .. } => self.get("/drain").await.map(drop),
        }
    }
}

async fn wait_for_stored(api: SocketAddr, wanted: u64) -> Result<()> {
    loop {
        let list: Value = serde_json::from_slice(&call_api(api, Method::GET, "queues").await?)?;
        let queues = list["queues"].as_array().context("the response lists no queues")?;
        let sum = |state: &str| queues.iter().filter_map(|queue| queue[state].as_u64()).sum::<u64>();
        ensure!(sum("failed") == 0, "{} jobs have failed", sum("failed"));
        if sum("waiting") + sum("running") == wanted {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(10)).await;
    }
}

async fn call_api(api: SocketAddr, method: Method, path: &str) -> Result<bytes::Bytes> {
    let request = Request::builder().method(method).uri(format!("/api/v1/{path}"));
    let request = request.header("host", "localhost").header("authorization", format!("Bearer {TOKEN}"));
    let (head, body) = Client::connect(api).await?.open(request).await?.into_parts();
    let body = body.collect().await?.to_bytes();
    ensure!(head.status == 200, "{path} got {}: {}", head.status, String::from_utf8_lossy(&body));
    Ok(body)
}
