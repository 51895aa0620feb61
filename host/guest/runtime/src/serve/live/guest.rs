//! Repeats the request of a live connection to the latest version of its module.

use super::{documents, origin};
use crate::live::{Close, text};
use crate::serve::admit::Admission;
use crate::serve::instances::InstancePool;
use crate::serve::invoke::Invoker;
use crate::serve::kept::Holding;
use crate::serve::reply::{body_of, forbidden};
use crate::serve::router::climbs;
use crate::serve::routes::Routes;
use crate::session::live::{DiscardWrites, Plan};
use bytes::Bytes;
use http::header::{AUTHORIZATION, CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE};
use http::request::Parts;
use http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::BodyExt;
use numax_http::Client;
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use serde_json::json;
use std::sync::Arc;
use std::time::Duration;
use wasmtime_wasi_http::WasiBody;

/// Bytes of a response body that is passed on, and of a message that becomes a request.
pub(super) const MAX_BODY: usize = 64 << 10;

/// How long a guest may take to finish such a body.
const BODY_TIMEOUT: Duration = Duration::from_secs(10);

/// What browsers escape in a path, and what would change the meaning of a document's name there.
const ESCAPED: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'%')
    .add(b'<')
    .add(b'>')
    .add(b'?')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'{')
    .add(b'}');

/// Characters of a refusal's body that a hocuspocus provider receives.
const MAX_REASON: usize = 200;

/// What one worker thread needs to invoke guests.
pub(in crate::serve) struct Worker {
    pub(in crate::serve) index: usize,
    pub(in crate::serve) routes: Arc<Routes>,
    pub(in crate::serve) admission: Arc<Admission>,
    pub(in crate::serve) invoker: Invoker,
}

/// A saved request, and the module that accepted it.
#[derive(Clone)]
pub(super) struct Guest {
    pub(super) worker: Arc<Worker>,
    module: usize,
    client: Client,
    /// Copies, because the originals would keep the server's read buffer in memory.
    target: String,
    headers: Vec<(HeaderName, Box<[u8]>)>,
}

impl Guest {
    pub(super) fn new(worker: Arc<Worker>, module: usize, request: &Parts, client: Client) -> Guest {
        let skipped = [CONNECTION, CONTENT_LENGTH, TRANSFER_ENCODING, UPGRADE];
        let headers = request.headers.iter().filter(|(name, _)| !skipped.contains(name));
        let headers = headers.map(|(name, value)| (name.clone(), value.as_bytes().into())).collect();
        Guest { worker, module, client, target: request.uri.to_string(), headers }
    }

    /// The request for one document of a hocuspocus socket: `/doc?query` becomes `/doc/NAME?query`.
    pub(super) fn for_document(&self, name: &str) -> Result<Guest, Close> {
        let name = utf8_percent_encode(name, ESCAPED).to_string();
        if climbs(&name) {
            return Err(Close::new(Close::INVALID, "a document's name must have no segment `..`"));
        }
        let (path, query) = self.target.split_at(self.target.find('?').unwrap_or(self.target.len()));
        Ok(Guest { target: format!("{}/{name}{query}", path.trim_end_matches('/')), ..self.clone() })
    }

    /// Sends a hocuspocus token as `Authorization: Bearer TOKEN` from now on, unless it is empty.
    pub(super) fn set_token(&mut self, token: &[u8]) -> Result<(), Close> {
        if HeaderValue::from_bytes(token).is_err() {
            return Err(Close::new(Close::INVALID, "a token must have no control characters"));
        }
        if !token.is_empty() {
            self.headers.retain(|(name, _)| name != AUTHORIZATION);
            self.headers.push((AUTHORIZATION, [b"Bearer ", token].concat().into()));
        }
        Ok(())
    }

    /// Bytes of the saved request.
    pub(super) fn size(&self) -> usize {
        self.target.len()
            + self.headers.iter().map(|(name, value)| name.as_str().len() + value.len()).sum::<usize>()
    }

    fn route(&self) -> Result<(Arc<InstancePool>, Request<WasiBody>), Close> {
        let stopped = || Close::new(Close::RESTART, "the module has stopped");
        let request = Request::get(&self.target);
        let request =
            self.headers.iter().fold(request, |request, (name, value)| request.header(name, &value[..]));
        let mut request = request.body(WasiBody::default()).map_err(|_| stopped())?;
        let pool = self.worker.routes.route(&mut request, self.client, self.worker.index).ok();
        let pool = pool.filter(|pool| pool.module.grant().identity() == self.module).ok_or_else(stopped)?;
        match forbidden(pool.module.grant()) {
            Some(_) => Err(Close::new(Close::FORBIDDEN, "the module may no longer serve HTTP")),
            None => Ok((pool, request)),
        }
    }

    /// The module's latest version.
    pub(super) fn version(&self) -> Result<Arc<InstancePool>, Close> {
        self.route().map(|(pool, _)| pool)
    }

    async fn get(&self, pool: &Arc<InstancePool>, request: Request<WasiBody>) -> Response<WasiBody> {
        match pool.module.documents() {
            Some(access) => documents::respond(access, request.into_parts().0, self.client).await,
            None => self.worker.invoker.invoke(pool, request, self.client).await,
        }
    }

    /// Makes the first request for a document of a hocuspocus socket. Returns the plan, and the version that made it.
    pub(super) async fn open_document(&self) -> Result<(Plan, Arc<InstancePool>), Close> {
        let (pool, request) = self.route()?;
        let Some(_permit) = self.worker.admission.try_permit(pool.module.grant()) else {
            return Err(Close::new(Close::TRY_LATER, "the module has too many requests; try again"));
        };
        let (request, body) = request.into_parts();
        let began = std::time::Instant::now();
        let (mut head, body) = self.get(&pool, Request::from_parts(request.clone(), body)).await.into_parts();
        pool.module.grant().answered(head.status.as_u16(), began.elapsed());
        let body = read_body(body).await.unwrap_or_default();
        let is_origin_allowed = origin::is_allowed(&request, &head.headers, true);
        // A page of another origin must not read what a guest responds to the user's cookies.
        let is_readable = is_origin_allowed || pool.module.documents().is_some();
        let reason = match String::from_utf8_lossy(&body).trim() {
            text if is_readable && !text.is_empty() => format!("{}: {text:.MAX_REASON$}", head.status),
            _ => head.status.to_string(),
        };
        match (head.status.as_u16(), head.extensions.remove::<Plan>()) {
            (200..300, _) if !is_origin_allowed => Err(Close::new(Close::FORBIDDEN, origin::REFUSAL)),
            (200..300, Some(plan)) if plan.edit.is_some() => Ok((plan, pool)),
            (200..300, _) => {
                Err(Close::new(Close::FORBIDDEN, "the module did not call live.edit for this document"))
            }
            (429 | 500.., _) => Err(Close::new(Close::TRY_LATER, reason)),
            _ => Err(Close::new(Close::FORBIDDEN, reason)),
        }
    }

    /// Repeats the GET request. Returns None if the guest cannot decide now.
    pub(super) async fn recheck(&self, discards_writes: bool) -> Result<Option<Plan>, Close> {
        let (pool, mut request) = self.route()?;
        if discards_writes {
            request.extensions_mut().insert(DiscardWrites);
        }
        let (mut head, body) = self.get(&pool, request).await.into_parts();
        // Dropping the body early would cancel the guest.
        read_body(body).await;
        match (head.status.as_u16(), head.extensions.remove::<Plan>()) {
            (200..300, Some(plan)) => Ok(Some(plan)),
            (429 | 500.., _) => Ok(None),
            (status @ (401 | 403 | 404 | 410), _) => Err(Close::new(4000 + status, head.status.to_string())),
            _ => Err(Close::new(Close::RESTART, "the module no longer holds this connection")),
        }
    }

    /// Sends a client's message as a POST request. Returns the event with the response.
    pub(super) async fn post(&self, message: Bytes) -> Result<Bytes, Close> {
        let event = |status: StatusCode, body: &[u8]| {
            Ok(Bytes::from(json!({ "status": status.as_u16(), "body": text(body) }).to_string()))
        };
        let (pool, mut request) = self.route()?;
        let Some(_permit) = self.worker.admission.try_permit(pool.module.grant()) else {
            return event(StatusCode::SERVICE_UNAVAILABLE, b"the module has too many requests; try again");
        };
        let copies = pool.runtime.backend().bus().copies();
        if let Err(error) = copies.admit(copies.wanted(pool.module.grant().policy())).await {
            return event(StatusCode::SERVICE_UNAVAILABLE, error.to_string().as_bytes());
        }
        *request.method_mut() = Method::POST;
        request.headers_mut().insert(CONTENT_LENGTH, message.len().into());
        let (holding, footprint) = Holding::of(message.len());
        request.extensions_mut().insert(footprint);
        // The body owns `holding`, so it counts as the instance's memory if the guest keeps it.
        let body = body_of(message).map_frame(move |frame| {
            let _owned = &holding;
            frame
        });
        *request.body_mut() = body.boxed_unsync();
        let began = std::time::Instant::now();
        let (head, body) = self.worker.invoker.invoke(&pool, request, self.client).await.into_parts();
        pool.module.grant().answered(head.status.as_u16(), began.elapsed());
        match read_body(body).await {
            Some(body) => event(head.status, &body),
            None => event(StatusCode::BAD_GATEWAY, BAD_BODY.as_bytes()),
        }
    }
}

/// Why [`read_body`] fails.
pub(super) const BAD_BODY: &str =
    "on a live connection, the module's response body must end within 64 KiB and 10 s";

pub(super) async fn read_body(mut body: WasiBody) -> Option<Bytes> {
    let reading = async {
        let mut bytes = Vec::new();
        while let Some(frame) = body.frame().await {
            bytes.extend(frame.ok()?.into_data().unwrap_or_default());
            if bytes.len() > MAX_BODY {
                return None;
            }
        }
        Some(bytes.into())
    };
    tokio::time::timeout(BODY_TIMEOUT, reading).await.ok()?
}
