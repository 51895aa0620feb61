//! Imports into a running node, which waits for copies and puts claims to the vote.

use bytes::Bytes;
use numax_api_types::problem::unavailable;
use numax_api_types::{ImportOptions, Imported, Problem};
use numax_replica::Replica;
use numax_store_tools::import::{Import, vote};

use crate::Node;

/// Imports JSON lines into a running node.
pub(crate) async fn import(
    node: &Node,
    replica: Replica,
    text: Bytes,
    options: ImportOptions,
) -> Result<Imported, Problem> {
    let import =
        numax_tasks::spawn_blocking(move || Import::parse(&text, options)).await.map_err(unavailable)??;
    let files = node.imported_files.clone();
    let replicates = import.replicates();
    let write = move |replica: &Replica| import.run(replica, &files);
    let (mut result, ballots) = crate::api::copies::write(node, replica.clone(), replicates, write).await?;
    vote(|key, owner, ttl_ms| node.claim(key, owner, ttl_ms), &replica, ballots, &mut result).await;
    Ok(result)
}
