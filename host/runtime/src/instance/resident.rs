//! How the instance with a module's timers and handlers, or a command, gets memory that requests hold. It has no client who could ask again.

use super::Caller;
use crate::grant::ModuleGrant;
use crate::shares::Shares;
use std::sync::Arc;
use std::time::Duration;

/// How long it waits after each try, and how many it has for one growth.
const PAUSE: Duration = Duration::from_millis(20);
const TRIES: u32 = 100;

/// Tries in which a guest that it has displaced may end.
const ENDING: u32 = 10;

#[derive(Default)]
pub(crate) struct Resident {
    tries: u32,
    /// The try before which it expects memory.
    expects: u32,
}

#[async_trait::async_trait]
impl Caller for Resident {
    fn holds(&mut self, _: u64) {
        (self.tries, self.expects) = (0, 0);
    }

    async fn wait(&mut self, shares: &Shares, grant: &Arc<ModuleGrant>, wants: u64, _: bool) -> bool {
        if self.tries < TRIES && shares.displace_request(grant, wants) {
            self.expects = self.tries + ENDING;
        }
        if self.tries >= self.expects {
            self.holds(0);
            return false;
        }
        self.tries += 1;
        grant.held().heirs.wait(PAUSE).await;
        true
    }
}
