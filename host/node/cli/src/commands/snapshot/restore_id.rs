//! `numax snapshot restore ID`: restores one snapshot.

use numax_crdt::VersionVector;
use numax_history::archive::Archive;
use numax_node::{ConfiguredDatastore, RestoreTarget};
use numax_snapshots::facts::Intent;
use numax_snapshots::{Latest, Manifest, Repository, RestoreOptions, quiet};
use serde_json::json;

use super::restore::{Outcome, keeping_replaced};
use super::{Named, Place, engine, failed, find, latest, print, settings};
use crate::exit::Failure;
use crate::progress::Meter;

pub(super) fn run(
    id: &str,
    place: &Place,
    storage: Option<&str>,
    other_cluster: bool,
) -> Result<(), Failure> {
    let config = settings(place)?;
    let engine = engine(storage)?;
    // Choosing a snapshot writes temporary files to the datastore, so a folder that is refused must be refused first.
    numax_replica::check_dir(&config.datastore.value).map_err(|error| failed(error.into()))?;
    let (Latest { snapshot, warnings }, latest_of) = match find(&config, id)? {
        Named::Snapshot(snapshot) => (Latest { snapshot: *snapshot, warnings: Vec::new() }, None),
        Named::Latest(location) => {
            (latest(&config, &location, other_cluster).map_err(failed)?, Some(location))
        }
    };
    let datastore = &config.datastore.value;
    let manifest = snapshot.manifest();
    let target = RestoreTarget::of(&config, other_cluster);
    let (writes, facts) = snapshot.writes_and_facts(&config.snapshot_scratch(), &quiet).map_err(failed)?;
    if let Some(location) = &latest_of {
        check_archives(location, manifest, &writes)?;
    }
    let intent = if latest_of.is_some() && target.is_new() { Intent::Latest } else { Intent::Snapshot };
    // This creates a key, so it comes after the choice: a refused restore must leave nothing behind.
    let node = config.node_key().map_err(Failure::failed)?.id();
    let adoption = target.adoption(manifest.cluster.as_deref(), facts);
    let options = RestoreOptions { node, engine, cluster: adoption.cluster.clone(), other_cluster };
    options.check_cluster(manifest.cluster.as_deref()).map_err(failed)?;

    let (restored, replaced) = keeping_replaced(&config, node, &adoption, intent, |before_switch| {
        let meter = Meter::new("copying");
        let progress = |done, total| meter.at(done, total);
        snapshot.restore_with(datastore, &options, before_switch, &progress).map_err(failed)
    })?;
    let outcome = Outcome { config: &config, node, adoption: &adoption, restored, replaced };
    if place.json {
        outcome.print_json(json!({ "id": manifest.id, "warnings": warnings }));
    } else {
        print(&manifest.id);
        eprintln!("{} was restored from this snapshot", datastore.display());
        outcome.print_facts();
        outcome.print_replaced(place);
    }
    warnings.iter().for_each(|warning| eprintln!("warning: {warning}"));
    Ok(())
}

/// Fails if a log archive in the location has writes that the latest snapshot lacks.
fn check_archives(location: &Repository, latest: &Manifest, writes: &VersionVector) -> Result<(), Failure> {
    let nodes = Archive::nodes(location).map_err(Failure::failed)?;
    // An archive that cannot be opened cannot be restored either.
    let mut archives = nodes.into_iter().filter_map(|node| Archive::open(location, node).ok()?);
    if archives.any(|it| it.cluster() == latest.cluster.as_deref() && !writes.covers_vector(&it.writes())) {
        return Err(Failure::failed(format!(
            "the log archives in {location} have writes that every snapshot lacks; nothing was changed. To get them, restore \
             with `--at latest --snapshots {location}`. To do without them, give the id {} instead of `latest`",
            latest.id
        )));
    }
    Ok(())
}
