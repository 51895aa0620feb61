//! The uploads of one client take turns once uploads have half of the instances that their module can have.
//!
//! A browser begins dozens at once, which share its line. Each would hold an instance until nearly all have arrived.

use super::state::SILENCE;
use super::{Connection, RETRY, State};
use crate::grant::ModuleGrant;
use crate::shares::Shares;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Those of one client to one module.
#[derive(Default)]
pub(super) struct Uploads {
    queue: tokio::sync::Mutex<()>,
    begun: Mutex<Vec<Arc<State>>>,
}

impl Uploads {
    fn begun(&self) -> MutexGuard<'_, Vec<Arc<State>>> {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether most of those that have begun move. Others are not worth waiting for: they give way to one that asks.
    fn move_on(&self, now: u64) -> bool {
        let begun = self.begun();
        2 * begun.iter().filter(|upload| !upload.has_waited_for_client(SILENCE, now)).count() > begun.len()
    }
}

/// One that has begun, until its answer does.
pub(in crate::http) struct Upload {
    state: Arc<State>,
    siblings: Arc<Uploads>,
    _of_module: Arc<()>,
}

impl Drop for Upload {
    fn drop(&mut self) {
        self.state.is_upload.store(false, Relaxed);
        self.siblings.begun().retain(|other| !Arc::ptr_eq(other, &self.state));
    }
}

impl Connection {
    /// Waits for the turn of its request, or until that has had `enough` of waiting.
    pub(in crate::http) async fn upload(
        &self,
        shares: &Shares,
        grant: &ModuleGrant,
        enough: impl Future,
    ) -> Upload {
        let (Connection { all, state, .. }, held) = (self, grant.held());
        let siblings = all.uploads.get((state.client.id, grant.identity()), Uploads::default);
        let are_many = || {
            2 * Arc::strong_count(&held.uploads) as u64 > held.places.load(Relaxed) + shares.vacancies(grant)
        };
        let turn = async {
            let first = siblings.queue.lock().await;
            while are_many() && self.asker().is_like_a_page(grant) && siblings.move_on(all.now()) {
                tokio::time::sleep(RETRY).await;
            }
            first
        };
        let _first = tokio::select! {
            first = turn => Some(first),
            _ = enough => None,
        };
        state.is_upload.store(true, Relaxed);
        siblings.begun().push(state.clone());
        Upload { state: state.clone(), siblings: siblings.clone(), _of_module: held.uploads.clone() }
    }
}
