//! Event handlers. Unlike the released ones, all but `init` return nothing. The pre-release host never called the handlers for
//! messages and peers.

use super::bindings::old::common::{Change, CrdtKind, OpKind};
use crate::instance::Data;
use numax_crdt::{Kind, NodeId};
use numax_policy::{Handler, Surface};
use wasmtime::component::types::ComponentItem;
use wasmtime::component::{Component, ComponentExportIndex, Instance, TypedFunc};
use wasmtime::{Error, Result, Store};

/// Where a pre-release component has its handlers.
pub(crate) struct HandlerIndices {
    pub(crate) init: Option<ComponentExportIndex>,
    shutdown: Option<ComponentExportIndex>,
    pub(crate) tick: Option<ComponentExportIndex>,
    pub(crate) change: Option<ComponentExportIndex>,
}

impl HandlerIndices {
    /// Returns none for a component of the released API.
    pub(crate) fn find(surface: &Surface, component: &Component) -> Option<Self> {
        let export = |handler: Handler, name: &str| {
            let interface = component.get_export_index(None, handler.among(&surface.exports)?.as_str())?;
            component.get_export(Some(&interface), name)
        };
        let returns_nothing = |handler, name| match export(handler, name) {
            Some((ComponentItem::ComponentFunc(function), _)) => function.results().len() == 0,
            _ => false,
        };
        // A component that calls nothing of numax differs only in its handlers.
        let is_prerelease = surface.prerelease
            || returns_nothing(Handler::Lifecycle, "shutdown")
            || returns_nothing(Handler::Tick, "on-tick")
            || returns_nothing(Handler::Message, "on-message")
            || returns_nothing(Handler::Peer, "on-peer-connected");
        let index = |handler, name| export(handler, name).map(|(_, index)| index);
        is_prerelease.then(|| Self {
            init: index(Handler::Lifecycle, "init"),
            shutdown: index(Handler::Lifecycle, "shutdown"),
            tick: index(Handler::Tick, "on-tick"),
            change: index(Handler::Change, "on-change"),
        })
    }

    pub(crate) fn load(&self, store: &mut Store<Data>, instance: &Instance) -> Result<Handlers> {
        Ok(Handlers {
            init: self.init.as_ref().map(|at| instance.get_typed_func(&mut *store, at)).transpose()?,
            shutdown: self
                .shutdown
                .as_ref()
                .map(|at| instance.get_typed_func(&mut *store, at))
                .transpose()?,
            tick: self.tick.as_ref().map(|at| instance.get_typed_func(&mut *store, at)).transpose()?,
            change: self.change.as_ref().map(|at| instance.get_typed_func(&mut *store, at)).transpose()?,
        })
    }
}

/// What a handler of the released API returns.
type Outcome = std::result::Result<(), String>;

/// The handlers of one instance. Calling one that it lacks does nothing.
pub(crate) struct Handlers {
    init: Option<TypedFunc<(), (Outcome,)>>,
    shutdown: Option<TypedFunc<(), ()>>,
    tick: Option<TypedFunc<(String, u64), ()>>,
    change: Option<TypedFunc<(Vec<Change>,), ()>>,
}

impl Handlers {
    pub(crate) async fn init(&self, store: &mut Store<Data>) -> Result<Outcome> {
        let Some(init) = &self.init else { return Ok(Ok(())) };
        let (outcome,) = init.call_async(&mut *store, ()).await?;
        // An error did not roll the turn back.
        store.data_mut().session.commit().await?;
        Ok(outcome)
    }

    pub(crate) async fn shutdown(&self, store: &mut Store<Data>) -> Result<Outcome> {
        let Some(shutdown) = &self.shutdown else { return Ok(Ok(())) };
        shutdown.call_async(store, ()).await.map(Ok)
    }

    pub(crate) async fn on_tick(&self, store: &mut Store<Data>, name: &str, now_ms: u64) -> Result<Outcome> {
        let Some(tick) = &self.tick else { return Ok(Ok(())) };
        tick.call_async(store, (name.to_owned(), now_ms)).await.map(Ok)
    }

    /// Each change comes with its origin and whether it is remote. An unknown origin is reported as this node.
    pub(crate) async fn on_change(
        &self,
        store: &mut Store<Data>,
        changes: &[(&numax_replica::Change, Option<NodeId>, bool)],
    ) -> Result<Outcome> {
        let Some(handler) = &self.change else { return Ok(Ok(())) };
        let backend = store.data().session.backend().clone();
        let own = backend.node_id().await.map_err(Error::msg)?;
        let changes = Vec::from_iter(
            changes
                .iter()
                .filter_map(|(change, origin, remote)| convert(change, origin.unwrap_or(own), *remote)),
        );
        handler.call_async(store, (changes,)).await.map(Ok)
    }
}

fn convert(change: &numax_replica::Change, origin: NodeId, remote: bool) -> Option<Change> {
    let kind = match change.kind {
        Kind::Counter => CrdtKind::GCounter,
        Kind::PnCounter => CrdtKind::PnCounter,
        Kind::Register => CrdtKind::LwwRegister,
        Kind::Map => CrdtKind::LwwMap,
        Kind::Set => CrdtKind::OrSet,
        Kind::List => CrdtKind::Rga,
        Kind::Doc => CrdtKind::Text,
        Kind::Heads | Kind::Other(_) => return None,
    };
    let op = match change.op {
        numax_crdt::OpKind::Increment => OpKind::Increment,
        numax_crdt::OpKind::Decrement => OpKind::Decrement,
        numax_crdt::OpKind::Set => OpKind::Set,
        numax_crdt::OpKind::Remove => OpKind::Remove,
        numax_crdt::OpKind::Add => OpKind::Add,
        numax_crdt::OpKind::Insert => OpKind::Insert,
        numax_crdt::OpKind::Edit => OpKind::Edit,
        numax_crdt::OpKind::Clear => OpKind::Clear,
    };
    Some(Change { kind, key: change.key.as_str()?.to_owned(), op, origin: origin.to_string(), remote })
}
