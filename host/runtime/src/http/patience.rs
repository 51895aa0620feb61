//! How a request waits for an instance, and its guest for memory, when its module is full.

use super::connections::{Asker, HasGuest, RETRY};
use crate::grant::ModuleGrant;
use crate::instance::Caller;
use std::sync::Arc;
use std::time::Duration;

/// How long a request waits for each of the two: longer than a slow client may keep an instance.
const PATIENCE: Duration = Duration::from_millis(2500);

/// From when on it ends guests that might have ended by themselves.
const LAST_RESORT: Duration = Duration::from_secs(2);

/// The longest pause between two tries. Room that becomes free meanwhile goes to newcomers.
const PAUSE: Duration = Duration::from_millis(160);

/// A request that can wait, and how long it has.
pub(super) struct Patience {
    asker: Asker,
    waited: Duration,
}

impl Patience {
    pub(super) fn of(asker: &Asker) -> Patience {
        Patience { asker: asker.clone(), waited: Duration::ZERO }
    }

    /// Returns when it is worth asking for an instance again; false if it is not.
    pub(super) async fn wait_for_instance(&mut self, grant: &Arc<ModuleGrant>) -> bool {
        self.pause(grant, true, |asker| asker.displace_guest(grant)).await
    }

    /// Waits for the end of a request that it `closes`, or for any if it `may_idle`. A client with more requests than a page makes
    /// does neither.
    async fn pause(
        &mut self,
        grant: &Arc<ModuleGrant>,
        may_idle: bool,
        closes: impl FnOnce(&Asker) -> bool,
    ) -> bool {
        if self.waited >= PATIENCE || !self.asker.is_like_a_page() {
            return false;
        }
        let is_last_resort = !may_idle || self.waited >= LAST_RESORT;
        if closes(&self.asker) || is_last_resort && self.asker.displace_largest(grant) {
            self.waited += RETRY;
            grant.held().heirs.wait(RETRY).await;
        } else if may_idle {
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
pub(super) struct Served(Patience, HasGuest);

impl Served {
    pub(super) fn of(asker: &Asker) -> Box<dyn Caller> {
        Box::new(Served(Patience::of(asker), asker.has_guest()))
    }
}

#[async_trait::async_trait]
impl Caller for Served {
    fn holds(&mut self, bytes: u64) {
        self.1.holds(bytes);
    }

    async fn wait(&mut self, grant: &Arc<ModuleGrant>, may_idle: bool) -> bool {
        // One that would not wait ends nobody but the largest, or most of a full module's guests would end each other.
        let closes =
            |asker: &Asker| may_idle && (asker.displace_guest(grant) || asker.close_guest(grant, true));
        self.0.pause(grant, may_idle, closes).await
    }
}
