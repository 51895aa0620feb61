//! Publishes the signed releases of modules, and follows those of the cluster. docs/guides/deploy.md gives the rules.
//!
//! One task reads the records in the replica ([`scan`]). Each module with a release has a task that switches to it ([`follow`]).
//! A switch is an ordinary change of an uploaded module, so a node starts its last version again without reading a record.

mod accepted;
mod control;
mod fetch;
mod follow;
mod ignored;
mod known;
mod list;
mod publish;
mod repair;
mod restored;
mod scan;
mod send;
mod status;
mod versions;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use numax_api_types::ReleaseProgress;
use numax_api_types::format::now_ms;
use numax_api_types::views::PendingRelease;
use numax_releases::{Hash, Ignored};
use parking_lot::Mutex;

use crate::host::Host;
use crate::modules::Supervisor;
pub use restored::{RestoredRelease, releases_after_restore};

/// The releases that a node follows, and how far it has got with each. Clones share their state.
#[derive(Clone)]
pub struct Releases {
    supervisor: Supervisor,
    shared: Arc<Shared>,
}

/// The maps are keyed by module name, unless they say otherwise.
#[derive(Default)]
struct Shared {
    /// The releases that the node knows of and does not run. Peers, the dashboard and the metrics show them.
    pending: Mutex<BTreeMap<String, PendingRelease>>,
    /// The newest release of each module, where the node ignores that release.
    ignored: Mutex<BTreeMap<String, Ignored>>,
    /// True until the node has looked for releases in up-to-date data.
    are_unread: AtomicBool,
    /// The releases whose files the node is sending or has sent last, by release id.
    transfers: Mutex<BTreeMap<Hash, send::Sent>>,
    /// When the node started, in Unix milliseconds.
    started_ms: u64,
}

impl Releases {
    /// The releases for the modules of this supervisor. Nothing is followed before [`Releases::follow`].
    #[must_use]
    pub fn new(supervisor: Supervisor) -> Self {
        Self { supervisor, shared: Arc::new(Shared { started_ms: now_ms(), ..Shared::default() }) }
    }

    /// How far this node has followed the releases of each module that has one.
    #[must_use]
    pub fn progress(&self) -> BTreeMap<String, ReleaseProgress> {
        self.supervisor.release_progress().clone()
    }

    fn host(&self) -> &dyn Host {
        self.supervisor.host()
    }

    fn ignored(&self) -> BTreeMap<String, Ignored> {
        self.shared.ignored.lock().clone()
    }

    fn are_unread(&self) -> bool {
        self.shared.are_unread.load(Ordering::SeqCst)
    }

    fn set_unread(&self, are_unread: bool) {
        self.shared.are_unread.store(are_unread, Ordering::SeqCst);
    }
}
