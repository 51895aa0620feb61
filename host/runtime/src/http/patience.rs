//! How a request waits for an instance, and its guest for memory, when its module is full.

use super::connections::{Asker, RETRY};
use crate::grant::ModuleGrant;
use crate::instance::WaitsForMemory;
use std::sync::Arc;
use std::sync::atomic::Ordering;

/// How many times [`RETRY`] a request waits before each next try: together longer than a slow client may keep an instance.
const PAUSES: [u32; 12] = [1, 1, 2, 2, 4, 4, 8, 8, 16, 16, 32, 32];

/// What is left of a request's time to wait.
pub(super) struct Patience {
    asker: Asker,
    pauses: std::slice::Iter<'static, u32>,
}

impl Patience {
    pub(super) fn of(asker: &Asker) -> Patience {
        Patience { asker: asker.clone(), pauses: PAUSES.iter() }
    }

    /// The next pause, for a client with no more requests than a page makes.
    fn pause(&mut self) -> Option<u32> {
        self.pauses.next().copied().filter(|_| self.asker.is_like_a_page())
    }

    /// Returns when it is worth asking for an instance again; false if it is not.
    pub(super) async fn wait_for_instance(&mut self, grant: &Arc<ModuleGrant>) -> bool {
        let Some(pause) = self.pause() else { return false };
        match self.asker.displace_guest(grant) {
            true => grant.held().heirs.wait(RETRY).await,
            false => tokio::time::sleep(pause * RETRY).await,
        }
        true
    }
}

#[async_trait::async_trait]
impl WaitsForMemory for Patience {
    async fn wait(&mut self, grant: &Arc<ModuleGrant>) -> bool {
        let held = grant.held();
        // Those that wait keep what they have. If all did, none would end.
        let are_few = 2 * held.heirs.count() + 1 < held.places.load(Ordering::Relaxed);
        let Some(pause) = self.pause().filter(|_| are_few) else { return false };
        let closes = self.asker.displace_guest(grant) || self.asker.close_guest(grant, true);
        held.heirs.wait(if closes { RETRY } else { pause * RETRY }).await;
        true
    }
}
