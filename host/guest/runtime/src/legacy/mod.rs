//! The legacy shim: core modules of numax 0.1, which import functions from `nx` and perhaps WASI preview 1.
//!
//! A legacy module is a command. It runs in the same kind of store as a component, so limits, turns and the
//! [`Session`](crate::session::Session) with its authorisation are the same; this folder only translates pointers and
//! error codes. docs/guides/legacy.md describes the ABI and where it differs from 0.1.

mod call;
mod crdt;
mod db;
mod linker;
mod preview1;
mod rga;
mod system;

pub(crate) use linker::import_status;

use crate::instance::{Data, LegacySettings, LegacyState};
use numax_policy::legacy::ENTRY_POINTS;
use wasmtime::{ExternType, InstancePre, Result, Store, bail};
use wasmtime_wasi::{WasiCtxBuilder, WasiView};

/// A linked core module.
pub(crate) struct Program {
    pre: InstancePre<Data>,
    entry: &'static str,
    settings: LegacySettings,
}

impl Data {
    /// The shim's state. The first call moves the store's WASI context into it, because preview 1 must own that.
    fn legacy(&mut self) -> &mut LegacyState {
        self.legacy.get_or_insert_with(|| {
            let mut wasi = WasiCtxBuilder::new().build_p1();
            std::mem::swap(wasi.ctx().ctx, &mut self.wasi);
            Box::new(LegacyState { wasi, settings: LegacySettings::default(), first_reading: None })
        })
    }
}

impl Program {
    /// Links a module and finds its entry point.
    pub(crate) fn link(module: &wasmtime::Module, settings: LegacySettings) -> Result<Program> {
        let pre = linker::build(module.engine())?.instantiate_pre(module)?;
        let fits = |name: &&str| match module.get_export(name) {
            Some(ExternType::Func(ty)) => ty.params().len() == 0 && ty.results().len() == 0,
            _ => false,
        };
        let Some(entry) = ENTRY_POINTS.into_iter().find(fits) else {
            bail!("its `run` or `_start` must be a function without parameters and results");
        };
        Ok(Program { pre, entry, settings })
    }

    /// Runs the module to its end. The last turn is left open.
    pub(crate) async fn run(&self, store: &mut Store<Data>) -> Result<()> {
        store.data_mut().legacy().settings = self.settings.clone();
        let instance = self.pre.instantiate_async(&mut *store).await?;
        instance.get_typed_func::<(), ()>(&mut *store, self.entry)?.call_async(store, ()).await
    }
}
