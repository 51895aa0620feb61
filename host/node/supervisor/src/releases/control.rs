//! Serves a client that lists or publishes releases.

use numax_api_types::problem::unavailable;
use numax_api_types::{Problem, Publication, ReleaseControl, ReleaseList, Uploaded};
use numax_releases::{Files, Hash, Layout};

use super::Releases;
use super::known::{Known, MAX_IGNORED};
use crate::deployments::module_name;

#[async_trait::async_trait]
impl ReleaseControl for Releases {
    async fn list(&self, module: Option<String>) -> Result<ReleaseList, Problem> {
        let is_asked = |name: &str| module.as_deref().is_none_or(|asked| asked == name);
        let catalog = self.read_catalog(None).await?;
        let mut modules = Vec::new();
        for name in self.known_modules(&catalog).await?.into_iter().filter(|name| is_asked(name)) {
            modules.push(self.module_releases(&Known::read(self, &catalog, &name).await?, name));
        }
        let ignored = catalog.ignored().filter(|(name, _)| is_asked(name)).map(|(_, why)| why);
        Ok(ReleaseList {
            cluster: catalog.trust().cluster.to_string(),
            trusted_keys: catalog.trust().keys.iter().map(ToString::to_string).collect(),
            modules,
            ignored: ignored.take(MAX_IGNORED).collect(),
            members: self.host().known_members(),
        })
    }

    async fn missing_files(&self, module: String, hashes: Vec<String>) -> Result<Vec<String>, Problem> {
        module_name(&module)?;
        let hashes = hashes.iter().map(|hash| hash.parse::<Hash>()).collect::<Result<_, _>>();
        let hashes = hashes.map_err(|error| Problem::invalid(error.to_string()))?;
        let files = Files::of(&self.release_replica().await?, &module);
        let missing = files.missing(hashes, Layout::Pieces).await.map_err(unavailable)?;
        Ok(missing.iter().map(ToString::to_string).collect())
    }

    async fn publish(
        &self,
        module: String,
        publication: Publication,
        checks: Vec<String>,
    ) -> Result<Uploaded, Problem> {
        let releases = self.clone();
        let work = async move { releases.publish_now(&module, publication, checks).await };
        numax_tasks::spawn_with_result(work).await.map_err(unavailable)?
    }
}
