//! Loads a datastore of schema 0: the engine's rows, then the part of the log that they lack.

use std::path::Path;

use numax_crdt::NodeId;
use numax_os::files::read_regular;
use numax_store::Engine;
use serde::Deserialize;

use super::{engine, log, work::Work};
use crate::{
    error::{Result, UpgradeError, damaged},
    job::Job,
};

pub(super) const META: &str = "meta.json";

/// The fields of `meta.json` that a migration needs.
#[derive(Deserialize)]
pub(crate) struct Meta {
    node: String,
    /// The end of the log, if the node was stopped cleanly.
    clean_end: Option<u64>,
    #[serde(default)]
    duplicate_origin: bool,
    #[serde(default)]
    quarantined: Vec<String>,
}

impl Meta {
    pub(crate) fn read(dir: &Path) -> Result<Self> {
        let bytes =
            read_regular(&dir.join(META), 64 << 10).map_err(|error| damaged(format!("{META}: {error}")))?;
        serde_json::from_slice(&bytes).map_err(|error| damaged(format!("{META}: {error}")))
    }

    pub(crate) fn node(&self) -> Result<NodeId> {
        self.node.parse().map_err(|_| damaged(format!("{META} has no valid node id")))
    }
}

/// The engine of a datastore, if it has rows.
pub(crate) fn engine_of(dir: &Path) -> Option<Engine> {
    let mark = read_regular(&dir.join("rows/numax-rows"), 64).ok()?;
    match str::from_utf8(&mark).ok()?.strip_prefix("numax rows 1")?.trim() {
        "" => Some(Engine::Sled),
        name => Engine::from_name(name),
    }
}

pub(super) fn load(dir: &Path, work: &mut Work, job: &Job<'_>) -> Result<()> {
    for (leftover, activity) in [("restore", "a restore"), ("rows/numax-torn", "a write to a full disk")] {
        if dir.join(leftover).exists() {
            return Err(UpgradeError::Unfinished(activity));
        }
    }
    let meta = Meta::read(dir)?;
    if meta.duplicate_origin || !meta.quarantined.is_empty() {
        job.warn(
            "this node has seen two different batches with the same id. Merging it with other migrated nodes can drop \
             the writes of both. Migrate only one node, and start the others with empty datastores",
        );
    }
    // Without rows, the replay either finds everything in the log or fails.
    if let Some(engine) = engine_of(dir) {
        engine::load(engine, &dir.join("rows"), work, job)?;
    }
    job.phase("replaying the old log")?;
    let end = log::replay(&dir.join("log"), work, job)?;
    let expected = meta.clean_end.unwrap_or(0).max(work.position);
    if end < expected {
        return Err(damaged(format!("the log ends at position {end}, and once reached {expected}")));
    }
    Ok(())
}
