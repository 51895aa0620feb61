//! Turns a node's name into its id, for the commands that work on a datastore.

use std::path::Path;

use numax_admin::ClientError;
use numax_api_types::FoundNode;

use crate::exit::Failure;
use crate::target::Running;

/// The node that a datastore knows under this name or id, if there is one. An ambiguous name is an error.
pub(crate) fn find(name: &str, datastore: &Path) -> Result<Option<FoundNode>, Failure> {
    let running = Running::of(datastore).unwrap_or_default();
    let found = match running.map(|node| node.block_on(async |client| client.find_node(name).await)) {
        Some(Ok(node)) => Ok(node),
        Some(Err(ClientError::Problem(problem))) => Err(problem),
        _ => FoundNode::find(numax_node::nodes_recorded_in(datastore), name),
    };
    match found {
        Ok(node) => Ok(Some(node)),
        Err(problem) if problem.status == 409 => Err(Failure::usage(problem)),
        Err(_) => Ok(None),
    }
}

/// The id of the writer with this name. Unlike in [`find`], a retired node counts too, because its writes outlast it.
pub(crate) fn id_of(name: &str, datastore: &Path) -> Result<Option<String>, Failure> {
    let Some(found) = find(name, datastore)? else { return Ok(None) };
    let mut namesakes = numax_node::nodes_recorded_in(datastore);
    namesakes.retain(|other| other.node.name == name && other.node.id != found.node.id);
    if namesakes.is_empty() || found.node.name != name {
        return Ok(Some(found.node.id));
    }
    namesakes.push(found);
    Err(Failure::usage(FoundNode::ambiguous(&namesakes, name)))
}
