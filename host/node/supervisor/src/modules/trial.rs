//! Holds a new version back between its `init` and its first request, so that it can be checked and published first.

use parking_lot::Mutex;
use std::collections::BTreeMap;

use numax_runtime::Module;
use tokio::sync::oneshot;

/// A version that has started and takes no traffic yet. Dropping it refuses the version.
pub(crate) struct Candidate {
    pub module: Module,
    approval: oneshot::Sender<()>,
}

impl Candidate {
    /// Whether the version no longer waits, because its start timed out or the node is stopping.
    pub(crate) fn is_withdrawn(&self) -> bool {
        self.approval.is_closed()
    }

    /// Lets the version take traffic.
    pub(crate) fn approve(self) {
        // The keeper is gone if the node is stopping.
        let _ = self.approval.send(());
    }
}

/// The versions that need an approval, by id. An entry is `None` after its one attempt.
#[derive(Default)]
pub(super) struct Trials(Mutex<BTreeMap<String, Option<oneshot::Sender<Candidate>>>>);

impl Trials {
    pub(super) fn begin(&self, version: &str) -> oneshot::Receiver<Candidate> {
        let (sender, receiver) = oneshot::channel();
        self.0.lock().insert(version.to_owned(), Some(sender));
        receiver
    }

    pub(super) fn end(&self, version: &str) {
        self.0.lock().remove(version);
    }

    /// Waits for the approval, if the version needs one. Returns `None` if it is refused.
    pub(super) async fn pass(&self, version: Option<String>, module: &Module) -> Option<()> {
        let entry = version.and_then(|version| self.0.lock().get_mut(&version).map(Option::take));
        let Some(judge) = entry else { return Some(()) };
        let (approval, approved) = oneshot::channel();
        judge?.send(Candidate { module: module.clone(), approval }).ok()?;
        approved.await.ok()
    }
}
