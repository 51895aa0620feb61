//! How a request waits for an instance, and its guest for memory, when its module is full.

use super::connections::{Asker, HasGuest, RETRY};
use crate::cpu::CpuMeter;
use crate::grant::ModuleGrant;
use crate::instance::Caller;
use std::sync::Arc;
use std::time::Duration;

/// How long a request waits for each of the two: longer than a slow client may keep an instance.
const PATIENCE: Duration = Duration::from_millis(2500);

/// From when on it ends guests that might have ended by themselves.
const LAST_RESORT: Duration = Duration::from_secs(2);

/// The longest pause between two tries. Newcomers [leave](let_others_go_first) it room that becomes free meanwhile.
const PAUSE: Duration = Duration::from_millis(160);

/// How long a guest may take to end that was displaced, or is brief.
const ENDING: Duration = Duration::from_millis(200);

/// Lets a new request wait for two pauses at most while others are overdue. Or clients that leave and come back at once would keep
/// their instances among themselves.
pub(super) async fn let_others_go_first(grant: &ModuleGrant) {
    let mut waited = Duration::ZERO;
    while Arc::strong_count(&grant.held().overdue) > 1 && waited < 2 * PAUSE {
        Box::pin(tokio::time::sleep(RETRY)).await;
        waited += RETRY;
    }
}

/// A request that can wait, and how long it has.
pub(super) struct Patience {
    asker: Asker,
    waited: Duration,
    /// Until when it waits for a guest to end, even if it may not linger.
    expects: Duration,
}

impl Patience {
    pub(super) fn of(asker: &Asker) -> Patience {
        Patience { asker: asker.clone(), waited: Duration::ZERO, expects: ENDING }
    }

    /// Returns when it is worth asking for an instance again; false if it is not.
    pub(super) async fn wait_for_instance(&mut self, grant: &Arc<ModuleGrant>) -> bool {
        let _overdue =
            (self.waited >= ENDING && self.asker.has_few_guests()).then(|| grant.held().overdue.clone());
        self.pause(grant, grant.held().average_instance(), true, |_| false).await
    }

    /// Waits for the end of a request that it displaces for the bytes that it `wants`, or `closes`; or for any, if it `may_linger`. A
    /// client with more requests than a page makes does neither.
    async fn pause(
        &mut self,
        grant: &Arc<ModuleGrant>,
        wants: u64,
        may_linger: bool,
        closes: impl FnOnce(&Asker) -> bool,
    ) -> bool {
        if self.waited >= PATIENCE || !self.asker.is_like_a_page() {
            return false;
        }
        let displaces = |last_resort| self.asker.displace_guest(grant, wants, last_resort);
        // Most of a full module's guests would end each other if those that may not linger closed any.
        if may_linger && (displaces(false) || closes(&self.asker))
            || (!may_linger || self.waited >= LAST_RESORT) && displaces(true)
        {
            self.expects = self.waited + ENDING;
            self.waited += RETRY;
            grant.held().heirs.wait(RETRY).await;
        } else if may_linger || self.waited < self.expects {
            let pause = (self.waited / 2).clamp(RETRY, PAUSE);
            self.waited += pause;
            tokio::time::sleep(pause).await;
        } else {
            return false;
        }
        true
    }
}

/// A request whose guest runs.
pub(super) struct Served {
    patience: Patience,
    guest: HasGuest,
    meter: Arc<CpuMeter>,
}

impl Served {
    pub(super) fn of(asker: &Asker, meter: Arc<CpuMeter>) -> Box<dyn Caller> {
        Box::new(Served { patience: Patience::of(asker), guest: asker.has_guest(), meter })
    }
}

#[async_trait::async_trait]
impl Caller for Served {
    fn holds(&mut self, bytes: u64) {
        self.guest.holds(bytes);
    }

    async fn wait(&mut self, grant: &Arc<ModuleGrant>, wants: u64, may_linger: bool) -> bool {
        // All who want its locks and documents would wait with it.
        let may_linger = may_linger && !self.meter.is_holder();
        self.patience.pause(grant, wants, may_linger, |asker| asker.close_guest_for(grant, Some(wants))).await
    }
}
