//! The uploads of one connection take turns once uploads have half of the instances that their module can have, or its own announce much of the memory.
//!
//! A browser begins dozens at once, which share its line. Each would hold an instance until nearly all have arrived.

use super::state::SILENCE;
use super::{Connection, RETRY, State};
use crate::grant::ModuleGrant;
use crate::shares::Shares;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Milliseconds for which each other stream of its connection can keep an upload silent: a frame at half a megabit a second.
const FRAME: u64 = 250;

/// A connection's uploads announce one part in so many of their module's memory. Guests begin small, and many come to hold their body twice.
const PARTS: u64 = 8;

/// Those of one connection to one module.
#[derive(Default)]
pub(super) struct Uploads {
    queue: tokio::sync::Mutex<()>,
    /// Each with its announced length.
    begun: Mutex<Vec<(Arc<State>, u64)>>,
}

impl Uploads {
    fn begun(&self) -> MutexGuard<'_, Vec<(Arc<State>, u64)>> {
        self.begun.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Whether most of those that have begun move. Others are not worth waiting for: they give way to one that asks.
    fn move_on(&self, now: u64) -> bool {
        let begun = self.begun();
        let pause =
            |upload: &State| FRAME * upload.kind.carrier().map_or(0, |socket| socket.begun.load(Relaxed));
        2 * begun.iter().filter(|(it, _)| !it.has_waited_for_client(SILENCE + pause(it), now)).count()
            > begun.len()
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
        self.siblings.begun().retain(|(other, _)| !Arc::ptr_eq(other, &self.state));
    }
}

impl Connection {
    /// Waits for the turn of its request, or until that has had `enough` of waiting.
    pub(in crate::http) async fn upload(
        &self,
        shares: &Shares,
        grant: &ModuleGrant,
        length: u64,
        enough: impl Future,
    ) -> Upload {
        let (Connection { all, state, .. }, held) = (self, grant.held());
        // Not by client: strangers who share an address would wait for each other.
        let socket = std::ptr::from_ref(state.kind.carrier().unwrap_or(state)).addr();
        let siblings = all.uploads.get((socket, grant.identity()), Uploads::default);
        let are_many = || {
            2 * Arc::strong_count(&held.uploads) as u64 > held.places.load(Relaxed) + shares.vacancies(grant)
        };
        let are_large = || {
            siblings.begun().iter().map(|(_, length)| *length).fold(0, u64::saturating_add)
                > shares.for_requests(grant) / PARTS
        };
        let turn = async {
            let first = siblings.queue.lock().await;
            while (are_many() || are_large())
                && self.asker().is_like_a_page(grant)
                && siblings.move_on(all.now())
            {
                tokio::time::sleep(RETRY).await;
            }
            first
        };
        let _first = tokio::select! {
            first = turn => Some(first),
            _ = enough => None,
        };
        state.is_upload.store(true, Relaxed);
        siblings.begun().push((state.clone(), length));
        Upload { state: state.clone(), siblings: siblings.clone(), _of_module: held.uploads.clone() }
    }
}
