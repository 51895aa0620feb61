//! How the instance with a module's timers and handlers, or a command, gets memory that requests hold. It has no client who could ask again.

use super::Caller;
use crate::ceiling::DRAIN;
use crate::grant::ModuleGrant;
use crate::shares::Shares;
use std::sync::Arc;
use std::time::Duration;

/// How long it waits after each try, and for a guest that it has displaced.
const PAUSE: Duration = Duration::from_millis(20);
const ENDING: Duration = Duration::from_millis(200);

/// How long it has waited for one growth, and until when it expects memory.
#[derive(Default)]
pub(crate) struct Resident {
    waited: Duration,
    expects: Duration,
}

#[async_trait::async_trait]
impl Caller for Resident {
    fn holds(&mut self, _: u64) {
        *self = Resident::default();
    }

    async fn wait(&mut self, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64, _: bool) -> bool {
        if self.waited < DRAIN
            && (shares.displace_request(grant, wants) || shares.is_draining_for(grant, wants))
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
