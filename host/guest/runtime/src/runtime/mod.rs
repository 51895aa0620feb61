//! The runtime: what all modules of a node share, and commands.

mod stack;
mod stderr;
mod store;
mod tables;

pub(crate) use stack::FRAME;
pub(crate) use stderr::with_stderr;
pub(crate) use store::{begin_call, classify};
pub use tables::QueryError;

use crate::backend::Backend;
use crate::error::RunError;
use crate::grant::ModuleGrant;
use crate::instance::Data;
use crate::module::{Engine, Module};
use crate::opaque::Opaque;
use crate::outbound::{Tls, Uplink};
use crate::session::{NodeState, Session};
use crate::wasi::{DiskReserve, Stdio};
use bytes::Bytes;
use numax_limits::{CpuMeter, InstancePermit, Pools, Quota, Role, metered};
use std::sync::Arc;
use store::new_store;
use tokio::sync::mpsc::Sender;

/// Runs modules. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    inner: Opaque<Inner>,
}

struct Inner {
    engine: Engine,
    backend: Arc<dyn Backend>,
    node: Arc<NodeState>,
    uplink: Arc<Uplink>,
    disk_reserve: DiskReserve,
}

impl Runtime {
    /// A runtime on an engine and a node.
    pub fn new(engine: Engine, backend: Arc<dyn Backend>) -> Runtime {
        let node = NodeState::new(engine.new_pools());
        let uplink = Arc::new(Uplink {
            backend: backend.clone(),
            pools: node.pools.clone(),
            tls: Tls::default(),
            timeout: engine.config().connect_timeout,
            deterministic: engine.config().deterministic.is_some(),
        });
        let disk_reserve = DiskReserve {
            set: engine.config().disk_reserve,
            datastore: backend.disk(),
            stored: backend.stored(),
        };
        Runtime { inner: Opaque::new(Inner { engine, backend, node, uplink, disk_reserve }) }
    }

    /// The engine.
    pub fn engine(&self) -> &Engine {
        &self.inner.engine
    }

    /// The node.
    pub fn backend(&self) -> &Arc<dyn Backend> {
        &self.inner.backend
    }

    /// How many instances live now, of all modules: those that run and those that wait for their next request.
    pub fn instances(&self) -> usize {
        usize::try_from(self.pools().live_instances()).unwrap_or(usize::MAX)
    }

    /// The pools that all modules share.
    pub(crate) fn pools(&self) -> &Arc<Pools> {
        &self.inner.node.pools
    }

    /// Calls `attempt` until it gets an instance for a request, in the module's queue.
    ///
    /// # Errors
    /// [`RunError::Busy`] after the queue timeout, and any other error of `attempt` at once.
    pub(crate) async fn admit<T, F: Future<Output = Result<T, RunError>>>(
        &self,
        grant: &ModuleGrant,
        attempt: impl FnMut() -> F,
    ) -> Result<T, RunError> {
        let is_full = |result: &_| matches!(result, Err(RunError::Busy(_)));
        let admitted = numax_limits::admit(self.pools(), grant.account(), attempt, is_full).await;
        admitted.unwrap_or_else(|| Err(self.full(grant)))
    }

    /// A session without an instance, for work that the host does on a module's behalf. Poll it under its meter.
    pub(crate) fn host_session(&self, grant: Arc<ModuleGrant>) -> (Session, Arc<CpuMeter>) {
        let quota = Some(self.engine().config().call_cpu);
        let cpu = Arc::new(CpuMeter::new(quota, grant.processors().clone(), self.engine().wasm().ticks()));
        (
            Session::new(grant, self.backend().clone(), self.inner.node.clone(), cpu.clone(), Role::Request),
            cpu,
        )
    }

    /// A store for an instance that serves requests, unless the module is full.
    pub(crate) fn request_slot(&self, module: &Module) -> Result<Slot, RunError> {
        let permit = InstancePermit::for_request(self.pools(), module.grant().account());
        self.slot(permit, module, Stdio::Log, Role::Starting)
    }

    /// A store for the instance that runs a module's handlers.
    pub(crate) fn handler_slot(&self, module: &Module) -> Result<Slot, RunError> {
        let permit = InstancePermit::for_handlers(self.pools(), module.grant().account());
        let mut slot = self.slot(permit, module, Stdio::Log, Role::LongLived)?;
        slot.store.data_mut().session.grant_handler_allowance();
        Ok(slot)
    }

    fn slot(
        &self,
        permit: Option<InstancePermit>,
        module: &Module,
        stdio: Stdio,
        role: Role,
    ) -> Result<Slot, RunError> {
        let permit = permit.ok_or_else(|| self.full(module.grant()))?;
        Ok(Slot { store: new_store(self, module, stdio, role)?, _permit: permit })
    }

    /// The error for a module that cannot start another instance.
    fn full(&self, grant: &ModuleGrant) -> RunError {
        match self.pools().bottleneck(grant.account()) {
            Quota::Instances => too_many_instances(self.engine()),
            _ => RunError::out_of_memory(self.pools().total_memory()),
        }
    }

    /// Runs a command to its end and returns its exit code. Its output is this process's own.
    ///
    /// An exit with 0 commits what the command wrote, and is reported when that is durable; any other code rolls the
    /// last turn back.
    ///
    /// # Errors
    /// See [`RunError`].
    pub async fn run_command(&self, module: &Module) -> Result<i32, RunError> {
        self.command(module, Stdio::Inherit).await
    }

    /// The same beside other modules: its standard output goes no faster than they may log.
    ///
    /// # Errors
    /// See [`RunError`].
    pub async fn run_command_beside(&self, module: &Module) -> Result<i32, RunError> {
        self.command(module, Stdio::Shared).await
    }

    /// The same for somebody elsewhere, who gets its standard output, and error.
    ///
    /// # Errors
    /// See [`RunError`].
    pub async fn run_command_for(
        &self,
        module: &Module,
        output: [Sender<Bytes>; 2],
    ) -> Result<i32, RunError> {
        self.command(module, Stdio::To(output)).await
    }

    async fn command(&self, module: &Module, stdio: Stdio) -> Result<i32, RunError> {
        let Some(command) = &module.exports().command else {
            return Err(RunError::NoExport { module: module.name().to_owned(), export: "wasi:cli/run" });
        };
        self.prepare_tables(module).await?;
        let permit = InstancePermit::acquire(self.pools(), module.grant().account());
        let mut slot = self.slot(permit, module, stdio, Role::LongLived)?;
        let store = &mut slot.store;
        let meter = store.data().cpu.clone();
        let gate = store.data().session.gate().clone();
        let run = Box::pin(async {
            match command.run(store).await? {
                Ok(()) => store.data_mut().session.commit().await.map(|()| 0).map_err(Into::into),
                Err(()) => {
                    store.data_mut().session.fail_turn().await?;
                    Ok(1)
                }
            }
        });
        let ended: wasmtime::Result<i32> = metered(&meter, run).await;
        // The process may exit next, so the chunks of unfinished uploads cannot be left to a background task.
        store.data_mut().session.end_uploads().await;
        let code = match ended {
            Ok(code) => code,
            Err(e) => match RunError::exit_code(&e) {
                Some(code) => code,
                None => return Err(classify(e, module)),
            },
        };
        // The exit code tells the caller that everything is safe; so it waits for that.
        if gate.wait(gate.tag()).await {
            gate.confirm(gate.take_written()).await?;
            Ok(code)
        } else {
            Err(RunError::Commit("the command's writes could not be made durable".to_owned()))
        }
    }
}

/// A store with its instance permit.
pub(crate) struct Slot {
    pub(crate) store: wasmtime::Store<Data>,
    // Released after the store is dropped.
    _permit: InstancePermit,
}

/// There is no permit for another instance.
fn too_many_instances(engine: &Engine) -> RunError {
    RunError::Busy(format!("{} instances", engine.max_instances()))
}
