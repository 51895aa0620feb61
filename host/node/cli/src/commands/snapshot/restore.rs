//! What both kinds of restore share: keeping the data that they replace, and the report about the restored datastore.

use numax_api_types::format::printable;
use numax_crdt::NodeId;
use numax_node::config::NodeConfig;
use numax_node::{Adoption, ConfiguredDatastore, RestoredRelease};
use numax_replica::at_rest::StateView;
use numax_snapshots::facts::Intent;
use numax_snapshots::{BeforeSwitch, CreateOptions, Replaced, Restored};
use serde_json::{Value, json};

use super::args::{Place, quoted};
use super::failed;
use crate::exit::Failure;

/// Runs `restore`, after it has copied the datastore's data. That copy stays if the restored rows lack any of it.
pub(super) fn keeping_replaced<T>(
    config: &NodeConfig,
    node: NodeId,
    adoption: &Adoption,
    intent: Intent,
    restore: impl FnOnce(BeforeSwitch<'_>) -> Result<T, Failure>,
) -> Result<(T, Option<Replaced>), Failure> {
    // Damaged facts must not prevent the restore that repairs them.
    let without_facts = |_| CreateOptions { cluster: adoption.cluster.clone(), ..CreateOptions::default() };
    let options = config.snapshot_options(node).unwrap_or_else(without_facts);
    let replaced =
        Replaced::keep(&config.datastore.value, &config.snapshot_scratch(), &options).map_err(failed)?;
    let before_switch = |rows: &StateView| {
        adoption.store(node, &rows.vector_with_proposals()?, intent)?;
        replaced.iter().try_for_each(|replaced| replaced.compare(rows))
    };
    let done = restore(&before_switch)?;
    Ok((done, replaced))
}

/// A datastore that was just restored.
pub(super) struct Outcome<'a> {
    pub config: &'a NodeConfig,
    pub node: NodeId,
    pub adoption: &'a Adoption,
    pub restored: Restored,
    pub replaced: Option<Replaced>,
}

impl Outcome<'_> {
    /// The names and ids of the members in the backup, without this node and the revoked ones.
    fn other_members(&self) -> Vec<(&str, NodeId)> {
        let facts = &self.adoption.facts;
        let members = facts.members.iter().filter_map(|(id, it)| Some((it.name.as_str(), id.parse().ok()?)));
        let mut members =
            Vec::from_iter(members.filter(|(_, id)| *id != self.node && !facts.is_revoked(*id)));
        members.sort_unstable();
        members
    }

    /// The data is restored by now, so a failure here is only a warning.
    fn releases(&self) -> Vec<RestoredRelease> {
        self.config
            .releases_after_restore()
            .inspect_err(|error| eprintln!("warning: {error}"))
            .unwrap_or_default()
    }

    /// Prints the fields that both kinds have, with `more`.
    pub(super) fn print_json(&self, mut more: Value) {
        let member = |(name, id): (&str, NodeId)| json!({ "id": id.to_string(), "name": name });
        let common = json!({
            "datastore": self.config.datastore.value,
            "node": self.node.to_string(),
            "replaced": self.restored.replaced,
            "kept": self.replaced.as_ref().and_then(Replaced::path),
            "other_node": self.restored.other_node,
            "local_skipped": self.restored.local_skipped,
            "cluster": self.adoption.name.as_ref().map(ToString::to_string),
            "releases": self.releases(),
            "voters": self.adoption.facts.voters,
            "members": Vec::from_iter(self.other_members().into_iter().map(member)),
        });
        if let (Some(all), Value::Object(common)) = (more.as_object_mut(), common) {
            all.extend(common);
        }
        super::print_json(&more);
    }

    /// Prints where the replaced data is, and how to get it back.
    pub(super) fn print_replaced(&self, place: &Place) {
        let Some(replaced) = &self.replaced else { return };
        let Some(path) = replaced.path() else { return };
        let path = quoted(&path.display().to_string());
        if let Some(damage) = replaced.damage() {
            eprintln!("the replaced data could not be read: {damage}");
            eprintln!("its files are kept until you delete them; to salvage them, start with:");
            eprintln!("  numax repair --data {path}");
        } else {
            eprintln!("the replaced data had writes that the backup lacks. It is kept as a snapshot");
            eprintln!("until you delete it; to get it back, run:");
            eprintln!("  numax snapshot restore {path}{}", place.repeated());
        }
    }

    /// Prints what the datastore has got besides its data.
    pub(super) fn print_facts(&self) {
        if self.restored.other_node {
            eprintln!("the backup is from another node; this node is {}", self.node.short());
        }
        if self.restored.local_skipped {
            eprintln!("node-local keys were skipped, because they belong to that member of the cluster");
        }
        if !self.adoption.is_same_cluster {
            eprintln!("this is another cluster, so the backup's name, members and voters were not restored");
        }
        if let Some(name) = &self.adoption.name {
            eprintln!("cluster: {name}");
        }
        if !self.adoption.facts.voters.is_empty() {
            eprintln!("voters: {}", printable(&self.adoption.facts.voters.join(", ")));
        }
        self.releases().iter().for_each(|release| eprintln!("{release}"));
        eprintln!(
            "jobs: this node runs none until it has caught up with a peer that was not\n  \
             restored, or until you run `numax jobs resume`"
        );
        let members = self.other_members();
        if !members.is_empty() {
            eprintln!("members; if one is lost, start this node and run `numax retire ID`:");
            members.iter().for_each(|(name, id)| eprintln!("  {}  {}", id.short(), printable(name)));
        }
    }
}
