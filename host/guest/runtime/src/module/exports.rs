//! The exports that numax calls: each optional, each with bindings of its own.

use super::ModuleKind;
use crate::api::bindings::{
    CommandPre, ProxyIndices, change, lifecycle, message, peer, remote_op, request, tick,
};
use crate::compat::keyvalue::WatcherIndices;
use crate::instance::Data;
use crate::legacy::Program;
use numax_engine::Loaded;
use numax_policy::{Handler, Surface};
use wasmtime::Store;
use wasmtime::component::{ComponentExportIndex, InstancePre};

/// What was found.
#[derive(Default)]
pub(crate) struct Exports {
    /// None for a core module.
    pre: Option<InstancePre<Data>>,
    _loaded: Loaded,
    pub(crate) command: Option<Command>,
    pub(crate) watcher: Option<WatcherIndices>,
    pub(crate) http: Option<Http>,
    pub(crate) lifecycle: Option<lifecycle::WithLifecycleIndices>,
    pub(crate) tick: Option<tick::WithTickIndices>,
    pub(crate) change: Option<change::WithChangeIndices>,
    pub(crate) remote_op: Option<remote_op::WithRemoteOpIndices>,
    pub(crate) message: Option<message::WithMessageIndices>,
    pub(crate) peer: Option<peer::WithPeerIndices>,
    /// The function `on-job`.
    pub(crate) job: Option<ComponentExportIndex>,
    #[cfg(feature = "experimental-crdts")]
    pub(crate) crdt: Option<InstancePre<Data>>,
}

/// What answers requests.
pub(crate) enum Http {
    /// WASI 0.2, and perhaps `request-handler` beside it.
    Proxy(ProxyIndices, Option<request::WithRequestIndices>),
    #[cfg(feature = "wasi-03")]
    Service(wasmtime_wasi_http::p3::bindings::ServicePre<Data>),
}

impl Http {
    /// A component that exports both versions is served through WASI 0.3.
    fn find(names: &[String], pre: &InstancePre<Data>) -> Result<Option<Http>, String> {
        #[cfg(feature = "wasi-03")]
        if let name @ Some(_) = Handler::Service.among(names) {
            let service = || wasmtime_wasi_http::p3::bindings::ServicePre::new(pre.clone());
            return Ok(optional(name, service)?.map(Http::Service));
        }
        let one_call = optional(Handler::Request.among(names), || request::WithRequestIndices::new(pre))?;
        let proxy = optional(Handler::Http.among(names), || ProxyIndices::new(pre))?;
        Ok(proxy.map(|proxy| Http::Proxy(proxy, one_call)))
    }
}

/// What is run to its end.
pub(crate) enum Command {
    Component(CommandPre<Data>),
    #[cfg(feature = "wasi-03")]
    Concurrent(wasmtime_wasi::p3::bindings::CommandPre<Data>),
    Legacy(Program),
}

impl Command {
    /// A component that exports both versions is run through WASI 0.3.
    fn find(names: &[String], pre: &InstancePre<Data>) -> Result<Option<Command>, String> {
        #[cfg(feature = "wasi-03")]
        if let name @ Some(_) = names.iter().find(|name| name.starts_with("wasi:cli/run@0.3.")) {
            let command = || wasmtime_wasi::p3::bindings::CommandPre::new(pre.clone());
            return Ok(optional(name, command)?.map(Command::Concurrent));
        }
        optional(Handler::Run.among(names), || CommandPre::new(pre.clone()).map(Command::Component))
    }

    /// Makes an instance and runs it. The inner result is the guest's own; the last turn is left open.
    pub(crate) async fn run(&self, store: &mut Store<Data>) -> wasmtime::Result<Result<(), ()>> {
        match self {
            Command::Component(pre) => {
                pre.instantiate_async(&mut *store).await?.wasi_cli_run().call_run(store).await
            }
            #[cfg(feature = "wasi-03")]
            Command::Concurrent(pre) => {
                let command = pre.instantiate_async(&mut *store).await?;
                crate::instance::concurrent::drive(store, move |accessor| {
                    Box::pin(async move { command.wasi_cli_run().call_run(accessor).await })
                })
                .await
            }
            Command::Legacy(program) => program.run(store).await.map(Ok),
        }
    }
}

impl Exports {
    /// The exports of a core module.
    pub(crate) fn legacy(program: Program) -> Exports {
        Exports { command: Some(Command::Legacy(program)), ..Exports::default() }
    }

    /// The linked component.
    pub(crate) fn component(&self) -> wasmtime::Result<&InstancePre<Data>> {
        self.pre.as_ref().ok_or_else(|| wasmtime::Error::msg("a core module has no handlers"))
    }

    /// Looks for each of them. An export that is there under the right name with the wrong type is an error and not an
    /// absence.
    pub(crate) fn find(
        surface: &Surface,
        pre: &InstancePre<Data>,
        loaded: Loaded,
    ) -> Result<Exports, String> {
        let names = &surface.exports;
        let has = |handler: Handler| handler.among(names);
        let watcher = has(Handler::Watcher);
        let job = has(Handler::Job);
        Ok(Exports {
            watcher: optional(watcher, || {
                WatcherIndices::new(pre.component(), watcher.map_or("", String::as_str))
            })?,
            command: if surface.has_stub_main() { None } else { Command::find(names, pre)? },
            http: Http::find(names, pre)?,
            lifecycle: optional(has(Handler::Lifecycle), || lifecycle::WithLifecycleIndices::new(pre))?,
            tick: optional(has(Handler::Tick), || tick::WithTickIndices::new(pre))?,
            change: optional(has(Handler::Change), || change::WithChangeIndices::new(pre))?,
            remote_op: optional(has(Handler::RemoteOp), || remote_op::WithRemoteOpIndices::new(pre))?,
            message: optional(has(Handler::Message), || message::WithMessageIndices::new(pre))?,
            peer: optional(has(Handler::Peer), || peer::WithPeerIndices::new(pre))?,
            job: optional(job, || on_job(pre, job.map_or("", String::as_str)))?,
            #[cfg(feature = "experimental-crdts")]
            crdt: names.iter().any(|name| name == crate::crdts::EXPORT).then(|| pre.clone()),
            pre: Some(pre.clone()),
            _loaded: loaded,
        })
    }

    pub(crate) fn kind(&self) -> ModuleKind {
        ModuleKind {
            command: self.command.is_some(),
            http: self.http.is_some(),
            lifecycle: self.lifecycle.is_some(),
            tick: self.tick.is_some(),
            change: self.change.is_some() || self.remote_op.is_some() || self.watcher.is_some(),
            message: self.message.is_some(),
            peer: self.peer.is_some(),
            job: self.job.is_some(),
        }
    }
}

/// The function of the export `job-handler`, which has this name in the component.
fn on_job(pre: &InstancePre<Data>, export: &str) -> wasmtime::Result<ComponentExportIndex> {
    let interface = pre.component().get_export_index(None, export);
    let function = pre.component().get_export_index(interface.as_ref(), "on-job");
    function.ok_or_else(|| wasmtime::Error::msg("it lacks on-job"))
}

/// The bindings of the export with this name, if there is one.
fn optional<P>(
    name: Option<&String>,
    make: impl FnOnce() -> wasmtime::Result<P>,
) -> Result<Option<P>, String> {
    name.map(|name| make().map_err(|e| format!("its export {name} has the wrong type: {e:#}"))).transpose()
}
