//! The locks guide: a holder that fails, and backups that were taken during a hold.

use super::{backups, members, releases, restores};
use crate::drill::Drill;
use crate::drill::locks::NAMES;
use crate::drill::nodes::Node;
use anyhow::{Context, Result, ensure};
use numax_harness::Process;

const HELD: &str = NAMES[0];

/// A node is killed during a hold. While a majority of the voters runs, the name must become free without an operator.
/// Otherwise it must stay locked until there is a majority again. The node is then restarted or replaced.
pub fn kill_holder(drill: &mut Drill) -> Result<()> {
    let (holder, client) = start_hold(drill)?;
    let peer = drill.pick_peer(holder)?;
    drill.cluster.kill(holder)?;
    drop(client);
    let voters = &drill.cluster.voters;
    let has_majority = !voters.contains(&holder.name) || voters.len() > 2;
    if has_majority {
        // A takeover needs no turn that waits for the name.
        if drill.one_in(2) {
            drill.await_free_names()?;
        }
        drill.require_locks()?;
    } else {
        ensure!(!drill.increment(&[peer], HELD)?, "{peer} has locked {HELD} without a majority");
    }
    if drill.one_in(3) {
        drill.cluster.members.remove(&holder);
        drill.run_command(&format!("rm -r {holder}"))?;
        members::retire_lost(drill, holder)?;
        return members::add_named(drill, holder.name);
    }
    drill.cluster.start(holder)
}

/// A snapshot is taken during a hold. One node or all of them are then restored from it, and the name must become free.
pub fn restore_hold(drill: &mut Drill) -> Result<()> {
    let (holder, client) = start_hold(drill)?;
    let source = drill.pick_running()?;
    let snapshot = backups::snapshot_of(drill, source)?;
    drill.cluster.script.record("kill $pid_client");
    drop(client);
    if drill.one_in(2) {
        return restores::restore_one(drill, holder, &format!("${snapshot}"));
    }
    let point = drill.model.points.last().cloned().context("the snapshot has no point")?;
    restores::restore_all(drill, &point)
}

/// Every node can lock every name.
pub fn lock_all(drill: &mut Drill) -> Result<()> {
    releases::require_app(drill)?;
    drill.require_locks()
}

/// Starts a request that holds a name until its client is dropped, and waits until all nodes list that hold.
fn start_hold(drill: &mut Drill) -> Result<(Node, Process)> {
    releases::require_app(drill)?;
    let holder = drill.pick_running()?;
    let url = format!("http://{}/hold/{HELD}", drill.cluster.address(holder, "http"));
    let client = drill.cluster.script.serve("client", &format!("curl -sS --noproxy '*' {url}"))?;
    for node in drill.cluster.running() {
        drill.cluster.script.wait_until(&format!("numax locks --node {node} | grep -q ' {HELD}$'"))?;
    }
    Ok((holder, client))
}
