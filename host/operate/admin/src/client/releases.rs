//! The requests about releases.

use http::Method;
use numax_api_types::{Check, Publication, ReleaseList, Uploaded};

use super::call::{Call, Form};
use super::{Client, Result, SWITCH_TIMEOUT, within};

impl Client {
    /// Lists the releases of one module or of all.
    pub async fn releases(&self, module: Option<&str>) -> Result<ReleaseList> {
        self.fetch(&["releases"], [("module", module)]).await
    }

    /// Returns those of the hashes whose file the node lacks.
    pub async fn missing_files(&self, module: &str, hashes: &[String]) -> Result<Vec<String>> {
        let call = Call::new(Method::POST, &["releases", module, "missing"]).json(hashes)?;
        within(SWITCH_TIMEOUT, self.parsed(call)).await?
    }

    /// Publishes a signed record. There is no timeout, because the node compiles the component.
    pub async fn publish(
        &self,
        module: &str,
        publication: &Publication,
        checks: &[Check],
    ) -> Result<Uploaded> {
        let mut form = Form::new();
        form.add("record", "", &publication.record);
        publication.files.iter().for_each(|file| form.add("files", "", file));
        checks.iter().for_each(|check| form.add("checks", "", check.text().as_bytes()));
        let call =
            Call::new(Method::POST, &["releases", module]).query([("dry_run", publication.dry_run)])?;
        self.parsed(call.multipart(form)).await
    }
}
