//! Shows what the first node does while it publishes a release, and how much each peer has received.

use std::convert::Infallible;
use std::time::{Duration, Instant};

use numax_admin::Client;
use numax_api_types::format::{printable, size};
use numax_api_types::views::{ClusterFacts, ClusterNode, TransferProgress};
use numax_releases::Hash;

use crate::progress::note;

/// The first node keeps its peers' reports current only while it is asked about this often.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) const PRINT_INTERVAL: Duration = Duration::from_secs(5);

/// A large cluster shows only the peers that have least.
const MAX_PEERS: usize = 10;

/// Prints until it is dropped. `activity` says what the node does when it is not sending files.
pub(super) async fn show_progress(client: &Client, release: Hash, activity: &str) -> Infallible {
    let began = Instant::now();
    let release = release.to_string();
    let mut printed = None::<Instant>;
    let mut was_sending = false;
    loop {
        tokio::time::sleep(POLL_INTERVAL).await;
        // If the node fails, the request that publishes has the error.
        let cluster: ClusterFacts = client.fetch(&["cluster"], ()).await.unwrap_or_default();
        let lines = lines(&cluster, &release);
        let is_sending = !lines.is_empty();
        let has_started = is_sending && !was_sending;
        was_sending = is_sending;
        if !has_started && printed.is_some_and(|at| at.elapsed() < PRINT_INTERVAL) {
            continue;
        }
        printed = Some(Instant::now());
        if !is_sending {
            note(&format!("{activity} … {} s", began.elapsed().as_secs()));
        }
        for line in lines {
            note(&line);
        }
    }
}

/// A line for each peer that is not down. There are none unless the first node is sending this release.
fn lines(cluster: &ClusterFacts, release: &str) -> Vec<String> {
    let transfer = |node: &ClusterNode| node.transfers.iter().find(|it| it.release == release).cloned();
    if !cluster.nodes.iter().any(|node| node.is_self && transfer(node).is_some()) {
        return Vec::new();
    }
    let is_peer = |node: &&ClusterNode| !node.is_self && !matches!(node.state.as_str(), "dead" | "left");
    let mut peers: Vec<_> = cluster.nodes.iter().filter(is_peer).collect();
    peers.sort_by_cached_key(|node| transfer(node).map_or(u64::MAX, |it| it.received_bytes));
    peers.truncate(MAX_PEERS);
    peers.sort_by_key(|node| &node.name);
    let line = |node: &ClusterNode| {
        received(node, release).unwrap_or_else(|| format!("{}: no report", printable(&node.name)))
    };
    peers.into_iter().map(line).collect()
}

/// The line that says how much a node has of a release, if its files are on their way.
pub(super) fn received(node: &ClusterNode, release: &str) -> Option<String> {
    let TransferProgress { received_bytes, total_bytes, .. } =
        node.transfers.iter().find(|it| it.release == release)?;
    Some(format!("{}: received {} of {}", printable(&node.name), size(*received_bytes), size(*total_bytes)))
}
