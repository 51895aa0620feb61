//! Lists releases and files for a client that wants to publish one.

use std::collections::BTreeSet;

use numax_introspect::{ModuleReleases, Problem, ReleaseFacts, ReleaseList};
use numax_releases::{Action, Files, Hash, Release};

use super::known::Known;
use crate::modules::Modules;
use crate::problems::unavailable;
use crate::uploads::module_name;

/// Ignored records in a list. Any member can write any number of them.
const MAX_IGNORED: usize = 100;

impl Modules {
    /// The releases of one module, or of all.
    ///
    /// # Errors
    /// If the datastore cannot be read.
    pub async fn list_releases(&self, module: Option<String>) -> Result<ReleaseList, Problem> {
        let is_asked = |name: &str| module.as_deref().is_none_or(|asked| asked == name);
        let (catalog, mut modules) = (self.read_catalog(None).await?, Vec::new());
        for name in self.released_modules(&catalog).await.into_iter().filter(|name| is_asked(name)) {
            let known = Known::read(self, &catalog, &name).await?;
            let lost = BTreeSet::from_iter(known.ranking.lost().map(|release| release.id()));
            modules.push(ModuleReleases {
                next_number: known.next_number(),
                supersedes: known.ranking.heads().map(|release| release.id().to_string()).collect(),
                releases: known.ranking.all().iter().map(|it| facts(it, lost.contains(&it.id()))).collect(),
                progress: self.release_progress().remove(&name),
                module: name,
            });
        }
        let ignored = catalog.ignored().filter(|(name, _)| is_asked(name)).map(|(_, why)| why);
        Ok(ReleaseList {
            cluster: catalog.trust().cluster.to_string(),
            trusted_keys: catalog.trust().keys.iter().map(ToString::to_string).collect(),
            modules,
            ignored: ignored.take(MAX_IGNORED).collect(),
        })
    }

    /// Those of the hashes whose file this node does not have intact for the module.
    ///
    /// # Errors
    /// If the name or a hash is invalid, or the datastore cannot be opened.
    pub async fn missing_release_files(
        &self,
        module: String,
        hashes: Vec<String>,
    ) -> Result<Vec<String>, Problem> {
        module_name(&module)?;
        let hashes = hashes.iter().map(|hash| hash.parse::<Hash>()).collect::<Result<_, _>>();
        let hashes = hashes.map_err(|error| Problem::invalid(error.to_string()))?;
        let files = Files::of(&self.release_replica().await?, &module);
        Ok(files.missing(hashes).await.map_err(unavailable)?.iter().map(ToString::to_string).collect())
    }
}

fn facts(release: &Release, lost: bool) -> ReleaseFacts {
    let (statement, content) = (release.statement(), release.content());
    ReleaseFacts {
        number: statement.number,
        id: release.id().to_string(),
        kind: statement.action.name().to_owned(),
        restores: match statement.action {
            Action::Rollback { restores, .. } => Some(restores),
            _ => None,
        },
        created_ms: statement.created_ms,
        signer: release.key().to_string(),
        sha256: content.map(|content| content.component.to_string()),
        variables: content.iter().flat_map(|content| content.variables.iter().cloned()).collect(),
        lost,
        record: release.text().to_owned(),
    }
}
