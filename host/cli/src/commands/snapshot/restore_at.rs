//! `numax snapshot restore --at`: builds a datastore for a past time from a log archive.

use numax_history::archive::{Archive, Choice};
use numax_history::{HistoryError, parse_time};
use numax_node::cluster_of;
use numax_replica::Meta;
use numax_replica::at_rest::now_ms;
use numax_snapshots::RestoreOptions;
use numax_store::FsDisk;
use numax_store_tools::names::time;
use serde_json::json;

use super::{Place, engine, failed, print, print_json, settings};
use crate::exit::Failure;
use crate::progress::Meter;

pub(super) fn run(
    at: &str,
    from: Option<&str>,
    place: &Place,
    storage: Option<&str>,
    other_cluster: bool,
) -> Result<(), Failure> {
    let (config, engine) = (settings(place)?, engine(storage)?);
    let at_ms = (at != "latest").then(|| past_time(at)).transpose()?;
    let (datastore, cluster) = (&config.datastore.value, cluster_of(&config));
    // Asking for the key would create one, and a refused restore must leave nothing behind.
    let meta = datastore.is_dir().then(|| Meta::load(&FsDisk::open(datastore).ok()?).ok()?).flatten();
    let node = meta.and_then(|meta| meta.owner().ok());
    let choice = Choice { at_ms, from, node, cluster: cluster.as_deref() };
    let archive = Archive::choose(&config.snapshots().map_err(failed)?, &choice).map_err(Failure::failed)?;
    let at_ms = at_ms.or(archive.end_ms()).unwrap_or_default();

    let node = config.node_key().map_err(Failure::failed)?.id();
    let options = RestoreOptions { node, engine, cluster, other_cluster };
    let meter = Meter::new("restoring");
    let progress = |done, total| meter.at(done, total);
    let done = archive.restore(at_ms, datastore, &config.snapshot_scratch(), &options, &progress);
    drop(meter);
    let done = done.map_err(Failure::failed)?;
    done.notes.iter().for_each(|note| eprintln!("note: {note}"));
    if place.json {
        print_json(&json!({
            "id": done.snapshot,
            "at_ms": at_ms,
            "from": archive.node().to_string(),
            "datastore": datastore,
            "node": node.to_string(),
            "replaced": done.restored.replaced,
            "other_node": done.restored.other_node,
        }));
        return Ok(());
    }
    print(&time(at_ms));
    eprintln!(
        "{} was restored to this time, from the archive of node {}",
        datastore.display(),
        archive.node().short()
    );
    if done.restored.other_node {
        eprintln!("the archive is from another node, so node-local keys were skipped; this node is {node}");
    }
    eprintln!(
        "a peer that has later writes will send them back; to stay at this time, restore every node before you start one"
    );
    Ok(())
}

fn past_time(text: &str) -> Result<u64, Failure> {
    let now_ms = now_ms();
    let parsed = parse_time(text, now_ms).map_err(|error| Failure::usage(format!("--at: {error}")))?;
    if let Some(note) = &parsed.note {
        eprintln!("note: {note}");
    }
    if parsed.ms > now_ms {
        return Err(Failure::failed(HistoryError::Future { at_ms: parsed.ms, now_ms }));
    }
    Ok(parsed.ms)
}
