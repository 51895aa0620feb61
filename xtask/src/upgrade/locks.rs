//! Cluster locks while three voters are upgraded one by one, each with a hold in its datastore, and are then rolled back.

use crate::job_runs::app;
use crate::setup;
use anyhow::{Context, Result, ensure};
use numax_harness::{AGREE, Node, retry};
use serde_json::Value;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;

const VOTERS: [&str; 3] = ["locks-a", "locks-b", "locks-c"];

/// Each node in turn is killed while it holds the lock, and the new program starts on its datastore. The upgraded nodes then
/// take a killed holder's lock over. Each node is shut down before it is rolled back.
pub fn run([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let counter = setup::component(old, setup::LOCKS_GUEST)?;
    let mut nodes = start_voters(old, &counter, home)?;
    let mut count = count_on_each(&nodes, 0)?;
    ensure!(call(&nodes[0], "/once/order-1")? == "true", "a new key of `once` has a receipt");
    for holder in 0..nodes.len() {
        kill_while_holding(&mut nodes, holder)?;
        restart(&mut nodes[holder], new)?;
        release_old_hold(&nodes[holder])?;
        count = count_on_each(&nodes, count)?;
        check_receipt(&nodes)?;
    }

    kill_while_holding(&mut nodes, 0)?;
    count = count_on_each(&nodes[1..], count).context("while the upgraded holder was down")?;
    restart(&mut nodes[0], new)?;
    count = count_on_each(&nodes, count)?;

    for index in 0..nodes.len() {
        restart(&mut nodes[index], old)?;
        count = count_on_each(&nodes, count)?;
        check_receipt(&nodes)?;
    }
    eprintln!("   {count} increments and a receipt survived killed holders, an upgrade and a rollback");
    Ok(())
}

pub fn start_voters(program: &Path, module: &Path, home: &Path) -> Result<Vec<Node>> {
    let mut nodes = Vec::<Node>::new();
    for name in VOTERS {
        let mut node = Node::new(program, home, name, module)?;
        node.join(&Vec::from_iter(nodes.iter().map(|peer| peer.cluster)));
        VOTERS.iter().for_each(|voter| node.flag("--voter", voter));
        node.launch()?;
        nodes.push(node);
    }
    Ok(nodes)
}

fn kill_while_holding(nodes: &mut [Node], holder: usize) -> Result<()> {
    let mut client = TcpStream::connect(nodes[holder].http)?;
    client.write_all(b"GET /hold/seats HTTP/1.1\r\nhost: upgrade\r\n\r\n")?;
    // The last increment's hold may still be listed at first.
    nodes.iter().try_for_each(|node| node.until("it lists the hold", AGREE, || has_lasting_hold(node)))?;
    nodes[holder].kill()
}

/// No node takes over a hold that 0.2.2 has left behind, so an operator releases it. That fails until a majority votes.
fn release_old_hold(node: &Node) -> Result<()> {
    let released = retry(AGREE, || {
        if !holds(node)?.is_empty() {
            node.command(&["locks", "release", "seats", "--yes"])?;
        }
        anyhow::Ok(())
    });
    released.map_err(|error| node.explain(&error))
}

fn check_receipt(nodes: &[Node]) -> Result<()> {
    for node in nodes {
        ensure!(call(node, "/once/order-1")? == "false", "{} has lost the receipt", node.name);
    }
    Ok(())
}

/// Increments once on each node, and returns the new count. A refusal has written nothing, so it is retried.
fn count_on_each(nodes: &[Node], mut count: u64) -> Result<u64> {
    for node in nodes {
        count += 1;
        let number = call(node, "/lock/seats")?;
        ensure!(number == count.to_string(), "increment {count} on {} got {number}", node.name);
    }
    Ok(count)
}

/// Repeats a request while it gets 503.
pub fn call(node: &Node, path: &str) -> Result<String> {
    let mut body = String::new();
    node.until(&format!("it serves {path}"), AGREE, || {
        let answer = node.ask("GET", path)?;
        ensure!(matches!(answer.status, 200 | 503), "{path} on {} got {answer:?}", node.name);
        body = answer.body;
        Ok(answer.status == 200)
    })
    .with_context(|| body.clone())?;
    Ok(body)
}

/// The holds on the counted name. Nodes of 0.2.2 also list the sessions of newer nodes.
fn holds(node: &Node) -> Result<Vec<Value>> {
    let all: Vec<Value> = serde_json::from_value(node.json(&["locks"])?)?;
    Ok(all.into_iter().filter(|hold| hold["name"] == "seats").collect())
}

fn has_lasting_hold(node: &Node) -> Result<bool> {
    let first = holds(node)?;
    std::thread::sleep(std::time::Duration::from_millis(200));
    Ok(!first.is_empty() && first == holds(node)?)
}

/// Shuts a node down if it runs, and starts `program` on its datastore.
pub fn restart(node: &mut Node, program: &Path) -> Result<()> {
    app::stop(node)?;
    node.numax = program.into();
    node.launch()
}
