//! Group `views`: what the dashboard costs a cluster, and how fast a divergence is explained.

use crate::client::Client;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use http_body_util::BodyExt;
use hyper::Request;
use hyper::body::Incoming;
use numax_harness::{Server, free_address, load};
use std::fs;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::sleep;

const GROUP: &str = "views";
const TOKEN: &str = "token-of-the-benchmark";
const VIEWS: [&str; 6] = ["operations", "values", "cluster", "throughput", "modules", "convergence"];
const ROWS: u32 = 100_000;
/// A node stops working for a viewer ten seconds after it has left.
const LINGER: Duration = Duration::from_secs(11);

struct Node {
    server: Server,
    api: SocketAddr,
    dashboard: SocketAddr,
}

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mut figures = idle(product).await?;
        figures.push(loaded(product, rounds, Duration::from_secs(seconds)).await?);
        figures.push(divergence(product, rounds).await?);
        Ok(figures)
    })
}

async fn idle(product: &Product) -> Result<Vec<Figure>> {
    let homes = [tempfile::tempdir()?, tempfile::tempdir()?];
    let on = start(product, homes[0].path(), 3, true).await?;
    let off = start(product, homes[1].path(), 3, false).await?;
    let on = &on[0];
    let off = &off[0];
    sleep(LINGER).await;
    let (unwatched, without) = tokio::try_join!(on.bytes_a_second(), off.bytes_a_second())?;
    let memory = on.server.process.anonymous_kib()? - off.server.process.anonymous_kib()?;
    let mut page = 0.0;
    for path in ["/cluster", "/app.css", "/app.js", "/icon.svg"] {
        page += on.browse(path).await?.collect().await?.to_bytes().len() as f64 / 1e3;
    }
    let _viewers = on.ten_viewers().await?;
    let watched = on.bytes_a_second().await?;
    Ok(vec![
        Figure::new(GROUP, "no viewer: traffic with peers", "B/s", &[unwatched], "no dashboard", &[without]),
        Figure::new(GROUP, "ten viewers: traffic with peers", "B/s", &[watched], "no dashboard", &[without]),
        Figure::new(GROUP, "no viewer: added memory", "KiB", &[memory], "its target", &[2048.0]),
        Figure::new(GROUP, "the first page, compressed", "KB", &[page], "its target", &[64.0]),
    ])
}

async fn loaded(product: &Product, rounds: usize, time: Duration) -> Result<Figure> {
    let home = tempfile::tempdir()?;
    let nodes = start(product, home.path(), 3, true).await?;
    let mut watched = Vec::new();
    let mut unwatched = Vec::new();
    nodes[0].write_for(time).await?;
    for _ in 0..rounds {
        sleep(LINGER).await;
        unwatched.push(nodes[0].write_for(time).await?);
        let mut viewers = nodes[0].ten_viewers().await?;
        sleep(LINGER).await;
        watched.push(nodes[0].write_for(time).await?);
        ensure!(viewers.try_join_next().is_none(), "a viewer's stream ended");
    }
    Ok(Figure::new(GROUP, "full write load with ten viewers", "op/s", &watched, "no viewer", &unwatched))
}

/// Replays one log into three datastores, with one value edited for the third.
async fn divergence(product: &Product, rounds: usize) -> Result<Figure> {
    let folder = tempfile::tempdir()?;
    let home = folder.path();
    let numax = |args: &str| -> Result<()> {
        let output = product.command().args(args.split(' ')).current_dir(home).output()?;
        ensure!(output.status.success(), "numax {args} failed");
        Ok(())
    };
    let line =
        |number| format!("{{\"family\":\"registers\",\"key\":\"key:{number}\",\"value\":\"v{number}\"}}\n");
    fs::write(home.join("keys"), (0..ROWS).map(line).collect::<String>())?;
    fs::create_dir(home.join("seed"))?;
    let seed = start(product, &home.join("seed"), 1, false).await?;
    numax("import keys --data seed/n0")?;
    drop(seed);
    numax("log export --data seed/n0 --out original")?;
    fs::write(
        home.join("edited"),
        fs::read_to_string(home.join("original"))?.replace("\"v777\"", "\"wrong\""),
    )?;
    ["replay original n0", "replay original n1", "replay edited n2"].into_iter().try_for_each(numax)?;

    let nodes = start(product, home, 3, false).await?;
    let mut took = Vec::new();
    for _ in 0..rounds {
        // A write keeps the nodes from healing the row.
        Client::connect(nodes[0].server.address).await?.get("/1", None).await?;
        let began = Instant::now();
        let found: serde_json::Value =
            serde_json::from_slice(&nodes[0].get("convergence?compare=true").await?)?;
        took.push(began.elapsed().as_secs_f64());
        let is_complete =
            found["last"]["rows"].as_u64() >= Some(ROWS.into()) && found["last"]["compared"][1].is_string();
        ensure!(is_complete && found["findings"][0]["key"] == "key:777", "the row was not found: {found}");
    }
    Ok(Figure::new(GROUP, "one wrong row among 100,000, three nodes", "s", &took, "its target", &[2.0]))
}

/// Starts nodes on the datastores `n0`, `n1` and so on, and waits until the first has a link with each.
async fn start(product: &Product, home: &Path, count: usize, has_dashboard: bool) -> Result<Vec<Node>> {
    let guest = product.guest("turns")?;
    let mut peers = String::new();
    let mut nodes = Vec::new();
    for number in 0..count {
        let [http, api, dashboard, listen] =
            [free_address()?, free_address()?, free_address()?, free_address()?];
        let mut flags = format!("--data n{number} --http {http} --api-listen {api} --listen {listen}{peers}");
        if has_dashboard {
            flags += &format!(" --dashboard-listen {dashboard}");
        }
        let mut command = product.node(home);
        command.env("NX_API_TOKEN", TOKEN);
        let server = Server::start(command.arg(&guest).args(flags.split(' ')), http, None)?;
        nodes.push(Node { server, api, dashboard });
        peers += &format!(" --peer {listen}");
    }
    let began = Instant::now();
    while nodes[0].metric("numax_peers_connected").await? < (count - 1) as f64 {
        ensure!(began.elapsed() < Duration::from_secs(60), "the nodes do not connect");
        sleep(Duration::from_millis(50)).await;
    }
    Ok(nodes)
}

impl Node {
    async fn get(&self, route: &str) -> Result<Bytes> {
        let body = open(self.api, &format!("/api/v1/{route}"), format!("Bearer {TOKEN}")).await?;
        Ok(body.collect().await?.to_bytes())
    }

    async fn browse(&self, path: &str) -> Result<Incoming> {
        open(self.dashboard, path, format!("Basic {}", BASE64_STANDARD.encode(format!("bench:{TOKEN}"))))
            .await
    }

    /// The sum over all labels.
    async fn metric(&self, name: &str) -> Result<f64> {
        let page = self.get("metrics").await?;
        let samples = str::from_utf8(&page)?.lines().filter(|line| line.starts_with(name));
        Ok(samples.filter_map(|line| line.rsplit(' ').next()?.parse::<f64>().ok()).sum())
    }

    async fn bytes_a_second(&self) -> Result<f64> {
        let before = self.metric("numax_peer_bytes_total").await?;
        let began = Instant::now();
        sleep(Duration::from_secs(20)).await;
        Ok((self.metric("numax_peer_bytes_total").await? - before) / began.elapsed().as_secs_f64())
    }

    /// They read their streams until the set is dropped.
    async fn ten_viewers(&self) -> Result<JoinSet<()>> {
        let mut viewers = JoinSet::new();
        for view in VIEWS.iter().cycle().take(10) {
            let mut stream = self.browse(&format!("/live/{view}")).await?;
            viewers.spawn(async move { while let Some(Ok(_)) = stream.frame().await {} });
        }
        Ok(viewers)
    }

    /// Returns the operations per second of 32 clients with ten operations per request.
    async fn write_for(&self, time: Duration) -> Result<f64> {
        let began = Instant::now();
        let address = self.server.address;
        // The viewers need this thread meanwhile.
        let requests = spawn_blocking(move || load::run(&[address], "GET /10", time)).await??;
        Ok(requests as f64 * 10.0 / began.elapsed().as_secs_f64())
    }
}

async fn open(address: SocketAddr, path: &str, authorization: String) -> Result<Incoming> {
    let request = Request::get(path).header("host", "localhost").header("accept-encoding", "gzip");
    let response =
        Client::connect(address).await?.open(request.header("authorization", authorization)).await?;
    ensure!(response.status() == 200, "{path} returned {}", response.status());
    Ok(response.into_body())
}
