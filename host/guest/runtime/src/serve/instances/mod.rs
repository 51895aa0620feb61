//! Creates the instances that serve requests, and keeps those that may be reused.

mod one_call;
mod proxy;
mod replay;
#[cfg(feature = "wasi-03")]
mod service;

use super::blobs::{Conditions, Download};
use super::kept::Kept;
use crate::api::bindings::request::WithRequest;
use crate::error::{Restart, RunError};
use crate::gate::{Gate, Tag};
use crate::instance::Data;
use crate::module::{Http, Module};
use crate::runtime::{Runtime, Slot, begin_call, classify, with_stderr};
use crate::session::live::DiscardWrites;
use http::{Method, Request, Response};
use numax_crdt::Dot;
use numax_http::Client;
use numax_http::files::Readers;
use numax_http::headers::join_cookies;
use numax_limits::{Account, IdleInstances, metered};
use numax_traces::Span;
use one_call::Arguments;
use parking_lot::Mutex;
use replay::Replay;
use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::Poll;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use wasmtime_wasi_http::WasiBody;
use wasmtime_wasi_http::p2::bindings::Proxy;

/// Idle instances of one module on one worker. More are left over from a burst, and would only hold memory.
const MAX_IDLE: usize = 64;

/// A guest's response, or the description of the error code that it has returned instead.
type GuestResponse = Result<Response<WasiBody>, String>;

/// A response as the guest has set it.
pub(super) struct Head {
    /// The position in the log that must be durable before the response leaves.
    pub(super) tag: Tag,
    /// The last batch that the guest has written for this request.
    pub(super) written: Option<Dot>,
    pub(super) gate: Arc<Gate>,
    pub(super) stderr: String,
    /// The file that the host sends in the place of the body.
    pub(super) download: Option<Box<Download>>,
    pub(super) response: GuestResponse,
}

/// The instances of one version of a module on one worker.
pub(super) struct InstancePool {
    pub(super) module: Module,
    pub(super) runtime: Runtime,
    /// Cancelled when a later version has a stricter policy, or too many later versions have open requests.
    pub(super) withdrawn: CancellationToken,
    /// For the module's static and stored files. All workers and versions share them.
    pub(super) readers: Readers,
    /// Longest idle first.
    idle: Mutex<VecDeque<Instance>>,
}

struct Instance {
    slot: Slot,
    handler: Handler,
    uses: u64,
    idle_since: Instant,
    kept: Kept,
}

enum Handler {
    /// WASI 0.2, and perhaps `request-handler` beside it.
    Proxy(Proxy, Option<WithRequest>),
    #[cfg(feature = "wasi-03")]
    Service(Arc<wasmtime_wasi_http::p3::bindings::Service>),
}

impl InstancePool {
    pub(super) fn new(
        runtime: Runtime,
        module: Module,
        withdrawn: CancellationToken,
        readers: Readers,
    ) -> Arc<InstancePool> {
        // If the module needs copies, this starts to probe the peers before its first request.
        runtime.backend().bus().copies().wanted(module.grant().policy());
        let pool = Arc::new(InstancePool { module, runtime, withdrawn, readers, idle: Mutex::default() });
        pool.runtime.pools().register_idle(Arc::<InstancePool>::downgrade(&pool));
        pool
    }

    /// Drops instances that have been idle too long. Returns the time until the next check.
    pub(super) fn drop_expired(&self, now: Instant) -> Duration {
        let limit = self.module.grant().policy().http().reuse.idle;
        let mut idle = self.idle.lock();
        let count =
            idle.iter().take_while(|it| now.saturating_duration_since(it.idle_since) >= limit).count();
        let expired = Vec::from_iter(idle.drain(..count));
        drop(idle);
        if count > 0 {
            // Freeing their memory can take hundreds of milliseconds.
            numax_tasks::spawn_blocking(move || drop(expired));
        }
        limit.clamp(Duration::from_millis(10), Duration::from_secs(1))
    }

    /// Waits for an instance, and runs the guest until it returns. Sends the response to `head` as soon as the guest sets it.
    /// The body of a WASI 0.3 response may be silent for `timeout`.
    pub(super) async fn run(
        self: Arc<Self>,
        request: Request<WasiBody>,
        client: Client,
        head: oneshot::Sender<Head>,
        timeout: Duration,
    ) -> Result<(), RunError> {
        match self.module.grant().policy().database() {
            // Boxed, so that other requests do not carry this future.
            Some(_) => Box::pin(self.run_with_restarts(request, client, head, timeout)).await,
            None => self.run_once(request, client, head, timeout, None).await,
        }
    }

    /// Starts the request again in another instance when its queries conflict with another turn's write.
    async fn run_with_restarts(
        &self,
        request: Request<WasiBody>,
        client: Client,
        head: oneshot::Sender<Head>,
        timeout: Duration,
    ) -> Result<(), RunError> {
        let (replay, mut request) = Replay::record(request);
        let mut unanswered = Some((head, replay));
        let mut restart = None;
        let mut restarts = 0;
        loop {
            let (sender, mut receiver) = oneshot::channel();
            let mut attempt = pin!(self.run_once(request, client, sender, timeout, restart.take()));
            let result = poll_fn(|cx| {
                let polled = attempt.as_mut().poll(cx);
                if !receiver.is_terminated()
                    && let Poll::Ready(Ok(response)) = Pin::new(&mut receiver).poll(cx)
                    && let Some((head, _)) = unanswered.take()
                {
                    // This fails if the client has left.
                    let _ = head.send(response);
                }
                polled
            });
            let result = result.await;
            let Err(RunError::Conflict(Some(next))) = &result else { return result };
            let again = unanswered
                .as_ref()
                .filter(|_| restarts < Restart::LIMIT)
                .and_then(|(_, replay)| replay.again());
            let Some(again) = again else { return result };
            request = again;
            restart = Some(next.clone());
            restarts += 1;
        }
    }

    async fn run_once(
        &self,
        mut request: Request<WasiBody>,
        client: Client,
        head: oneshot::Sender<Head>,
        timeout: Duration,
        restart: Option<Restart>,
    ) -> Result<(), RunError> {
        let grant = self.module.grant();
        let queue = Span::queue("instance");
        let instance = self.runtime.admit(grant, || self.reuse_or_create()).await;
        queue.end(&instance);
        let mut instance = instance?;
        // The request may have been queued for seconds.
        if self.withdrawn.is_cancelled() {
            return Err(withdrawn());
        }
        join_cookies(request.headers_mut());
        begin_call(&mut instance.slot.store)?;
        if restart.is_some() {
            instance.slot.store.data_mut().session.begin_database_call(restart);
        }
        if !request.method().is_safe() {
            instance.slot.store.data_mut().session.expect_writes();
        }
        let meter = instance.slot.store.data().cpu.clone();
        let body = request.extensions_mut().remove();
        let guest = Span::child("guest");
        let result = guest.wrap(metered(&meter, pin!(instance.call(request, client, head, timeout)))).await;
        guest.end(&result);
        let data = instance.slot.store.data_mut();
        let was_unavailable = data.session.take_unavailable();
        let has_succeeded = result.map_err(|error| match classify(error, &self.module) {
            // Most guests trap when the datastore fails.
            RunError::Trap(trap) if was_unavailable => RunError::Unavailable(format!(
                "a call was `unavailable`, and then the guest trapped: {}",
                with_stderr(trap, &data.errors.take_said())
            )),
            RunError::Trap(trap) => RunError::Trap(with_stderr(trap, &data.errors.take_said())),
            // A 503 invites a retry, which would repeat the committed writes.
            error @ RunError::Busy(_) if data.session.gate().take_written().is_some() => {
                RunError::Trap(format!("{error}; the request had already committed writes"))
            }
            error => error,
        })?;
        instance.uses += 1;
        if has_succeeded
            && instance.uses < grant.policy().http().reuse.max
            && instance.kept.pay(body, &data.session.memory)
            && let mut idle = self.idle.lock()
            && idle.len() < MAX_IDLE
        {
            instance.idle_since = Instant::now();
            idle.push_back(instance);
            drop(idle);
            self.runtime.pools().wake_waiters(grant.account());
        }
        Ok(())
    }

    async fn reuse_or_create(&self) -> Result<Instance, RunError> {
        // An instance that has seen writes which the log then lost is not reused.
        let is_sound = |instance: &Instance| !instance.slot.store.data().session.gate().failed();
        if let Some(instance) = std::iter::from_fn(|| self.idle.lock().pop_back()).find(is_sound) {
            return Ok(instance);
        }
        let Some(http) = &self.module.exports().http else {
            let module = self.module.name().to_owned();
            return Err(RunError::NoExport { module, export: "wasi:http/incoming-handler" });
        };
        let mut slot = self.runtime.request_slot(&self.module)?;
        let meter = slot.store.data().cpu.clone();
        let instantiate = async {
            let handler = match http {
                Http::Proxy(proxy, one_call) => {
                    let instance =
                        self.module.exports().component()?.instantiate_async(&mut slot.store).await?;
                    let one_call = one_call.as_ref().map(|it| it.load(&mut slot.store, &instance));
                    Handler::Proxy(proxy.load(&mut slot.store, &instance)?, one_call.transpose()?)
                }
                #[cfg(feature = "wasi-03")]
                Http::Service(pre) => {
                    Handler::Service(Arc::new(pre.instantiate_async(&mut slot.store).await?))
                }
            };
            // Start functions can return without having passed a CPU check.
            slot.store.data_mut().session.preempt().await?;
            wasmtime::Result::<_>::Ok(handler)
        };
        let handler = metered(&meter, Box::pin(instantiate)).await.map_err(|e| classify(e, &self.module))?;
        slot.store.data_mut().session.memory.started();
        Ok(Instance { slot, handler, uses: 0, idle_since: Instant::now(), kept: Kept::default() })
    }
}

impl IdleInstances for InstancePool {
    fn account(&self) -> &Account {
        self.module.grant().account()
    }

    fn evict_idle_instance(&self) -> bool {
        let Some(instance) = self.idle.lock().pop_front() else { return false };
        // Freeing memory can take longer than the CPU quota of the call that needs it.
        self.module.grant().processors().pay_for(|| drop(instance));
        true
    }
}

impl Instance {
    /// Returns false if the guest has responded with 500 or not at all, or has left a body unfinished. That is how SDKs and
    /// routers report an exception, which may have left a lock held or a variable half updated.
    async fn call(
        &mut self,
        request: Request<WasiBody>,
        client: Client,
        head: oneshot::Sender<Head>,
        #[cfg_attr(not(feature = "wasi-03"), expect(unused_variables, reason = "only for WASI 0.3"))]
        timeout: Duration,
    ) -> wasmtime::Result<bool> {
        let store = &mut self.slot.store;
        let respond = begin_request(store.data_mut(), &request, client, head);
        let has_succeeded = match &self.handler {
            Handler::Proxy(_, Some(handler)) if let Some(arguments) = Arguments::of(&request, client) => {
                let method = request.into_parts().0.method;
                one_call::call(store, handler, method.as_str(), arguments, respond).await?
            }
            Handler::Proxy(handler, _) => proxy::call(store, handler, request, client, respond).await?,
            #[cfg(feature = "wasi-03")]
            Handler::Service(handler) => {
                // Boxed, so that requests of WASI 0.2 do not carry this future.
                Box::pin(service::call(store, handler.clone(), request, client, respond, timeout)).await?
            }
        };
        // Returning is a commit point.
        store.data_mut().session.commit().await?;
        store.data_mut().session.discards_writes = false;
        store.data_mut().session.end_uploads().await;
        Ok(has_succeeded && store.data().outputs.bodies.is_empty())
    }
}

/// Resets what an instance keeps for each request. Returns the function that sends the response, to be called after the
/// commit before it.
fn begin_request(
    data: &mut Data,
    request: &Request<WasiBody>,
    client: Client,
    head: oneshot::Sender<Head>,
) -> impl FnOnce(GuestResponse) + Send + Sync + use<> {
    let gate = data.session.gate().clone();
    let errors = data.errors.clone();
    // What the instance wrote after its previous response does not belong to this request.
    gate.take_written();
    errors.take_said();
    let live = data.session.live.clone();
    live.begin_request(request.method() == Method::GET);
    let offers = data.session.blobs.offers.clone();
    let conditions = Conditions::of(request);
    offers.begin_request();
    data.outputs.is_head = request.method() == Method::HEAD;
    data.session.client = Some(client.address.ip());
    data.session.discards_writes = request.extensions().get::<DiscardWrites>().is_some();
    data.session.first_claim = request.extensions().get().cloned();
    move |mut response: GuestResponse| {
        if let (Some(plan), Ok(response)) = (live.finish(), &mut response) {
            response.extensions_mut().insert(plan);
        }
        if let Ok(response) = &mut response {
            *response.status_mut() = gate.status_for_client(response.status());
        }
        let offers = offers.finish();
        let download =
            response.as_mut().ok().and_then(|response| Download::take(response, offers, conditions));
        let tag = gate.tag();
        let written = gate.take_written();
        // This fails if the client has left. The guest notices that when it writes the body.
        let _ = head.send(Head { tag, written, gate, stderr: errors.take_said(), download, response });
    }
}

/// The error of a request whose version of the module has been [withdrawn](InstancePool::withdrawn).
pub(super) fn withdrawn() -> RunError {
    RunError::Unavailable(
        "the request was cancelled because a reload made the module's policy stricter, or because its version is too many reloads old".to_owned(),
    )
}
