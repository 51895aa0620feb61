//! How the instance with a module's timers and handlers, or a command, gets memory that requests hold. It has no client who could ask again.

use super::Caller;
use crate::ceiling::DRAIN;
use crate::grant::ModuleGrant;
use crate::shares::{Purpose, Shares};
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

/// How long it waits after each try, and for a guest that it has displaced.
const PAUSE: Duration = Duration::from_millis(20);
const ENDING: Duration = Duration::from_millis(200);

pub(crate) struct Resident {
    grant: Arc<ModuleGrant>,
    memory: u64,
    /// How long it has waited for one growth, and until when it expects memory.
    waited: Duration,
    expects: Duration,
}

impl Resident {
    pub(crate) fn of(grant: &Arc<ModuleGrant>) -> Box<Resident> {
        grant.held().residents.fetch_add(1, Relaxed);
        Box::new(Resident {
            grant: grant.clone(),
            memory: 0,
            waited: Duration::ZERO,
            expects: Duration::ZERO,
        })
    }
}

impl Drop for Resident {
    fn drop(&mut self) {
        self.grant.held().residents.fetch_sub(1, Relaxed);
        self.grant.held().resident_memory.fetch_sub(self.memory, Relaxed);
    }
}

#[async_trait::async_trait]
impl Caller for Resident {
    fn purpose(&self) -> Purpose {
        Purpose::Resident
    }

    fn holds(&mut self, bytes: u64) {
        let more = bytes.saturating_sub(self.memory);
        self.grant.held().resident_memory.fetch_add(more, Relaxed);
        (self.memory, self.waited, self.expects) = (self.memory + more, Duration::ZERO, Duration::ZERO);
    }

    async fn wait(&mut self, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64, _: bool) -> bool {
        if self.waited < DRAIN
            && (shares.displace_request(grant, wants)
                || shares.is_draining_for(grant, wants, Purpose::Resident))
        {
            self.expects = self.waited + ENDING;
        }
        if self.waited >= self.expects {
            self.holds(0);
            return false;
        }
        self.waited += PAUSE;
        grant.held().heirs.wait(PAUSE).await;
        true
    }
}
