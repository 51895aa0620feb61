//! Configures, starts and queries the nodes of a soak test.

use super::load::HOSTILE_PATHS;
use super::nemesis::Victim;
use super::network::Network;
use super::resources::LOG_BUDGET;
use crate::setup;
use anyhow::{Context, Result};
use numax_harness::{AGREE, Node, http};
use std::fs;
use std::path::Path;

/// Starts nodes that run the example guest and the hostile guest, and find each other through a discovery file.
/// All their packets pass through the `network`.
pub fn start(numax: &Path, home: &Path, count: usize, network: &Network) -> Result<Vec<Victim>> {
    // The nodes get copies, so that a build in the checkout cannot disturb a long run.
    let built = setup::guest(numax, setup::Language::Rust)?;
    let visits = home.join("visits.wasm");
    fs::copy(&built, &visits)?;
    fs::copy(built.with_extension("policy.toml"), visits.with_extension("policy.toml"))?;
    let hostile = setup::component(numax, "bench/guests/hostile")?;
    let peers = home.join("peers.txt");

    let mut victims = Vec::new();
    let mut addresses = Vec::new();
    for index in 0..count {
        let mut node = Node::new(numax, home, &format!("n{index}"), &visits)?;
        let module = node.data.with_file_name("hostile.wasm");
        fs::copy(&hostile, &module)?;
        write_hostile_policy(&node, true)?;
        node.module(&module);
        let config = node.data.with_file_name("numax.toml");
        fs::write(&config, "")?;
        node.flag("--config", config.display());
        node.flag("--observability-listen", "127.0.0.1:0");
        node.join(&[]);
        let address = network.attach(index, node.cluster);
        node.flag("--advertise", address);
        node.flag("--transport", "quic");
        addresses.push(address);
        node.flag("--discovery", "file");
        node.flag("--discovery-file", peers.display());
        node.flag("--op-log-budget", format!("{LOG_BUDGET}B"));
        // A cache that still fills after the warm-up would look like a leak.
        node.flag("--cache-rows", 2048);
        node.flag("--snapshot-interval", "1m");
        node.flag("--snapshot-keep", 2);
        victims.push(Victim { node, clock: None, small_disk: None });
    }
    // Membership must supply the other addresses.
    let seeds: String = addresses.iter().take(2).map(|address| format!("{address}\n")).collect();
    fs::write(peers, seeds)?;
    for victim in &mut victims {
        victim.node.launch()?;
    }
    Ok(victims)
}

/// Writes the hostile module's policy, with or without the grant for the map that it floods.
pub fn write_hostile_policy(node: &Node, may_write: bool) -> Result<()> {
    let maps: &[&str] = if may_write { &["alarm", "hostile"] } else { &["alarm"] };
    let policy = format!(
        "[capabilities]\nmaps = {maps:?}\nnetwork.serve = true\ntime = true\n\
         [quotas]\ncpu_ms_per_run = 50\nmemory_max_mb = 16\nops_per_sec = 200\nbytes_written_per_sec = 1100000\n\
         [http]\nroutes = {HOSTILE_PATHS:?}\n"
    );
    Ok(fs::write(node.data.with_file_name("hostile.policy.toml"), policy)?)
}

/// Sets the ids of the peers that a running node accepts.
pub fn allow_peers(node: &Node, ids: &[String]) -> Result<()> {
    let draft = node.data.with_file_name("numax.toml.new");
    fs::write(&draft, format!("[network]\nallowed_peers = {ids:?}\n"))?;
    Ok(fs::rename(draft, node.data.with_file_name("numax.toml"))?)
}

/// Waits until all nodes have all batches, including those of the hostile module, which no client reads.
pub fn wait_for_replication(victims: &[Victim]) -> Result<()> {
    for Victim { node: writer, .. } in victims {
        // Batches are applied in causal order, so a node that shows this write has all earlier ones.
        let marker = format!("end-{}", writer.name);
        writer.ask("PUT", &format!("/languages/{marker}"))?;
        for Victim { node, .. } in victims {
            let has_marker = || Ok(node.state().is_ok_and(|state| state.languages.contains(&marker)));
            node.until(&format!("it has the last write of {}", writer.name), AGREE, has_marker)?;
        }
    }
    Ok(())
}

/// Reads one series from a node's `/metrics`.
pub fn metric(node: &Node, series: &str) -> Result<f64> {
    let log = node.log();
    let url = log.lines().rev().find_map(|line| line.strip_prefix("metrics on "));
    let text = http::ask("GET", url.context("the node serves no metrics")?, "")?.body;
    let value = text.lines().find_map(|line| line.strip_prefix(series)?.strip_prefix(' '));
    Ok(value.with_context(|| format!("there is no metric {series}"))?.parse()?)
}
