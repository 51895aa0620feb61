//! Pre-initialisation: an interpreter reads a module while that is built, and its memory afterwards is the module's snapshot.
//!
//! It happens here so that builds and nodes share the interpreter's machine code. The instance has clocks, randomness and the
//! folders that it is given; no network, no environment, and nothing of numax.

use crate::engine::WasmEngine;
use std::path::PathBuf;
use std::time::Duration;
use wasmtime::component::{Linker, ResourceTable, WasmList};
use wasmtime::{Store, bail};
use wasmtime_wasi::p2::pipe::MemoryOutputPipe;
use wasmtime_wasi::{FsPerms, WasiCtx, WasiCtxView, WasiView};

/// Bytes that an interpreter may print; writing more is an error for it.
const OUTPUT: usize = 1 << 20;

/// One run of an interpreter.
#[derive(Debug)]
pub struct Preinit<'a> {
    /// A component that imports WASI's command line world at most, and exports `load: func(what: string) -> result<_, string>`
    /// and `seal: func() -> list<u8>`, which gives its memory.
    pub component: &'a [u8],
    /// What `load` is called with.
    pub argument: &'a str,
    /// Folders that it may read, by their paths in the guest.
    pub read: &'a [(&'a str, PathBuf)],
    /// Folders that it may write, too.
    pub write: &'a [(&'a str, PathBuf)],
    /// How long `load` may take.
    pub limit: Duration,
}

/// What came of a [`Preinit`].
#[derive(Debug)]
pub struct Preinitialised {
    /// Standard output and standard error, mixed.
    pub output: String,
    /// The memory; or the error of `load`, or why it did not return.
    pub memory: Result<Vec<u8>, String>,
}

struct State {
    wasi: WasiCtx,
    table: ResourceTable,
}

impl WasiView for State {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView { ctx: &mut self.wasi, table: &mut self.table }
    }
}

impl WasmEngine {
    /// Compiles a component into the cache, so that it starts at once later. Blocking.
    ///
    /// # Errors
    /// Why it cannot be compiled.
    pub fn precompile(&self, component: Vec<u8>) -> Result<(), String> {
        self.compile(&mut component.into()).map(drop).map_err(|error| format!("{error:#}"))
    }

    /// Has an interpreter load a module. Blocking.
    pub fn preinitialise(&self, job: &Preinit<'_>) -> Preinitialised {
        let output = MemoryOutputPipe::new(OUTPUT);
        // A thread of its own, since the caller's may belong to another tokio runtime.
        let memory = match std::thread::scope(|scope| scope.spawn(|| self.load(job, &output)).join()) {
            Ok(memory) => memory.map_err(|error| error.root_cause().to_string()),
            Err(panic) => std::panic::resume_unwind(panic),
        };
        Preinitialised { output: String::from_utf8_lossy(&output.contents()).into_owned(), memory }
    }

    fn load(&self, job: &Preinit<'_>, output: &MemoryOutputPipe) -> wasmtime::Result<Vec<u8>> {
        let compiled = self.compile(&mut job.component.to_vec().into())?;
        let mut linker = Linker::new(self.wasmtime());
        wasmtime_wasi::p2::add_to_linker_async(&mut linker)?;
        compiled.offer(&mut linker)?;

        let mut wasi = WasiCtx::builder();
        wasi.stdout(output.clone()).stderr(output.clone()).allow_tcp(false).allow_udp(false);
        for (folders, perms) in [(job.read, FsPerms::ReadOnly), (job.write, FsPerms::ReadWrite)] {
            for (guest, host) in folders {
                wasi.allow_blocking_current_thread(true).preopened_dir(host, guest, perms)?;
            }
        }
        let mut store =
            Store::new(self.wasmtime(), State { wasi: wasi.build(), table: ResourceTable::new() });
        // `seal` hands over all of the memory in one list.
        store.set_hostcall_fuel(usize::MAX);
        store.epoch_deadline_async_yield_and_update(1);

        let calls = async {
            let instance = linker.instantiate_async(&mut store, &compiled.component).await?;
            let load = instance.get_typed_func::<(&str,), (Result<(), String>,)>(&mut store, "load")?;
            if let (Err(error),) = load.call_async(&mut store, (job.argument,)).await? {
                bail!("{error}");
            }
            let seal = instance.get_typed_func::<(), (WasmList<u8>,)>(&mut store, "seal")?;
            let (memory,) = seal.call_async(&mut store, ()).await?;
            Ok(memory.as_le_slice(&store).to_vec())
        };
        let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
        match runtime.block_on(async { tokio::time::timeout(job.limit, calls).await }) {
            Ok(memory) => memory,
            Err(_) => bail!("the module's top-level code did not finish within {:?}", job.limit),
        }
    }
}
