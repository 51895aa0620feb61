//! JavaScript and Python guests stream a file that does not fit into their memory. Neither engine frees the pieces in time by itself.

use super::Bench;
use super::families::policy_with;
use crate::setup::{self, Language};
use crate::tools::Unavailable;
use anyhow::{Context, Result, bail, ensure};
use numax_harness::Node;
use std::time::Duration;

/// The size of the file, and the guest's memory limit.
const MIB: usize = 48;

/// Uploads the file through each guest, and downloads it through the guest again.
pub fn stream(bench: &Bench) -> Result<()> {
    let languages = [Language::JavaScript, Language::Python];
    if !languages.iter().all(|language| language.present()) {
        bail!(Unavailable("it needs Node.js and Python".into()));
    }
    let policy =
        policy_with(bench, &format!("\n[quotas]\nmemory_max_mb = {MIB}\ncpu_ms_per_run = 120000\n"))?;
    // The period is prime, so a lost or repeated piece shows.
    let content = Vec::from_iter(0..251_u8).repeat((MIB << 20) / 251);
    for language in languages {
        let wasm = setup::component(&bench.numax, language.families())?;
        let mut node = Node::new(&bench.numax, &bench.home, language.name(), &wasm)?;
        node.flag("--policy", policy.display());
        node.flag("--http-max-body", format!("{MIB}MiB"));
        node.flag("--http-timeout", "120s");
        node.launch()?;
        round_trip(&node, &content).with_context(|| format!("{}; its log:\n{}", node.name, node.tail()))?;
    }
    Ok(())
}

fn round_trip(node: &Node, content: &[u8]) -> Result<()> {
    let agent: ureq::Agent =
        ureq::Agent::config_builder().timeout_global(Some(Duration::from_secs(120))).build().into();
    let url = format!("http://{}/blob/large", node.http);
    agent.put(&url).send(content)?;
    let mut download = Vec::new();
    std::io::copy(&mut agent.get(format!("{url}?stream")).call()?.into_body().into_reader(), &mut download)?;
    ensure!(download == content, "the download of {} bytes differs from the upload", download.len());
    Ok(())
}
