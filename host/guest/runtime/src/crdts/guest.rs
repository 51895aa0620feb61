//! The export `crdt-type`.

use wasmtime::component::{Instance, TypedFunc};
use wasmtime::{AsContextMut, Result, format_err};

pub(crate) const EXPORT: &str = "numax:experimental/crdt-type@0.1.0";

/// Bytes of a state that is written. Every update sends all of it to every node.
pub(super) const MAX_STATE: usize = 64 << 10;

pub(super) type State = Vec<u8>;

/// The functions of one instance.
pub(crate) struct CrdtType {
    pub(super) merge: TypedFunc<(State, State), (State,)>,
    pub(super) sample: TypedFunc<(u64,), (State,)>,
}

impl CrdtType {
    pub(super) fn of(mut store: impl AsContextMut, instance: Instance) -> Result<CrdtType> {
        let interface = instance.get_export_index(&mut store, None, EXPORT);
        let [merge, sample] = ["merge", "sample"].map(|name| {
            let found = instance.get_export_index(&mut store, interface.as_ref(), name);
            found.ok_or_else(|| format_err!("{EXPORT} lacks `{name}`"))
        });
        Ok(CrdtType {
            merge: instance.get_typed_func(&mut store, merge?)?,
            sample: instance.get_typed_func(&mut store, sample?)?,
        })
    }
}
