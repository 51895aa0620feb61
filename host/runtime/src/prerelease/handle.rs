//! Handles of replicated values. The released API passes the key with each call instead.

use super::bindings::{Answer, OpenValue};
use crate::instance::Data;
use crate::session::{Cost, Session};
use numax_crdt::Kind;
use numax_policy::Capability;
use wasmtime::component::Resource;

pub(super) type Handle = Resource<OpenValue>;

/// Opens a value that the module may read or write.
pub(super) fn open(data: &mut Data, kind: Kind, key: String) -> Answer<Handle> {
    Session::key(&key)?;
    if !data.session.grant().policy().access(kind).can_read(key.as_bytes()) {
        data.session.authorise(Capability::Write(kind.into()), &key, Cost::Free)?;
    }
    let _memory = data.session.memory.reserve(key.len() as u64)?;
    Ok(data.table.push(OpenValue { key, _memory })?)
}

/// The session and the key for a call on a handle.
pub(super) fn resolve(data: &mut Data, handle: Handle) -> Answer<(&mut Session, String)> {
    Ok((&mut data.session, data.table.get(&handle)?.key.clone()))
}

pub(super) fn close(data: &mut Data, handle: Handle) -> wasmtime::Result<()> {
    data.table.delete(handle)?;
    Ok(())
}
