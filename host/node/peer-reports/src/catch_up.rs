//! Catches up with every node that is not retired. Clean-up needs this before it can know that an upload was never published,
//! and an undo before it decides that an entry is unchanged.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use numax_crdt::names::{dot, parse_dot};
use numax_crdt::{Dot, NodeId};
use tokio::time::{sleep, timeout};

use crate::calls::Request;
use crate::known_nodes::Entry;
use crate::{Inspector, REPORT_TIMEOUT};

/// How long the batches of one peer are awaited.
const FETCH_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Inspector {
    /// Returns when this node has every batch that each other node had when it was asked.
    ///
    /// The nodes are those that membership has ever reported, and all that have written a batch. The error names one that failed.
    pub async fn catch_up_with_all(&self) -> Result<(), String> {
        for (node, addresses) in self.other_nodes() {
            self.catch_up_with(node, &addresses)
                .await
                .map_err(|reason| format!("node {}: {reason}", self.name_of(node)))?;
        }
        Ok(())
    }

    /// Like [`catch_up_with_all`](Self::catch_up_with_all), but asks all nodes at once. Returns the name of each node that failed,
    /// and the reason. It leaves out finished commands, whose batches their peers have.
    pub async fn catch_up_with_reachable(&self) -> Vec<(String, String)> {
        self.learn_finished_commands().await;
        let attempts = self.awaited_nodes().into_iter().map(|(node, addresses)| async move {
            let result = self.catch_up_with(node, &addresses).await;
            result.err().map(|reason| (self.name_of(node), reason))
        });
        join_all(attempts).await.into_iter().flatten().collect()
    }

    /// Sets what this node reports as [`Report::history_start_ms`](crate::Report::history_start_ms).
    pub fn set_history_start(&self, ms: u64) {
        self.state.lock().history_start_ms = ms;
    }

    /// The earliest time that another node can undo. `None` if one of them does not respond.
    pub async fn peers_history_start(&self) -> Option<u64> {
        let starts = self.other_nodes().into_iter().map(|(node, addresses)| async move {
            self.responds(node, &addresses).await.then_some(())?;
            self.state.lock().reports.get(&node)?.1.history_start_ms
        });
        join_all(starts).await.into_iter().try_fold(u64::MAX, |earliest, start| Some(earliest.min(start?)))
    }

    fn name_of(&self, node: NodeId) -> String {
        self.names().with_former(Some(&self.node.known_nodes)).of(node)
    }

    /// The nodes to catch up with, and their addresses.
    fn other_nodes(&self) -> BTreeMap<NodeId, Vec<String>> {
        let known = self.node.known_nodes.all();
        let mut nodes: BTreeMap<NodeId, Vec<String>> =
            known.into_iter().map(|(node, entry)| (node, entry.addresses)).collect();
        for (origin, _) in self.node.replica.vector().iter() {
            nodes.entry(origin.node).or_default();
        }
        nodes.retain(|node, _| *node != self.node.replica.node() && !self.is_retired(*node));
        nodes
    }

    /// The other nodes and their addresses, without finished commands.
    pub(crate) fn awaited_nodes(&self) -> BTreeMap<NodeId, Vec<String>> {
        let mut nodes = self.other_nodes();
        let known = self.node.known_nodes.all();
        nodes.retain(|node, _| known.get(node).is_none_or(Entry::serves));
        nodes
    }

    /// Whether nobody should wait for this node any more.
    pub fn is_retired(&self, node: NodeId) -> bool {
        self.node.known_nodes.is_gone(node, &self.node.net)
    }

    /// Returns when this node has every batch that one peer had when it was asked. The error says why it has not.
    pub async fn catch_up_with(&self, node: NodeId, addresses: &[String]) -> Result<(), String> {
        if !self.responds(node, addresses).await {
            return Err("it does not respond; if it is gone for good, run `numax retire`".to_owned());
        }
        let heads: Vec<String> = self.calls.call(node, Request::Heads, REPORT_TIMEOUT).await?;
        let heads: Option<Vec<Dot>> = heads.iter().map(|text| parse_dot(text)).collect();
        let heads = heads.ok_or("it sent a batch id that is not valid")?;
        let reader = self.node.replica.reader();
        fetched(|| heads.iter().all(|head| reader.has(*head))).await
    }

    /// The reply to [`Request::Heads`].
    pub(crate) async fn own_heads(&self) -> Result<Vec<String>, String> {
        let heads = self.node.replica.heads().await.ok_or("it is shutting down")?;
        Ok(heads.iter().map(|(origin, seq)| dot(&Dot { origin: *origin, seq })).collect())
    }
}

/// Waits until a peer's batches are here.
async fn fetched(has_all: impl Fn() -> bool) -> Result<(), String> {
    let waiting = async {
        while !has_all() {
            sleep(POLL_INTERVAL).await;
        }
    };
    timeout(FETCH_TIMEOUT, waiting).await.map_err(|_| "its writes have not arrived yet".to_owned())
}
