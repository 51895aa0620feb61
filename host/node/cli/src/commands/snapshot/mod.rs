//! `numax snapshot`: making, listing, putting back, packing and unpacking snapshots of a datastore on disk.

mod args;
mod restore;
mod restore_at;
mod restore_id;

use std::path::Path;

use numax_api_types::format::size;
use numax_api_types::{ListedSnapshot, SnapshotFacts};
use numax_node::config::{NodeConfig, load};
use numax_node::{ConfiguredDatastore, RestoreTarget, snapshot_facts};
use numax_replica::{CoreConfig, Durability, Meta, Replica, ReplicaConfig, engine_of};
use numax_snapshots::{
    Facts, Found, Latest, Location, Manifest, REPLACED, Recipient, Repository, Snapshot, SnapshotError,
};
use numax_store::{Engine, FsDisk};
use serde_json::{Value, json};

use super::{print, print_json};
use crate::exit::{FAILED, Failure};
use crate::progress::{Meter, with_ticks};
use crate::target::{RemoteArgs, Running};
pub(crate) use args::SnapshotArgs;
use args::{Place, SnapshotCommand};

pub(crate) fn run(args: &SnapshotArgs) -> Result<(), Failure> {
    match &args.command {
        SnapshotCommand::Create { place, remote } => create(place, remote),
        SnapshotCommand::List { place, remote, verify } => list(place, remote, *verify),
        SnapshotCommand::Restore { at: Some(at), from, place, storage, other_cluster, .. } => {
            restore_at::run(at, from, place, storage.as_deref(), *other_cluster)
        }
        SnapshotCommand::Restore { id, place, storage, other_cluster, .. } => {
            restore_id::run(id.as_deref().unwrap_or_default(), place, storage.as_deref(), *other_cluster)
        }
        SnapshotCommand::Export { id, file, place } => export(id, file, place),
        SnapshotCommand::Import { file, place, storage } => import(file, place, storage.as_deref()),
    }
}

/// The configuration as `numax run` has it, so that both mean the same datastore and folder.
fn settings(place: &Place) -> Result<NodeConfig, Failure> {
    load(&crate::settings::inputs(place.config.clone(), place.flags())).map_err(crate::settings::failure)
}

fn engine(word: Option<&str>) -> Result<Option<Engine>, Failure> {
    word.map(|name| super::chosen_engine("--storage", name)).transpose()
}

fn failed(error: SnapshotError) -> Failure {
    Failure::failed(error)
}

/// What the argument ID names.
enum Named {
    Snapshot(Box<Snapshot>),
    /// `latest` in this location.
    Latest(Repository),
}

/// Finds a snapshot by a folder or a URL of its own, or among those of the datastore.
fn find(config: &NodeConfig, id: &str) -> Result<Named, Failure> {
    let (location, id) = if Location::is_url(id) {
        let location: Location = id.parse().map_err(Failure::usage)?;
        location.split().ok_or_else(|| {
            Failure::usage(format!("{id} does not name a snapshot; append a snapshot id or `latest`"))
        })?
    } else if Path::new(id).join("manifest.json").is_file() {
        return Ok(Named::Snapshot(Box::new(Snapshot::open(Path::new(id)).map_err(failed)?)));
    } else {
        // No id has a slash: it is a folder, and behind it what is meant there.
        let named = id.contains('/').then(|| Location::from(Path::new(id)).split()).flatten();
        named.unwrap_or_else(|| (config.snapshot_location(), id.to_owned()))
    };
    let repository = config.snapshots_at(&location).map_err(failed)?;
    if id == "latest" {
        return Ok(Named::Latest(repository));
    }
    Ok(Named::Snapshot(Box::new(repository.find(&id).map_err(failed)?)))
}

/// The snapshot that `latest` means for the configured datastore. It changes nothing.
fn latest(config: &NodeConfig, location: &Repository, other_cluster: bool) -> Result<Latest, SnapshotError> {
    let datastore = &config.datastore.value;
    let disk = datastore.is_dir().then(|| FsDisk::open(datastore).ok()).flatten();
    let node = disk.and_then(|disk| Meta::load(&disk).ok()??.owner().ok());
    let target = RestoreTarget::of(config, other_cluster);
    let is_other_cluster = |manifest: &Manifest, facts: &Facts| {
        target.is_same_cluster(manifest.cluster.as_deref(), facts) == Some(false) && !other_cluster
    };
    location.latest(&Recipient { node, is_other_cluster: &is_other_cluster }, &config.snapshot_scratch())
}

/// The node that `--node` names.
fn named_node(place: &Place, remote: &RemoteArgs) -> Result<Option<Running>, Failure> {
    let node = remote.connect()?;
    if node.is_some() && place.flags().contains_key("--snapshot-dir") {
        return Err(Failure::usage(
            "--node uses the node's own snapshot_dir; leave out --snapshots, or use --data",
        ));
    }
    Ok(node)
}

/// The location that this command's own settings name, if any. It applies whether or not the node is running.
fn requested_location(config: &NodeConfig) -> Option<String> {
    // Here a path is absolute, and a URL still has its parameters.
    let setting = config.facts(false).into_iter().find(|setting| setting.name == "snapshot_dir")?;
    setting.value.as_str().map(str::to_owned)
}

/// A running node's `snapshot_dir`. It may come from a flag, which this process cannot see.
fn location_of(node: &Running) -> Result<Option<Location>, Failure> {
    let settings: Vec<Value> = node.call(async |node| node.fetch(&["config"], ()).await)?;
    let setting = settings.iter().find(|setting| setting["name"] == "snapshot_dir");
    setting.and_then(|setting| setting["value"].as_str()).map(str::parse).transpose().map_err(Failure::failed)
}

fn create(place: &Place, remote: &RemoteArgs) -> Result<(), Failure> {
    let ask = |node: Running, location: Option<&str>| {
        let made =
            node.call(async |node| with_ticks("writing the snapshot", node.create_snapshot(location)).await);
        made.map(|made| print_created(&made, place.json))
    };
    if let Some(node) = named_node(place, remote)? {
        return ask(node, None);
    }
    let config = settings(place)?;
    let datastore = &config.datastore.value;
    if let Some(node) = Running::of(datastore)? {
        return ask(node, requested_location(&config).as_deref());
    }
    let known = datastore.is_dir().then(|| FsDisk::open(datastore).map(|disk| Meta::load(&disk)));
    match known {
        Some(Ok(Ok(Some(_)))) => {}
        Some(Ok(Err(error))) => return Err(Failure::failed(format!("{}: {error}", datastore.display()))),
        _ => return Err(Failure::no_datastore(datastore)),
    }
    let repository = config.snapshots().map_err(failed)?;
    let node = config.node_key().map_err(Failure::failed)?.id();
    let options = config.snapshot_options(node).map_err(failed)?;
    let engine = engine_of(datastore).map_err(Failure::failed)?.unwrap_or_default();
    // Whatever the node runs with: what is written while the datastore is open here is little, and should stay.
    let core = CoreConfig { durability: Durability::Fsync, ..CoreConfig::new(node) };
    let replica = Replica::open(ReplicaConfig { engine, core, ..ReplicaConfig::new(datastore, node) });
    let replica = replica.map_err(Failure::failed)?;
    let meter = Meter::new("writing");
    let made = repository.create(&replica, &options, &|done, total| meter.at(done, total));
    drop(meter);
    let threads = tokio::runtime::Builder::new_current_thread().build();
    let threads = threads.map_err(|error| Failure::failed(format!("cannot start threads: {error}")))?;
    let closed = threads.block_on(replica.shutdown());
    let made = made.map_err(failed)?;
    closed.map_err(Failure::failed)?;
    print_created(&snapshot_facts(&made), place.json);
    Ok(())
}

/// Prints a new snapshot.
fn print_created(snapshot: &SnapshotFacts, as_json: bool) {
    if as_json {
        print_json(&json!(snapshot));
    } else {
        print(&snapshot.id);
        eprintln!("{} rows, {}, in {}", snapshot.rows, size(snapshot.bytes), snapshot.path);
    }
}

fn list(place: &Place, remote: &RemoteArgs, verify: bool) -> Result<(), Failure> {
    if let Some(node) = named_node(place, remote)? {
        let listed = node.call(async |node| node.snapshots(verify).await)?;
        return print_list(&listed, "on this node", place.json);
    }
    let config = settings(place)?;
    let datastore = &config.datastore.value;
    let replaced = config.snapshot_scratch().join(REPLACED);
    if !place.json && replaced.read_dir().is_ok_and(|mut entries| entries.next().is_some()) {
        eprintln!("note: the data that restores have replaced is in {}", replaced.display());
    }
    // A running node may have got its location from a flag, which this process cannot see.
    if requested_location(&config).is_none()
        && let Some(node) = Running::of(datastore)?
    {
        let listed = node.block_on(async |node| node.snapshots(verify).await).map_err(Failure::failed)?;
        return print_list(&listed, "on this node", place.json);
    }
    let repository = config.snapshots().map_err(failed)?;
    // The folder of a datastore that is not there has a mistyped name; any other may be about to be made.
    if !datastore.is_dir() && Path::new(&repository.to_string()).starts_with(datastore) {
        return Err(Failure::no_datastore(datastore));
    }
    let describe = |Found { id, snapshot }| {
        let checked = snapshot.and_then(|snapshot| {
            if verify {
                let meter = Meter::new(&format!("reading {id}"));
                snapshot.verify(&|done, total| meter.at(done, total))?;
            }
            Ok(snapshot_facts(&snapshot))
        });
        checked.map_or_else(
            |error| ListedSnapshot::Damaged { id, error: error.to_string() },
            ListedSnapshot::Intact,
        )
    };
    let listed = Vec::from_iter(repository.list().map_err(failed)?.into_iter().map(describe));
    print_list(&listed, &format!("in {repository}"), place.json)
}

/// Fails if a snapshot is damaged.
fn print_list(listed: &[ListedSnapshot], whereabouts: &str, as_json: bool) -> Result<(), Failure> {
    let mut result = Ok(());
    for entry in listed {
        let line = match entry {
            ListedSnapshot::Intact(SnapshotFacts { id, path, node, engine, rows, bytes, .. }) => {
                // `restore` finds a renamed snapshot by its directory's name, not by the id in its manifest.
                let id = path.rsplit(['/', '\\']).next().unwrap_or(id);
                format!(
                    "{id}  node {}  {engine}  {rows} rows  {}",
                    node.get(..8).unwrap_or(node),
                    size(*bytes)
                )
            }
            ListedSnapshot::Damaged { id, error } => {
                result = Err(Failure::said(FAILED));
                eprintln!("{id}: {error}");
                format!("{id}  damaged")
            }
        };
        if !as_json {
            print(&line);
        }
    }
    if as_json {
        print_json(&json!(listed));
    } else if listed.is_empty() {
        eprintln!("no snapshots {whereabouts}; `numax snapshot create` makes one");
    }
    result
}

fn export(id: &str, file: &Path, place: &Place) -> Result<(), Failure> {
    let mut config = settings(place)?;
    if requested_location(&config).is_none()
        && let Some(node) = Running::of(&config.datastore.value)?
    {
        config.snapshot_dir.value = location_of(&node)?;
    }
    let snapshot = match find(&config, id)? {
        Named::Snapshot(snapshot) => *snapshot,
        Named::Latest(location) => match latest(&config, &location, false) {
            // Busy nodes that share a location often differ by a few writes. A regular export must not fail for that.
            Err(SnapshotError::NoLatest { .. }) => {
                eprintln!(
                    "warning: exporting the newest snapshot, but another in {location} has writes that it lacks"
                );
                location.find("latest").map_err(failed)?
            }
            chosen => chosen.map_err(failed)?.snapshot,
        },
    };
    let meter = Meter::new("packing");
    let bytes = snapshot
        .export(file, &config.snapshot_scratch(), &|done, total| meter.at(done, total))
        .map_err(failed)?;
    drop(meter);
    if place.json {
        print_json(&json!({ "id": snapshot.manifest().id, "file": file, "bytes": bytes }));
    } else {
        print(&file.display().to_string());
        eprintln!("{} of rows in {}", size(snapshot.manifest().row_bytes), size(bytes));
    }
    Ok(())
}

fn import(file: &Path, place: &Place, storage: Option<&str>) -> Result<(), Failure> {
    let config = settings(place)?;
    let engine = engine(storage)?;
    let meter = Meter::new("unpacking");
    let repository = config.snapshots().map_err(failed)?;
    let made = repository.import(file, engine, &|done, total| meter.at(done, total)).map_err(failed)?;
    drop(meter);
    print_created(&snapshot_facts(&made), place.json);
    if !place.json {
        eprintln!("next:  numax snapshot restore {}{}", made.manifest().id, place.repeated());
    }
    Ok(())
}
