//! The snapshot guide: taking and pruning backups, and starting a node from one.

use super::members;
use crate::drill::Drill;
use crate::drill::nodes::{BACKUPS, Node};
use anyhow::{Result, ensure};

/// Notes the present time as one that a restore can go back to.
pub fn note_time(drill: &mut Drill) -> Result<()> {
    let variable = format!("time_{}", drill.model.next_number());
    drill.cluster.script.capture(&variable, "date -u +%FT%T.%3NZ")?;
    drill.model.add_point(variable, false);
    Ok(())
}

pub fn snapshot(drill: &mut Drill) -> Result<()> {
    let node = drill.pick_running()?;
    snapshot_of(drill, node).map(drop)
}

/// Creates a snapshot, and returns the variable that has its id.
pub fn snapshot_of(drill: &mut Drill, node: Node) -> Result<String> {
    let variable = format!("snapshot_{}", drill.model.next_number());
    let command = format!("numax snapshot create --node {node}");
    drill.under_writes(node, |drill| drill.cluster.script.capture(&variable, &command))?;
    drill.model.add_point(variable.clone(), true);
    Ok(variable)
}

/// A node runs with a short schedule for a while, and must prune a snapshot whose writes it has.
pub fn prune(drill: &mut Drill) -> Result<()> {
    let node = drill.pick_running()?;
    let snapshot = snapshot_of(drill, node)?;
    drill.cluster.stop(node)?;
    start_pruning(drill, node)?;
    drill.cluster.wait_until_started(node)?;
    drill.write_on(node)?;
    drill.cluster.script.wait_until(&format!("[ ! -e backups/${snapshot} ]"))?;
    stop_pruning(drill, node)
}

/// A node loses its volume and keeps its key, while its peers are down. It must not prune its last good snapshot.
pub fn prune_on_empty_node(drill: &mut Drill) -> Result<()> {
    let node = drill.pick_running()?;
    let snapshot = snapshot_of(drill, node)?;
    drill.settle()?;
    drill.cluster.running().into_iter().try_for_each(|node| drill.cluster.stop(node))?;
    drill.run_command(&format!(
        "mv {node} lost && mkdir -p {node}/identity && for file in key cert ca; do \
         mv lost/identity/$file.pem {node}/identity; done && rm -r lost"
    ))?;
    drill.model.caught_up_ms.remove(&node);
    start_pruning(drill, node)?;
    drill.cluster.wait_for_status(node, r#""state": *"catching-up""#)?;
    // The schedule takes a snapshot every second, if this node takes any.
    drill.run_command("sleep 4")?;
    let is_kept = drill.cluster.script.query(&format!("ls backups/${snapshot}"))?.succeeded;
    ensure!(is_kept, "the empty {node} has pruned the last snapshot that had its data");
    stop_pruning(drill, node)
}

fn start_pruning(drill: &mut Drill, node: Node) -> Result<()> {
    let flags = format!("{BACKUPS} {} --snapshot-interval 1s --snapshot-keep 2", drill.cluster.settings());
    drill.cluster.launch_with(node, &flags)
}

/// Starts all members with the usual settings, and forgets the snapshots that this node may have pruned.
fn stop_pruning(drill: &mut Drill, node: Node) -> Result<()> {
    drill.cluster.stop(node)?;
    drill.model.points.retain(|point| !point.is_snapshot);
    drill.cluster.start_all()
}

/// A new node starts from a snapshot. It may first run without `--listen` and `--peer`, and must find its cluster all the same.
pub fn add_from_snapshot(drill: &mut Drill) -> Result<()> {
    let name = members::free_name(drill)?;
    let source = drill.pick_running()?;
    let snapshot = snapshot_of(drill, source)?;
    drill.require_writes()?;
    let node = drill.cluster.create(name)?;
    drill.run_command(&format!("numax snapshot restore backups/${snapshot} --data {node}"))?;
    if drill.one_in(2) {
        drill.cluster.launch_alone(node, "")?;
        drill.cluster.wait_until_started(node)?;
        drill.cluster.script.wait_until(&format!("numax peers --node {node} | grep -q alive"))?;
        drill.write_on(node)?;
        drill.cluster.stop(node)?;
    }
    drill.cluster.start(node)
}
