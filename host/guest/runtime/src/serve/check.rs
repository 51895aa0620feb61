//! Sends one request to a version of a module that takes no traffic yet. The request is real: its writes are committed.

use super::config::HttpConfig;
use super::instances::{Head, InstancePool};
use super::reply::{body_of, forbidden};
use super::routes::Routes;
use crate::error::RunError;
use crate::module::Module;
use crate::runtime::Runtime;
use bytes::Bytes;
use http::header::{CONTENT_LENGTH, CONTENT_TYPE, HOST, USER_AGENT};
use http::{Request, StatusCode};
use http_body_util::BodyExt;
use numax_http::{Client, files};
use std::net::{Ipv4Addr, SocketAddr, SocketAddrV4};
use std::pin::pin;
use std::sync::Arc;
use tokio::sync::oneshot;
use wasmtime_wasi_http::WasiBody;

/// The bytes of a response body that the reason for a failed check quotes.
const EXCERPT: usize = 200;

/// The guest sees a check as a request from the node's own machine.
const CLIENT: Client =
    Client { address: SocketAddr::V4(SocketAddrV4::new(Ipv4Addr::LOCALHOST, 0)), is_https: false };

impl Runtime {
    /// Sends a request to a module and reads the whole response. The caller limits the time.
    ///
    /// # Errors
    /// The reason, if the status is not 2xx or 3xx, the guest fails, or the policy denies one of its calls.
    pub async fn check(&self, module: &Module, method: &str, target: &str, body: &str) -> Result<(), String> {
        if !module.kind().http {
            return Err("the module does not serve HTTP".to_owned());
        }
        let mut request = request(method, target, body).map_err(|error| error.to_string())?;
        let routes = Routes::new(self.clone(), 1);
        routes.add(module).map_err(|error| error.to_string())?;
        if forbidden(module.grant()).is_some() {
            return Err("the policy lacks `network.serve = true`".to_owned());
        }
        let pool = routes
            .route(&mut request, CLIENT, 0)
            .map_err(|_| "the path is outside the `routes` of the module's policy")?;
        let denials = module.grant().version_denials();
        let failure = match respond(pool, request).await {
            Ok((status, _)) if status.is_success() || status.is_redirection() => None,
            Ok((status, text)) if text.trim().is_empty() => Some(format!("the response was {status}")),
            Ok((status, text)) => Some(format!("the response was {status}: {:?}", text.trim())),
            Err(RunError::NoExport { .. }) => Some("the module has no such static file".to_owned()),
            Err(error) => Some(error.to_string()),
        };
        let denial = (module.grant().version_denials() > denials)
            .then(|| "the policy denied a call, and `numax logs` names the missing grant".to_owned());
        failure.into_iter().chain(denial).reduce(|one, other| format!("{one}; {other}")).map_or(Ok(()), Err)
    }
}

fn request(method: &str, target: &str, body: &str) -> http::Result<Request<WasiBody>> {
    let mut request = Request::builder()
        .method(method)
        .uri(target)
        .header(HOST, "localhost")
        .header(USER_AGENT, "numax-check");
    if !body.is_empty() {
        request = request.header(CONTENT_TYPE, "application/json").header(CONTENT_LENGTH, body.len());
    }
    request.body(body_of(Bytes::copy_from_slice(body.as_bytes())))
}

/// The status of the response, and the start of its body.
async fn respond(
    pool: Arc<InstancePool>,
    request: Request<WasiBody>,
) -> Result<(StatusCode, String), RunError> {
    let (parts, body) = request.into_parts();
    if let Some(folder) = pool.module.files()
        && let Some(file) = files::respond(folder, &parts, pool.readers.clone()).await
    {
        return Ok((file.map_or(StatusCode::INTERNAL_SERVER_ERROR, |file| file.status()), String::new()));
    }
    let (sender, mut receiver) = oneshot::channel();
    let mut call =
        pin!(pool.run(Request::from_parts(parts, body), CLIENT, sender, HttpConfig::default().timeout));
    tokio::select! {
        biased;
        result = &mut call => {
            result?;
            // An instance that is kept for reuse may still hold the sender.
            read(receiver.try_recv().map_err(|_| RunError::NoAnswer)?).await
        }
        Ok(head) = &mut receiver => Ok(tokio::try_join!(call, read(head))?.1),
    }
}

async fn read(Head { tag, gate, response, .. }: Head) -> Result<(StatusCode, String), RunError> {
    if !gate.wait(tag).await {
        return Err(RunError::Commit("the log failed".to_owned()));
    }
    let Ok(response) = response else { return Ok((StatusCode::BAD_GATEWAY, String::new())) };
    let status = response.status();
    let mut body = response.into_body();
    let mut start = Vec::<u8>::new();
    while let Some(frame) = body.frame().await {
        let frame =
            frame.map_err(|_| RunError::Trap("the guest did not finish its response body".to_owned()))?;
        let room = EXCERPT - start.len();
        start.extend(frame.into_data().unwrap_or_default().iter().take(room));
    }
    Ok((status, String::from_utf8_lossy(&start).into_owned()))
}
