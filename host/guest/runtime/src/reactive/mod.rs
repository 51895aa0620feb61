//! Reactive modules: one long-lived instance whose handlers are called for its start and end, timers, changes,
//! messages and members.
//!
//! Calls to the instance never overlap. A call that fails ends the instance, not the module: its keeper makes a new
//! one, and changes that were not handled are delivered again. Other events are not. Another version takes its place in the same
//! way, between two calls.

mod changes;
mod delivery;
mod instance;
mod mailbox;
pub(crate) mod native;
mod peers;
mod remote_ops;
mod schedule;
mod script;

pub use script::{EventScript, ScriptError};

use crate::backend::Backend;
use crate::bus::{Candidacy, Inbox, Message, PeerView};
use crate::error::RunError;
use crate::gate::Gate;
use crate::grant::Quota;
use crate::module::Module;
use crate::runtime::Runtime;
use crate::session::{Cost, Registrations, Watch};
use changes::{Watches, feed};
use delivery::{Delivery, Fate, MAX_ATTEMPTS, Outcome};
use instance::Instance;
use mailbox::{Letter, Mail, Mailbox};
use numax_crdt::Range;
use numax_policy::Capability;
use numax_replica::Replica;
use peers::PeerChanges;
use schedule::{Next, Now, Schedule};
use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::task::JoinHandle;
use tokio::time::timeout;

/// Changes that one call of a handler gets.
const CHANGES_PER_CALL: usize = 256;

/// While many changes wait, only one in so many calls may be for values that were missed. With half of them a busy handler would miss
/// changes again before it is through with those, for ever.
const SELDOM: u32 = 16;

/// Quotas whose refusals pass: a module's requests, or the changes before, can have used them up.
const TRANSIENT: [Quota; 3] = [Quota::Ops, Quota::Bytes, Quota::Open];

/// The place of a module's long-lived instance, with everything that outlives it: one version follows the other here.
pub struct Reactive {
    runtime: Runtime,
    /// How long a call may go on when its instance is to end, and `shutdown` after it.
    grace: Duration,
    inbox: Arc<Inbox>,
    watches: Arc<Watches>,
    mailbox: Arc<Mailbox>,
    /// There if the module handles changes.
    feed: Option<Feed>,
    current: Option<Prepared>,
    /// Why the instance is gone, if its keeper has not been told yet.
    failure: Option<RunError>,
    /// The timers of an instance that has failed, for the next one.
    stopped: Option<Schedule>,
    delivery: Delivery,
    /// The last call has ended its instance, over a change that will not come again soon.
    has_moved_on: bool,
    /// There while every value is delivered, because changes were missed.
    replay: Option<Replay>,
    /// Counts events, so that a replay gets its [part](SELDOM) of them.
    events: u32,
}

/// An instance whose `init` has run.
pub struct Prepared {
    instance: Instance,
    schedule: Schedule,
    wanted: Registrations,
    /// There if it handles members, and may see them.
    peers: Option<PeerChanges>,
    /// There if it has timers for one node.
    candidacy: Option<Candidacy>,
}

/// What an instance is called for.
enum Event {
    Timer(usize),
    Mail(Mail),
    /// Changes on which a call has failed.
    Retry,
    /// The next page of what it missed.
    Replay,
    /// With the number of those that were dropped before it.
    Message(Message, u64),
    Peer(PeerView),
}

/// What is left of telling a module every value that it watches.
struct Replay {
    parts: VecDeque<Watch>,
    /// What is left of the first part, once it is begun.
    rest: Option<Range>,
    /// More was missed meanwhile. Beginning anew at once, a handler that stays too slow would never see the last keys.
    once_more: bool,
}

struct Feed {
    replica: Replica,
    /// None in a deterministic run, whose [`EventScript`] passes the notices on.
    task: Option<JoinHandle<()>>,
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.iter().for_each(JoinHandle::abort);
    }
}

impl Reactive {
    /// Nobody is there yet. An instance that is to end has `grace` for the call that runs, and again for its `shutdown`.
    pub fn new(runtime: Runtime, grace: Duration) -> Reactive {
        Reactive {
            inbox: runtime.backend().bus().inbox(),
            runtime,
            grace,
            failure: None,
            stopped: None,
            delivery: Delivery::default(),
            has_moved_on: false,
            watches: Arc::default(),
            mailbox: Arc::default(),
            feed: None,
            current: None,
            replay: None,
            events: 0,
        }
    }

    /// Makes an instance and runs its `init`. What runs is not called meanwhile, and goes on if nothing comes of this, or
    /// the future is dropped.
    ///
    /// # Errors
    /// If there is none: of what the call wrote, nothing stays. Also if there is no datastore whose changes it could get.
    pub async fn prepare(&mut self, module: &Module) -> Result<Prepared, RunError> {
        if module.kind().change && self.feed.is_none() {
            let replica = self.runtime.backend().replica().await.map_err(RunError::Unavailable)?;
            // Before `init`, so that no change is lost between what it reads and what is delivered.
            let feed = feed(replica.applied(), replica.durable(), self.watches.clone(), self.mailbox.clone());
            self.feed = Some(Feed { replica, task: Some(numax_tasks::spawn(feed)) });
        }
        let mut instance = Instance::new(&self.runtime, module).await?;
        self.watches.registering(module.grant(), instance.writer());
        let kind = module.kind();
        let backend = self.runtime.backend();
        if kind.message {
            self.inbox.open(module.grant().policy().subscribe());
        }
        let sees_peers = kind.peer && module.grant().authorise(Capability::Cluster, "", Cost::Free).is_ok();
        let peers = sees_peers.then(|| PeerChanges::new(backend.bus().members()));
        let wanted = instance.init().await?;
        let timers = if kind.tick { wanted.timers.as_slice() } else { &[] };
        module.grant().set_timers(&Vec::from_iter(timers.iter().map(|timer| timer.name.as_str())));
        let mut candidacy = None;
        if timers.iter().any(|timer| timer.one_node) {
            let node = backend.node_id().await.map_err(RunError::Unavailable)?;
            candidacy = Some(Candidacy::new(backend.bus(), node, module.name()));
        }
        let schedule = Schedule::new(timers, self.now()).await;
        Ok(Prepared { instance, schedule, wanted, peers, candidacy })
    }

    /// Gives an instance the place and the mail of the one that is there, which is shut down. None: nobody comes.
    pub async fn turn_to(&mut self, mut next: Option<Prepared>) {
        self.failure = None;
        self.inbox.subscribe(next.as_ref().map_or(&[], |next| &next.wanted.topics));
        let stopped = self.stopped.take();
        if let Some(next) = &mut next {
            let is_new_version = !self.watches.are_of(next.instance.module().grant());
            self.watches.registered(&next.wanted);
            if is_new_version {
                // It may do better, and watch something else.
                self.delivery.start_over();
                self.replay = self.replay.take().map(|_| self.every());
            }
            self.delivery.retain(|letter| self.watches.wants(letter));
            if let Some(before) = self.current.as_ref().map(|old| &old.schedule).or(stopped.as_ref()) {
                next.schedule.follow(before, self.now().0);
            }
        }
        if next.as_ref().is_none_or(|next| !next.instance.module().kind().change) {
            if let (Some(old), changes @ 1..) = (&self.current, self.waiting()) {
                let module = old.instance.module().name();
                tracing::warn!(
                    module,
                    changes,
                    "the module is stopping before its handler has received all changes"
                );
            }
            (self.feed, self.replay, self.mailbox, self.delivery) = Default::default();
        }
        if let Some(old) = std::mem::replace(&mut self.current, next) {
            let module = old.instance.module().clone();
            let ended = timeout(self.grace, old.instance.shutdown()).await;
            if let Err(error) = ended.unwrap_or(Err(RunError::Lingers(self.grace))) {
                tracing::warn!(module = module.name(), %error, "the module's shutdown failed");
            }
        }
    }

    /// Calls the handlers of the instance that is there, if one is, until something comes of `until`; a running call ends
    /// before, or is given up with its instance when its grace is over.
    ///
    /// # Errors
    /// If a call fails. The instance is gone.
    pub async fn serve<T>(&mut self, until: impl Future<Output = T>) -> Result<T, RunError> {
        if let Some(error) = self.failure.take() {
            return Err(error);
        }
        let Some(mut current) = self.current.take() else { return Ok(until.await) };
        // Another version may have tried to register, in vain.
        self.watches.alone();
        self.inbox.subscribe(&current.wanted.topics);
        let mut until = pin!(until);
        let grace = self.grace;
        let ended = loop {
            // A module that publishes to itself always has a next event, and each may take nearly a tick.
            tokio::task::yield_now().await;
            let event = tokio::select! {
                biased;
                told = &mut until => break Ok(told),
                event = self.next_event(&mut current) => event,
            };
            let mut call = pin!(self.handle(&mut current, event));
            tokio::select! {
                biased;
                result = &mut call => if let Err(error) = result {
                    break Err((error, None));
                },
                told = &mut until => break match timeout(grace, call).await.unwrap_or(Err(RunError::Lingers(grace))) {
                    Ok(()) => Ok(told),
                    Err(error) => Err((error, Some(told))),
                },
            }
        };
        match ended {
            Ok(told) => {
                self.current = Some(current);
                Ok(told)
            }
            Err((error, told)) => {
                let module = current.instance.module().clone();
                self.discard(current);
                let Some(told) = told else { return Err(error) };
                tracing::warn!(module = module.name(), %error, "the module's last call failed");
                self.failure = Some(error);
                Ok(told)
            }
        }
    }

    /// Drops an instance whose call has failed, and keeps its timers for the next one.
    fn discard(&mut self, failed: Prepared) {
        failed.instance.module().grant().count_handler_failure();
        self.stopped = Some(failed.schedule.stop(self.now().0));
    }

    /// The time for timers and retries, which is virtual in a deterministic run.
    fn now(&self) -> Now {
        match &self.runtime.engine().config().deterministic {
            Some(world) => (world.instant(), world.wall()),
            None => (Instant::now(), self.runtime.backend().now()),
        }
    }

    /// Whether the last failure was over a change that is dropped or postponed now, so that the next instance may well run. Says so once.
    pub fn take_moved_on(&mut self) -> bool {
        std::mem::take(&mut self.has_moved_on)
    }

    /// How many changes the handler has yet to take.
    fn waiting(&self) -> usize {
        self.mailbox.waiting() + self.delivery.left()
    }

    /// Waits for an event. Of several kinds that wait one is taken at random, so that none starves another. Cancel-safe.
    async fn next_event(&mut self, current: &mut Prepared) -> Event {
        let Prepared { schedule, peers, .. } = current;
        self.events = self.events.wrapping_add(1);
        let has_time = !self.mailbox.is_half_full() || self.events.is_multiple_of(SELDOM);
        let retries = self.delivery.is_busy();
        tokio::select! {
            Some(timer) = next_timer(schedule, &**self.runtime.backend()) => Event::Timer(timer),
            () = self.delivery.ready() => Event::Retry,
            mail = self.mailbox.take(CHANGES_PER_CALL), if !retries => Event::Mail(mail),
            () = async {}, if !retries && self.replay.is_some() && has_time => Event::Replay,
            (message, dropped) = self.inbox.take() => Event::Message(message, dropped),
            Some(peer) = async { peers.as_mut()?.next().await } => Event::Peer(peer),
        }
    }

    async fn handle(&mut self, current: &mut Prepared, event: Event) -> Result<(), RunError> {
        let Prepared { instance, schedule, candidacy, .. } = current;
        let gauges = instance.module().grant().gauges();
        gauges.waiting_changes.store(self.waiting() as u64, Relaxed);
        gauges.waiting_message_bytes.store(self.inbox.bytes() as u64, Relaxed);
        match event {
            Event::Timer(index) => {
                if let Some(timer) = schedule.begin(index)
                    && (!timer.one_node || candidacy.as_ref().is_some_and(|own| own.wins(&timer.name)))
                {
                    let result = instance.on_tick(&timer.name, self.now().1).await;
                    instance.count_call("tick", Some(&timer.name), &result);
                    result?;
                }
                schedule.done(index, self.now());
            }
            Event::Mail(Mail::Letters(letters)) => self.deliver(instance, letters).await?,
            Event::Mail(Mail::Missed) => self.miss(instance.module()),
            Event::Retry => self.attempt(instance).await?,
            Event::Replay => {
                let letters = self.next_page().await?;
                self.deliver(instance, letters).await?;
            }
            Event::Message(message, dropped) => {
                let module = instance.module();
                if dropped > 0 {
                    module.grant().count_dropped_messages(dropped);
                    if module.grant().may_log(&[]) {
                        tracing::warn!(module = module.name(), dropped, "it is too slow for its messages");
                    }
                }
                let result = instance.on_message(message).await;
                instance.count_call("message", None, &result);
                result?;
            }
            Event::Peer(peer) => {
                let result = instance.on_peer(peer.into()).await;
                instance.count_call("peer", None, &result);
                result?;
            }
        }
        Ok(())
    }

    async fn deliver(&mut self, instance: &mut Instance, mut letters: Vec<Letter>) -> Result<(), RunError> {
        // Some came before it was known what the module watches.
        letters.retain(|letter| self.watches.wants(letter));
        self.delivery.begin(letters);
        if self.delivery.is_busy() { self.attempt(instance).await } else { Ok(()) }
    }

    /// Calls the handler with the next changes of the delivery.
    async fn attempt(&mut self, instance: &mut Instance) -> Result<(), RunError> {
        // What an earlier call has met says nothing of this one.
        instance.take_unavailable();
        let grant = instance.module().grant().clone();
        let refusals = || TRANSIENT.map(|quota| grant.times_exceeded(quota));
        let before = refusals();
        let result = instance.on_change(self.delivery.next()).await;
        instance.count_call("change", None, &result);
        let outcome = match &result {
            Ok(true) => Outcome::Handled,
            // Memory that may never be there would keep the handler from all other changes.
            Err(RunError::Busy(_)) => Outcome::Transient,
            Err(RunError::Commit(_)) if instance.has_lost_turn() => Outcome::Transient,
            Err(RunError::LockUnconfirmed(_) | RunError::LockLost(_)) => Outcome::Transient,
            Err(RunError::Commit(_) | RunError::Unavailable(_)) => Outcome::NodeFailed,
            _ if instance.take_unavailable() || refusals() != before => Outcome::Transient,
            _ => Outcome::Failed,
        };
        if let Some(((kind, key), fate)) = self.delivery.ended(outcome, self.now().0.into()) {
            self.has_moved_on = result.is_err();
            let module = grant.name();
            let key = format!("{key:?}");
            match fate {
                _ if !grant.may_log(&[&key]) => {}
                Fate::Postponed(delay) => {
                    tracing::warn!(module, %kind, %key, ?delay, "a change is postponed because the node is temporarily unable to run its handler");
                }
                Fate::Dropped => {
                    tracing::error!(module, %kind, %key, "a change is dropped: the handler failed on it {MAX_ATTEMPTS} times");
                }
            }
        }
        result.map(drop)
    }

    /// Changes were lost: every value that it watches is to be delivered.
    fn miss(&mut self, module: &Module) {
        module.grant().exceeded(Quota::Changes);
        match &mut self.replay {
            Some(replay) => replay.once_more = true,
            None => self.replay = Some(self.every()),
        }
    }

    fn every(&self) -> Replay {
        Replay { parts: self.watches.list().into(), rest: None, once_more: false }
    }

    /// The next page of these values.
    async fn next_page(&mut self) -> Result<Vec<Letter>, RunError> {
        let (Some(replay), Some(feed)) = (&mut self.replay, &self.feed) else { return Ok(Vec::new()) };
        let Some(watch) = replay.parts.front().cloned() else {
            self.replay = replay.once_more.then(|| self.every());
            return Ok(Vec::new());
        };
        let gate = Gate::new();
        let mark = feed.replica.reader().mark();
        gate.follow(feed.replica.durable());
        let watches = self.watches.clone();
        let replica = feed.replica.clone();
        let rest = replay.rest.clone();
        let page = move || watches.page(&replica, &watch, rest);
        let page =
            numax_tasks::spawn_blocking(page).await.map_err(|e| RunError::Unavailable(e.to_string()))?;
        let (letters, rest) = page.map_err(|e| RunError::Unavailable(e.to_string()))?;
        // Values are visible before they are durable, and changes are delivered after.
        gate.reach(feed.replica.reader().seen(mark));
        if !gate.wait(gate.tag()).await {
            return Err(RunError::Unavailable("the log failed".to_owned()));
        }
        if rest.is_none() {
            replay.parts.pop_front();
        }
        replay.rest = rest;
        Ok(letters)
    }
}

/// Waits until a timer is due; none if there are no timers.
async fn next_timer(schedule: &mut Schedule, backend: &dyn Backend) -> Option<usize> {
    loop {
        match schedule.next((Instant::now(), backend.now())) {
            Next::Timer(index) => return Some(index),
            Next::Wait(until) => tokio::time::sleep_until(until.into()).await,
            Next::Nothing => return None,
        }
    }
}

impl std::fmt::Debug for Reactive {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let module = self.current.as_ref().map(|current| current.instance.module());
        f.debug_tuple("Reactive").field(&module).finish()
    }
}
