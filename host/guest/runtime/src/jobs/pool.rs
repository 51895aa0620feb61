//! Admits jobs to a module's instances, and keeps instances for the next job if `http.reuse` allows that.

use super::instance::Instance;
use crate::error::RunError;
use crate::module::Module;
use crate::runtime::Runtime;
use numax_limits::{Account, IdleInstances};
use numax_traces::Span;
use parking_lot::Mutex;
use std::collections::VecDeque;
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

/// Idle instances of one module. More are left over from a burst, and would only hold memory.
const MAX_IDLE: usize = 64;

/// The shortest pause between two looks for instances that have been idle too long.
const MIN_EXPIRY_INTERVAL: Duration = Duration::from_millis(10);

pub(super) struct Pool {
    runtime: Runtime,
    module: Module,
    idle: Mutex<Idle>,
    /// Held by the one job that waits in the module's queue. So a request never queues behind a backlog of jobs.
    queued: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Idle {
    /// Longest idle first.
    instances: VecDeque<(Instant, Instance)>,
    /// Whether a task runs [`expire`].
    is_watched: bool,
}

impl Pool {
    pub(super) fn new(runtime: &Runtime, module: &Module) -> Arc<Pool> {
        let (idle, queued) = Default::default();
        let pool = Arc::new(Pool { runtime: runtime.clone(), module: module.clone(), idle, queued });
        runtime.pools().register_idle(Arc::<Pool>::downgrade(&pool));
        pool
    }

    /// Gives an instance. It waits for as long as the module is full.
    ///
    /// # Errors
    /// The instance has failed to start.
    pub(super) async fn admit(&self) -> Result<Instance, RunError> {
        let grant = self.module.grant();
        if !grant.account().has_queued_requests() {
            match self.reuse_or_create().await {
                Err(RunError::Busy(_)) => {}
                admitted => return admitted,
            }
        }
        let _span = Span::queue("instance");
        let _queued = self.queued.lock().await;
        loop {
            match self.runtime.admit(grant, || self.reuse_or_create()).await {
                Err(RunError::Busy(capacity)) => grant.warn_once(&format!(
                    "jobs wait because the module has used its share of the node's {capacity}; lower the `concurrency` of \
                     its queues, or raise its share"
                )),
                admitted => return admitted,
            }
        }
    }

    async fn reuse_or_create(&self) -> Result<Instance, RunError> {
        let mut idle = std::iter::from_fn(|| Some(self.idle.lock().instances.pop_back()?.1));
        match idle.find(Instance::is_reusable) {
            Some(instance) => Ok(instance),
            None => Instance::new(&self.runtime, &self.module).await,
        }
    }

    /// Takes back an instance whose attempt has succeeded.
    pub(super) fn keep(self: &Arc<Self>, instance: Instance) {
        let mut idle = self.idle.lock();
        if !instance.is_reusable() || idle.instances.len() >= MAX_IDLE {
            drop(idle);
            return;
        }
        idle.instances.push_back((Instant::now(), instance));
        let was_watched = std::mem::replace(&mut idle.is_watched, true);
        drop(idle);
        // In a deterministic run nothing may depend on real time.
        if !was_watched && self.runtime.engine().config().deterministic.is_none() {
            numax_tasks::spawn(expire(Arc::downgrade(self), self.module.grant().policy().http().reuse.idle));
        }
        self.runtime.pools().wake_waiters(self.module.grant().account());
    }
}

/// Drops instances that have been idle for `limit`, until the pool has none left.
async fn expire(pool: Weak<Pool>, limit: Duration) {
    loop {
        tokio::time::sleep(limit.max(MIN_EXPIRY_INTERVAL)).await;
        let Some(pool) = pool.upgrade() else { return };
        let mut idle = pool.idle.lock();
        let count = idle.instances.iter().take_while(|(since, _)| since.elapsed() >= limit).count();
        let expired = Vec::from_iter(idle.instances.drain(..count));
        if count > 0 {
            // Freeing their memory can take hundreds of milliseconds.
            numax_tasks::spawn_blocking(move || drop(expired));
        }
        if idle.instances.is_empty() {
            idle.is_watched = false;
            return;
        }
    }
}

impl IdleInstances for Pool {
    fn account(&self) -> &Account {
        self.module.grant().account()
    }

    fn evict_idle_instance(&self) -> bool {
        let Some(instance) = self.idle.lock().instances.pop_front() else { return false };
        // Freeing memory can take longer than the CPU quota of the call that needs it.
        self.module.grant().processors().pay_for(|| drop(instance));
        true
    }
}
