//! Builds a datastore for a past moment from an archive.

use std::{fs, path::Path};

use numax_crdt::NodeId;
use numax_replica::{Engine, at_rest::now_ms, engine_of, lock};
use numax_snapshots::{Progress, Repository, RestoreOptions, Restored, SnapshotError};
use numax_store::{Filler, Table};
use numax_store_tools::{names::time, put::put};

use super::{Archive, ArchiveError};
use crate::{Scope, Timeline};

/// Which archive of a location to restore from.
#[derive(Debug, Clone, Copy, Default)]
pub struct Choice<'a> {
    /// The time to restore. None means the end of the archive.
    pub at_ms: Option<u64>,
    /// The beginning of a node's id, if only that node's archive will do.
    pub from: Option<&'a str>,
    /// The node that is restored, if it has an identity already.
    pub node: Option<NodeId>,
    /// Its cluster, if that is known.
    pub cluster: Option<&'a str>,
}

/// The outcome of [`Archive::restore`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RestoredAt {
    /// The id of the snapshot that the state was built from.
    pub snapshot: String,
    /// What happened to the datastore.
    pub restored: Restored,
    /// Warnings for the operator.
    pub notes: Vec<String>,
}

impl Archive {
    /// Chooses an archive: the node's own if it covers the time, or else the covering one that reaches furthest.
    ///
    /// # Errors
    /// No archive covers the time, the choice is ambiguous, or the index of a candidate cannot be read.
    pub fn choose(location: &Repository, choice: &Choice<'_>) -> Result<Self, ArchiveError> {
        let mut nodes = Self::nodes(location)?;
        if let Some(from) = choice.from {
            let all = nodes.iter().map(NodeId::short).collect::<Vec<_>>().join(", ");
            nodes.retain(|node| node.to_string().starts_with(from));
            if nodes.len() != 1 && !all.is_empty() {
                return Err(ArchiveError::NoArchive(format!(
                    "--from must match exactly one of the nodes that have an archive in {location}: {all}"
                )));
            }
        }
        let covers = |archive: &Self| {
            let mut periods = archive.periods().into_iter();
            periods.any(|period| choice.at_ms.is_none_or(|at| (period.from_ms..=period.to_ms).contains(&at)))
        };
        if let Some(node) = choice.node.filter(|node| nodes.contains(node))
            && let Some(own) = Self::open(location, node)?.filter(covers)
        {
            return Ok(own);
        }
        let opened = nodes.iter().filter_map(|node| Self::open(location, *node).transpose());
        let mut archives = opened.collect::<Result<Vec<_>, _>>()?;
        if choice.cluster.is_some() && archives.iter().any(|archive| archive.cluster() == choice.cluster) {
            archives.retain(|archive| archive.cluster() == choice.cluster);
        }
        let listing: String = archives.iter().map(Self::describe).collect();
        let refuse = |why: String| Err(ArchiveError::NoArchive(why + &listing));
        let Some(first) = archives.first() else {
            return refuse(format!(
                "there is no log archive in {location}; pass the --snapshots of a node that ran with `[storage] history`"
            ));
        };
        if !archives.iter().skip(1).all(|archive| archive.is_related_to(first)) {
            return refuse(format!(
                "{location} has archives of unrelated nodes; choose one with --from NODE:"
            ));
        }
        match archives.iter().filter(|archive| covers(archive)).max_by_key(|archive| archive.end_ms()) {
            Some(archive) => Ok(archive.clone()),
            None => refuse(format!(
                "no archive in {location} covers {}; nothing was changed. Choose a time that is covered, or `--at latest`:",
                choice.at_ms.map_or_else(|| "any time yet".to_owned(), time)
            )),
        }
    }

    /// The last moment that the archive covers.
    #[must_use]
    pub fn end_ms(&self) -> Option<u64> {
        self.periods().last().map(|period| period.to_ms)
    }

    /// A line for each period.
    fn describe(&self) -> String {
        let (node, periods) = (self.node().short(), self.periods());
        if periods.is_empty() {
            return format!("\n  node {node}: no complete snapshot");
        }
        periods
            .iter()
            .map(|it| format!("\n  node {node}: {} to {}", time(it.from_ms), time(it.to_ms)))
            .collect()
    }

    /// Replaces the data of a stopped or new datastore with the state at `at_ms`. `scratch` needs room for a snapshot.
    ///
    /// # Errors
    /// The archive does not cover the time or is damaged, or the datastore is in use or belongs to another cluster. The
    /// datastore is then unchanged.
    pub fn restore(
        &self,
        at_ms: u64,
        datastore: &Path,
        scratch: &Path,
        options: &RestoreOptions,
        progress: Progress<'_>,
    ) -> Result<RestoredAt, ArchiveError> {
        if let (Some(found), Some(want)) = (self.cluster(), &options.cluster)
            && found != want
            && !options.other_cluster
        {
            return Err(SnapshotError::OtherCluster { found: found.to_owned(), want: want.clone() }.into());
        }
        // A running node is reported before the long work.
        drop(lock(datastore).map_err(SnapshotError::from)?);
        fs::create_dir_all(scratch).map_err(|error| SnapshotError::Io {
            what: format!("creating {}", scratch.display()),
            detail: error.to_string(),
        })?;
        // This machine's clock may be behind the clocks that wrote the archive.
        let now_ms = now_ms().max(self.end_ms().unwrap_or(0));
        let timeline = Timeline::detached(now_ms, scratch).with(Box::new(self.clone()));
        let past = timeline.state_at(at_ms, &Scope::all(), progress)?;
        let base = self.snapshot_at(at_ms).transpose()?.map(|snapshot| snapshot.manifest().clone());
        let engine = options.engine.or(engine_of(datastore).map_err(SnapshotError::from)?);
        let engine = engine.or_else(|| Engine::from_name(&base.as_ref()?.engine)).unwrap_or_default();
        let other_node = self.node() != options.node;
        let replaced = put::<SnapshotError>(
            datastore,
            options.node,
            engine,
            |_| Ok(()),
            |rows| {
                let (mut filler, mut written) = (Filler::new(rows), 0);
                past.rows().verify::<SnapshotError>(&Table::ALL, |(table, key, value)| {
                    if other_node && table == Table::Local {
                        return Ok(());
                    }
                    written += (key.len() + value.len()) as u64;
                    progress(written, 0);
                    Ok(filler.put(table, key, value)?)
                })?;
                Ok(filler.finish()?)
            },
        )?;
        let snapshot = base.map(|manifest| manifest.id).unwrap_or_default();
        Ok(RestoredAt { snapshot, restored: Restored { replaced, other_node }, notes: past.notes().to_vec() })
    }
}
