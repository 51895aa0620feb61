//! Releases.

use axum::extract::{FromRequest, Multipart, Request};
use bytes::Bytes;
use numax_api_types::{Problem, Publication, ReleaseList, Uploaded};
use serde::Deserialize;
use utoipa::{IntoParams, ToSchema};

use super::error::{ApiError, ApiResult};
use super::extract::{JsonBody, NoParams, Node, Params, Segment, check_length, json};
use super::form::{MAX_FILES, MAX_UPLOAD, unreadable};
use super::modules::validate_checks;

/// The static files, the component, the policy and its signature.
const MAX_RELEASE_FILES: usize = MAX_FILES + 3;

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct ListQuery {
    /// Lists only the releases of this module.
    module: Option<String>,
}

#[derive(Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub(super) struct PublishQuery {
    /// Verifies and compiles the release, then discards it. Neither `init` nor the checks run.
    dry_run: bool,
}

/// A signed record with the files that the node lacks. At most 128 MiB in total.
#[derive(Default, ToSchema)]
pub(super) struct ReleaseForm {
    /// The signed record.
    #[schema(value_type = String, required = true)]
    record: Option<Bytes>,
    /// The contents of files, one per part and in any order.
    #[schema(value_type = Vec<String>, format = Binary, required = false)]
    files: Vec<Bytes>,
    /// Requests that the version must pass before it takes traffic, one per part.
    #[schema(required = false)]
    checks: Vec<String>,
}

/// List the releases
#[utoipa::path(get, path = "/api/v1/releases", tag = "modules", params(ListQuery),
    responses((status = 200, description = "The verified releases that the node keeps", body = ReleaseList)))]
pub(super) async fn list_releases(node: Node, Params(query): Params<ListQuery>) -> ApiResult {
    json(&node.releases().list(query.module).await?)
}

/// Find the files of a release that the node lacks
///
/// The body lists the SHA-256 of each file, in hexadecimal.
#[utoipa::path(post, path = "/api/v1/releases/{name}/missing", tag = "modules", params(("name" = String, Path)),
    request_body = [String], responses((status = 200, description = "The hashes of the files to send", body = [String])))]
pub(super) async fn find_missing_files(
    node: Node,
    Segment(name): Segment,
    _: NoParams,
    JsonBody(hashes): JsonBody<Vec<String>>,
) -> ApiResult {
    if hashes.len() > MAX_RELEASE_FILES {
        return Err(too_many_files().into());
    }
    json(&node.releases().missing_files(name, hashes).await?)
}

/// Publish a release, a rollback or a removal
///
/// The node verifies the record, starts the version and runs the checks. Only then does it store the record, which
/// replicates to the other nodes. An untrusted key gets 403, an outdated record 409, and a failed check 422.
#[utoipa::path(post, path = "/api/v1/releases/{name}", tag = "modules", params(("name" = String, Path), PublishQuery),
    request_body(content = ReleaseForm, content_type = "multipart/form-data"),
    responses((status = 200, description = "The node has switched, or has checked the release", body = Uploaded)))]
pub(super) async fn publish_release(
    node: Node,
    Segment(name): Segment,
    Params(PublishQuery { dry_run }): Params<PublishQuery>,
    ReleaseForm { record, files, checks }: ReleaseForm,
) -> ApiResult {
    let record = record
        .ok_or_else(|| Problem::usage("the form has no `record` part; use `numax deploy --cluster`"))?;
    validate_checks(&checks)?;
    json(&node.releases().publish(name, Publication { record, files, dry_run }, checks).await?)
}

impl ReleaseForm {
    fn add(&mut self, name: &str, bytes: Bytes) -> Result<(), Problem> {
        match name {
            "record" if self.record.is_some() => {
                return Err(Problem::usage("the form has \"record\" twice; send it once"));
            }
            "record" => self.record = Some(bytes),
            "files" if self.files.len() == MAX_RELEASE_FILES => return Err(too_many_files()),
            "files" => self.files.push(bytes),
            "checks" => self.checks.push(String::from_utf8_lossy(&bytes).into_owned()),
            _ => {
                return Err(Problem::usage(format!(
                    "the form has the unknown part {name:?}; use record, files and checks"
                )));
            }
        }
        Ok(())
    }
}

impl<S: Send + Sync> FromRequest<S> for ReleaseForm {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> ApiResult<Self> {
        check_length(request.body(), MAX_UPLOAD)?;
        let mut parts = Multipart::from_request(request, state).await.map_err(|_| Problem {
            status: 415,
            detail: "the body must be multipart/form-data".to_owned(),
        })?;
        let mut form = Self::default();
        while let Some(part) = parts.next_field().await.map_err(unreadable)? {
            let name = part.name().unwrap_or_default().to_owned();
            form.add(&name, part.bytes().await.map_err(unreadable)?)?;
        }
        Ok(form)
    }
}

fn too_many_files() -> Problem {
    Problem::usage(format!("a module can have at most {MAX_FILES} static files"))
}
