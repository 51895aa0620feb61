//! A rolling upgrade of three voters, while a client of each increments one count under a lock.

use super::locks::{call, restart, start_voters};
use crate::setup;
use anyhow::{Context, Result, anyhow, bail, ensure};
use numax_harness::{AGREE, Node, http, wait_until};
use std::collections::BTreeSet;
use std::net::{SocketAddr, TcpStream};
use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

/// The increments that each node must confirm before the first step, and after each step.
const INCREMENTS: u64 = 20;

/// The pause after a request that was not confirmed.
const RETRY: Duration = Duration::from_millis(20);

/// What the clients share with each other and with the upgrade.
#[derive(Default)]
struct Load {
    /// The confirmed increments, by node.
    confirmed: [AtomicU64; 3],
    /// The requests that may or may not have counted.
    in_doubt: AtomicU64,
    /// The highest confirmed number.
    highest: AtomicU64,
    is_over: AtomicBool,
}

/// No number may repeat, no confirmed increment may be lost, and no refused one may count. Nobody releases the name by hand.
pub fn run([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let counter = setup::component(old, setup::LOCKS_GUEST)?;
    let mut nodes = start_voters(old, &counter, &home.join("locked-writes"))?;
    let load = &Load::default();
    let numbers = thread::scope(|scope| {
        let addresses = nodes.iter().map(|node| node.http).enumerate();
        let clients = Vec::from_iter(
            addresses.map(|(index, address)| scope.spawn(move || load.increment(index, address))),
        );
        let upgraded = upgrade_each(&mut nodes, new, load);
        load.is_over.store(true, Ordering::SeqCst);
        let mut numbers = BTreeSet::new();
        for client in clients {
            for number in client.join().map_err(|_| anyhow!("a client panicked"))?? {
                ensure!(numbers.insert(number), "two requests got the number {number}");
            }
        }
        upgraded.map(|()| numbers)
    })?;
    check_count(&nodes, numbers.len() as u64, load)?;
    eprintln!(
        "   {} locked increments were confirmed and kept while the voters were upgraded",
        numbers.len()
    );
    Ok(())
}

fn upgrade_each(nodes: &mut [Node], new: &Path, load: &Load) -> Result<()> {
    await_increments(nodes, load).context("before the upgrade")?;
    for index in 0..nodes.len() {
        restart(&mut nodes[index], new)?;
        await_increments(nodes, load)
            .with_context(|| format!("after the upgrade of {}", nodes[index].name))?;
    }
    Ok(())
}

fn await_increments(nodes: &[Node], load: &Load) -> Result<()> {
    for (node, confirmed) in nodes.iter().zip(&load.confirmed) {
        let wanted = confirmed.load(Ordering::SeqCst) + INCREMENTS;
        node.until("it confirms increments", AGREE, || Ok(confirmed.load(Ordering::SeqCst) >= wanted))?;
    }
    Ok(())
}

/// One more increment shows the count, which all nodes must then reach.
fn check_count(nodes: &[Node], confirmed: u64, load: &Load) -> Result<()> {
    let next = call(nodes.first().context("there are no nodes")?, "/lock/seats")?;
    let count = next.parse::<u64>()?.saturating_sub(1);
    let highest = load.highest.load(Ordering::SeqCst);
    let in_doubt = load.in_doubt.load(Ordering::SeqCst);
    ensure!(count >= highest, "the count is {count}, but a request got {highest}");
    ensure!(
        count <= confirmed + in_doubt,
        "the count is {count}, after only {confirmed} confirmed increments and {in_doubt} in doubt"
    );
    for node in nodes {
        node.until("it has the last increment", AGREE, || Ok(node.ask("GET", "/read/seats")?.body == next))?;
    }
    Ok(())
}

impl Load {
    /// Sends increments to one node until the load is over, and returns the confirmed numbers.
    fn increment(&self, node: usize, address: SocketAddr) -> Result<Vec<u64>> {
        let url = format!("http://{address}/lock/seats");
        let is_over = || self.is_over.load(Ordering::SeqCst);
        let mut numbers = Vec::new();
        while !is_over() {
            let before = self.highest.load(Ordering::SeqCst);
            match http::ask_within(AGREE, "GET", &url, None) {
                Ok(reply) if reply.status == 200 => {
                    let number = reply.body.parse()?;
                    ensure!(number > before, "a request got {number} after {before} had been confirmed");
                    numbers.push(number);
                    self.highest.fetch_max(number, Ordering::SeqCst);
                    self.confirmed[node].fetch_add(1, Ordering::SeqCst);
                }
                // A refusal has written nothing.
                Ok(reply) if reply.status == 503 => thread::sleep(RETRY),
                Ok(reply) if reply.status != 504 => bail!("an increment got {reply}"),
                _ => {
                    self.in_doubt.fetch_add(1, Ordering::SeqCst);
                    wait_until("the node listens again", AGREE, || {
                        Ok(is_over() || TcpStream::connect(address).is_ok())
                    })?;
                }
            }
        }
        Ok(numbers)
    }
}
