//! Runs a guest for an admitted request, and releases its response once the writes before it are durable.

use super::admit::Admission;
use super::batch;
use super::body::{Running, UploadProgress, Watched, guest_timeout};
use super::config::HttpConfig;
use super::failure::{FailureLog, is_generic, with_id};
use super::heavy::{HeavyThreads, schedule};
use super::instances::{Head, InstancePool, withdrawn};
use super::reply::{invite_retry, plain};
use crate::error::RunError;
use crate::gate::Gate;
use crate::session::claims::FirstClaim;
use http::header::CONTENT_LENGTH;
use http::{Method, Request, Response, StatusCode, Uri};
use http_body::Body;
use http_body_util::{BodyExt, StreamBody};
use numax_crdt::{Dot, Kind};
use numax_http::Client;
use numax_http::headers::{allows_body, single_content_length};
use std::future::poll_fn;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Poll, ready};
use std::time::Duration;
use tokio::sync::{Notify, oneshot};
use tokio::time::{sleep, timeout};
use tokio_util::task::TaskTracker;
use wasmtime_wasi_http::WasiBody;

/// The response header that says how many nodes store the request's writes.
const COPIES: &str = "numax-copies";

/// The call of a guest, from its wait for an instance until it returns.
type Call = Pin<Box<dyn Future<Output = Result<(), RunError>> + Send>>;

/// What a response depends on in its request.
#[derive(Clone, Copy)]
struct Asked {
    is_head: bool,
    /// Whether the method and the policy allow writes. The response must then not show whether there were any.
    may_write: bool,
    may_be_repeat: bool,
    seen: Option<Dot>,
}

/// Invokes guests on one worker thread.
#[derive(Clone)]
pub(super) struct Invoker {
    config: Arc<HttpConfig>,
    admission: Arc<Admission>,
    heavy: Option<Arc<HeavyThreads>>,
    /// Guests that continue after their response headers.
    tasks: TaskTracker,
}

/// A call that has not set its response. If this is dropped with the call, the client has left.
///
/// That cancels the call, unless it has called `claim`. A claim is not rolled back, so the writes that belong to it must follow.
struct Attended<'a> {
    call: Option<Call>,
    first_claim: Option<&'a FirstClaim>,
    invoker: &'a Invoker,
    pool: &'a Arc<InstancePool>,
    target: &'a Uri,
}

impl Drop for Attended<'_> {
    fn drop(&mut self) {
        if let Some((call, claimed)) = self.call.take().zip(self.first_claim.and_then(FirstClaim::time))
            && tokio::runtime::Handle::try_current().is_ok()
        {
            let limit = self.invoker.config.timeout;
            let left = limit.saturating_sub(claimed.elapsed());
            let call =
                Box::pin(async move { timeout(left, call).await.unwrap_or(Err(RunError::Late(limit))) });
            drop(self.invoker.detach(
                self.pool.clone(),
                call,
                self.target.clone(),
                self.first_claim.cloned(),
            ));
        }
    }
}

impl Invoker {
    pub(super) fn new(
        config: Arc<HttpConfig>,
        admission: Arc<Admission>,
        heavy: Option<Arc<HeavyThreads>>,
    ) -> Invoker {
        Invoker { config, admission, heavy, tasks: TaskTracker::new() }
    }

    /// Waits until all guests have returned.
    pub(super) async fn drain(&self) {
        self.tasks.close();
        self.tasks.wait().await;
    }

    /// Returns the guest's response, or the response for its failure.
    pub(super) async fn invoke(
        &self,
        pool: &Arc<InstancePool>,
        mut request: Request<WasiBody>,
        client: Client,
    ) -> Response<WasiBody> {
        let target = request.uri().clone();
        let may_write = !request.method().is_safe() && pool.module.grant().policy().writes_replicated();
        let asked = Asked {
            is_head: request.method() == Method::HEAD,
            may_write,
            may_be_repeat: may_write && batch::may_be_repeat(request.headers()),
            seen: request.extensions().get::<batch::Seen>().map(|seen| seen.0),
        };
        let failures = FailureLog { grant: pool.module.grant(), target: &target };
        let fail = |error| failures.respond(&error, self.config.show_errors);
        if pool.withdrawn.is_cancelled() {
            return fail(withdrawn());
        }
        let upload = request.extensions().get().cloned();
        let may_claim = !pool.module.grant().policy().access(Kind::CLAIMS).write.is_empty();
        let first_claim = may_claim.then(FirstClaim::default);
        if let Some(first_claim) = &first_claim {
            request.extensions_mut().insert(first_claim.clone());
        }
        let (sender, receiver) = oneshot::channel();
        let limit = self.config.timeout;
        let call: Call = Box::pin(schedule(self.heavy.clone(), pool.clone(), move |pool| {
            pool.run(request, client, sender, limit)
        }));
        let mut attended =
            Attended { call: None, first_claim: first_claim.as_ref(), invoker: self, pool, target: &target };
        let (head, result) = self.wait_for_head(pool, attended.call.insert(call), receiver, upload).await;
        let call = attended.call.take().filter(|_| result.is_none());
        let Some(head) = head else {
            return fail(result.and_then(Result::err).unwrap_or(RunError::NoAnswer));
        };
        // A failure after the headers does not take them back, unless the gate withholds them.
        if let Some(Err(error)) = &result {
            failures.log(error);
        }
        let running = call.map(|call| self.detach(pool.clone(), call, target.clone(), first_claim.clone()));
        self.release(pool, head, running, asked, &failures).await.unwrap_or_else(fail)
    }

    /// Polls a call until it has set its response, returned or timed out. The result is None if it still runs.
    async fn wait_for_head(
        &self,
        pool: &InstancePool,
        call: &mut Call,
        mut receiver: oneshot::Receiver<Head>,
        mut upload: Option<UploadProgress>,
    ) -> (Option<Head>, Option<Result<(), RunError>>) {
        let mut deadline = None;
        poll_fn(|cx| {
            if let Poll::Ready(result) = call.as_mut().poll(cx) {
                // An instance that is kept for reuse may still hold the sender.
                return Poll::Ready((receiver.try_recv().ok(), Some(result)));
            }
            // A guest that has dropped the sender has failed, but still runs to its end.
            if !receiver.is_terminated()
                && let Poll::Ready(Ok(head)) = Pin::new(&mut receiver).poll(cx)
            {
                return Poll::Ready((Some(head), None));
            }
            let deadline = deadline.get_or_insert_with(|| Box::pin(self.deadline(pool, upload.take())));
            Poll::Ready((None, Some(Err(ready!(deadline.as_mut().poll(cx))))))
        })
        .await
    }

    async fn deadline(&self, pool: &InstancePool, upload: Option<UploadProgress>) -> RunError {
        tokio::select! {
            biased;
            error = revoked(pool, self.config.drain) => error,
            () = guest_timeout(self.config.timeout, upload) => RunError::Late(self.config.timeout),
        }
    }

    /// Moves a guest that continues after its response headers to a task of its own.
    fn detach(
        &self,
        pool: Arc<InstancePool>,
        call: Call,
        target: Uri,
        first_claim: Option<FirstClaim>,
    ) -> Running {
        let limit = self.config.timeout;
        let drain = self.config.drain;
        let admission = self.admission.clone();
        let over = Arc::new(Notify::new());
        let response_ended = over.clone();
        let task = self.tasks.spawn(async move {
            let grant = pool.module.grant();
            let overdue = async {
                response_ended.notified().await;
                match timeout(limit, admission.evicted_after_response(grant)).await {
                    Ok(()) => RunError::Unavailable(
                        "the guest kept running after its response, and its module was full".to_owned(),
                    ),
                    Err(_) => RunError::Late(limit),
                }
            };
            let result = tokio::select! {
                biased;
                result = call => result,
                error = revoked(&pool, drain) => Err(error),
                error = overdue => Err(error),
            };
            if let Err(error) = result {
                FailureLog { grant, target: &target }.log(&error);
            }
        });
        Running { guest: task.abort_handle(), over, ended: false, first_claim }
    }

    /// Waits at the output gate, then checks and completes the guest's response.
    async fn release(
        &self,
        pool: &InstancePool,
        Head { tag, mut written, gate, stderr, download, response }: Head,
        mut running: Option<Running>,
        Asked { is_head, may_write, may_be_repeat, seen }: Asked,
        failures: &FailureLog<'_>,
    ) -> Result<Response<WasiBody>, RunError> {
        if may_be_repeat && written.is_none() && response.as_ref().is_ok_and(|it| it.status().is_success()) {
            written = Box::pin(batch::after_reads(&**pool.runtime.backend(), &gate)).await?;
        }
        let copies = gate.wait_and_confirm(tag, written).await?;
        let mut response = response.unwrap_or_else(|code| {
            if failures.grant.may_log(&[&code]) {
                tracing::warn!(module = failures.grant.name(), %code, "the guest responded with an error code");
            }
            plain(StatusCode::BAD_GATEWAY, "the module responded with an error code")
        });
        if let Some(download) = download {
            wait_for_empty_body(response.body_mut(), &gate, self.config.timeout).await?;
            // The guest's part is over, so a client that leaves during the download does not stop it.
            if let Some(mut running) = running.take() {
                running.ended = true;
            }
            let headers = std::mem::take(response.headers_mut());
            response = match Box::pin(download.respond(headers, pool.readers.clone())).await {
                Ok(response) => response,
                Err(mistake) => return Ok(failures.respond_to_mistake(&mistake)),
            };
        }
        let status = response.status();
        if status.is_informational() {
            return Ok(plain(
                StatusCode::BAD_GATEWAY,
                "the module responded with an informational (1xx) status",
            ));
        }
        if status == StatusCode::INTERNAL_SERVER_ERROR {
            let id = failures.log_status_500(&stderr);
            if self.config.show_errors && !stderr.is_empty() && is_generic(&response) {
                return Ok(with_id(plain(status, &stderr), id));
            }
            response = with_id(response, id);
        }
        if status == StatusCode::SERVICE_UNAVAILABLE {
            invite_retry(response.headers_mut());
        }
        let has_body = !is_head && allows_body(status);
        let length = single_content_length(response.headers_mut());
        // After a 204, a proxy might read the next response as its body. A 304 would say that the cached body is empty (RFC 9110, 8.6).
        if status == StatusCode::NO_CONTENT || status == StatusCode::NOT_MODIFIED && length == Some(0) {
            response.headers_mut().remove(CONTENT_LENGTH);
        }
        if has_body && length == Some(0) {
            wait_for_empty_body(response.body_mut(), &gate, self.config.timeout).await?;
        }
        if written.is_some() || may_write {
            batch::name(response.headers_mut(), pool.runtime.backend().bus(), written.or(seen));
        }
        if let Some(copies) = copies.or_else(|| gate.expected_copies().filter(|_| may_write)) {
            // This fails if the guest has filled the header map.
            let _ = response.headers_mut().try_insert(COPIES, copies.into());
        }
        let Some(mut running) = running else { return Ok(response) };
        if !has_body {
            running.ended = true;
            return Ok(response);
        }
        let length = length.or_else(|| response.body().size_hint().exact());
        Ok(response.map(|body| Watched::wrap(body, running, gate, length)))
    }
}

/// Returns when the requests of a withdrawn version have had their time to finish.
async fn revoked(pool: &InstancePool, drain: Duration) -> RunError {
    pool.withdrawn.cancelled().await;
    sleep(drain).await;
    withdrawn()
}

/// With `Content-Length: 0` the headers complete the response, so they wait until the guest has finished the body.
async fn wait_for_empty_body(body: &mut WasiBody, gate: &Gate, limit: Duration) -> Result<(), RunError> {
    if body.is_end_stream() {
        return Ok(());
    }
    match timeout(limit, body.frame()).await {
        Ok(Some(Err(_))) if gate.failed() => Err(RunError::Commit("the log failed".to_owned())),
        Ok(Some(Err(_))) => Err(match gate.unconfirmed() {
            Some(error) => error.into(),
            None => RunError::Trap("the guest did not finish its response body".to_owned()),
        }),
        // The HTTP/2 server sends a gRPC status with the headers.
        Ok(Some(Ok(frame))) if frame.trailers_ref().is_some_and(|it| it.contains_key("grpc-status")) => {
            *body = StreamBody::new(futures_util::stream::iter([Ok(frame)])).boxed_unsync();
            Ok(())
        }
        Ok(_) => Ok(()),
        Err(_) => Err(RunError::Late(limit)),
    }
}
