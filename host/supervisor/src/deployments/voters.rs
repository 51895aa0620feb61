//! Refuses to deploy a module whose locks or claims would fail, because a node has no voters.

use numax_crdt::Kind;
use numax_introspect::Problem;
use numax_policy::{Capability, Policy};

/// Whether a policy grants calls that need the vote: cluster locks, or writing claims.
#[must_use]
pub fn needs_voters(policy: &Policy) -> bool {
    policy.allows(Capability::Locks, "") || !policy.access(Kind::CLAIMS).write.is_empty()
}

/// Fails if the module needs voters. `without_voters` names the nodes that would run it and have none.
pub(super) fn require_voters(
    module: &str,
    policy: &Policy,
    without_voters: &[String],
) -> Result<(), Problem> {
    if without_voters.is_empty() || !needs_voters(policy) {
        return Ok(());
    }
    Err(Problem::conflict(format!(
        "{module} needs voters for its locks or claims, but none are set on {}
To set them:
  1. Give each node a name, such as --node-name a.
  2. Restart every node with the same list of one, three or five names, such as
     --voter a --voter b --voter c, or `voters` under [network] in numax.toml.
  3. Deploy again.",
        without_voters.join(", ")
    )))
}
