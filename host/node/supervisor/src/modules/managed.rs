//! What the API needs on top of running modules: stopped modules, one change at a time, and checks without a start.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use numax_config::ModuleConfig;
use numax_runtime::Module;
use tokio::sync::{OwnedRwLockReadGuard, oneshot};

use super::{Candidate, ModuleError, Status, Supervisor};

#[derive(Default)]
pub(super) struct Managed {
    stopped: BTreeMap<String, Status>,
    /// The modules with a change in progress.
    changing: BTreeSet<String>,
    /// Keeps configured modules from serving until the routes of stopped modules are reserved.
    startup: Option<OwnedRwLockReadGuard<()>>,
}

/// Blocks other changes to a module until it is dropped.
pub(crate) struct ChangeGuard {
    modules: Supervisor,
    name: String,
}

impl Drop for ChangeGuard {
    fn drop(&mut self) {
        self.modules.0.managed.lock().changing.remove(&self.name);
    }
}

impl Supervisor {
    /// Reports the node as starting, and holds back changes to modules, until [`Supervisor::end_startup`].
    pub fn begin_startup(&self) {
        self.0.in_startup.send_replace(true);
        self.0.managed.lock().startup = self.0.http.defer_serving();
    }

    /// Ends what [`Supervisor::begin_startup`] began.
    pub fn end_startup(&self) {
        self.0.in_startup.send_replace(false);
        self.0.managed.lock().startup = None;
    }

    /// True between [`Supervisor::begin_startup`] and [`Supervisor::end_startup`].
    pub fn is_in_startup(&self) -> bool {
        *self.0.in_startup.borrow()
    }

    /// Whether [`Supervisor::shutdown`] has begun.
    pub fn is_stopping(&self) -> bool {
        self.0.stop.is_cancelled()
    }

    pub(crate) async fn wait_for_startup(&self) {
        // This cannot fail, because `self` holds the sender.
        let _ = self.0.in_startup.subscribe().wait_for(|in_startup| !in_startup).await;
    }

    /// Returns `None` if another change to the module is in progress.
    pub(crate) async fn lock_for_change(&self, name: &str) -> Option<ChangeGuard> {
        self.wait_for_startup().await;
        let is_free = self.0.managed.lock().changing.insert(name.to_owned());
        is_free.then(|| ChangeGuard { modules: self.clone(), name: name.to_owned() })
    }

    /// Whether a change to this module is in progress.
    pub fn is_changing(&self, name: &str) -> bool {
        self.0.managed.lock().changing.contains(name)
    }

    /// The running and the stopped modules, by name.
    #[must_use]
    pub fn all(&self) -> BTreeMap<String, Status> {
        let running = self.list();
        let mut all = self.0.managed.lock().stopped.clone();
        all.extend(running);
        all
    }

    /// Sets or clears the entry of a stopped module. While it is set, the module keeps its routes and folders.
    pub(crate) async fn set_stopped(&self, name: &str, status: Option<Status>) {
        let config = status.as_ref().and_then(|status| status.config.clone());
        self.0.loader.set_stopped(name, config.clone());
        if let Some(status) = status {
            // A damaged upload has no configuration, but its last routes are stored under its name.
            let by_name =
                || ModuleConfig { name: Some(name.to_owned()), ..ModuleConfig::file(PathBuf::new()) };
            self.0.http.reserve(&config.unwrap_or_else(by_name)).await;
            self.0.managed.lock().stopped.insert(name.to_owned(), status);
        } else {
            self.0.http.release(name).await;
            self.0.managed.lock().stopped.remove(name);
        }
    }

    /// Loads a module and checks that its routes are free, without starting it.
    pub(crate) async fn check(&self, config: &ModuleConfig) -> Result<Module, ModuleError> {
        let module = self.load(config).await?;
        self.0.http.claim(&module).await?;
        Ok(module)
    }

    /// Makes a stored version wait for an approval after its `init`, until [`Supervisor::end_trial`].
    pub(crate) fn begin_trial(&self, version: &str) -> oneshot::Receiver<Candidate> {
        self.0.http.trials.begin(version)
    }

    pub(crate) fn end_trial(&self, version: &str) {
        self.0.http.trials.end(version);
    }

    /// Records the serial of an uploaded module's signature. Older signatures are refused from then on.
    pub(crate) async fn accept_signature(&self, config: &ModuleConfig) -> Result<(), ModuleError> {
        self.0.loader.accept_signature(config.clone()).await
    }

    pub(crate) fn clear_refusal(&self, name: &str) {
        if let Ok(kept) = self.kept(name) {
            kept.set_refusal(None);
        }
    }

    /// The SHA-256 of the component that a status describes.
    pub(crate) fn sha256(&self, status: &Status) -> Option<String> {
        status
            .module
            .as_ref()
            .map_or_else(|| status.stopped_sha256.clone(), |module| self.0.loader.sha256_of(module))
    }
}
