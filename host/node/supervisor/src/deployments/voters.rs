//! Refuses to deploy a module whose locks or claims would fail, because a node has no voters.

use numax_api_types::Problem;
use numax_crdt::Kind;
use numax_policy::{Capability, Policy, Surface};
use numax_runtime::Module;

/// What a module needs the vote for, if anything. `imports_atomics` is called only if the policy grants a key-value store.
pub(super) fn purpose(policy: &Policy, imports_atomics: impl FnOnce() -> bool) -> Option<&'static str> {
    if policy.allows(Capability::Locks, "") || !policy.access(Kind::CLAIMS).write.is_empty() {
        return Some("its locks or claims");
    }
    if policy.database().is_some() {
        return Some("its database");
    }
    (!policy.stores().is_empty() && imports_atomics()).then_some("the atomics of wasi:keyvalue")
}

/// Whether a module may make calls that need the vote: cluster locks, writing claims, or the atomics of `wasi:keyvalue`.
#[must_use]
pub fn needs_voters(module: &Module) -> bool {
    purpose(module.grant().policy(), || module.imports_atomics()).is_some()
}

/// Whether a component imports the atomics. One that cannot be read is refused when it is loaded.
pub(super) fn imports_atomics(component: &[u8]) -> bool {
    Surface::of(component).is_ok_and(|surface| surface.imports_atomics())
}

/// Fails if the module has a [`purpose`] for voters. `without_voters` names the nodes that would run it and have none.
pub(super) fn require_voters(
    module: &str,
    purpose: Option<&str>,
    without_voters: &[String],
) -> Result<(), Problem> {
    let Some(purpose) = purpose.filter(|_| !without_voters.is_empty()) else { return Ok(()) };
    Err(Problem::conflict(format!(
        "{module} needs voters for {purpose}, but none are set on {}
To set them:
  1. Give each node a name, such as --node-name a.
  2. Restart every node with the same list of one, three or five names, such as
     --voter a --voter b --voter c, or `voters` under [network] in numax.toml.
  3. Deploy again.",
        without_voters.join(", ")
    )))
}
