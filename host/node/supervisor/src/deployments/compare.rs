//! What differs between two versions of a module.

use std::collections::{BTreeMap, BTreeSet};

use numax_api_types::Problem;
use numax_config::ModuleConfig;
use numax_policy::{Diff, Policy};

/// The values by name. A variable that the node supplies has none.
type Environment<'a> = BTreeMap<&'a str, Option<&'a str>>;

/// Compares policies and variables. A damaged old version counts as empty, so that it can be replaced. Blocks.
pub(super) fn versions(old: Option<ModuleConfig>, new: &ModuleConfig, new_policy: &Policy) -> Diff {
    let old = old.and_then(|config| Some((config.read_policy().ok()?, config)));
    let (old_policy, old) = old.unzip();
    let mut diff = Diff::between(&old_policy.unwrap_or_default(), new_policy);
    diff.changed.extend(env_changes(&old.as_ref().map(environment).unwrap_or_default(), &environment(new)));
    diff
}

/// Fails if a release drops a variable that its policy names. Its `--env` was probably forgotten, and checks need not notice that.
pub(super) fn require_variables(
    old: &ModuleConfig,
    new: &BTreeSet<String>,
    new_policy: &Policy,
) -> Result<(), Problem> {
    // A pattern such as `APP_*` also allows longer names, and does not say which variables the module needs.
    let is_named = |name: &str| new_policy.env_allowed(name) && !new_policy.env_allowed(&format!("{name}*"));
    let dropped: Vec<_> =
        environment(old).into_keys().filter(|name| !new.contains(*name) && is_named(name)).collect();
    if dropped.is_empty() {
        return Ok(());
    }
    Err(Problem::conflict(format!(
        "the release would lose variables that the module has now and its policy still names; add --env {}, \
         or remove them from `env` in the policy",
        dropped.join(" --env ")
    )))
}

fn environment(config: &ModuleConfig) -> Environment<'_> {
    let given = config.env.iter().map(|(name, value)| (name.as_str(), Some(value.as_str())));
    given.chain(config.variables.iter().map(|name| (name.as_str(), None))).collect()
}

/// Names the variables that differ. Their values are secret.
fn env_changes(old: &Environment<'_>, new: &Environment<'_>) -> Vec<String> {
    let describe = |name: &str| match (old.get(name), new.get(name)) {
        (None, _) => Some(format!("env {name}: added")),
        (_, None) => Some(format!("env {name}: removed")),
        (Some(Some(_)), Some(None)) => Some(format!("env {name}: now supplied by the node")),
        (old, new) => (old != new).then(|| format!("env {name}: new value")),
    };
    BTreeSet::from_iter(old.keys().chain(new.keys()).copied()).into_iter().filter_map(describe).collect()
}
