//! Tells which release of each module a stopped datastore will run after a restore.

use std::fmt::{self, Display, Formatter};

use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, ReleaseRef};
use numax_config::NodeConfig;
use numax_releases::{Catalog, Hash, Ignored, Record, Trust};
use numax_replica::Replica;
use serde::Serialize;

use super::accepted::Accepted;
use super::ignored::{next_step, reason};
use super::known::{Known, known_modules, reference};
use crate::deployments::installed_release;

/// What a restored datastore will do with one module, unless a peer has a later release. It is displayed as its message.
#[derive(Debug, Clone, Serialize)]
pub struct RestoredRelease {
    /// The module name.
    pub module: String,
    /// `restored` if the node follows the backup's release, `kept` if the datastore keeps a later one, `ignored` if the newest
    /// release has an untrusted key or another cluster id, and `configured` if `numax.toml` has a module of this name.
    pub state: &'static str,
    /// The release that will run. `None` if there is none, as after a removal.
    pub runs: Option<ReleaseRef>,
    /// The newest release in the backup.
    pub in_backup: Option<ReleaseRef>,
    /// The id of a key that must be in `trusted_keys`, and that the settings of this command do not list.
    pub needs_key: Option<String>,
    /// The same for an operator, with the next step.
    pub message: String,
}

impl Display for RestoredRelease {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        f.write_str(&self.message)
    }
}

/// One entry for each module that has a release. `cluster` is the id that releases are signed for. Blocks.
///
/// # Errors
/// The datastore cannot be read.
pub async fn releases_after_restore(
    config: &NodeConfig,
    replica: &Replica,
    cluster: Hash,
) -> Result<Vec<RestoredRelease>, Problem> {
    let datastore = &config.datastore.value;
    let mut trust = Trust { cluster, keys: config.trusted_keys.value.clone() };
    let mut catalog = Catalog::read(replica, trust.clone(), None).await.map_err(unavailable)?;
    let names = known_modules(&catalog, datastore);
    // A restore often runs without the node's settings. Then every key counts, and the result names the one that is needed.
    if trust.keys.is_empty() {
        for name in &names {
            let known = Known::stored(&catalog, name).with_accepted(catalog.trust(), datastore, name);
            trust.keys.extend(known.map_err(unavailable)?.ignored.iter().map(|ignored| ignored.key));
        }
        catalog = Catalog::read(replica, trust, None).await.map_err(unavailable)?;
    }
    let entries = names.iter().filter_map(|name| describe(config, &catalog, name).transpose());
    entries.collect::<Result<_, _>>().map_err(unavailable)
}

fn newest(known: &Known) -> Option<&Record> {
    known.newest_ignored().map(|it| &**it).or(known.ranking.current().map(|it| &**it))
}

fn describe(config: &NodeConfig, catalog: &Catalog, name: &str) -> std::io::Result<Option<RestoredRelease>> {
    let datastore = &config.datastore.value;
    let stored = Known::stored(catalog, name);
    let in_backup = newest(&stored).cloned();
    let known = stored.with_accepted(catalog.trust(), datastore, name)?;
    let Some(newest) = newest(&known) else { return Ok(None) };
    let release = reference(newest);
    let installed = installed_release(datastore, name);
    let is_accepted = Accepted::read(datastore, name)?.is_some_and(|it| it.record.id() == newest.id());
    let is_kept = is_accepted && in_backup.as_ref().is_none_or(|it| it.id() != newest.id());

    // The backup lacks the files of a kept release, so the node cannot install it.
    let followed = known.ranking.current().filter(|it| known.refuse_older(it).is_ok());
    let followed = followed.filter(|it| !(is_kept && it.id() == newest.id() && it.content().is_some()));
    let runs = followed.map_or(installed.clone(), |it| it.content().map(|_| reference(it)));
    let needs_key = match known.newest_ignored() {
        Some(ignored) => Some(ignored.key),
        None => followed.filter(|_| runs != installed).map(|it| it.key()),
    };
    let needs_key = needs_key.filter(|key| !config.trusted_keys.value.contains(key));

    let mut entry = RestoredRelease {
        module: name.to_owned(),
        state: "restored",
        runs,
        in_backup: in_backup.as_ref().map(reference),
        needs_key: needs_key.map(|key| key.to_string()),
        message: String::new(),
    };
    let outcome = entry.outcome();
    (entry.state, entry.message) = match known.newest_ignored() {
        _ if config.modules.iter().any(|module| module.name() == name) => {
            (entry.runs, entry.needs_key) = (None, None);
            ("configured", format!("{name} will run from numax.toml, and not from release {release}"))
        }
        _ if is_kept => ("kept", format!("{outcome}; {}", why_kept(newest, in_backup.as_ref()))),
        Some(ignored) => ("ignored", entry.why_ignored(ignored)),
        None if newest.content().is_none() => {
            ("restored", format!("{name} will not run, because release {release} removes it"))
        }
        None => ("restored", format!("{outcome}{}", entry.conditions(newest))),
    };
    Ok(Some(entry))
}

impl RestoredRelease {
    fn outcome(&self) -> String {
        match &self.runs {
            Some(release) => format!("release {release} of {} will run", self.module),
            None => format!("no release of {} will run", self.module),
        }
    }

    fn conditions(&self, record: &Record) -> String {
        let variables = Vec::from_iter(record.content().into_iter().flat_map(|it| &it.variables).cloned());
        let conditions = [
            self.needs_key.as_ref().map(|key| format!("`trusted_keys` has the key {key}")),
            (!variables.is_empty()).then(|| format!("the node has a value for {}", variables.join(", "))),
        ];
        match Vec::from_iter(conditions.into_iter().flatten()).join(", and ") {
            all if all.is_empty() => all,
            all => format!(" if {}", numax_api_types::format::printable(&all)),
        }
    }

    fn why_ignored(&self, ignored: &Ignored) -> String {
        let release = reference(ignored);
        let reason = reason(ignored);
        let next = next_step(ignored);
        let outcome = match self.runs == Some(release.clone()) {
            true => format!("{} from its installed copy, but a new node will ignore it", self.outcome()),
            false => format!("{}: the node will ignore release {release}", self.outcome()),
        };
        let as_configured = format!("{outcome}, because {reason}; {next}");
        if ignored.is_for_this_cluster {
            return as_configured;
        }
        // The node may get its certificate or its cluster name only when it starts, so that case comes first.
        let module = &self.module;
        let effect = if ignored.content().is_some() { "run" } else { "remove it" };
        let key = self.needs_key.as_ref().map(|key| format!(", and `trusted_keys` has the key {key}"));
        format!(
            "release {release} of {module} will {effect} if the node starts with the CA and cluster name of the backup{}; \
             otherwise {as_configured}",
            key.unwrap_or_default()
        )
    }
}

fn why_kept(kept: &Record, in_backup: Option<&Record>) -> String {
    let name = &kept.statement().module;
    let number = kept.statement().number;
    let remove = format!("`numax undeploy {name} --cluster --key FILE`");
    let has = match in_backup {
        Some(earlier) if earlier.content().is_some() => format!(
            "to run release {0} of the backup, start the node and run `numax rollback {name} --to {0} --key FILE`",
            earlier.statement().number
        ),
        _ if kept.content().is_some() => {
            format!("the backup has no version of it; to remove it, run {remove}")
        }
        _ => "the backup has no version of it".to_owned(),
    };
    format!("this datastore had accepted release {number}, and a restore does not undo that; {has}")
}
