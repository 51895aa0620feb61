//! What a store holds beside the component.

use super::handles::Handles;
use super::legacy::LegacyState;
use crate::deterministic::Deterministic;
use crate::gate::body::Tags;
use crate::outbound::Lingering;
use crate::outbound::sockets::Sockets;
use crate::session::Session;
use crate::wasi::folders::ClosedElsewhere;
use crate::wasi::{DiskReserve, DiskUsage, Hooks, LineLog};
use numax_limits::{FilePermit, Reservation};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::net::SocketAddr;
use std::sync::Arc;
use wasmtime::component::{Resource, ResourceTable};
use wasmtime_wasi::{WasiCtx, WasiCtxView, WasiView};
use wasmtime_wasi_http::{WasiHttpCtx, WasiHttpCtxView, WasiHttpView};

/// The data of a store.
pub(crate) struct Data {
    pub(crate) table: ResourceTable,
    pub(crate) handles: Handles,
    pub(crate) wasi: WasiCtx,
    /// Only a core module has it.
    pub(crate) legacy: Option<Box<LegacyState>>,
    /// Only a component that defines a type has it.
    #[cfg(feature = "experimental-crdts")]
    pub(crate) merger: Option<Merger>,
    #[cfg(feature = "wasi-03")]
    pub(crate) concurrent: super::concurrent::Concurrent,
    pub(crate) http: WasiHttpCtx,
    pub(crate) hooks: Hooks,
    pub(crate) sockets: Sockets,
    pub(crate) session: Session,
    pub(crate) outputs: Outputs,
    /// Its standard error, where that goes to the log.
    pub(crate) errors: LineLog,
    pub(crate) disk: Arc<DiskUsage>,
    pub(crate) disk_reserve: DiskReserve,
    pub(crate) cpu: Arc<numax_limits::CpuMeter>,
    /// What it takes instead of the machine, in a run that repeats.
    pub(crate) deterministic: Option<Arc<Deterministic>>,
}

/// Who merges for an instance. A component cannot be called while it calls the host, so this is a second instance of it. In the
/// same store it has the same limits of memory and CPU time.
#[cfg(feature = "experimental-crdts")]
pub(crate) enum Merger {
    Linked { component: wasmtime::component::InstancePre<Data>, overhead: usize },
    Running(MergeFunction),
}

#[cfg(feature = "experimental-crdts")]
type MergeFunction = wasmtime::component::TypedFunc<(Vec<u8>, Vec<u8>), (Vec<u8>,)>;

/// The instance's open outputs, by the number of their handle in the resource table.
#[derive(Default)]
pub(crate) struct Outputs {
    /// Bodies that `finish` will end.
    pub(crate) bodies: HashMap<u32, Arc<Tags>>,
    /// Standard streams, which are no commit points. Numbers are reused, so one leaves when its stream is dropped.
    pub(crate) stdio: HashSet<u32>,
    /// The streams of response bodies. Writing to them may end a locked turn.
    pub(crate) responses: HashSet<u32>,
    /// Memory for heads that it builds, by their place.
    pub(crate) heads: HashMap<u32, Reservation>,
    /// The bodies of answers that have none: to HEAD, and 304. Their heads announce the length of another answer's.
    pub(crate) bodiless: HashSet<u32>,
    /// Whether the request that it answers is a HEAD.
    pub(crate) is_head: bool,
    /// Streams to sockets and files, which have no gate of their own.
    pub(crate) direct: BTreeMap<u32, Direct>,
    /// The permit of its sockets and files.
    open: BTreeMap<u32, FilePermit>,
    /// Instead, of those that are connections.
    connected: BTreeMap<u32, Lingering>,
    /// Its files once more, so that the table, which is dropped first, closes none.
    pub(crate) files: BTreeMap<u32, Arc<ClosedElsewhere>>,
}

/// Where a stream without a gate leads, or comes from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Direct {
    Socket,
    File,
}

impl Outputs {
    /// Keeps the permit of a socket or a file until it is closed.
    pub(crate) fn opened<T: 'static>(&mut self, handle: Resource<T>, permit: FilePermit) -> Resource<T> {
        self.open.insert(handle.rep(), permit);
        handle
    }

    /// A socket has connected. Its permit now lasts until the kernel has sent all its bytes.
    pub(crate) fn connected(&mut self, handle: u32, local: SocketAddr, remote: SocketAddr) {
        self.connected
            .extend(self.open.remove(&handle).map(|permit| (handle, Lingering::new(permit, local, remote))));
    }

    /// Forgets a handle that has been dropped.
    pub(crate) fn closed(&mut self, handle: u32) {
        self.stdio.remove(&handle);
        self.responses.remove(&handle);
        self.direct.remove(&handle);
        self.open.remove(&handle);
        self.connected.remove(&handle);
        self.files.remove(&handle);
    }
}

impl WasiView for Data {
    fn ctx(&mut self) -> WasiCtxView<'_> {
        WasiCtxView { ctx: &mut self.wasi, table: &mut self.table }
    }
}

impl WasiHttpView for Data {
    fn http(&mut self) -> WasiHttpCtxView<'_> {
        WasiHttpCtxView { ctx: &mut self.http, table: &mut self.table, hooks: &mut self.hooks }
    }
}
