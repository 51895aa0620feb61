//! Making stores, and making sense of how a call in one ended.

use super::stack::{describe, stack};
use super::{Runtime, too_many_instances};
use crate::deterministic::FUEL_PER_MS;
use crate::error::RunError;
use crate::instance::{Data, Handles, MAX_HANDLES, Outputs, Preempt};
use crate::module::Module;
use crate::outbound::{Network, sockets::Sockets};
use crate::session::{Quota, Session};
use crate::wasi::{self, Hooks, LineLog, Stdio};
use numax_limits::{CpuMeter, Role};
use std::sync::Arc;
use std::time::Duration;
use wasmtime::component::{ResourceTable, ResourceTableError};
use wasmtime::{Store, Trap, UpdateDeadline};

/// Bytes that one call of a host function may make the host copy out of the guest. The largest argument of ours is a
/// value of 1 MiB; body chunks are smaller.
const HOSTCALL_BYTES: usize = 16 << 20;

/// Fuel after which a guest of a deterministic run lets others go on: some milliseconds.
const FUEL_SLICE: u64 = 10_000_000;

/// A store for an instance of a module.
///
/// # Errors
/// If there is no memory for it. [`RunError::Unavailable`] if the engine does not count fuel and should: a fault of ours.
pub(super) fn new_store(
    runtime: &Runtime,
    module: &Module,
    stdio: Stdio,
    role: Role,
) -> Result<Store<Data>, RunError> {
    let engine = runtime.engine();
    let deterministic = engine.config().deterministic.clone();
    let grant = module.grant();
    let quota = grant.policy().quotas().cpu_ms_per_run.map(Duration::from_millis);
    // A command is started by the operator, who sees how long it takes. All else is asked for by others.
    let quota = quota.or_else(|| matches!(stdio, Stdio::Log).then(|| engine.config().call_cpu));
    let wasm = engine.wasm_for(grant.policy().wasi()).map_err(|e| RunError::Unavailable(format!("{e:#}")))?;
    let cpu = Arc::new(CpuMeter::new(quota, grant.processors().clone(), wasm.ticks()));
    let mut session =
        Session::new(grant.clone(), runtime.backend().clone(), runtime.inner.node.clone(), cpu.clone(), role);
    let mut table = ResourceTable::new();
    table.set_max_capacity(MAX_HANDLES);
    let network = Network {
        uplink: runtime.inner.uplink.clone(),
        grant: grant.clone(),
        resolver: module.state().resolver.clone(),
    };
    let errors = LineLog::new(grant.clone(), "stderr");
    let is_command = !matches!(stdio, Stdio::Log);
    let mut context = wasi::context(grant, runtime.backend(), stdio, &errors, deterministic.as_ref());
    let stdin = if is_command { module.stdin() } else { &wasi::Stdin::Empty };
    stdin.connect(&mut context, grant.policy());
    context.envs(module.env()).args(module.args());
    let sockets = Sockets::new(&network, &mut context);
    let mut context = context.build();
    context.filesystem().clone_from(module.folders());
    session.memory.grow(module.overhead())?;
    let data = Data {
        table,
        handles: Handles::default(),
        wasi: context,
        http: crate::linker::headers::context(),
        hooks: Hooks { gate: session.gate().clone(), network },
        sockets,
        session,
        legacy: None,
        #[cfg(feature = "experimental-crdts")]
        merger: module
            .exports()
            .crdt
            .clone()
            .map(|component| crate::instance::Merger::Linked { component, overhead: module.overhead() }),
        #[cfg(feature = "wasi-03")]
        concurrent: crate::instance::concurrent::Concurrent::default(),
        outputs: Outputs::default(),
        errors,
        disk: module.state().disk.clone(),
        disk_reserve: runtime.inner.disk_reserve,
        cpu: cpu.clone(),
        deterministic,
    };
    let mut store = Store::new(wasm.wasmtime(), data);
    store.limiter_async(|data| &mut data.session.memory);
    // With room for resources of the guest's own, so that the host's table is full first and says why.
    store.set_max_component_handles(2 * MAX_HANDLES);
    store.set_hostcall_fuel(HOSTCALL_BYTES);
    if store.data().deterministic.is_none() {
        store.call_hook_async(Preempt);
        #[cfg(feature = "wasi-03")]
        crate::instance::concurrent::install_hook(&mut store);
        let engine = engine.clone();
        store.epoch_deadline_callback(move |store| {
            if let Some(profiles) = engine.wasm().profiles() {
                profiles.sample(store.data().session.grant().name(), &store);
            }
            let slice = cpu.tick().map_err(|quota| store.data().session.out_of_cpu(quota))?;
            Ok(UpdateDeadline::YieldCustom(1, Box::pin(slice)))
        });
    }
    begin_call(&mut store)?;
    Ok(store)
}

/// Lets an instance run until the next tick; one of a deterministic run gets the fuel for its next call.
pub(crate) fn begin_call(store: &mut Store<Data>) -> Result<(), RunError> {
    store.data_mut().session.begin_database_call(None);
    if store.data().deterministic.is_none() {
        // A larger deadline would make a spinning guest unstoppable until then; one that has passed would stop it at once.
        store.set_epoch_deadline(1);
        return Ok(());
    }
    let quota = store.data().session.grant().policy().quotas().cpu_ms_per_run;
    let fuel = quota.map_or(u64::MAX, |ms| ms.saturating_mul(FUEL_PER_MS));
    let set = store.set_fuel(fuel).and_then(|()| store.fuel_async_yield_interval(Some(FUEL_SLICE)));
    set.map_err(|e| RunError::Unavailable(format!("the engine does not count instructions: {e}")))
}

/// Says why a call failed, and counts its trap.
pub(crate) fn classify(error: wasmtime::Error, module: &Module) -> RunError {
    let error = cause(error, module);
    module.grant().count_trap(&error);
    error
}

fn cause(error: wasmtime::Error, module: &Module) -> RunError {
    if error.downcast_ref::<wasmtime::PoolConcurrencyLimitError>().is_some() {
        return too_many_instances(module.engine());
    }
    if error.downcast_ref::<Trap>() == Some(&Trap::OutOfFuel) {
        module.grant().exceeded(Quota::Cpu);
        return RunError::Fuel { stack: stack(&error) };
    }
    if let Some(&RunError::CpuQuota { quota, .. }) = error.downcast_ref() {
        return RunError::CpuQuota { quota, stack: stack(&error) };
    }
    if matches!(error.downcast_ref(), Some(ResourceTableError::Full)) {
        module.grant().exceeded(Quota::Handles);
        return RunError::Handles { limit: MAX_HANDLES };
    }
    // A command's exit is its end, and was looked at before.
    if let Some(code) = RunError::exit_code(&error) {
        return RunError::Exit { code };
    }
    match error.downcast::<RunError>() {
        Ok(ours) => ours,
        Err(error) => {
            // A trap costs many times a call: its stack is walked, named and logged.
            module.grant().processors().make_heavy();
            RunError::Trap(describe(&error))
        }
    }
}
