//! The bindings generated from `api.wit`, and the conversion of its shared types.

use crate::error::RunError;
use crate::instance::Data;
use crate::session::SessionError;
use numax_crdt::Kind;
use numax_limits::Reservation;
use old::common::{CrdtKind, Error};
use wasmtime::component::ResourceTableError;

pub(super) use generated::numax::runtime as old;

#[allow(missing_docs, clippy::all, reason = "generated")]
mod generated {
    wasmtime::component::bindgen!({
        path: ["../../wit/deps/io.wit", "src/prerelease/api.wit"],
        world: "numax:runtime/imports@0.2.0",
        imports: { default: async | trappable },
        trappable_error_type: { "numax:runtime/common.error" => super::Failure },
        require_store_data_send: true,
        with: {
            "wasi:io": wasmtime_wasi::p2::bindings::io,
            "numax:runtime/crdt.g-counter": super::OpenValue,
            "numax:runtime/crdt.pn-counter": super::OpenValue,
            "numax:runtime/crdt.lww-register": super::OpenValue,
            "numax:runtime/crdt.lww-map": super::OpenValue,
            "numax:runtime/crdt.or-set": super::OpenValue,
            "numax:runtime/crdt.rga": super::OpenValue,
            "numax:runtime/crdt.text": super::OpenValue,
        },
    });
}

/// What a handle of any family refers to. It carries no permission: each call is authorised.
pub struct OpenValue {
    pub(super) key: String,
    /// The key counts as the module's memory.
    pub(super) _memory: Reservation,
}

pub(super) type Answer<T> = Result<T, Failure>;

/// Why a call failed.
pub enum Failure {
    Session(SessionError),
    /// A list has no such element.
    NotFound,
    /// The pre-release host declared this function but never implemented it.
    NotImplemented(&'static str),
    /// Stops the guest and rolls its turn back.
    Trap(wasmtime::Error),
}

impl From<SessionError> for Failure {
    fn from(error: SessionError) -> Self {
        Self::Session(error)
    }
}

impl From<RunError> for Failure {
    fn from(error: RunError) -> Self {
        Self::Trap(error.into())
    }
}

impl From<ResourceTableError> for Failure {
    fn from(error: ResourceTableError) -> Self {
        Self::Trap(error.into())
    }
}

impl old::common::Host for Data {
    fn convert_error(&mut self, failure: Failure) -> wasmtime::Result<Error> {
        if let Failure::Session(error) = &failure {
            self.session.note(error);
        }
        Ok(match failure {
            Failure::Session(SessionError::Denied(line)) => Error::Denied(line),
            Failure::Session(SessionError::Invalid(what)) => Error::Invalid(what),
            Failure::Session(SessionError::Quota(which)) => Error::Quota(which),
            Failure::Session(SessionError::Unavailable(why)) => Error::Unavailable(why),
            Failure::NotFound => Error::NotFound,
            Failure::NotImplemented(name) => Error::Unavailable(format!(
                "{name} is not available in the pre-release API; port the module to the current SDK"
            )),
            Failure::Trap(error) => return Err(error),
        })
    }
}

impl From<CrdtKind> for Kind {
    fn from(kind: CrdtKind) -> Kind {
        match kind {
            CrdtKind::GCounter => Kind::Counter,
            CrdtKind::PnCounter => Kind::PnCounter,
            CrdtKind::LwwRegister => Kind::Register,
            CrdtKind::LwwMap => Kind::Map,
            CrdtKind::OrSet => Kind::Set,
            CrdtKind::Rga => Kind::List,
            CrdtKind::Text => Kind::Doc,
        }
    }
}
