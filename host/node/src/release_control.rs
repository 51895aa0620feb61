//! The node's implementation of [`ReleaseControl`].

use numax_introspect::{Problem, Publication, ReleaseControl, ReleaseList, Uploaded};

use crate::modules::Modules;

#[async_trait::async_trait]
impl ReleaseControl for Modules {
    async fn releases(&self, module: Option<String>) -> Result<ReleaseList, Problem> {
        self.list_releases(module).await
    }

    async fn missing_files(&self, module: String, hashes: Vec<String>) -> Result<Vec<String>, Problem> {
        self.missing_release_files(module, hashes).await
    }

    async fn publish(
        &self,
        module: String,
        publication: Publication,
        checks: Vec<String>,
    ) -> Result<Uploaded, Problem> {
        self.publish_release(module, publication, checks).await
    }
}
