//! What the handles and the tasks share.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::sync::{Arc, OnceLock};

use numax_crdt::NodeId;
use numax_jobs::{Announcement, Event, Facts, Scheduler};
use numax_replica::{Health, Replica, Trouble};
use numax_runtime::{Bus, PeerState, PeerView};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio_util::sync::CancellationToken;

use crate::host::Host;
use crate::version::Version;

/// What the scheduler's task is told.
#[allow(clippy::large_enum_variant, reason = "nearly all calls are events")]
pub(crate) enum Call {
    Event(Event),
    /// Read the facts now.
    Refresh,
    /// Reply when the index includes the batches that have been announced.
    Load(oneshot::Sender<()>),
    /// Reply when the ends of all attempts are stored.
    Settle(oneshot::Sender<()>),
}

/// The scheduler, once its task runs.
pub(crate) struct Active {
    pub scheduler: Mutex<Scheduler>,
    pub calls: mpsc::UnboundedSender<Call>,
}

pub(crate) struct Shared {
    pub bus: Bus,
    pub datastore: PathBuf,
    /// Unset until the node has started, and in a deterministic run.
    pub host: OnceLock<Arc<dyn Host>>,
    pub active: OnceLock<Active>,
    /// Unset until the task that keeps the scope runs. It says whether that task has made its first check.
    pub is_scope_checked: OnceLock<watch::Receiver<bool>>,
    /// Held while an announcement is made, so that one without queues never follows the scheduler's.
    pub announcing: Mutex<()>,
    pub is_restored: AtomicBool,
    /// See [`Facts::is_new`].
    pub is_new: AtomicBool,
    /// Set until the node knows whether it has got its data from restored nodes.
    pub is_joining: AtomicBool,
    /// The version of each module on which new attempts start.
    pub versions: Mutex<BTreeMap<String, Arc<Version>>>,
    /// The modules that run in a version without jobs.
    pub without_jobs: Mutex<BTreeSet<String>>,
    /// Interrupts all attempts.
    pub interrupt: CancellationToken,
    /// Ends all tasks.
    pub stop: CancellationToken,
}

impl Shared {
    /// Does nothing unless the scheduler's task runs.
    pub(crate) fn call(&self, call: Call) {
        if let Some(active) = self.active.get() {
            // The task has ended if the node stops.
            let _ = active.calls.send(call);
        }
    }

    /// Starts a task that ends with the node.
    pub(crate) fn spawn(&self, task: impl Future<Output = ()> + Send + 'static) {
        let stop = self.stop.clone();
        numax_tasks::spawn(async move { stop.run_until_cancelled(task).await.unwrap_or_default() });
    }

    /// Tells the members that `is_restored`, `is_new` or `is_joining` has changed.
    pub(crate) fn announce_flags(&self) {
        let _announcing = self.announcing.lock();
        if self.active.get().is_some() {
            return self.call(Call::Refresh);
        }
        let mut own = Announcement::new(0, []);
        (own.is_restored, own.is_behind) = (self.is_restored.load(SeqCst), self.is_joining.load(SeqCst));
        own.is_new = self.is_new.load(SeqCst);
        self.bus.extend_facts(own.encode());
    }

    /// The members that are alive or suspect.
    pub(crate) fn live_peers(&self) -> impl Iterator<Item = PeerView> {
        self.bus
            .peers()
            .into_iter()
            .filter(|peer| matches!(peer.state, PeerState::Alive | PeerState::Suspect))
    }

    pub(crate) fn announcements(&self) -> BTreeMap<NodeId, Announcement> {
        self.live_peers()
            .filter_map(|peer| Some((peer.id, Announcement::decode(peer.further_facts())?)))
            .collect()
    }

    pub(crate) fn facts(&self, host: &dyn Host, replica: &Replica) -> Facts {
        // This is read first, because a joining node pauses before it clears the flag.
        let is_joining = self.is_joining.load(SeqCst);
        let is_full = matches!(replica.trouble(), Some(Trouble::DiskFull | Trouble::EngineBlocksWrites));
        Facts {
            peers: self.announcements(),
            is_behind: is_joining || host.is_behind(),
            majority: host.majority(),
            // The modules of a joining node wait for the datastore, however long that takes.
            cannot_write: is_joining
                || is_full
                || host.is_leaving()
                || !matches!(replica.health(), Health::Ok),
            is_restored: self.is_restored.load(SeqCst),
            is_new: self.is_new.load(SeqCst),
        }
    }
}
