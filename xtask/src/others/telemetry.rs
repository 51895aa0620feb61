//! `examples/telemetry-collector` receives the reports of a real node.

use crate::setup::{self, Language};
use crate::shell;
use anyhow::{Result, ensure};
use numax_harness::{AGREE, Node, retry};
use serde_json::Value;
use std::path::Path;

const EXAMPLE: &str = "examples/telemetry-collector";

pub fn collector(numax: &Path) -> Result<()> {
    let manifest = format!("--manifest-path={EXAMPLE}/Cargo.toml");
    shell::run(shell::cargo().args(["test", "--locked", &manifest]).env("NUMAX", numax))?;
    let home = tempfile::tempdir()?;
    let mut collector = Node::new(numax, home.path(), "collector", &setup::component(numax, EXAMPLE)?)?;
    let mut sender = Node::new(numax, home.path(), "sender", &setup::guest(numax, Language::Rust)?)?;
    sender.flag("--telemetry-enabled", true);
    sender.flag("--telemetry-endpoint", format!("http://{}/reports", collector.http));
    sender.flag("--telemetry-interval", "1s");
    // The two nodes are also peers, which gives the sender a peer to count.
    collector.join(&[]);
    sender.join(&[collector.cluster]);
    for node in [&mut collector, &mut sender] {
        node.launch()?;
    }
    sender.visit(1)?;

    let totals = retry(AGREE, || {
        let totals: Value = serde_json::from_str(&collector.ask("GET", "/")?.body)?;
        let is_complete = totals["families"]["sets"].is_u64() && totals["mean_peers"].as_f64() > Some(0.0);
        ensure!(is_complete, "the collector has {totals}; the sender's log:\n{}", sender.tail());
        Ok(totals)
    })?;
    ensure!(totals["os"][std::env::consts::OS].is_u64(), "the OS is missing: {totals}");
    ensure!(totals["families"]["maps"].is_null(), "an unused family is listed: {totals}");
    Ok(())
}
