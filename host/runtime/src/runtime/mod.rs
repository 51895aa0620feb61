//! The runtime: what all modules of a node share, and commands.

mod stack;
mod store;

pub(crate) use stack::FRAME;
pub(crate) use store::{begin_call, classify};

use crate::backend::Backend;
use crate::cpu::metered;
use crate::engine::Engine;
use crate::error::RunError;
use crate::instance::{Data, Resident};
use crate::module::Module;
use crate::outbound::{Ports, Tables, Tls, Uplink};
use crate::shares::{Place, Shares};
use crate::wasi::{DiskReserve, Stdio};
use crate::wired::Wired;
use bytes::Bytes;
use std::sync::Arc;
use store::new_store;
use tokio::sync::mpsc::Sender;

/// Runs modules. Cheap to clone.
#[derive(Clone)]
pub struct Runtime {
    inner: Arc<Inner>,
}

struct Inner {
    engine: Engine,
    backend: Arc<dyn Backend>,
    shares: Arc<Shares>,
    uplink: Arc<Uplink>,
    disk_reserve: DiskReserve,
}

impl Runtime {
    /// A runtime on an engine and a node.
    pub fn new(engine: Engine, backend: Arc<dyn Backend>) -> Runtime {
        let shares = Arc::new(Shares::of(&engine));
        let uplink = Arc::new(Uplink {
            backend: backend.clone(),
            shares: shares.clone(),
            ports: Ports::default(),
            tables: Tables::default(),
            tls: Tls::default(),
            timeout: engine.connect_timeout(),
            deterministic: engine.deterministic().is_some(),
        });
        let disk_reserve =
            DiskReserve { set: engine.disk_reserve(), datastore: backend.disk(), stored: backend.stored() };
        Runtime { inner: Arc::new(Inner { engine, backend, shares, uplink, disk_reserve }) }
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
        usize::try_from(self.inner.shares.instances()).unwrap_or(usize::MAX)
    }

    /// What all instances share.
    pub(crate) fn shares(&self) -> &Arc<Shares> {
        &self.inner.shares
    }

    /// A store for an instance of a module.
    pub(crate) fn slot(&self, module: &Module, stdio: Stdio) -> Result<Slot, RunError> {
        // Those are commands beside other modules.
        let wires = matches!(stdio, Stdio::Shared | Stdio::To(_));
        self.slot_in(self.inner.shares.place(module.grant()), module, stdio, wires)
    }

    /// The same for the one that has its timers and handlers.
    pub(crate) fn resident_slot(&self, module: &Module) -> Result<Slot, RunError> {
        let mut slot =
            self.slot_in(self.inner.shares.resident_place(module.grant()), module, Stdio::Log, true)?;
        slot.store.data_mut().session.make_resident();
        slot.store.data_mut().session.memory.set_caller(Some(Resident::of(module.grant())));
        Ok(slot)
    }

    fn slot_in(
        &self,
        place: Option<Place>,
        module: &Module,
        stdio: Stdio,
        wires: bool,
    ) -> Result<Slot, RunError> {
        let place = place.ok_or_else(|| too_many_instances(&self.inner.engine))?;
        let wired = if wires { self.inner.shares.wire(module.grant()) } else { Wired::default() };
        Ok(Slot { store: new_store(self, module, stdio, wired)?, _place: place })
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
        let mut slot = self.slot(module, stdio)?;
        let store = &mut slot.store;
        store.data_mut().session.memory.set_caller(Some(Resident::of(module.grant())));
        let (meter, gate) = (store.data().cpu.clone(), store.data().session.gate().clone());
        let run = Box::pin(async {
            match command.run(store).await? {
                Ok(()) => store.data_mut().session.commit().await.map(|()| 0).map_err(Into::into),
                Err(()) => {
                    store.data_mut().session.rollback();
                    Ok(1)
                }
            }
        });
        let ended: wasmtime::Result<i32> = metered(&meter, run).await;
        let code = match ended {
            Ok(code) => code,
            Err(e) => match RunError::exit_code(&e) {
                Some(code) => code,
                None => return Err(classify(e, module)),
            },
        };
        // The exit code tells the caller that everything is safe; so it waits for that.
        if gate.wait(gate.tag()).await {
            Ok(code)
        } else {
            Err(RunError::Commit("what the command wrote did not become durable".to_owned()))
        }
    }
}

/// A store with its place among the node's instances.
pub(crate) struct Slot {
    pub(crate) store: wasmtime::Store<Data>,
    // Free when the store is gone.
    _place: Place,
}

/// There is no place for another instance.
fn too_many_instances(engine: &Engine) -> RunError {
    RunError::Busy(format!("{} instances", engine.max_instances()))
}
