//! The steps of a request: route, check, buffer the start of the body, admit, then serve a file or invoke the guest.

use super::access_log::AccessEntry;
use super::admit::Admission;
use super::batch;
use super::body::buffer_start;
use super::config::HttpConfig;
use super::failure::FailureLog;
use super::instances::InstancePool;
use super::invoke::Invoker;
use super::live::{self, Candidate, Live};
use super::reply::{EVENTS, for_event_source, forbidden, plain, refusal, refused};
use super::router::climbs;
use super::routes::Routes;
use http::header::{ACCEPT, ACCESS_CONTROL_ALLOW_ORIGIN, CONTENT_TYPE};
use http::{HeaderName, HeaderValue, Method, Request, Response, StatusCode};
use http_body::Body;
use http_body_util::BodyExt;
use numax_crdt::CopyCount;
use numax_http::headers::has_valid_host;
use numax_http::{Activity, BodyError, Client, Exchange, Handler, RequestBody, files};
use numax_traces::Span;
use std::pin::pin;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::time::timeout_at;
use wasmtime_wasi_http::{Error, WasiBody};

/// The request header that tells a guest that a write would get 504, so that it can skip an optional one.
static READ_ONLY: HeaderName = HeaderName::from_static("numax-read-only");

/// Serves all modules on one worker thread.
pub(super) struct ModuleHandler {
    /// The index of the worker.
    pub(super) worker: usize,
    pub(super) routes: Arc<Routes>,
    pub(super) config: Arc<HttpConfig>,
    pub(super) admission: Arc<Admission>,
    pub(super) invoker: Invoker,
    pub(super) live: Arc<Live>,
    pub(super) live_worker: Arc<live::Worker>,
}

impl Handler for ModuleHandler {
    type Body = WasiBody;

    async fn handle(
        &self,
        mut request: Request<RequestBody>,
        client: Client,
        exchange: &Exchange,
    ) -> Response<WasiBody> {
        if let Some(mut file) = self.config.browser_client.and_then(|file| file.respond(&request)) {
            // A page on another origin can import a module only with this header.
            file.headers_mut().insert(ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*"));
            return with_file(file);
        }
        let is_event_source = request.method() == Method::GET
            && request.headers().get(ACCEPT).is_some_and(|kind| kind == EVENTS);
        let routed = self.routes.route(&mut request, client, self.worker);
        let module = routed.as_ref().ok().map(|pool| pool.module.name());
        let mut span = Span::server(&request, module);
        span.set_text("url.scheme", || if client.is_https { "https" } else { "http" });
        let begin_entry = || AccessEntry::begin(&request, client.address.ip(), module, span.scope());
        let entry = self.config.access_log.then(begin_entry);
        let response = match &routed {
            Ok(pool) => {
                let began = Instant::now();
                let response = span.wrap(pin!(self.respond(pool, request, client, exchange))).await;
                // Every response of a module passes here, including static files and refusals.
                pool.module.grant().answered(response.status().as_u16(), began.elapsed());
                response
            }
            Err((status, reason)) => refusal(*status, reason, "module"),
        };
        span.end_with_status(response.status());
        let response = if is_event_source { for_event_source(response) } else { response };
        if let Some(entry) = entry {
            entry.finish(response.status());
        }
        response
    }

    async fn maintain(&self) {
        loop {
            let now = Instant::now();
            let pause = self.routes.pools(self.worker).iter().map(|pool| pool.drop_expired(now)).min();
            tokio::time::sleep(pause.unwrap_or(Duration::from_secs(1))).await;
        }
    }

    async fn drain(&self) {
        self.invoker.drain().await;
    }
}

impl ModuleHandler {
    async fn respond(
        &self,
        pool: &Arc<InstancePool>,
        mut request: Request<RequestBody>,
        client: Client,
        exchange: &Exchange,
    ) -> Response<WasiBody> {
        let grant = pool.module.grant();
        let route_limit = grant.policy().http().body_limit(request.uri().path());
        let max_body =
            route_limit.and_then(|bytes| usize::try_from(bytes).ok()).unwrap_or(self.config.max_body);
        if let Some(response) = forbidden(grant).or_else(|| check(&request, max_body)) {
            return response;
        }
        if let Some(deadline) = pool.runtime.backend().first_data_deadline()
            && grant.policy().reaches_data()
            && Box::pin(timeout_at(deadline.into(), pool.runtime.backend().replica())).await.is_err()
        {
            return plain(StatusCode::SERVICE_UNAVAILABLE, "this node has no data yet");
        }
        request.body_mut().set_limit(max_body);
        let request = match buffer_start(request, self.config.first_body).await {
            Ok(request) => request,
            Err(error) => return refused(&error),
        };
        if let Err(error) = self.admission.admit(grant, exchange).await {
            return FailureLog { grant, target: request.uri() }.respond(&error, self.config.show_errors);
        }
        let (mut head, body) = request.into_parts();
        if live::is_hocuspocus(pool, &head) {
            let request = Box::new(head);
            let worker = &self.live_worker;
            return self.live.hold_hocuspocus(Candidate { request, client, exchange, pool, worker });
        }
        if let Some(folder) = pool.module.files()
            && let Some(file) = files::respond(folder, &head, pool.readers.clone()).await
        {
            return match file {
                Ok(file) => with_file(file),
                Err(_) => plain(StatusCode::INTERNAL_SERVER_ERROR, "the file cannot be read"),
            };
        }
        let bus = pool.runtime.backend().bus();
        let wanted = bus.copies().wanted(grant.policy());
        if !head.method.is_safe()
            && matches!(wanted, CopyCount::Nodes(2..))
            && let Err(error) = Box::pin(bus.copies().admit(wanted)).await
        {
            return FailureLog { grant, target: &head.uri }.respond(&error.into(), self.config.show_errors);
        }
        head.headers.remove(&READ_ONLY);
        if bus.copies().would_refuse(wanted) {
            // This fails if the client has filled the header map.
            let _ = head.headers.try_insert(&READ_ONLY, HeaderValue::from_static("true"));
        }
        let mut is_batch_missing = false;
        if let Some(named) = batch::named(&head.headers, bus).filter(|_| grant.policy().reaches_data()) {
            is_batch_missing = !batch::arrives(&**pool.runtime.backend(), named).await;
            if is_batch_missing && batch::is_required(&head.headers) {
                return batch::refuse(&head.headers);
            }
            if !is_batch_missing && !head.method.is_safe() {
                head.extensions.insert(batch::Seen(named));
            }
        }
        let is_batch_preflight = batch::is_preflight(&head);
        exchange.set_activity(Activity::Application);
        let saved =
            (pool.module.may_use_live() && head.method == Method::GET).then(|| Box::new(head.clone()));
        let mut response = match pool.module.documents() {
            Some(access) => Box::pin(live::documents::respond(access, head, client)).await,
            None => self.invoker.invoke(pool, Request::from_parts(head, body), client).await,
        };
        if let Some(request) = saved {
            let candidate = Candidate { request, client, exchange, pool, worker: &self.live_worker };
            response = Box::pin(self.live.hold(candidate, response)).await;
        }
        if is_batch_missing {
            batch::forget(response.headers_mut());
        }
        if is_batch_preflight {
            batch::allow(response.headers_mut());
        }
        if response
            .headers()
            .get(CONTENT_TYPE)
            .is_some_and(|kind| kind.as_bytes().starts_with(EVENTS.as_bytes()))
        {
            exchange.set_activity(Activity::EventStream);
            // Without this header nginx buffers the events.
            if let Ok(header) = response.headers_mut().try_entry("x-accel-buffering") {
                let _ = header.or_try_insert(HeaderValue::from_static("no"));
            }
        }
        response
    }
}

fn with_file(response: Response<files::FileBody>) -> Response<WasiBody> {
    response.map(|body| body.map_err(|_| Error::HttpProtocolError).boxed_unsync())
}

/// Refuses a request that no guest should see.
fn check(request: &Request<RequestBody>, max_body: usize) -> Option<Response<WasiBody>> {
    if request.body().size_hint().lower() > max_body as u64 {
        Some(refused(&BodyError::TooLarge(max_body)))
    } else if !has_valid_host(request) {
        Some(plain(StatusCode::BAD_REQUEST, "the request must name one host"))
    } else if climbs(request.uri().path()) {
        Some(plain(StatusCode::BAD_REQUEST, "the path must have no segment `..`"))
    } else {
        None
    }
}
