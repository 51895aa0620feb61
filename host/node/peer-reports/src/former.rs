//! Asks the peers which nodes they remember. A node that has joined late has never seen the members that were lost before.

use std::collections::BTreeMap;
use std::sync::Weak;
use std::time::Duration;

use futures_util::future::join_all;
use numax_crdt::NodeId;
use numax_runtime::PeerState;
use serde::{Deserialize, Serialize};
use serde_json::json;

use crate::Inspector;
use crate::calls::Request;
use crate::known_nodes::{Entry, KnownNodes};

/// A peer that takes longer is left out. It may be the lost node itself.
const REPLY_TIMEOUT: Duration = Duration::from_secs(2);

/// The time between two calls of [`Inspector::learn_finished_commands`] in the background.
const LEARN_INTERVAL: Duration = Duration::from_secs(10);

/// What a node remembers of another. It has the form of an entry in `known-nodes.json`.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Sighting {
    /// Its configured name.
    pub name: String,
    /// Where it was reached.
    pub addresses: Vec<String>,
    /// When membership last had news of the node, in Unix milliseconds. 0 if that is unknown.
    pub seen_ms: u64,
}

/// All nodes that a datastore has recorded.
pub fn sightings(known: &KnownNodes) -> BTreeMap<NodeId, Sighting> {
    let entries = known.all().into_iter();
    entries.map(|(id, entry)| (id, serde_json::from_value(json!(entry)).unwrap_or_default())).collect()
}

impl Inspector {
    /// The nodes that linked peers remember under this name, or with an id that starts with it.
    pub async fn remembered_by_peers(&self, text: &str) -> BTreeMap<NodeId, Sighting> {
        let ask = |peer| {
            self.calls.call::<BTreeMap<String, Sighting>>(
                peer,
                Request::Named(text.to_owned()),
                REPLY_TIMEOUT,
            )
        };
        let replies = join_all(self.linked().into_iter().map(ask)).await;
        replies
            .into_iter()
            .flatten()
            .flatten()
            .filter_map(|(id, seen)| Some((id.parse().ok()?, seen)))
            .collect()
    }

    /// Asks the peers about absent nodes without a known address, which may be commands whose end this node has missed.
    pub(crate) async fn learn_finished_commands(&self) {
        let mut doubtful = self.awaited_nodes();
        let known = &self.node.known_nodes;
        doubtful.retain(|_, addresses| addresses.is_empty());
        for peer in self.node.bus.peers().iter().filter(|peer| peer.state == PeerState::Alive) {
            doubtful.remove(&peer.id);
        }
        if doubtful.is_empty() {
            return;
        }
        let ask = |peer| {
            let request = Request::Recorded(doubtful.keys().map(NodeId::to_string).collect());
            self.calls.call::<BTreeMap<String, Entry>>(peer, request, REPLY_TIMEOUT)
        };
        let replies =
            Vec::from_iter(join_all(self.linked().into_iter().map(ask)).await.into_iter().flatten());
        for id in doubtful.into_keys() {
            let entries = replies.iter().filter_map(|reply| reply.get(&id.to_string()));
            known.note_if_finished(id, &Vec::from_iter(entries));
        }
    }

    /// Keeps deployments and clean-ups from waiting for finished commands, until the inspector is dropped.
    pub async fn keep_learning_finished_commands(inspector: Weak<Self>) {
        loop {
            tokio::time::sleep(LEARN_INTERVAL).await;
            let Some(inspector) = inspector.upgrade() else { return };
            inspector.learn_finished_commands().await;
        }
    }

    /// The reply to [`Request::Recorded`].
    pub(crate) fn recorded(&self, ids: &[String]) -> BTreeMap<String, Entry> {
        let mut known = self.node.known_nodes.all();
        ids.iter().filter_map(|id| Some((id.clone(), known.remove(&id.parse().ok()?)?))).collect()
    }

    /// The reply to [`Request::Named`].
    pub(crate) fn named(&self, text: &str) -> BTreeMap<String, Sighting> {
        let all = sightings(&self.node.known_nodes).into_iter().map(|(id, seen)| (id.to_string(), seen));
        all.filter(|(id, seen)| seen.name == text || id.starts_with(&text.to_ascii_lowercase())).collect()
    }
}
