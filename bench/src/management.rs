//! Group `management`: what scrapes cost a node, and how a page of keys scales with the datastore.

use crate::client::Client;
use crate::http;
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use numax_harness::{PATIENCE, Server, free_address, retry};
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant};

const TOKEN: &str = "token-of-the-benchmark";
const MODULES: usize = 10;
const SCRAPE_TARGET_MS: f64 = 5.0;

/// A node with the management API.
struct Node {
    server: Server,
    api: SocketAddr,
}

pub fn run(product: &Product, rounds: usize, seconds: u64) -> Result<Vec<Figure>> {
    let home = tempfile::tempdir()?;
    let scraped = Node::start(product, &home.path().join("scraped"))?;
    let quiet = Node::start(product, &home.path().join("quiet"))?;
    let [_, cpu] = std::thread::scope(|scope| {
        let load = scope.spawn(|| http::measure([&scraped.server, &quiet.server], rounds, seconds));
        while !load.is_finished() {
            scraped.time("metrics", 1)?;
            std::thread::sleep(Duration::from_secs(1));
        }
        load.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })?;
    let memory = [scraped.server.process.anonymous_kib()?, quiet.server.process.anonymous_kib()?];
    let scrapes = scraped.time("metrics", 100)?;

    let page = "keys?prefix=key:00005&limit=100";
    quiet.import(product, home.path(), 0..100_000)?;
    let small = quiet.time(page, 100)?;
    quiet.import(product, home.path(), 100_000..1_000_000)?;
    let large = quiet.time(page, 100)?;

    let group = "management";
    Ok(vec![
        Figure::new(group, "hello, scraped each second: CPU", "us/req", &cpu[0], "not scraped", &cpu[1]),
        Figure::new(group, "the same: memory", "KiB", &memory[..1], "not scraped", &memory[1..]),
        Figure::new(group, "a scrape with 10 modules", "ms", &scrapes, "its target", &[SCRAPE_TARGET_MS]),
        Figure::new(group, "a page of 100 keys out of a million", "ms", &large, "out of 100,000", &small),
    ])
}

impl Node {
    /// Starts a node with ten copies of the guest `hello`, and waits until it is ready.
    fn start(product: &Product, home: &Path) -> Result<Self> {
        std::fs::create_dir(home)?;
        let hello = product.guest("hello")?;
        let mut config = String::new();
        for number in 0..MODULES {
            let route = if number == 0 { "/".to_owned() } else { format!("/{number}") };
            let policy = format!("[capabilities]\nnetwork.serve = true\n[http]\nroutes = ['{route}']");
            std::fs::write(home.join(format!("{number}.toml")), policy)?;
            config +=
                &format!("[[module]]\nname = 'm{number}'\npath = {hello:?}\npolicy = '{number}.toml'\n");
        }
        std::fs::write(home.join("numax.toml"), config)?;
        let address = free_address()?;
        let api = free_address()?;
        let mut command = product.node(home);
        command.args(["--http", &address.to_string(), "--api-listen", &api.to_string()]);
        let node = Self { server: Server::start(command.env("NX_API_TOKEN", TOKEN), address, None)?, api };
        retry(PATIENCE, || node.time("ready", 1))?;
        Ok(node)
    }

    /// Sends a request to the API `count` times. Returns the milliseconds that each took.
    fn time(&self, route: &str, count: usize) -> Result<Vec<f64>> {
        tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
            let mut client = Client::connect(self.api).await?;
            let mut took = Vec::new();
            for _ in 0..count {
                let began = Instant::now();
                client.get_api(&format!("/api/v1/{route}"), TOKEN).await?;
                took.push(began.elapsed().as_secs_f64() * 1e3);
            }
            Ok(took)
        })
    }

    /// Writes a register for each number.
    fn import(&self, product: &Product, home: &Path, numbers: std::ops::Range<u32>) -> Result<()> {
        let line =
            |number| format!("{{\"family\":\"registers\",\"key\":\"key:{number:08}\",\"value\":\"v\"}}\n");
        std::fs::write(home.join("keys.jsonl"), numbers.map(line).collect::<String>())?;
        std::fs::write(home.join("token"), TOKEN)?;
        let mut command = product.command();
        command.args([
            "import",
            "keys.jsonl",
            "--token-file",
            "token",
            "--node",
            &format!("http://{}", self.api),
        ]);
        ensure!(command.current_dir(home).output()?.status.success(), "{command:?} failed");
        Ok(())
    }
}
