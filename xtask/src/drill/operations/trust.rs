//! The cluster guide and the deployment guide: a new CA, and a new signing key.

use super::{members, releases};
use crate::drill::Drill;
use crate::drill::model::now_ms;
use anyhow::Result;

/// The `ca` folder is lost. All members get a certificate of a new CA, and restart.
pub fn replace_ca(drill: &mut Drill) -> Result<()> {
    drill.run_command("rm -r ca && numax ca init")?;
    for node in drill.cluster.running() {
        drill.run_command(&format!("numax ca issue --other-cluster --data {node}"))?;
    }
    drill.model.revoked.clear();
    drill.model.has_earlier_ca = true;
    members::restart_each(drill)?;
    drill.model.rebuilt_ms = now_ms();
    after_trust_change(drill)
}

/// Every node gets a new key in `trusted_keys`, in place of the old one.
pub fn replace_key(drill: &mut Drill) -> Result<()> {
    let earlier = format!("key_{}", drill.model.next_number());
    drill.cluster.script.capture(&earlier, "echo $key")?;
    drill.model.earlier_keys.push(earlier);
    drill.cluster.script.capture("key", "rm release.key && numax policy keygen release.key")?;
    members::restart_each(drill)?;
    after_trust_change(drill)
}

/// The operator may add a node, which cannot verify the old release. Then the operator signs that release again, deploys
/// a new one, or forgets to.
fn after_trust_change(drill: &mut Drill) -> Result<()> {
    drill.model.trust_changes += 1;
    drill.model.release_may_be_ignored = true;
    drill.settle()?;
    if drill.one_in(3) {
        members::add(drill)?;
        drill.settle()?;
    }
    match (drill.random.up_to(2), drill.model.releases.last().cloned()) {
        (0, _) => Ok(()),
        (1, Some(newest)) => releases::sign_again(drill, &newest),
        _ => releases::publish(drill).map(drop),
    }
}
