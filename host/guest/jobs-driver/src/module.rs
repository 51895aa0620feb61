//! The jobs of one module, from one version to the next.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering::SeqCst;
use std::time::Duration;

use numax_jobs::Event;
use numax_runtime::{JobRunner, Module, Runtime};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;

use crate::shared::{Call, Shared};
use crate::version::Version;
use crate::{scope, task};

/// Decides which version of a module runs its jobs. Dropping it interrupts all its attempts, which then do not count.
pub struct ModuleJobs {
    shared: Arc<Shared>,
    /// The version on which new attempts start, with the module's name.
    current: Option<(String, Arc<Version>)>,
    /// The module's name, while it runs in a version without jobs.
    without_jobs: Option<String>,
    /// The earlier versions that still have attempts.
    draining: JoinSet<()>,
    interrupt: CancellationToken,
}

impl ModuleJobs {
    pub(crate) fn new(shared: Arc<Shared>) -> Self {
        Self {
            interrupt: shared.interrupt.child_token(),
            shared,
            current: None,
            without_jobs: None,
            draining: JoinSet::new(),
        }
    }

    /// Starts new attempts on this version, if it has queues. Those of the previous version get `grace` to end.
    /// The datastore must be open.
    pub fn turn_to(&mut self, runtime: &Runtime, module: &Module, grace: Duration) {
        let name = module.name().to_owned();
        if !module.kind().job {
            self.stop(grace);
            self.shared.without_jobs.lock().insert(name.clone());
            self.shared.call(Call::Event(Event::Module(name.clone(), BTreeMap::new())));
            self.without_jobs = Some(name);
            return;
        }
        self.withdraw_without_jobs();
        let shared = &self.shared;
        scope::start(shared);
        task::start(shared);
        if shared.is_restored.load(SeqCst) {
            tracing::warn!(
                module = name,
                "this datastore was restored, so it runs no job until it catches up with a node that was not; \
                 to run jobs without that, use `numax jobs resume`"
            );
        }
        let runner = JobRunner::new(runtime, module);
        let queues = runner.queues();
        let version = Version::new(runner, self.interrupt.child_token());
        let mut versions = shared.versions.lock();
        versions.insert(name.clone(), version.clone());
        shared.call(Call::Event(Event::Module(name.clone(), queues)));
        drop(versions);
        let previous = self.current.replace((name, version));
        self.drain(previous, grace);
    }

    /// Starts no more attempts. Those that run get `grace` to end.
    pub fn stop(&mut self, grace: Duration) {
        let previous = self.withdraw();
        self.drain(previous, grace);
    }

    /// Waits for the attempts of all versions that were replaced or stopped.
    pub async fn drained(&mut self) {
        while self.draining.join_next().await.is_some() {}
    }

    fn withdraw_without_jobs(&mut self) {
        let Some(name) = self.without_jobs.take() else { return };
        self.shared.without_jobs.lock().remove(&name);
        let versions = self.shared.versions.lock();
        // Another module may have got the name already.
        if !versions.contains_key(&name) {
            self.shared.call(Call::Event(Event::Stopped(name)));
        }
    }

    fn withdraw(&mut self) -> Option<(String, Arc<Version>)> {
        self.withdraw_without_jobs();
        let (name, version) = self.current.take()?;
        let mut versions = self.shared.versions.lock();
        // Another module may have got the name already.
        if versions.get(&name).is_some_and(|listed| Arc::ptr_eq(listed, &version)) {
            versions.remove(&name);
            self.shared.call(Call::Event(Event::Stopped(name.clone())));
        }
        Some((name, version))
    }

    fn drain(&mut self, version: Option<(String, Arc<Version>)>, grace: Duration) {
        while self.draining.try_join_next().is_some() {}
        if let Some((name, version)) = version {
            self.draining.spawn(version.drain(name, grace));
        }
    }
}

impl Drop for ModuleJobs {
    fn drop(&mut self) {
        self.withdraw();
        self.interrupt.cancel();
    }
}
