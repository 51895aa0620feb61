//! Cluster locks while three voters are upgraded one by one, rolled back with a hold in their datastores, and upgraded again.

use super::claims::{claim_on_each, until};
use crate::cluster::{AGREE, Node, State, agree};
use crate::{setup, shell};
use anyhow::{Context, Result, ensure};
use serde_json::Value;
use std::io::Write;
use std::net::TcpStream;
use std::path::Path;

const VOTERS: [&str; 3] = ["locks-a", "locks-b", "locks-c"];

/// Runs the test that fits what the old program supports.
pub fn run(programs @ [old, _]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let has = |command| shell::program(old).args([command, "--help"]).output().map(|it| it.status.success());
    if has("locks")? {
        with_locks_on_both(programs, home)
    } else if has("claims")? {
        with_locks_on_new_only(programs, guest, home)
    } else {
        eprintln!("   the old program has no claims, so it cannot vote on locks");
        Ok(())
    }
}

/// Each node in turn is killed while it holds the lock, and the other program starts on its datastore.
fn with_locks_on_both([old, new]: [&Path; 2], home: &Path) -> Result<()> {
    let counter = setup::component(old, setup::LOCKS_GUEST)?;
    let mut nodes = start_voters(old, &counter, home)?;
    let mut count = count_on_each(&nodes, 0)?;
    ensure!(call(&nodes[0], "/once/order-1")? == "true", "a new key of `once` has a receipt");
    for program in [new, old] {
        for holder in 0..nodes.len() {
            kill_while_holding(&mut nodes, holder)?;
            restart(&mut nodes[holder], program, &counter)?;
            count = count_on_each(&nodes, count)?;
            check_receipt(&nodes)?;
        }
    }
    eprintln!(
        "   {count} increments and a receipt survived while killed holders were upgraded and rolled back"
    );
    Ok(())
}

/// Old nodes run `guest`, because they cannot load a module that takes locks.
fn with_locks_on_new_only([old, new]: [&Path; 2], guest: &Path, home: &Path) -> Result<()> {
    let counter = setup::component(new, setup::LOCKS_GUEST)?;
    let mut nodes = start_voters(old, guest, home)?;
    let mut claimed = Vec::new();
    claim_on_each(&nodes, &mut claimed)?;

    restart(&mut nodes[0], new, &counter)?;
    check_refusal(&nodes[0])?;
    restart(&mut nodes[1], new, &counter)?;
    let count = count_on_each(&nodes[..2], 0)?;
    ensure!(call(&nodes[0], "/once/order-1")? == "true", "a refused `once` has left a receipt");
    restart(&mut nodes[2], new, &counter)?;
    let count = count_on_each(&nodes, count)?;

    kill_while_holding(&mut nodes, 2)?;
    nodes.iter_mut().try_for_each(|node| restart(node, old, guest))?;
    claim_on_each(&nodes, &mut claimed)?;
    nodes.iter().try_for_each(|node| node.visit(1).map(drop))?;
    agree(&Vec::from_iter(&nodes), &State { visits: 3, languages: vec!["rust".into()] })?;

    nodes.iter_mut().try_for_each(|node| restart(node, new, &counter))?;
    let count = count_on_each(&nodes, count)?;
    check_receipt(&nodes)?;
    eprintln!("   old voters refused locks; {count} increments, a receipt and a hold survived a rollback");
    Ok(())
}

fn start_voters(program: &Path, module: &Path, home: &Path) -> Result<Vec<Node>> {
    let mut nodes = Vec::<Node>::new();
    for name in VOTERS {
        let mut node = Node::new(program, home, name, module)?;
        node.join(&Vec::from_iter(nodes.iter().map(|peer| peer.cluster)));
        VOTERS.iter().for_each(|voter| node.flag("--voter", voter));
        node.start()?;
        node.ready()?;
        nodes.push(node);
    }
    Ok(nodes)
}

fn kill_while_holding(nodes: &mut [Node], holder: usize) -> Result<()> {
    let mut client = TcpStream::connect(nodes[holder].http)?;
    client.write_all(b"GET /hold/seats HTTP/1.1\r\nhost: upgrade\r\n\r\n")?;
    // The last increment's hold may still be listed at first.
    nodes.iter().try_for_each(|node| until(node, "list the hold", || has_lasting_hold(node)))?;
    nodes[holder].kill()
}

fn check_receipt(nodes: &[Node]) -> Result<()> {
    for node in nodes {
        ensure!(call(node, "/once/order-1")? == "false", "{} has lost the receipt", node.name);
    }
    Ok(())
}

/// While the old voters prevent a majority, an error and the status name one of them, and nothing is written.
fn check_refusal(node: &Node) -> Result<()> {
    let names_old_voter = |text: &str| text.contains(VOTERS[1]) && text.contains("older numax");
    for path in ["/lock/seats", "/once/order-1"] {
        until(node, "name an old voter", || {
            let answer = node.ask("GET", path)?;
            ensure!(answer.status == 503, "{path} got {answer:?} from one new voter of three");
            Ok(names_old_voter(&answer.body))
        })?;
    }
    let status = numax(node, &["status"])?;
    ensure!(names_old_voter(&status), "the status names no old voter:\n{status}");
    ensure!(node.ask("GET", "/read/seats")?.body == "0", "a turn without its lock has written");
    until(node, "drop its attempts", || Ok(holds(node)?.is_empty()))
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
fn call(node: &Node, path: &str) -> Result<String> {
    let mut body = String::new();
    until(node, &format!("serve {path}"), || {
        let answer = node.ask("GET", path)?;
        ensure!(matches!(answer.status, 200 | 503), "{path} on {} got {answer:?}", node.name);
        body = answer.body;
        Ok(answer.status == 200)
    })
    .with_context(|| body.clone())?;
    Ok(body)
}

fn holds(node: &Node) -> Result<Vec<Value>> {
    Ok(serde_json::from_str(&numax(node, &["locks", "--json"])?)?)
}

fn has_lasting_hold(node: &Node) -> Result<bool> {
    let first = holds(node)?;
    std::thread::sleep(std::time::Duration::from_millis(200));
    Ok(!first.is_empty() && first == holds(node)?)
}

fn numax(node: &Node, arguments: &[&str]) -> Result<String> {
    shell::output(shell::program(&node.numax).args(arguments).arg("--data").arg(&node.data))
}

fn restart(node: &mut Node, program: &Path, module: &Path) -> Result<()> {
    if node.pid().is_ok() {
        node.terminate()?;
        ensure!(node.wait(AGREE)?.success(), "{} did not shut down:\n{}", node.name, node.tail());
    }
    node.numax = program.into();
    node.replace_module(module);
    node.start()?;
    node.ready()
}
