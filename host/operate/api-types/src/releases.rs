//! The operations on releases: signed versions of a module that replicate to every node.

use crate::{Problem, Publication, ReleaseList, Uploaded};

/// Lists and publishes releases.
#[async_trait::async_trait]
pub trait ReleaseControl: Send + Sync {
    /// The releases of one module or of all.
    async fn list(&self, module: Option<String>) -> Result<ReleaseList, Problem>;

    /// Those of the hashes whose file the node lacks for this module.
    async fn missing_files(&self, module: String, hashes: Vec<String>) -> Result<Vec<String>, Problem>;

    /// Verifies a record, starts its version, runs the [checks](crate::Check), stores the record and switches. After an
    /// error the old version keeps running. The change completes even if the future is dropped.
    async fn publish(
        &self,
        module: String,
        publication: Publication,
        checks: Vec<String>,
    ) -> Result<Uploaded, Problem>;
}
