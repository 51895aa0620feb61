//! Group `edits`: the server's CPU time for a keystroke, beside the y-websocket server from npm, which stores nothing.

use super::clients::{Clients, Typist};
use super::{start, start_peer};
use crate::product::Product;
use crate::report::Figure;
use anyhow::{Result, ensure};
use numax_harness::Server;
use std::time::{Duration, Instant};
use tokio::time::interval;

const KEYS_PER_SECOND: u32 = 5;

pub fn run(product: &Product, rounds: usize, seconds: u64, documents: usize) -> Result<Vec<Figure>> {
    numax_os::process::raise_open_files();
    tokio::runtime::Builder::new_current_thread().enable_all().build()?.block_on(async {
        let mesh = start(product, 1).await?;
        let peer = start_peer()?;
        let mut ours = Editors::connect(&mesh.nodes[0], documents).await?;
        let mut theirs = Editors::connect(&peer, documents).await?;
        let mut measured = Vec::new();
        let mut reference = Vec::new();
        for _ in 0..rounds {
            measured.push(ours.cpu_per_edit(seconds).await?);
            reference.push(theirs.cpu_per_edit(seconds).await?);
        }
        let what = format!("server CPU per edit, {documents} documents");
        Ok(vec![Figure::new("edits", &what, "us", &measured, "y-websocket; target 1.0", &reference)])
    })
}

/// One typist and one listener for each document of a server.
struct Editors<'a> {
    server: &'a Server,
    clients: Clients,
    typists: Vec<Typist>,
}

impl<'a> Editors<'a> {
    async fn connect(server: &'a Server, documents: usize) -> Result<Self> {
        let mut clients = Clients::new();
        let mut typists = Vec::new();
        for path in (0..documents).map(|number| format!("/doc/{number}")) {
            ensure!(clients.listen(server.address, &path).await?, "the server is full; raise `ulimit -n`");
            typists.push(clients.typist(server.address, &path).await?);
        }
        Ok(Self { server, clients, typists })
    }

    /// Types for so many seconds. Returns the microseconds of server CPU for an edit.
    async fn cpu_per_edit(&mut self, seconds: u64) -> Result<f64> {
        let documents = self.typists.len();
        let rate = KEYS_PER_SECOND * documents as u32;
        let edits = rate as usize * seconds as usize;
        let cpu = self.server.process.cpu_micros()?;
        let mut ticks = interval(Duration::from_secs(1) / rate);
        for edit in 0..edits {
            ticks.tick().await;
            self.typists[edit % documents].press_key().await?;
        }
        self.clients.wait(edits, Instant::now()).await?;
        Ok((self.server.process.cpu_micros()? - cpu) / edits as f64)
    }
}
