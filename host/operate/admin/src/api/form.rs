//! The multipart form that carries a module.

use std::collections::BTreeMap;

use axum::extract::multipart::MultipartError;
use axum::extract::{FromRequest, Multipart, Request};
use bytes::Bytes;
use http::StatusCode;
use numax_api_types::{CommandInput, Problem, Upload};
use utoipa::ToSchema;

use super::error::{ApiError, ApiResult, too_large};
use super::extract::check_length;

/// The maximum size of an upload, in bytes. It is held in memory; a Python component has about 40 MiB.
pub const MAX_UPLOAD: usize = 128 << 20;

/// Each static file costs an inode and a sync.
pub(super) const MAX_FILES: usize = 10_000;

/// Each argument costs memory beside its bytes.
const MAX_ARGS: usize = 10_000;

/// A module with its policy. At most 128 MiB in total.
#[derive(Default, ToSchema)]
pub(super) struct ModuleForm {
    /// The module name. Required if the path has none, and otherwise equal to it.
    #[schema(value_type = String, required = false)]
    name: Option<String>,
    /// The WebAssembly component.
    #[schema(value_type = String, format = Binary, required = true)]
    component: Option<Bytes>,
    /// The policy, in TOML.
    #[schema(value_type = String, required = true)]
    policy: Option<Bytes>,
    /// The file that `numax policy sign` wrote.
    #[schema(value_type = String, required = false)]
    signature: Option<Bytes>,
    /// Environment variables, one `NAME=VALUE` per part.
    #[schema(value_type = Vec<String>, required = false)]
    env: BTreeMap<String, String>,
    /// Static files, one per part. The part's `filename` is the relative path, such as `css/site.css`.
    #[schema(value_type = Vec<String>, format = Binary, required = false)]
    files: BTreeMap<String, Bytes>,
    /// Only for a command: its arguments, one per part.
    #[schema(required = false)]
    args: Vec<String>,
    /// Only for a command: its standard input.
    #[schema(value_type = String, format = Binary, required = false)]
    stdin: Option<Bytes>,
}

impl ModuleForm {
    pub(super) fn name(&self) -> Result<String, Problem> {
        self.name
            .clone()
            .ok_or_else(|| Problem::usage("the form has no `name` part; with curl, add -F name=NAME"))
    }

    /// Removes the parts that only a command can have.
    pub(super) fn take_input(&mut self) -> CommandInput {
        CommandInput { args: std::mem::take(&mut self.args), stdin: self.stdin.take().unwrap_or_default() }
    }

    /// The upload for the module with this name.
    pub(super) fn into_upload(self, module: &str) -> Result<Upload, Problem> {
        let Self { name, component, policy, signature, env, files, args, stdin } = self;
        if !args.is_empty() || stdin.is_some() {
            return Err(Problem::usage(
                "the parts `args` and `stdin` are only for running a command; remove them",
            ));
        }
        if let Some(name) = name.filter(|name| name != module) {
            return Err(Problem::usage(format!(
                "the path names the module {module:?}, but the `name` part says {name:?}; remove the part"
            )));
        }
        let require = |part: Option<Bytes>, name| {
            part.ok_or_else(|| {
                Problem::usage(format!("the form has no `{name}` part; with curl, add -F {name}=@FILE"))
            })
        };
        Ok(Upload {
            component: require(component, "component")?,
            policy: require(policy, "policy")?,
            signature,
            env,
            files,
        })
    }

    fn add(&mut self, name: String, filename: Option<String>, bytes: Bytes) -> Result<(), String> {
        let repeated = match name.as_str() {
            "name" => self.name.replace(String::from_utf8_lossy(&bytes).into_owned()).map(|_| name),
            "component" => self.component.replace(bytes).map(|_| name),
            "policy" => self.policy.replace(bytes).map(|_| name),
            "signature" => self.signature.replace(bytes).map(|_| name),
            "stdin" => self.stdin.replace(bytes).map(|_| name),
            "args" if self.args.len() == MAX_ARGS => {
                return Err(format!("a command can have at most {MAX_ARGS} arguments"));
            }
            "args" => {
                self.args.push(String::from_utf8(bytes.into()).map_err(|_| "an `args` part must be UTF-8")?);
                None
            }
            "env" => {
                let pair = str::from_utf8(&bytes).ok().and_then(|text| text.split_once('='));
                let (name, value) = pair
                    .filter(|(name, _)| !name.is_empty() && !name.contains(char::is_control))
                    .ok_or("an `env` part must be NAME=VALUE in UTF-8")?;
                self.env.insert(name.to_owned(), value.to_owned()).map(|_| name.to_owned())
            }
            "files" if self.files.len() == MAX_FILES => {
                return Err(format!("a module can have at most {MAX_FILES} static files"));
            }
            "files" => {
                let path = filename.ok_or("a `files` part needs a filename, which is its relative path")?;
                self.files.insert(path.clone(), bytes).map(|_| path)
            }
            _ => {
                return Err(format!(
                    "the form has the unknown part {name:?}; use name, component, policy, signature, env and files, and for a command args and stdin"
                ));
            }
        };
        repeated.map_or(Ok(()), |what| Err(format!("the form has {what:?} twice; send it once")))
    }
}

impl<S: Send + Sync> FromRequest<S> for ModuleForm {
    type Rejection = ApiError;

    async fn from_request(request: Request, state: &S) -> ApiResult<Self> {
        check_length(request.body(), MAX_UPLOAD)?;
        let mut parts = Multipart::from_request(request, state).await.map_err(|_| Problem {
            status: 415,
            detail: "the body must be multipart/form-data; with curl, use -F component=@FILE -F policy=@FILE"
                .to_owned(),
        })?;
        let mut form = Self::default();
        while let Some(part) = parts.next_field().await.map_err(unreadable)? {
            let name = part.name().unwrap_or_default().to_owned();
            let filename = part.file_name().map(str::to_owned);
            form.add(name, filename, part.bytes().await.map_err(unreadable)?).map_err(Problem::usage)?;
        }
        Ok(form)
    }
}

pub(super) fn unreadable(error: MultipartError) -> Problem {
    match error.status() {
        StatusCode::PAYLOAD_TOO_LARGE => too_large(MAX_UPLOAD),
        _ => Problem::usage(format!("the form is incomplete or malformed: {}", error.body_text())),
    }
}
