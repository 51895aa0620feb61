//! The instance of a reactive module, and the calls to it.

use super::mailbox::Letter;
use crate::api::bindings::host::changes::Change;
use crate::api::bindings::host::{cluster::Peer, messaging};
use crate::api::bindings::{change, lifecycle, message, peer, remote_op, tick};
use crate::bus::Message;
use crate::compat::keyvalue::{self, Watcher};
use crate::error::RunError;
use crate::module::Module;
use crate::runtime::{Runtime, Slot, begin_call, classify};
use crate::session::Registrations;
use bytes::Bytes;
use numax_crdt::{Kind, Position};
use numax_limits::metered;
use numax_replica::WriterId;
use std::convert::Infallible;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Bytes of a handler's error that go to the log.
const MAX_LOGGED: usize = 1024;

/// How long a handler may take without a word.
const LONG: Duration = Duration::from_secs(60);

/// One instance with the handlers that it has.
pub(super) struct Instance {
    slot: Slot,
    module: Module,
    watcher: Option<Watcher>,
    lifecycle: Option<lifecycle::WithLifecycle>,
    tick: Option<tick::WithTick>,
    change: Option<change::WithChange>,
    remote_op: Option<remote_op::WithRemoteOp>,
    message: Option<message::WithMessage>,
    peer: Option<peer::WithPeer>,
}

/// Tells of a handler that takes long, which nothing else would show.
async fn watched<F: Future + Unpin>(module: &str, mut call: F) -> F::Output {
    let mut waited = Duration::ZERO;
    loop {
        // Ever more seldom: it may be meant.
        let patience = waited.max(LONG);
        if let Ok(done) = tokio::time::timeout(patience, &mut call).await {
            return done;
        }
        waited += patience;
        let seconds = waited.as_secs();
        tracing::warn!(
            module,
            seconds,
            "a handler has not returned; the module's timers, changes and messages are queued until it does"
        );
    }
}

/// Calls a handler under the CPU meter; returning from it is a commit point, but an error takes the turn back.
macro_rules! handler {
    ($self:ident, |$store:ident| $call:expr) => {{
        let meter = $self.slot.store.data().cpu.clone();
        let $store = &mut $self.slot.store;
        begin_call($store)?;
        let call = Box::pin(async {
            let result = $call.await?;
            if result.is_err() {
                $store.data_mut().session.rollback();
            }
            $store.data_mut().session.commit().await?;
            $store.data_mut().session.end_uploads().await;
            wasmtime::Result::Ok(result)
        });
        let result = watched($self.module.name(), metered(&meter, call)).await;
        result.map_err(|e| classify(e, &$self.module))
    }};
}

impl Instance {
    /// Makes an instance. Nothing of it has been called yet.
    pub(super) async fn new(runtime: &Runtime, module: &Module) -> Result<Instance, RunError> {
        let mut slot = runtime.handler_slot(module)?;
        let exports = module.exports();
        let meter = slot.store.data().cpu.clone();
        let store = &mut slot.store;
        let make = Box::pin(async {
            let instance = exports.component()?.instantiate_async(&mut *store).await?;
            // Its start functions may have ended without a look at the time.
            store.data_mut().session.preempt().await?;
            let mut load_handlers = || {
                let lifecycle =
                    exports.lifecycle.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let watcher = exports.watcher.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let tick = exports.tick.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let change = exports.change.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let remote_op =
                    exports.remote_op.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let message = exports.message.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                let peer = exports.peer.as_ref().map(|i| i.load(&mut *store, &instance)).transpose()?;
                wasmtime::Result::Ok((lifecycle, tick, change, remote_op, watcher, message, peer))
            };
            load_handlers().map_err(wrong_handler_type)
        });
        let made = metered(&meter, make).await.map_err(|e| classify(e, module))?;
        let (lifecycle, tick, change, remote_op, watcher, message, peer) = made;
        Ok(Instance {
            slot,
            module: module.clone(),
            lifecycle,
            tick,
            change,
            remote_op,
            watcher,
            message,
            peer,
        })
    }

    pub(super) fn module(&self) -> &Module {
        &self.module
    }

    /// The mark of its batches.
    pub(super) fn writer(&self) -> WriterId {
        self.slot.store.data().session.writer()
    }

    /// Whether the node has failed one of its calls since this was last asked.
    pub(super) fn take_unavailable(&mut self) -> bool {
        self.slot.store.data_mut().session.take_unavailable()
    }

    /// Whether its turn could not commit because work on a document has failed.
    pub(super) fn has_lost_turn(&self) -> bool {
        self.slot.store.data().session.is_lost()
    }

    /// Runs `init`, if there is one, and returns what the module wants to hear of.
    pub(super) async fn init(&mut self) -> Result<Registrations, RunError> {
        self.slot.store.data_mut().session.begin_registration();
        let done = if let Some(lifecycle) = &self.lifecycle {
            handler!(self, |store| lifecycle.numax_runtime_lifecycle().call_init(&mut *store))?
        } else {
            Ok(())
        };
        done.map_err(shortened).map_err(RunError::Init)?;
        let mut wanted = self.slot.store.data_mut().session.take_registrations();
        let kind = self.module.kind();
        let takes_changes = self.change.is_some() || self.remote_op.is_some();
        for (registered, handler, export) in [
            (!wanted.timers.is_empty(), kind.tick, "tick-handler"),
            (!wanted.watch.is_empty(), takes_changes, "change-handler"),
            (!wanted.topics.is_empty(), self.message.is_some(), "message-handler"),
        ] {
            if registered && !handler && self.module.grant().may_log(&[]) {
                tracing::warn!(
                    module = self.module.name(),
                    "it registers for events but does not export {export}"
                );
            }
        }
        if self.watcher.is_some() {
            wanted.watch.extend(keyvalue::watches(self.module.grant().policy()));
        }
        Ok(wanted)
    }

    /// Counts a handler's error, and logs it as the guest's output is: cut short, and not more often than that.
    fn report_error(&self, handler: &str, done: &Result<(), String>) {
        let Err(error) = done else { return };
        self.module.grant().count_handler_failure();
        let error = &error[..error.floor_char_boundary(MAX_LOGGED)];
        if self.module.grant().may_log(&[error]) {
            tracing::warn!(
                module = self.module.name(),
                error,
                "{handler} failed; its open turn is rolled back"
            );
        }
    }

    /// Counts the result of `on_tick`, `on_message`, `on_peer` or `on_change`. Each gives false if the handler returned an error.
    pub(super) fn count_call(
        &self,
        handler: &'static str,
        timer: Option<&str>,
        result: &Result<bool, RunError>,
    ) {
        self.module.grant().count_handler_call(handler, timer, !matches!(result, Ok(true)));
    }

    pub(super) async fn on_tick(&mut self, name: &str, now: SystemTime) -> Result<bool, RunError> {
        let now = now.duration_since(UNIX_EPOCH).unwrap_or_default();
        let now = u64::try_from(now.as_millis()).unwrap_or(u64::MAX);
        let Some(tick) = &self.tick else { return Ok(true) };
        let done =
            handler!(self, |store| tick.numax_runtime_tick_handler().call_on_tick(&mut *store, name, now))?;
        self.report_error("on-tick", &done);
        Ok(done.is_ok())
    }

    pub(super) async fn on_message(
        &mut self,
        Message { node, topic, payload, .. }: Message,
    ) -> Result<bool, RunError> {
        let Some(export) = &self.message else { return Ok(true) };
        let message = messaging::Message { topic, payload: payload.into(), node: node.to_string() };
        let export = export.numax_runtime_message_handler();
        let done = handler!(self, |store| export.call_on_message(&mut *store, &message))?;
        self.report_error("on-message", &done);
        Ok(done.is_ok())
    }

    pub(super) async fn on_peer(&mut self, peer: Peer) -> Result<bool, RunError> {
        let Some(export) = &self.peer else { return Ok(true) };
        let export = export.numax_runtime_peer_handler();
        let done = handler!(self, |store| export.call_on_peer(&mut *store, &peer))?;
        self.report_error("on-peer", &done);
        Ok(done.is_ok())
    }

    /// Tells of changes; false when the handler answered with an error.
    pub(super) async fn on_change(&mut self, letters: &[Letter]) -> Result<bool, RunError> {
        if let Some(watcher) = &self.watcher {
            let Ok(()) = handler!(self, |store| async {
                for letter in letters {
                    watcher.tell(store, &letter.change).await?;
                }
                wasmtime::Result::<Result<(), Infallible>>::Ok(Ok(()))
            })?;
        }
        let values = || letters.iter().filter(|letter| !letter.change.key.is_reserved());
        let changes = Vec::from_iter(self.change.iter().flat_map(|_| values()).filter_map(told));
        let ops = Vec::from_iter(self.remote_op.iter().flat_map(|_| values()).flat_map(remote_ops));
        if changes.is_empty() && ops.is_empty() {
            return Ok(true);
        }
        // Both handlers share a turn, so that a retry for one does not repeat the other's writes.
        let mut called = "on-change";
        let done = handler!(self, |store| async {
            if let Some(export) = &self.change
                && let Err(error) =
                    export.numax_runtime_change_handler().call_on_change(&mut *store, &changes).await?
            {
                return Ok(Err(error));
            }
            called = "on-remote-op";
            for (family, key, kind, node) in &ops {
                // These calls share a turn, but a lock ends with the call that took it.
                let session = &store.data().session;
                if session.holds_cluster_lock() || session.is_in_locked_section() {
                    store.data_mut().session.commit().await?;
                }
                if let Some(export) = &self.remote_op
                    && let Err(error) = export
                        .numax_runtime_remote_op_handler()
                        .call_on_remote_op(&mut *store, family, key, kind, node.as_ref())
                        .await?
                {
                    return Ok(Err(error));
                }
            }
            wasmtime::Result::<_>::Ok(Ok(()))
        })?;
        self.report_error(called, &done);
        Ok(done.is_ok())
    }

    /// Runs `shutdown`, if there is one.
    pub(super) async fn shutdown(mut self) -> Result<(), RunError> {
        let Some(lifecycle) = &self.lifecycle else { return Ok(()) };
        let done = handler!(self, |store| lifecycle.numax_runtime_lifecycle().call_shutdown(&mut *store))?;
        done.map_err(shortened).map_err(RunError::Shutdown)
    }
}

/// The types of the handlers are checked only on an instance.
fn wrong_handler_type(error: wasmtime::Error) -> wasmtime::Error {
    let version = env!("CARGO_PKG_VERSION");
    let message =
        format!("a handler has the wrong type ({error}); rebuild it with an SDK of numax {version}");
    RunError::Trap(message).into()
}

/// An error for the operator, with room for a stack.
fn shortened(error: String) -> String {
    error[..error.floor_char_boundary(8 * MAX_LOGGED)]
        .replace(|c: char| c.is_control() && c != '\n' && c != '\t', " ")
}

/// A change as a guest gets it; none for a key that is not UTF-8.
pub(super) fn told(letter: &Letter) -> Option<Change> {
    let Letter { change, origin, remote, .. } = letter;
    Some(Change {
        family: change.kind.config_name().to_owned(),
        key: change.key.as_str()?.to_owned(),
        entries: change.entries.iter().filter_map(|entry| name(change.kind, entry)).collect(),
        removed: change.removed,
        remote: *remote,
        node: origin.map(|node| node.to_string()),
    })
}

/// The arguments of each `on-remote-op` call for a change: family, key, kind and node. A key that is not UTF-8 has none.
pub(super) fn remote_ops(letter: &Letter) -> Vec<(String, &str, &'static str, Option<String>)> {
    let Some(key) = letter.change.key.as_str() else { return Vec::new() };
    let family = letter.change.kind.config_name();
    let calls = letter.remote_ops.iter();
    calls.map(|op| (family.to_owned(), key, op.kind, op.node.map(|node| node.to_string()))).collect()
}

/// An entry as a guest names it; none for one that is no text.
fn name(kind: Kind, entry: &Bytes) -> Option<String> {
    match kind {
        Kind::List => Position::parse(entry.clone()).map(|id| id.to_string()),
        _ => String::from_utf8(entry.to_vec()).ok(),
    }
}
