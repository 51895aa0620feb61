//! Releases a cluster lock on behalf of an operator.

use numax_api_types::format::printable;
use numax_api_types::problem::unavailable;
use numax_api_types::{LockKind, LockList, Problem};
use numax_locks::HolderState;
use numax_replica::Replica;
use numax_text::escape::{escape, unescape};

use crate::views::locks::{describe, facts};
use crate::{HeldLock, Node};

pub(crate) async fn release(
    node: &Node,
    replica: Replica,
    (module, escaped_name, kind): (&str, &str, LockKind),
) -> Result<LockList, Problem> {
    let name = escape(&unescape(escaped_name).map_err(|error| Problem::usage(format!("NAME: {error}")))?);
    let is_named = |lock: &HeldLock| {
        let facts = facts(lock);
        lock.is_held && facts.module == module && facts.name == name && facts.kind == kind
    };
    let mut holds = node.locks().await.map_err(unavailable)?;
    holds.retain(is_named);
    if holds.is_empty() {
        let absent = format!("{name} of {module} is not locked; `numax locks` lists the holds");
        return Err(Problem::absent(printable(&absent)));
    }
    // A takeover that began on the minority side would fail the holder's turns long after this request.
    if node.voters().has_majority == Some(false) {
        return Err(Problem::unavailable(
            "this node reaches no majority of the voters, so nothing was released; start or reconnect them, or ask another node",
        ));
    }
    let releasing = node.clone();
    let runtime = tokio::runtime::Handle::current();
    let locks = describe(&holds);
    let release = move |_: &Replica| {
        holds.iter().try_for_each(|hold| runtime.block_on(releasing.release_lock(hold))).map_err(unavailable)
    };
    crate::api::copies::write(node, replica, true, release).await?;
    // A turn that waited may have the name by now, which is what the release was for.
    let is_stuck = |lock: &&HeldLock| lock.state == HolderState::Abandoned;
    let remaining = node.locks().await.map_err(unavailable)?;
    match remaining.iter().filter(|lock| is_named(lock)).find(is_stuck) {
        Some(other) => Err(Problem::conflict(printable(&format!(
            "one hold was released, but {} now holds {name}; see `numax locks`",
            other.node_name
        )))),
        None => Ok(LockList { locks }),
    }
}
