//! A module as one worker thread serves it: it makes instances, and keeps those that may serve again.

use super::connections::{Asker, RETRY};
use super::kept::Kept;
use super::patience::{Handover, InQueue, Served, Starting};
use crate::cpu::metered;
use crate::error::RunError;
use crate::grant::{ModuleGrant, Quota};
use crate::module::Module;
use crate::runtime::{FRAME, Runtime, Slot, begin_call, classify};
use crate::shares::IdlePool;
use crate::turn::{Gate, Tag};
use crate::wasi::Stdio;
use http::Request;
use numax_crdt::Dot;
use std::collections::VecDeque;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};
use std::time::{Duration, Instant};
use tokio::sync::oneshot;
use tokio_util::sync::CancellationToken;
use wasmtime_wasi_http::p2::bindings::Proxy;
use wasmtime_wasi_http::p2::bindings::http::types::{ErrorCode, Scheme};
use wasmtime_wasi_http::{WasiBody, WasiHttpView};

/// Instances that one worker keeps waiting for one module. More come from a burst and would only hold memory.
const MAX_IDLE: usize = 64;

/// Requests that end at most for one, when the node is short of room. An interpreter is as large as several small guests.
const RELIEF: usize = 8;

/// How often a request waits for what others have ended, if it finds nobody to give way itself.
const RETRIES: usize = 3;

/// Instances whose memory a client with many requests leaves free.
const SPARE: u64 = 16;

/// Bytes of a guest's standard error that stand beside its trap.
const LAST_WORDS: usize = 512;

/// What a guest hands over as its response, with the number of the batch before it.
pub(super) struct Head {
    pub(super) tag: Tag,
    /// The last batch that the guest has written for this request.
    pub(super) written: Option<Dot>,
    pub(super) gate: Arc<Gate>,
    /// What it has written to its standard error for this request.
    pub(super) errors: String,
    pub(super) response: Result<http::Response<WasiBody>, ErrorCode>,
}

/// One module on one worker.
pub(super) struct Site {
    pub(super) module: Module,
    pub(super) runtime: Runtime,
    /// Cancelled when a later version may do less than this one, or too many later ones have requests.
    pub(super) withdrawn: CancellationToken,
    idle: Mutex<VecDeque<Idle>>,
}

struct Idle {
    slot: Slot,
    proxy: Proxy,
    uses: u64,
    since: Instant,
    kept: Kept,
}

impl Site {
    pub(super) fn new(runtime: Runtime, module: Module, withdrawn: CancellationToken) -> Arc<Site> {
        let site = Arc::new(Site { module, runtime, withdrawn, idle: Mutex::default() });
        let pool: Weak<Site> = Arc::downgrade(&site);
        site.runtime.shares().register(pool);
        site
    }

    fn idle(&self) -> MutexGuard<'_, VecDeque<Idle>> {
        self.idle.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Lets go of instances that have waited too long. Returns how long none will be due.
    pub(super) fn sweep(&self, now: Instant) -> Duration {
        let keep = self.module.grant().policy().http().reuse.idle;
        let gone: Vec<Idle> = {
            let mut idle = self.idle();
            let due = idle.iter().take_while(|i| now.saturating_duration_since(i.since) >= keep).count();
            idle.drain(..due).collect()
        };
        if !gone.is_empty() {
            // To free their memory can take hundreds of milliseconds, for which the worker's other requests would wait.
            tokio::task::spawn_blocking(move || drop(gone));
        }
        keep.clamp(Duration::from_millis(10), Duration::from_secs(1))
    }

    /// Runs a guest for one request; the response goes through `head` as soon as the guest has given it. If there is no room
    /// for it, requests of the module that wait for their clients make some.
    pub(super) async fn run(
        self: Arc<Self>,
        mut request: Request<WasiBody>,
        tls: bool,
        head: oneshot::Sender<Head>,
        asker: Option<Asker>,
    ) -> Result<(), RunError> {
        let (shares, grant) = (self.runtime.shares(), self.module.grant());
        for _ in 0..RELIEF {
            let Some(asker) = asker.as_ref().filter(|_| shares.is_short_of_files(grant)) else { break };
            if !asker.free_files(grant).await {
                break;
            }
        }
        let reuse = grant.policy().http().reuse.max;
        let instance = self.instance(reuse > 1, asker.as_ref()).await?;
        let _handover = Handover(shares, grant);
        let mut idle = instance;
        // It may have waited for seconds.
        if self.withdrawn.is_cancelled() {
            return Err(withdrawn());
        }
        begin_call(&mut idle.slot.store)?;
        let meter = idle.slot.store.data().cpu.clone();
        meter.serve(asker.as_ref().map(Asker::client).unwrap_or_default());
        idle.slot
            .store
            .data_mut()
            .session
            .memory
            .set_caller(asker.as_ref().map(|asker| Served::of(asker, grant, meter.clone(), idle.uses == 0)));
        let body = request.extensions_mut().remove();
        let call = metered(&meter, Box::pin(call(&mut idle, request, tls, head))).await;
        idle.slot.store.data_mut().session.memory.set_caller(None);
        let was_unavailable = idle.slot.store.data_mut().session.take_unavailable();
        let ended = call.map_err(|e| match classify(e, &self.module) {
            RunError::Trap(trap) => {
                let trap = with_last_words(trap, &idle.slot.store.data().errors.take_said());
                match was_unavailable {
                    // Most guests have no better answer to a failing datastore than to stop.
                    true => RunError::Unavailable(format!(
                        "a call was `unavailable`, and then the guest trapped: {trap}"
                    )),
                    false => RunError::Trap(trap),
                }
            }
            e => e,
        });
        if let (Err(RunError::Busy(_)), Some(asker)) = (&ended, asker) {
            // The guest has run and cannot be run again, but its client is told to come back.
            asker.close_guest(self.module.grant(), true);
        }
        let gate = idle.slot.store.data().session.gate();
        ended.map_err(|error| match error {
            // A client that came back would have it done twice.
            RunError::Busy(_) if gate.take_written().is_some() => {
                RunError::Trap(format!("{error}; it had committed before"))
            }
            error => error,
        })?;
        idle.uses += 1;
        if idle.uses < reuse
            && shares.below_ceiling(grant) > 0
            && idle.kept.pay(body, &idle.slot.store.data().session.memory)
        {
            idle.since = Instant::now();
            let mut waiting = self.idle();
            if waiting.len() < MAX_IDLE {
                waiting.push_back(idle);
            }
        }
        Ok(())
    }

    /// An instance for a request. A client with no more requests than a page makes waits for one.
    async fn instance(&self, reuses: bool, asker: Option<&Asker>) -> Result<Idle, RunError> {
        let (shares, grant) = (self.runtime.shares(), self.module.grant());
        let enter = |asker| InQueue::of(asker, shares, grant);
        let mut queued = asker.filter(|_| !grant.held().waiters.is_empty()).map(enter);
        grant
            .held()
            .thrashing
            .end_if(|parts| queued.is_none() && shares.is_below(grant, parts), Instant::now);
        loop {
            let is_due = queued.as_ref().is_none_or(|queued| queued.is_due(self.idle().len()));
            let room = match (is_due && reuses).then(|| self.waiting()).flatten() {
                Some(idle) => Some(Ok(idle)),
                None if is_due => Some(self.room(asker).await),
                None => None,
            };
            if let (None | Some(Err(RunError::Busy(_))), Some(asker)) = (&room, asker)
                && Box::pin(queued.get_or_insert_with(|| enter(asker)).wait(is_due)).await
            {
                continue;
            }
            queued.iter_mut().for_each(|queued| queued.has_instance = matches!(room, Some(Ok(_))));
            return room.unwrap_or_else(|| Err(self.full()));
        }
    }

    /// What a request is told for which others have left no room.
    fn full(&self) -> RunError {
        let (shares, grant) = (self.runtime.shares(), self.module.grant());
        if shares.has_place(grant) {
            grant.exceeded(Quota::NodeMemory);
            return shares.used_up();
        }
        grant.exceeded(Quota::Instances);
        RunError::Busy("only so many instances".to_owned())
    }

    /// An instance that may serve again. One that has seen what the log then lost may not.
    fn waiting(&self) -> Option<Idle> {
        let mut waiting = self.idle();
        while let Some(idle) = waiting.pop_back() {
            if !idle.slot.store.data().session.gate().failed() {
                return Some(idle);
            }
        }
        None
    }

    async fn room(&self, asker: Option<&Asker>) -> Result<Idle, RunError> {
        let (shares, grant) = (self.runtime.shares(), self.module.grant());
        // Event streams and deaf clients stay, so those of a few modules would keep all that shares allow from the others.
        for _ in 0..RELIEF {
            let Some(asker) = asker.filter(|_| shares.allows_another(grant) && shares.is_short(grant)) else {
                break;
            };
            if !asker.relieve_guests(shares, grant).await {
                break;
            }
        }
        // Room that other requests have made is theirs: whoever has lost it may be back before they look again.
        let mut retries = RETRIES;
        while let (Some(asker), heirs @ 1..) = (asker, grant.held().heirs.count())
            && !shares.has_headroom(grant, heirs)
            && !asker.make_room(grant, shares.has_place(grant)).await
        {
            // Those that end for them may leave far more than they need.
            retries = retries.checked_sub(1).ok_or_else(|| self.full())?;
            tokio::time::sleep(RETRY).await;
        }
        // Few guests that have begun can wait for memory. A client with many requests leaves it to those of others.
        let spare = if asker.is_some_and(|asker| asker.has_many_requests(grant)) { SPARE } else { 0 };
        while let Some(asker) = asker.filter(|_| !shares.has_headroom_beside(grant, 0, spare)) {
            match asker.make_room(grant, true).await {
                true => {}
                false if spare == 0 => break,
                false => {
                    grant.exceeded(Quota::NodeMemory);
                    return Err(shares.used_up());
                }
            }
        }
        let mut reliefs = 0..RELIEF;
        loop {
            let fresh = if shares.may_begin(grant) { self.fresh(asker).await } else { Err(self.full()) };
            let Some(asker) = asker.filter(|_| matches!(fresh, Err(RunError::Busy(_)))) else {
                return fresh;
            };
            if asker.make_room(grant, shares.has_place(grant)).await {
                continue;
            }
            let wants = grant.held().initial.load(Relaxed);
            if reliefs.next().is_none() || !asker.relieve_growth(shares, grant, wants) {
                return fresh;
            }
            tokio::time::sleep(RETRY).await;
        }
    }

    async fn fresh(&self, asker: Option<&Asker>) -> Result<Idle, RunError> {
        let Some(http) = &self.module.exports().http else {
            let module = self.module.name().to_owned();
            return Err(RunError::NoExport { module, export: "wasi:http/incoming-handler" });
        };
        let mut slot = self.runtime.slot(&self.module, Stdio::Log)?;
        let meter = slot.store.data().cpu.clone();
        meter.serve(asker.map(Asker::client).unwrap_or_default());
        slot.store
            .data_mut()
            .session
            .memory
            .set_caller(asker.map(|asker| Starting::of(asker, self.module.grant())));
        let making = async {
            let proxy = http.instantiate_async(&mut slot.store).await?;
            // Its start functions may have ended without a look at the time.
            slot.store.data_mut().session.preempt().await?;
            wasmtime::Result::<_>::Ok(proxy)
        };
        let proxy = metered(&meter, Box::pin(making)).await;
        let proxy = proxy.map_err(|e| classify(e, &self.module))?;
        slot.store.data_mut().session.memory.set_caller(None);
        Ok(Idle { slot, proxy, uses: 0, since: Instant::now(), kept: Kept::default() })
    }
}

impl IdlePool for Site {
    fn grant(&self) -> &Arc<ModuleGrant> {
        self.module.grant()
    }

    fn let_one_go(&self) -> bool {
        let Some(longest) = self.idle().pop_front() else { return false };
        // To free its memory can take longer than the quota of the call that needs the room.
        self.grant().processors().pay_for(|| drop(longest));
        true
    }
}

pub(super) fn withdrawn() -> RunError {
    RunError::Unavailable(
        "a reload has made its module's policy stricter, or its version is too many reloads old".to_owned(),
    )
}

/// The end of what a guest has written to its standard error.
pub(super) fn last_words(said: &str) -> &str {
    said[said.floor_char_boundary(said.len().saturating_sub(LAST_WORDS))..].trim()
}

/// A trap with what its guest has written to its standard error: a panic of Rust says nothing else.
fn with_last_words(mut trap: String, said: &str) -> String {
    let said = last_words(said);
    if !said.is_empty() {
        trap.insert_str(trap.find(FRAME).unwrap_or(trap.len()), &format!(", after it said {said:?}"));
    }
    trap
}

async fn call(
    idle: &mut Idle,
    request: Request<WasiBody>,
    tls: bool,
    head: oneshot::Sender<Head>,
) -> wasmtime::Result<()> {
    let store = &mut idle.slot.store;
    let data = store.data_mut();
    let gate = data.session.gate().clone();
    // What an instance wrote behind its last answer is not this client's.
    gate.take_written();
    let errors = data.errors.clone();
    errors.take_said();
    data.outputs.is_head = request.method() == http::Method::HEAD;
    let request =
        data.http().new_incoming_request(if tls { Scheme::Https } else { Scheme::Http }, request)?;
    // An instance that serves again could keep them all.
    let request = crate::wasi::heads::counted(data, request)?;
    // Runs inside `response-outparam.set`, after that has committed: so the tag is that of the batch before the head.
    let out = data.http().new_response_outparam_from_callback(move |response| {
        let tag = gate.tag();
        // Nobody waits any more: the client has left, and the guest learns it from its body.
        let _ =
            head.send(Head { tag, written: gate.take_written(), gate, errors: errors.take_said(), response });
    })?;
    idle.proxy.wasi_http_incoming_handler().call_handle(&mut *store, request, out).await?;
    // Returning is a commit point.
    store.data_mut().session.commit().await?;
    Ok(())
}
