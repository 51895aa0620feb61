//! One request from its head to the guest's response.

use super::batch;
use super::body::{Incoming, ROUNDS, Running, Unfinished, Watched, begun, late};
use super::buffers::Buffers;
use super::config::HttpConfig;
use super::connections::{self, Reserved, Side};
use super::files;
use super::heavy::{HeavyThreads, schedule};
use super::paced::{Readers, Rounds};
use super::reply::{EVENTS, failed, for_event_source, forbidden, plain, refused};
use super::router::climbs;
use super::routes::Routes;
use super::scheduler::Scheduler;
use super::site::{Head, Site, last_words, withdrawn};
use super::tls::Certificate;
use crate::error::RunError;
use crate::fair::ClientId;
use crate::grant::{ModuleGrant, Quota};
use crate::in_use::InUse;
use crate::runtime::FRAME;
use crate::turn::Gate;
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Method, Request, Response, StatusCode, Uri, Version, header};
use http_body::Body;
use http_body_util::BodyExt;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use wasmtime_wasi_http::WasiBody;

/// The header of a 500 that names its line in the log.
const ERROR_ID: &str = "numax-error-id";

/// Headers of proxies, whose uploads share no line and need not take turns. Who fakes one gains no more than by further connections.
const PROXIED: [&str; 3] = ["forwarded", "x-forwarded-for", "via"];

/// How often a request looks again for a place among its module's connections: for a second, in which a dozen parts of a page get
/// through one place.
const TRIES: usize = 16;

/// Everything that one worker needs to answer requests.
pub(super) struct Worker {
    pub(super) routes: Arc<Routes>,
    /// Which of the workers it is.
    pub(super) number: usize,
    pub(super) config: HttpConfig,
    /// Guests that go on after their connection's task has handed them over.
    pub(super) guests: TaskTracker,
    /// Where this server listens: the host of a request that names none, which HTTP/1.0 allows.
    pub(super) host: HeaderValue,
    pub(super) buffers: Arc<Buffers>,
    pub(super) rounds: InUse<ClientId, Rounds>,
    pub(super) scheduler: Scheduler,
    pub(super) heavy: Option<Arc<HeavyThreads>>,
    pub(super) certificate: Option<Arc<Certificate>>,
}

/// What is kept of a request while its guest has it.
struct Asked {
    target: Uri,
    /// Its answer has no body.
    bodiless: bool,
    body: Option<Unfinished>,
}

impl Worker {
    /// Answers a request; every failure is an answer too.
    pub(super) async fn answer(
        &self,
        mut request: Request<impl Incoming>,
        connection: &connections::Request,
    ) -> Response<WasiBody> {
        if request.version() == Version::HTTP_10 && request.uri().authority().is_none() {
            request.headers_mut().entry(header::HOST).or_insert_with(|| self.host.clone());
        }
        let is_event_source = request.method() == Method::GET
            && request.headers().get(header::ACCEPT).is_some_and(|kind| kind == EVENTS);
        let answer = match self.routes.find(&request, self.number) {
            Ok(site) => {
                let mut answer = self.ask(&site, request, connection).await;
                let kind = answer.headers().get(header::CONTENT_TYPE);
                if kind.is_some_and(|kind| kind.as_bytes().starts_with(EVENTS.as_bytes())) {
                    connection.has_events();
                    // Or nginx holds events back. A guest's own headers may be as many as there can be.
                    if let Ok(header) = answer.headers_mut().try_entry("x-accel-buffering") {
                        let _ = header.or_try_insert(HeaderValue::from_static("no"));
                    }
                }
                site.module.grant().answered(answer.status().as_u16());
                answer
            }
            Err((status, why)) => plain(status, why),
        };
        if is_event_source { for_event_source(answer) } else { answer }
    }

    async fn ask(
        &self,
        site: &Arc<Site>,
        request: Request<impl Incoming>,
        connection: &connections::Request,
    ) -> Response<WasiBody> {
        let grant = site.module.grant();
        if let Some(refusal) = forbidden(grant).or_else(|| self.refuse(&request)) {
            return refusal;
        }
        let reserved = connection.reserve(grant);
        if let Some(folder) = site.module.files()
            && let client = connection.connection().asker().client()
            && let rounds = self.rounds.get(client, Rounds::default)
            && let Some(file) =
                files::answer(folder, &request, Readers { rounds, client, grant: grant.clone() }).await
        {
            return if self.claim(grant, connection, reserved).await { file } else { self.full(grant) };
        }
        if climbs(request.uri().path()) {
            return plain(StatusCode::BAD_REQUEST, "the path must have no segment `..`");
        }
        let (target, bodiless) = (request.uri().clone(), *request.method() == Method::HEAD);
        // Before anything is waited for, so that many cookies are split in their client's time.
        let named = batch::named(request.headers()).filter(|_| grant.policy().reaches_data());
        let request = match begun(request, &self.config, connection.connection().silence(Side::Request)).await
        {
            Ok(request) => request,
            Err(error) => return refused(&error),
        };
        let missing = match named {
            Some(named) => tokio::select! {
                biased;
                has_come = batch::arrives(&**site.runtime.backend(), named) => !has_come,
                // Without an answer a proxy would take the node for dead, and anybody can name a batch.
                () = connection.loses_its_socket(), if reserved.is_none() => return self.full(grant),
            },
            None => false,
        };
        if !self.claim(grant, connection, reserved).await {
            return self.full(grant);
        }
        let (body, mut _upload) = (request.extensions().get::<Unfinished>().cloned(), None);
        if body.is_some() {
            let length = content_length(request.headers()).unwrap_or(0);
            let is_proxied = PROXIED.iter().any(|name| request.headers().contains_key(*name));
            let enough = timeout(
                if is_proxied { Duration::ZERO } else { self.config.timeout.saturating_mul(ROUNDS) },
                site.withdrawn.cancelled(),
            );
            _upload = Some(
                Box::pin(connection.connection().upload(site.runtime.shares(), grant, length, enough)).await,
            );
            connection.has_arrived(self.config.timeout);
        }
        if site.withdrawn.is_cancelled() {
            return self.fail(grant, &target, &withdrawn());
        }
        let ((head, response), asker) = (oneshot::channel(), connection.connection().asker());
        let tls = self.certificate.is_some();
        let run = Box::pin(schedule(self.heavy.clone(), site.clone(), asker, move |site, asker| {
            site.run(request, tls, head, Some(asker))
        }));
        let mut answer = self
            .first_of(site, connection.connection(), run, response, Asked { target, bodiless, body })
            .await;
        if answer.status() == StatusCode::SERVICE_UNAVAILABLE {
            connection.set_refused();
        }
        if missing {
            batch::forget(answer.headers_mut());
        }
        answer
    }

    /// Takes a place among a module's connections. Those that found none, if told so at once, would ask again at once and keep the
    /// worker from the rest.
    async fn claim(
        &self,
        grant: &Arc<ModuleGrant>,
        connection: &connections::Request,
        reserved: Option<Reserved<'_>>,
    ) -> bool {
        if reserved.is_some() && !connection.is_evicted() {
            connection.has_arrived(self.config.timeout);
            return true;
        }
        for _ in 0..TRIES {
            if connection.claim(grant, self.config.timeout).await {
                return true;
            }
            // Without an answer a proxy would take the node for dead, and stop asking the neighbours too.
            let pause = Duration::from_millis(connections::NEXT_TRY);
            if Box::pin(timeout(pause, connection.loses_its_socket())).await.is_ok() {
                break;
            }
        }
        false
    }

    /// The module has all connections that it may have.
    fn full(&self, grant: &ModuleGrant) -> Response<WasiBody> {
        grant.exceeded(Quota::Connections);
        self.fail(
            grant,
            &Uri::default(),
            &RunError::Busy(format!("{} connections", self.config.max_connections)),
        )
    }

    /// Logs a failure and answers it. A 500 has the id of its line in the log.
    fn fail(&self, grant: &ModuleGrant, target: &Uri, error: &RunError) -> Response<WasiBody> {
        let (id, answer) = (say(grant, target, error), failed(error));
        let Some(id) = id.filter(|_| answer.status() == StatusCode::INTERNAL_SERVER_ERROR) else {
            return answer;
        };
        let mut text = format!("the module failed; the node's log says why under the id {id}");
        if self.config.show_errors {
            text = format!("{text}\n\n{}", error.to_string().replace(FRAME, "\n    at "));
        }
        with_id(plain(answer.status(), &text), Some(id))
    }

    /// What no guest needs to see.
    fn refuse(&self, request: &Request<impl Incoming>) -> Option<Response<WasiBody>> {
        if request.body().size_hint().lower() > u64::try_from(self.config.max_body).unwrap_or(u64::MAX) {
            return Some(plain(StatusCode::PAYLOAD_TOO_LARGE, "the request's body is too large"));
        }
        // Of two, a proxy in front may have judged by the other one (RFC 9112, 3.2).
        let mut hosts = request.headers().get_all(header::HOST).iter();
        let named = match (hosts.next(), hosts.next()) {
            (None, _) => request.uri().authority().is_some(),
            (Some(host), None) => {
                !host.as_bytes().contains(&b'@') && Authority::try_from(host.as_bytes()).is_ok()
            }
            (Some(_), Some(_)) => false,
        };
        let has_user = request.uri().authority().is_some_and(|target| target.as_str().contains('@'));
        (!named || has_user).then(|| plain(StatusCode::BAD_REQUEST, "the request must name one host"))
    }

    /// Returns when a guest that has not answered is waited for no longer.
    async fn given_up(&self, site: &Site, body: Option<Unfinished>) -> RunError {
        tokio::select! {
            biased;
            error = drained(&site.withdrawn, self.config.drain) => error,
            () = late(self.config.timeout, body) => RunError::Late(self.config.timeout),
        }
    }

    /// Polls the guest here until it has given its response. If it goes on after that, the rest is another task's.
    async fn first_of(
        &self,
        site: &Arc<Site>,
        connection: &connections::Connection,
        mut run: Pin<Box<impl Future<Output = Result<(), RunError>> + Send + 'static>>,
        response: oneshot::Receiver<Head>,
        Asked { target, bodiless, mut body }: Asked,
    ) -> Response<WasiBody> {
        let mut response = pin!(response);
        let (limit, mut given_up) = (self.config.timeout, None);
        let (mut ended, mut silent) = (None, false);
        let head = poll_fn(|cx| {
            if ended.is_none()
                && let Poll::Ready(result) = run.as_mut().poll(cx)
            {
                ended = Some(result);
            }
            let answer = if silent { Poll::Pending } else { response.as_mut().poll(cx) };
            // A guest that has let go of the means to answer has failed, and still ends as any other does.
            silent |= matches!(answer, Poll::Ready(Err(_)));
            match answer {
                Poll::Ready(Ok(head)) => Poll::Ready(Some(head)),
                // An instance that is kept for the next request may still have the means to answer this one.
                _ if ended.is_some() => Poll::Ready(None),
                _ => {
                    let given_up = given_up.get_or_insert_with(|| Box::pin(self.given_up(site, body.take())));
                    ended = Some(Err(ready!(given_up.as_mut().poll(cx))));
                    Poll::Ready(None)
                }
            }
        })
        .await;
        let grant = site.module.grant();
        let running = match ended {
            None => {
                let (grant, over) = (grant.clone(), Arc::new(Notify::new()));
                let (after, displaced, target) =
                    (over.clone(), connection.asker().displaced(grant.clone()), target.clone());
                let (withdrawn, drain) = (site.withdrawn.clone(), self.config.drain);
                let task = self.guests.spawn(async move {
                    let late = async {
                        after.notified().await;
                        match timeout(limit, displaced).await {
                            Ok(()) => RunError::Unavailable(
                                "its guest went on after the answer, and new requests needed its room"
                                    .to_owned(),
                            ),
                            Err(_) => RunError::Late(limit),
                        }
                    };
                    let ended = tokio::select! {
                        biased;
                        ended = run => ended,
                        error = drained(&withdrawn, drain) => Err(error),
                        error = late => Err(error),
                    };
                    if let Err(e) = ended {
                        say(&grant, &target, &e);
                    }
                });
                Some(Running { guest: task.abort_handle(), over, ended: false })
            }
            Some(Ok(())) => None,
            Some(Err(e)) => {
                let answer = self.fail(grant, &target, &e);
                if head.is_none() || matches!(e, RunError::Commit(_)) && !passed(&head) {
                    return answer;
                }
                None
            }
        };
        let Some(Head { tag, written, gate, errors, response }) = head else {
            return self.fail(grant, &target, &RunError::NoAnswer);
        };
        if !gate.wait(tag).await {
            return failed(&RunError::Commit("the log failed".to_owned()));
        }
        let mut response = response.unwrap_or_else(|code| {
            if grant.may_log(&[&code.to_string()]) {
                tracing::warn!(module = grant.name(), %code, "the guest answered with an error");
            }
            plain(StatusCode::BAD_GATEWAY, "the module answered with an error")
        });
        if response.status().is_informational() {
            return plain(StatusCode::BAD_GATEWAY, "the module's answer has a status that is not final");
        }
        if response.status() == StatusCode::INTERNAL_SERVER_ERROR {
            let id = log_failure(grant, &target, &own_failure(&errors));
            if self.config.show_errors && !errors.is_empty() && is_bare_failure(&response) {
                return with_id(plain(response.status(), &errors), id);
            }
            response = with_id(response, id);
        }
        if response.status() == StatusCode::NO_CONTENT {
            // RFC 9110, 8.6: a proxy might take the next answer for this one's body.
            response.headers_mut().remove(header::CONTENT_LENGTH);
        }
        let bodiless = bodiless || !has_body(response.status());
        if !bodiless
            && content_length(response.headers()) == Some(0)
            && let Err(e) = empty(response.body_mut(), &gate, limit).await
        {
            return self.fail(grant, &target, &e);
        }
        if let Some(written) = written {
            batch::name(response.headers_mut(), written);
        }
        match running {
            Some(running) if !bodiless => {
                let length =
                    content_length(response.headers()).or_else(|| response.body().size_hint().exact());
                response.map(|body| Watched::wrap(body, running, gate, length))
            }
            Some(mut running) => {
                running.ended = true;
                response
            }
            None => response,
        }
    }
}

/// Ends a request that would keep what the operator has taken away.
async fn drained(version: &CancellationToken, drain: Duration) -> RunError {
    version.cancelled().await;
    sleep(drain).await;
    withdrawn()
}

/// Waits for the end of a body that was announced to be empty: a client takes the head for it.
async fn empty(body: &mut WasiBody, gate: &Gate, limit: Duration) -> Result<(), RunError> {
    match timeout(limit, body.frame()).await {
        Ok(Some(Err(_))) if gate.failed() => Err(RunError::Commit("the log failed".to_owned())),
        Ok(Some(Err(_))) => Err(RunError::Trap("the guest has not finished its answer".to_owned())),
        Ok(_) => Ok(()),
        Err(_) => Err(RunError::Late(limit)),
    }
}

/// What the log says of a 500 that a guest has given, with what that has written to its standard error.
fn own_failure(errors: &str) -> String {
    match last_words(errors) {
        "" => "the guest answered 500".to_owned(),
        said => format!("the guest answered 500, after it said {said:?}"),
    }
}

/// Whether a 500 is what SDKs and routers make of an exception: they tell its reason to the log alone.
fn is_bare_failure(response: &Response<WasiBody>) -> bool {
    response.headers().get(header::CONTENT_TYPE).is_none_or(|kind| kind.as_bytes().starts_with(b"text/plain"))
}

/// Whether the head may leave in spite of what came after it.
fn passed(head: &Option<Head>) -> bool {
    head.as_ref().is_some_and(|head| head.gate.now(head.tag) != Some(false))
}

pub(super) fn has_body(status: StatusCode) -> bool {
    !(status == StatusCode::NO_CONTENT || status == StatusCode::NOT_MODIFIED)
}

pub(super) fn content_length(headers: &HeaderMap) -> Option<u64> {
    headers.get(header::CONTENT_LENGTH)?.to_str().ok()?.parse().ok()
}

/// One line for a run that failed, unless clients make it fail too often. Gives the id of a line that is its own.
fn say(grant: &ModuleGrant, target: &Uri, error: &RunError) -> Option<String> {
    let module = grant.name();
    match error {
        // Said by the session, where it happened.
        RunError::Commit(_) => {}
        // It has files alone, and was asked for another.
        RunError::NoExport { .. } => {}
        RunError::Busy(_) => {
            if let Some(requests) = grant.turned_away() {
                tracing::warn!(module, requests, %error, "requests were turned away with 503");
            }
        }
        _ => return log_failure(grant, target, &error.to_string()),
    }
    None
}

/// Logs why a request has failed, unless its module has logged too much. Gives the id of that line.
fn log_failure(grant: &ModuleGrant, target: &Uri, error: &str) -> Option<String> {
    grant.may_log(&[error]).then(|| {
        let id = format!("{:016x}", rand::random::<u64>());
        // Without the query, which may have secrets.
        let path = format!("{:.200}", target.path());
        tracing::warn!(module = grant.name(), id, path, %error, "a request failed");
        id
    })
}

fn with_id(mut answer: Response<WasiBody>, id: Option<String>) -> Response<WasiBody> {
    if let Some(id) = id.and_then(|id| HeaderValue::try_from(id).ok()) {
        // A guest's own headers may be as many as there can be.
        let _ = answer.headers_mut().try_insert(ERROR_ID, id);
    }
    answer
}
