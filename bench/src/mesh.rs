//! A cluster of processes on loopback that run the guest `turns`.

use crate::client::Client;
use crate::product::Product;
use anyhow::{Result, ensure};
use numax_harness::nonblocking::retry;
use numax_harness::{PATIENCE, Server, free_address, reserve_address};
use numax_relay::Relay;
use std::ops::Range;
use std::time::{Duration, Instant};

/// The nodes; they end with this.
pub struct Mesh {
    pub nodes: Vec<Server>,
    /// Holds the datastores `n0`, `n1` and so on.
    pub home: tempfile::TempDir,
}

impl Mesh {
    /// Starts nodes that know only the first.
    pub fn start(product: &Product, count: usize) -> Result<Self> {
        Self::with_guest(product, "turns", count)
    }

    /// The same with another guest.
    pub fn with_guest(product: &Product, guest: &str, count: usize) -> Result<Self> {
        Self::with_flags(product, guest, count, &[])
    }

    /// The same with more flags for each node.
    pub fn with_flags(product: &Product, guest: &str, count: usize, flags: &[&str]) -> Result<Self> {
        Self::launch(product, guest, count, flags, &[])
    }

    /// Starts nodes of the guest `turns` with these environment variables.
    pub fn with_variables(product: &Product, count: usize, variables: &[(&str, &str)]) -> Result<Self> {
        Self::launch(product, "turns", count, &[], variables)
    }

    /// Starts a node outside any cluster.
    pub fn alone(product: &Product, wasm: &std::path::Path) -> Result<Self> {
        let home = tempfile::tempdir()?;
        let address = free_address()?;
        let mut command = product.node(home.path());
        command.arg(wasm).args(["--data", "n0", "--http", &address.to_string()]);
        Ok(Self { nodes: vec![Server::start(&mut command, address, None)?], home })
    }

    /// Starts these nodes of a relay. They reach each other only through it.
    pub fn relayed(
        product: &Product,
        guest: &str,
        relay: &Relay,
        numbers: Range<usize>,
        flags: &[&str],
    ) -> Result<Self> {
        let wasm = product.guest(guest)?;
        let home = tempfile::tempdir()?;
        let mut nodes = Vec::new();
        for number in numbers.clone() {
            let name = format!("n{number}");
            let http = free_address()?;
            let (listen, _reserved) = reserve_address()?;
            let mut command = product.server(home.path());
            command.arg(&wasm).args(["--data", &name, "--node-name", &name, "--http", &http.to_string()]);
            command.args(["--listen", &listen.to_string(), "--transport", "quic"]).args(flags);
            // The first node names no peer, or it would not start before the second.
            for other in numbers.start..=number {
                let flag = if other == number { "--advertise" } else { "--peer" };
                command.args([flag, &relay.addresses()[other].to_string()]);
            }
            relay.attach(number, Some(listen));
            nodes.push(Server::start(&mut command, http, None)?);
        }
        Ok(Self { nodes, home })
    }

    fn launch(
        product: &Product,
        guest: &str,
        count: usize,
        flags: &[&str],
        variables: &[(&str, &str)],
    ) -> Result<Self> {
        let wasm = product.guest(guest)?;
        let home = tempfile::tempdir()?;
        let first = free_address()?.to_string();
        let mut nodes = Vec::new();
        for number in 0..count {
            let mut command = product.node(home.path());
            let address = free_address()?;
            command.arg(&wasm).envs(variables.iter().copied());
            command.args(["--data", &format!("n{number}"), "--http", &address.to_string()]).args(flags);
            command.args(["--node-name", &format!("n{number}")]);
            match number {
                0 => command.args(["--listen", &first]),
                _ => command.args(["--listen", "127.0.0.1:0", "--discovery", "bootstrap", "--peer", &first]),
            };
            nodes.push(Server::start(&mut command, address, None)?);
        }
        Ok(Self { nodes, home })
    }

    /// Waits until every node responds to a path with 200.
    pub async fn wait_until_served(&self, path: &str) -> Result<()> {
        for node in &self.nodes {
            let attempt = async || {
                let status = Client::connect(node.address).await?.status(path).await?;
                ensure!(status == 200, "{path} gets {status}");
                Ok(())
            };
            retry(PATIENCE, attempt).await?;
        }
        Ok(())
    }

    /// Waits until every node has so many turns.
    pub async fn agree(&self, turns: u64) -> Result<()> {
        let start = Instant::now();
        for node in &self.nodes {
            let mut client = Client::connect(node.address).await?;
            while count(&client.get("/", None).await?.0)? != turns {
                ensure!(start.elapsed() < Duration::from_secs(60), "a node does not come to {turns} turns");
                tokio::time::sleep(Duration::from_millis(2)).await;
            }
        }
        Ok(())
    }
}

/// The turns that an answer counts.
pub fn count(body: &[u8]) -> Result<u64> {
    Ok(str::from_utf8(body)?.parse()?)
}
