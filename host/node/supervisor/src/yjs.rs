//! The built-in module of `numax run --yjs`. It has no guest: the backend in `http.ask` decides who may open a document.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

use hyper::header::{ACCEPT, AUTHORIZATION, CONNECTION, COOKIE, HOST, ORIGIN};
use hyper::http::request::Parts;
use hyper::http::uri::Authority;
use hyper::{Request, StatusCode};
use numax_config::{ModuleConfig, NodeConfig};
use numax_http::endpoint::{Endpoint, Error};
use numax_policy::Policy;
use numax_runtime::{Artifact, DocumentAccess, ModuleOptions, Permission};
use parking_lot::Mutex;
use percent_encoding::{NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};
use serde_json::{Value, json};

use crate::host::HostError;

const MODULE_NAME: &str = "yjs";

/// Precedes a document's name in its key, so that editors cannot reach the other documents of the node.
const KEY_PREFIX: &str = "doc:";

const ASK_TIMEOUT: Duration = Duration::from_secs(5);

/// Bytes of the name that labels a cursor.
const MAX_NAME: usize = 1 << 10;

/// Clients retry, so a failing backend is logged only this often.
const WARNING_INTERVAL: Duration = Duration::from_secs(5);

/// More than any disk has. A node that serves documents may fill its disk with them, not only the default tenth.
const STORAGE_MB: u64 = 1 << 30;

type Refusal = (StatusCode, String);

/// The validated settings of the built-in module.
#[derive(Debug)]
pub struct Yjs {
    policy: Policy,
    access: Access,
    origins: Vec<String>,
    last_warning: Mutex<Option<Instant>>,
}

#[derive(Debug)]
enum Access {
    Loopback,
    Anybody,
    Ask(Box<Endpoint>),
}

impl Yjs {
    /// The built-in module, if `http.yjs` asks for it.
    ///
    /// # Errors
    /// If a setting is wrong, or the documents would be open beyond loopback without `http.ask`.
    pub fn module(config: &NodeConfig) -> Result<Option<ModuleConfig>, HostError> {
        if config.http_yjs.value.is_empty() {
            return match config.http_ask.value {
                None => Ok(None),
                Some(_) => Err(HostError::new(format!(
                    "{}: http.ask protects only the documents of --yjs, and no module; add --yjs, or remove it",
                    config.http_ask.source
                ))),
            };
        }
        Yjs::new(config)?;
        // No such file exists. The path only gives the module its name.
        let path = config.datastore.value.join(MODULE_NAME);
        Ok(Some(ModuleConfig { is_built_in: true, ..ModuleConfig::file(path) }))
    }

    pub(crate) fn new(config: &NodeConfig) -> Result<Yjs, HostError> {
        let access = match config.http_ask.value.as_deref() {
            Some("anybody") => Access::Anybody,
            Some(url) => Access::Ask(Box::new(Endpoint::parse(url).ok_or_else(|| {
                let source = &config.http_ask.source;
                HostError::new(format!(
                    "{source}: write an http:// or https:// URL without credentials, or `anybody`"
                ))
            })?)),
            None if config.http.value.ip().is_loopback() => Access::Loopback,
            None => {
                return Err(HostError::new(format!(
                    "anybody who reaches {} could edit all documents; name a backend that decides with --http-ask URL \
                     (`ask` under [http]), or allow that with --http-ask anybody",
                    config.http.value
                )));
            }
        };
        let origins = config.http_origins.value.clone();
        let is_origin = |text: &str| {
            text.split_once("://")
                .is_some_and(|(_, host)| host.parse::<Authority>().is_ok() && !host.contains('*'))
        };
        if let Some(wrong) = origins.iter().find(|origin| *origin != "*" && !is_origin(origin)) {
            return Err(HostError::new(format!(
                "{}: {wrong:?} is not an origin; write it like https://app.example.com, without a path",
                config.http_origins.source
            )));
        }
        let routes = json!(config.http_yjs.value);
        let text = format!(
            "version = 1\nhttp = {{ routes = {routes}, yjs = {routes} }}\nquotas.storage_max_mb = {STORAGE_MB}\n\
             [capabilities]\nnetwork.serve = true\ndocs = ['{KEY_PREFIX}*']\n"
        );
        let policy = Policy::parse(&text, MODULE_NAME).map_err(|_| {
            let source = &config.http_yjs.source;
            HostError::new(format!("{source}: each route must start with / and end with /*, such as /doc/*"))
        })?;
        Ok(Yjs { policy, access, origins, last_warning: Mutex::default() })
    }

    pub(crate) fn into_artifact(self, options: ModuleOptions) -> Result<Artifact, numax_runtime::LoadError> {
        let policy = self.policy.clone();
        let options = ModuleOptions { name: MODULE_NAME.to_owned(), ..options };
        Artifact::without_guest(Arc::new(self), policy, options)
    }

    fn document_name(&self, path: &str) -> Result<String, Refusal> {
        let names = self.policy.http().yjs.iter().filter_map(|route| path.strip_prefix(route.start()));
        let Some(name) = names.min_by_key(|name| name.len()).filter(|name| !name.is_empty()) else {
            let reason = "connect @hocuspocus/provider or y-websocket to this URL; a proxy must pass on the Upgrade header";
            return Err((StatusCode::UPGRADE_REQUIRED, reason.to_owned()));
        };
        let name = percent_decode_str(name).decode_utf8();
        name.map(String::from)
            .map_err(|_| (StatusCode::BAD_REQUEST, "the document's name must be UTF-8".to_owned()))
    }

    fn backend_failed(&self, backend: &Endpoint, status: StatusCode, error: &str) -> Refusal {
        let mut last = self.last_warning.lock();
        if last.is_none_or(|last| last.elapsed() >= WARNING_INTERVAL) {
            *last = Some(Instant::now());
            tracing::warn!(
                backend = backend.authority(),
                error,
                "http.ask failed, so a document was not opened"
            );
        }
        (status, "the backend in http.ask did not decide; the node's log says why".to_owned())
    }
}

#[async_trait::async_trait]
impl DocumentAccess for Yjs {
    async fn decide(&self, request: &Parts, client: IpAddr) -> Result<Permission, Refusal> {
        let document = self.document_name(request.uri.path())?;
        let (write, name) = match &self.access {
            Access::Loopback if !is_local(request) => {
                let reason = "without the setting http.ask, documents are served only to localhost, and not through a proxy";
                return Err((StatusCode::FORBIDDEN, reason.to_owned()));
            }
            Access::Loopback | Access::Anybody => (true, String::new()),
            Access::Ask(backend) => {
                match tokio::time::timeout(ASK_TIMEOUT, ask(backend, &document, request, client)).await {
                    Ok(Ok(decision)) => decision?,
                    Ok(Err(error)) => {
                        return Err(self.backend_failed(
                            backend,
                            StatusCode::BAD_GATEWAY,
                            &error.to_string(),
                        ));
                    }
                    Err(_) => {
                        let error = format!("no response within {ASK_TIMEOUT:?}");
                        return Err(self.backend_failed(backend, StatusCode::GATEWAY_TIMEOUT, &error));
                    }
                }
            }
        };
        let origin = request.headers.get(ORIGIN).map_or(&[][..], |origin| origin.as_bytes());
        let trusts_origin =
            self.origins.iter().any(|it| it == "*" || it.as_bytes().eq_ignore_ascii_case(origin));
        Ok(Permission { key: format!("{KEY_PREFIX}{document}"), write, name, trusts_origin })
    }
}

/// Returns the backend's decision: whether the client may write, and its name. The outer error means that it made none.
async fn ask(
    backend: &Endpoint,
    document: &str,
    request: &Parts,
    client: IpAddr,
) -> Result<Result<(bool, String), Refusal>, Error> {
    let separator = if backend.target().contains('?') { '&' } else { '?' };
    let document = utf8_percent_encode(document, NON_ALPHANUMERIC);
    let mut question = Request::get(format!("{}{separator}document={document}", backend.target()))
        .header(HOST, backend.authority())
        .header(ACCEPT, "application/json")
        .header(CONNECTION, "close")
        .header("x-forwarded-for", client.to_string())
        .header("x-forwarded-uri", request.uri.path_and_query().map_or("/", |target| target.as_str()));
    for (name, value) in
        request.headers.iter().filter(|(name, _)| [AUTHORIZATION, COOKIE, ORIGIN].contains(name))
    {
        question = question.header(name, value);
    }
    let (status, body) = backend.send(question.body(String::new())?).await?;
    match status.as_u16() {
        200 => {}
        401 | 403 | 404 | 410 => return Ok(Err((status, "the backend refused access".to_owned()))),
        _ => return Err(format!("it responded with {status}; expected 200, 401, 403, 404 or 410").into()),
    }
    let decision: Value = serde_json::from_slice(&body).unwrap_or_default();
    match (&decision["write"], &decision["name"]) {
        (Value::Bool(write), Value::Null) => Ok(Ok((*write, String::new()))),
        (Value::Bool(write), Value::String(name)) if name.len() <= MAX_NAME => Ok(Ok((*write, name.clone()))),
        _ => {
            Err("its response must be JSON with the boolean `write`, and optionally a `name` of up to 1 KiB"
                .into())
        }
    }
}

/// A request reaches a loopback listener from elsewhere through a proxy, or through DNS rebinding.
fn is_local(request: &Parts) -> bool {
    let is_loopback = |host: &str| {
        host == "localhost"
            || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
    };
    let host =
        request.uri.authority().cloned().or_else(|| request.headers.get(HOST)?.as_bytes().try_into().ok());
    let mut forwarded = request.headers.get_all("x-forwarded-for").iter();
    host.is_some_and(|host| is_loopback(host.host()))
        && forwarded.all(|client| client.to_str().is_ok_and(is_loopback))
}
