//! How a request waits for an instance, and its guest for memory, when its module is full.

use super::connections::{Asker, HasGuest, RETRY};
use crate::ceiling::DRAIN;
use crate::cpu::CpuMeter;
use crate::grant::{ModuleGrant, Waiter};
use crate::instance::Caller;
use crate::shares::{PARTS_FOR_HOST, Purpose, Shares};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// How long a request waits for each of the two: longer than a slow client may keep an instance.
const PATIENCE: Duration = Duration::from_millis(2500);

/// From when on it ends guests that might have ended by themselves.
const LAST_RESORT: Duration = Duration::from_secs(2);

/// The longest pause between two tries. Nobody tells it of room that another module frees.
const PAUSE: Duration = Duration::from_millis(160);

/// How long a guest may take to end that was displaced, or is brief.
const ENDING: Duration = Duration::from_millis(200);

/// How many of the requests in a module's queue may try to get an instance: one for each that is free or about to be, or the first.
fn due(shares: &Shares, grant: &ModuleGrant) -> usize {
    usize::try_from(shares.vacancies(grant).max(1) + grant.held().heirs.count()).unwrap_or(usize::MAX)
}

/// Tells those who wait for room in a module when it is dropped, behind an instance.
pub(super) struct Handover<'a>(pub(super) &'a Shares, pub(super) &'a ModuleGrant);

impl Drop for Handover<'_> {
    fn drop(&mut self) {
        let Handover(shares, grant) = self;
        match grant.held().waiting_to_grow() {
            0 => grant.held().waiters.wake(|| due(shares, grant)),
            // A guest that has begun has more to lose. The queue finds out by itself what that leaves.
            _ => grant.held().freed.notify_one(),
        }
    }
}

/// A request in the queue of a full module.
pub(super) struct InQueue<'a> {
    shares: &'a Shares,
    grant: &'a Arc<ModuleGrant>,
    waiter: Waiter<'a>,
    patience: Patience,
    pub(super) has_instance: bool,
}

impl<'a> InQueue<'a> {
    pub(super) fn of(asker: &Asker, shares: &'a Shares, grant: &'a Arc<ModuleGrant>) -> Box<InQueue<'a>> {
        let waiter = grant.held().waiters.with_rank(asker.rank(grant));
        Box::new(InQueue { shares, grant, waiter, patience: Patience::of(asker), has_instance: false })
    }

    /// Whether it may try to get an instance, on a worker that has so many `idle` ones.
    pub(super) fn is_due(&self, idle: usize) -> bool {
        let due = due(self.shares, self.grant).saturating_add(idle.saturating_sub(1));
        self.waiter.is_among_first(due, Instant::now())
    }

    /// Returns when it is worth looking again; false if it is not. Only one that `is_due` ends a guest, whose room would go to another.
    pub(super) async fn wait(&mut self, is_due: bool) -> bool {
        let InQueue { shares, grant, waiter, patience, .. } = self;
        // If it left, the ceiling would lapse and the others would fill up again.
        let is_expected = shares.is_draining_for(grant, grant.held().initial.load(Relaxed), Purpose::Request);
        if patience.is_over(grant, if is_expected { DRAIN } else { PATIENCE }) {
            return false;
        }
        // Its client has to leave room to others, who must not wait behind it.
        if patience.asker.has_many_requests(grant) {
            waiter.step_out();
        } else {
            waiter.stand(Instant::now());
        }
        if !is_due {
            patience.pause(PAUSE, waiter.woken()).await;
        } else if patience.replaces_blocked(shares, grant) {
            patience.inherit(grant).await;
        } else if !patience.inherits(grant, grant.held().average_instance(), true, |_| false).await {
            let is_first =
                !patience.asker.has_many_requests(grant) && waiter.is_among_first(1, Instant::now());
            patience.pause(if is_first { RETRY } else { PAUSE }, waiter.woken()).await;
        }
        true
    }
}

impl Drop for InQueue<'_> {
    fn drop(&mut self) {
        if self.waiter.step_out() {
            self.grant.held().waiters.wake(|| due(self.shares, self.grant));
        }
        if !self.has_instance && !self.patience.waited.is_zero() {
            self.patience.asker.has_waited_in_vain(self.grant, self.patience.waited);
        }
    }
}

/// A request that can wait, and how long it has.
struct Patience {
    asker: Asker,
    waited: Duration,
    /// Until when it waits for a guest to end, even if it may not linger.
    expects: Duration,
    /// The most bytes that its client's guests were seen to keep while they waited for locks. Those that have given up keep them a little longer.
    blocked: u64,
}

impl Patience {
    fn of(asker: &Asker) -> Patience {
        Patience { asker: asker.clone(), waited: Duration::ZERO, expects: ENDING, blocked: 0 }
    }

    /// A client with more requests than a page makes has none.
    fn is_over(&self, grant: &ModuleGrant, longest: Duration) -> bool {
        self.waited >= longest || !self.asker.is_like_a_page(grant)
    }

    /// Waits for the end of a request that it displaces for the bytes that it `wants`, or `closes`. False if there is none.
    async fn inherits(
        &mut self,
        grant: &Arc<ModuleGrant>,
        wants: u64,
        may_linger: bool,
        closes: impl FnOnce(&Asker) -> bool,
    ) -> bool {
        let displaces = |last_resort| self.asker.displace_guest(grant, wants, last_resort);
        // Most of a full module's guests would end each other if those that may not linger closed any.
        let inherits = may_linger && (displaces(false) || closes(&self.asker))
            // Where most wait for a lock, the largest is its holder.
            || (!may_linger || self.waited >= LAST_RESORT && !grant.held().is_mostly_blocked()) && displaces(true);
        if inherits {
            self.inherit(grant).await;
        }
        inherits
    }

    /// The last resort of a request in a module where most wait for a lock: some of those give up. Not while the last ones may still be
    /// ending, nor for one that could not have their room.
    fn replaces_blocked(&self, shares: &Shares, grant: &ModuleGrant) -> bool {
        self.waited >= LAST_RESORT.max(self.expects)
            && grant.held().is_mostly_blocked()
            && !self.asker.has_many_requests(grant)
            && shares.below_ceiling(grant) > 0
            && grant.held().blocked.turn_away(1, 0)
    }

    /// Makes guests give up that wait for a lock or a document, if they have the bytes that a holder `wants`; none of a client that has far
    /// less there. If others run, only once it has waited a moment for those to end, or their queue stands.
    fn turns_blocked_away(&mut self, shares: &Shares, grant: &ModuleGrant, wants: u64) -> bool {
        let held = grant.held();
        self.blocked = self.blocked.max(held.blocked.memory_of(self.asker.client()));
        let (needed, least) =
            (shortfall(shares, grant, wants + held.memory.load(Relaxed) / PARTS_FOR_HOST), self.blocked / 3);
        let has_waited = self.waited >= ENDING / 2 || held.blocked.count() + 1 >= held.places.load(Relaxed);
        held.blocked.clear_if_standing(needed, least, Instant::now())
            || has_waited && held.blocked.turn_away(needed, least)
    }

    /// Gives one that ends for it a moment.
    async fn inherit(&mut self, grant: &ModuleGrant) {
        self.expects = self.waited + ENDING;
        self.waited += RETRY;
        grant.held().inherit(RETRY).await;
    }

    /// Waits until it is `woken`, and not for long. What a busy thread adds to that does not count.
    async fn pause(&mut self, longest: Duration, woken: &Notify) {
        let (began, pause) = (Instant::now(), (self.waited / 2).clamp(RETRY, longest));
        let is_early = tokio::time::timeout(pause, woken.notified()).await.is_ok();
        self.waited += if is_early { began.elapsed().min(pause) } else { pause };
    }
}

/// A request whose instance is being made. A start function can sleep like any other, so it has to give way like a guest.
pub(super) struct Starting(HasGuest);

impl Starting {
    pub(super) fn of(asker: &Asker, grant: &ModuleGrant) -> Box<dyn Caller> {
        Box::new(Starting(asker.has_guest(grant)))
    }
}

#[async_trait::async_trait]
impl Caller for Starting {
    fn is_starting(&self) -> bool {
        true
    }

    fn holds(&mut self, bytes: u64) {
        self.0.holds(bytes);
    }

    /// It can begin again, and waits in the queue for that.
    async fn wait(&mut self, _: &Shares, _: &Arc<ModuleGrant>, _: u64, _: bool) -> bool {
        false
    }
}

/// A request whose guest runs.
pub(super) struct Served {
    patience: Patience,
    has_returned: bool,
    /// Its module, if it has waited for memory there and not given up.
    waited_in: Option<Arc<ModuleGrant>>,
    guest: HasGuest,
    meter: Arc<CpuMeter>,
}

impl Served {
    pub(super) fn of(
        asker: &Asker,
        grant: &ModuleGrant,
        meter: Arc<CpuMeter>,
        is_fresh: bool,
    ) -> Box<dyn Caller> {
        Box::new(Served {
            patience: Patience::of(asker),
            has_returned: false,
            waited_in: None,
            guest: if is_fresh { asker.keeps_guest(grant) } else { asker.has_guest(grant) },
            meter,
        })
    }
}

#[async_trait::async_trait]
impl Caller for Served {
    fn returns(&mut self) {
        self.has_returned = true;
        self.waited_in.iter().for_each(|grant| grant.held().thrashing.note_success());
    }

    fn holds(&mut self, bytes: u64) {
        self.guest.holds(bytes);
    }

    async fn wait(
        &mut self,
        shares: &Shares,
        grant: &Arc<ModuleGrant>,
        wants: u64,
        may_linger: bool,
    ) -> bool {
        self.waited_in = None;
        // All who want its locks and documents would wait with it.
        let may_linger = may_linger && !self.meter.is_holder();
        let (patience, closes) =
            (&mut self.patience, |asker: &Asker| asker.close_guest_for(grant, Some(wants)));
        if patience.is_over(grant, DRAIN) {
            return false;
        }
        let has_time = !self.meter.is_holder() || patience.waited < ENDING;
        if has_time && patience.asker.relieve_growth(shares, grant, wants) {
            patience.inherit(grant).await;
            return true;
        }
        let is_patient = patience.waited < PATIENCE;
        if is_patient && patience.inherits(grant, wants, may_linger, closes).await {
            return true;
        }
        if is_patient && self.meter.is_holder() && patience.turns_blocked_away(shares, grant, wants) {
            patience.inherit(grant).await;
            return true;
        }
        let is_futile = grant.held().thrashing.is_on(Instant::now()) && !self.meter.is_holder();
        if is_futile && is_patient && patience.inherits(grant, wants, false, |_| false).await {
            return true;
        }
        let waits = !is_futile && (may_linger && is_patient || patience.waited < patience.expects)
            || has_time && shares.is_draining_for(grant, wants, Purpose::Request);
        if waits {
            self.waited_in = Some(grant.clone());
            patience.pause(PAUSE, &grant.held().freed).await;
        } else if shares.is_draining_for(grant, wants, Purpose::Request) {
            patience.asker.drain_for_retry(shares, grant, wants);
        } else if is_kept_by_waiters(shares, grant, self.guest.memory(), wants) {
            grant.held().thrashing.note_failure(Instant::now());
        }
        waits
    }
}

/// Whether many other guests wait to grow, and what this one `wants` is theirs, if each `has` as much as it.
fn is_kept_by_waiters(shares: &Shares, grant: &ModuleGrant, has: u64, wants: u64) -> bool {
    let others = grant.held().waiting_to_grow().saturating_sub(1);
    others > grant.held().places.load(Relaxed) / 8 && others * has >= shortfall(shares, grant, wants)
}

/// The part of so many bytes that a module's requests cannot have now.
fn shortfall(shares: &Shares, grant: &ModuleGrant, wants: u64) -> u64 {
    (grant.held().of_requests() + wants).saturating_sub(shares.for_requests(grant))
}

impl Drop for Served {
    fn drop(&mut self) {
        self.patience.asker.was_served(&self.guest, self.has_returned);
    }
}
