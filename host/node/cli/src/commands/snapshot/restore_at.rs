//! `numax snapshot restore --at`: builds a datastore for a past time from the log archives of a cluster.

use numax_crdt::names::time;
use numax_history::archive::{Choice, Line, Plan, Verdict};
use numax_history::{HistoryError, parse_zoned_time};
use numax_node::{ConfiguredDatastore, RestoreTarget};
use numax_replica::at_rest::now_ms;
use numax_snapshots::facts::Intent;
use numax_snapshots::{Facts, RestoreOptions};
use serde_json::{Value, json};

use super::restore::{Outcome, keeping_replaced};
use super::{Place, engine, failed, print, settings};
use crate::exit::Failure;
use crate::progress::Meter;

pub(super) fn run(
    at: &str,
    from: &[String],
    place: &Place,
    storage: Option<&str>,
    other_cluster: bool,
) -> Result<(), Failure> {
    let config = settings(place)?;
    let engine = engine(storage)?;
    let at_ms = (at != "latest").then(|| past_time(at)).transpose()?;
    let datastore = &config.datastore.value;
    let target = RestoreTarget::of(&config, other_cluster);
    let is_own_cluster =
        |cluster: Option<&str>, facts: &Facts| target.is_same_cluster(cluster, facts) == Some(true);
    let choice = Choice { at_ms, from, known: &target.known(), is_own_cluster: &is_own_cluster };
    let plan = Plan::new(&config.snapshots().map_err(failed)?, &choice).map_err(Failure::failed)?;
    let adoption = target.adoption(plan.cluster(), plan.facts());
    let time_ms = plan.time_ms();

    // This creates a key, so it comes after the choice: a refused restore must leave nothing behind.
    let node = config.node_key().map_err(Failure::failed)?.id();
    let options = RestoreOptions { node, engine, cluster: adoption.cluster.clone(), other_cluster };
    let intent = if at_ms.is_none() && from.is_empty() { Intent::Latest } else { Intent::Rollback };
    let (done, replaced) = keeping_replaced(&config, node, &adoption, intent, |before_switch| {
        let meter = Meter::new("restoring");
        let progress = |done, total| meter.at(done, total);
        let done = plan.restore(datastore, &config.snapshot_scratch(), &options, before_switch, &progress);
        done.map_err(Failure::failed)
    })?;
    done.notes.iter().for_each(|note| eprintln!("note: {note}"));
    let outcome = Outcome { config: &config, node, adoption: &adoption, restored: done.restored, replaced };
    if place.json {
        let archives = Vec::from_iter(done.archives.iter().map(archive_json));
        let from = done.node.to_string();
        outcome
            .print_json(json!({ "id": done.snapshot, "at_ms": time_ms, "from": from, "archives": archives }));
        return Ok(());
    }
    print(&time(time_ms));
    eprintln!("{} was restored to this time. The archives:", datastore.display());
    done.archives.iter().for_each(|line| eprintln!("  {line}"));
    if done.archives.iter().any(|line| matches!(line.verdict, Some(Verdict::Revoked | Verdict::RolledBack))) {
        eprintln!(
            "to get the writes that were left out, name their archive with --from NODE and give its last time"
        );
    }
    outcome.print_facts();
    outcome.print_replaced(place);
    if at_ms.is_some() {
        eprintln!(
            "a peer that has later writes will send them back; to stay at this time, restore every node before you start one"
        );
    }
    Ok(())
}

fn archive_json(line: &Line) -> Value {
    json!({
        "node": line.node.to_string(),
        "name": line.name,
        "from_ms": line.period.from_ms,
        "to_ms": line.period.to_ms,
        "result": line.verdict.map(|verdict| verdict.words().0),
    })
}

fn past_time(text: &str) -> Result<u64, Failure> {
    let now_ms = now_ms();
    let at_ms = parse_zoned_time(text, now_ms).map_err(|error| Failure::usage(format!("--at: {error}")))?;
    if at_ms > now_ms {
        return Err(Failure::failed(HistoryError::Future { at_ms, now_ms }));
    }
    Ok(at_ms)
}
