//! The node's side of `copies`: its status, and writes through the management API.

use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, Trouble};
use numax_crdt::CopyCount;
use numax_policy::Policy;
use numax_replica::Replica;
use numax_runtime::Backend;

use crate::Node;

/// How many copies the writes of a node need, and how many they can get.
pub(crate) struct CopyStatus {
    pub(crate) wanted: usize,
    /// None if only one copy is wanted.
    pub(crate) available: Option<usize>,
    pub(crate) trouble: Option<Trouble>,
}

/// The status for the strictest `copies` of the node and of the modules with these policies.
pub(crate) fn status<'a>(node: &Node, policies: impl Iterator<Item = &'a Policy>) -> CopyStatus {
    let copies = node.bus().copies();
    let of_node = node.settings().borrow().copies.value;
    let all = policies.map(|policy| copies.wanted(policy)).chain([of_node]);
    // A number ranks above `auto`.
    match all.filter(|wanted| *wanted != CopyCount::ONE).max() {
        Some(CopyCount::Nodes(wanted)) => {
            let available = copies.available();
            let trouble = (available < wanted).then(|| Trouble {
                what: format!("too few nodes for `copies`: {wanted} wanted, {available} available"),
                next: "add nodes, or check for peers that are down, full or catching up".to_owned(),
            });
            CopyStatus { wanted, available: Some(available), trouble }
        }
        Some(CopyCount::Auto) if !node.members().is_empty() => {
            let available = copies.available_auto();
            let trouble = (available == 1).then(|| Trouble {
                what: "its writes have only one copy, because no peer is available".to_owned(),
                next: "check for peers that are down, full, slow or catching up".to_owned(),
            });
            CopyStatus { wanted: CopyCount::Auto.enough(), available: Some(available), trouble }
        }
        _ => CopyStatus { wanted: 1, available: None, trouble: None },
    }
}

/// Runs an operator's blocking write, and waits for the node's number of copies.
pub(crate) async fn write<T: Send + 'static>(
    node: &Node,
    replica: Replica,
    is_replicated: bool,
    write: impl FnOnce(&Replica) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let wanted = if is_replicated { node.settings().borrow().copies.value } else { CopyCount::ONE };
    write_copies(node, replica, wanted, write).await
}

/// Like [`write`], for any number of copies. A problem with the status 504 means that the write is stored, but has too few.
pub(crate) async fn write_copies<T: Send + 'static>(
    node: &Node,
    replica: Replica,
    wanted: CopyCount,
    write: impl FnOnce(&Replica) -> Result<T, Problem> + Send + 'static,
) -> Result<T, Problem> {
    let copies = node.bus().copies();
    let target = replica.clone();
    copies.admit(wanted).await.map_err(unavailable)?;
    let written = numax_tasks::spawn_blocking(move || write(&target)).await.map_err(unavailable)??;
    if wanted != CopyCount::ONE {
        // A retry may find its value in place and write nothing. The heads include the first attempt.
        let heads = replica.heads().await.ok_or_else(|| unavailable("the node is shutting down"))?;
        let confirmed = copies.confirm(heads, wanted).await;
        confirmed.map_err(|error| Problem { status: 504, detail: error.to_string() })?;
    }
    Ok(written)
}
