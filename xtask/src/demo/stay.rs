//! `cargo xtask demo --stay`: keeps the demo's nodes busy, so that the dashboard has something to show.

use crate::shell;
use anyhow::{Context, Result};
use numax_harness::Node;
use std::net::TcpListener;
use std::path::Path;
use std::sync::mpsc::{self, Receiver};
use std::time::{Duration, Instant};

/// How long the last node runs, and then how long it stays down.
const UP: Duration = Duration::from_secs(40);
const DOWN: Duration = Duration::from_secs(20);

/// Turns on the dashboard of a node that has not started yet. Returns a link that signs in.
pub fn add_dashboard(node: &mut Node) -> Result<String> {
    let token = shell::output(shell::program("openssl").args(["rand", "-hex", "16"]))?;
    let address =
        TcpListener::bind("127.0.0.1:9101").or_else(|_| TcpListener::bind("127.0.0.1:0"))?.local_addr()?;
    node.variable("NX_API_TOKEN", Path::new(token.trim()));
    node.flag("--dashboard-listen", address);
    Ok(format!("http://demo:{}@{address}", token.trim()))
}

/// Sends requests, and kills and restarts the last node, until the user presses Enter.
pub fn run(nodes: &mut [Node], link: &str) -> Result<()> {
    let first = nodes.first().context("the demo has no nodes")?;
    println!("\nThe nodes keep running. Press Enter to stop them.");
    println!("  dashboard: {link}");
    println!("  terminal:  {} top --data {}\n", first.numax.display(), first.data.display());
    // `press` stays open, so that the demo goes on if there is no standard input.
    let (press, enter) = mpsc::channel();
    let sender = press.clone();
    std::thread::spawn(move || std::io::stdin().lines().next().map(|_| sender.send(())));

    let last = nodes.len() - 1;
    let mut goes_on = true;
    while goes_on && send_requests(nodes, UP, &enter) {
        eprintln!("   node {}: killed", nodes[last].name);
        nodes[last].kill()?;
        goes_on = send_requests(&nodes[..last], DOWN, &enter);
        nodes[last].launch()?;
        eprintln!("   node {}: restarted", nodes[last].name);
    }
    Ok(())
}

/// Returns false if the user pressed Enter.
fn send_requests(nodes: &[Node], duration: Duration, enter: &Receiver<()>) -> bool {
    let start = Instant::now();
    for node in nodes.iter().cycle().take_while(|_| start.elapsed() < duration) {
        // This fails while the user has stopped the module in the dashboard.
        let _ = node.visit(1);
        if enter.recv_timeout(Duration::from_millis(40)).is_ok() {
            return false;
        }
    }
    true
}
