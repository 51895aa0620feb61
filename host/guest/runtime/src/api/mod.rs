//! What a guest can call of numax: one file for each interface of `wit/`, all on the instance's [`Session`].
//!
//! To add an interface: its file in `wit/`, its file here, and its row in [`import_table`](crate::import_table).

pub(crate) mod bindings;
mod blobs;
mod changes;
mod claims;
mod cluster;
mod compute;
mod counters;
pub(crate) mod crypto;
mod database;
mod docs;
mod expiring;
mod info;
mod jobs;
mod lists;
mod live;
mod local;
mod maps;
mod messaging;
mod packed;
mod page;
pub(crate) mod passwords;
mod pn_counters;
mod registers;
mod sets;
mod sql;
#[cfg(test)]
mod tests;
mod timers;
mod turn;

use crate::instance::Data;
use crate::session::{Session, SessionError, fits};
use bindings::host::{HostWorld, common};
use numax_crdt::Kind;
use numax_crdt::limits::MAX_KEY;
use numax_policy::KeyPattern;
use wasmtime::component::{HasSelf, Linker};

/// What every call answers.
type Answer<T> = Result<T, SessionError>;

/// Links all interfaces of numax.
pub(crate) fn add_to_linker(linker: &mut Linker<Data>) -> wasmtime::Result<()> {
    HostWorld::add_to_linker::<_, HasSelf<Session>>(linker, |data| &mut data.session)
}

impl common::Host for Session {
    fn convert_error(&mut self, error: SessionError) -> wasmtime::Result<common::Error> {
        if let Some(fatal) = self.take_fatal() {
            return Err(fatal.into());
        }
        self.note(&error);
        Ok(match error {
            SessionError::Denied(line) => common::Error::Denied(line),
            SessionError::Invalid(what) => common::Error::Invalid(what),
            SessionError::Quota(which) => common::Error::Quota(which),
            SessionError::Unavailable(why) => common::Error::Unavailable(why),
        })
    }
}

/// The family of this name. The names of the first generation are for policies and command lines, not for guests.
fn family(name: &str) -> Answer<Kind> {
    fits("family", name.len(), MAX_KEY)?;
    let found = Kind::ALL.into_iter().find(|kind| kind.config_name() == name);
    found.ok_or_else(|| {
        let known = Kind::ALL.map(Kind::config_name).join(", ");
        SessionError::Invalid(format!("there is no family {name:?}; there are {known}"))
    })
}

/// The keys that a guest means by this pattern.
fn pattern(text: &str) -> Answer<KeyPattern> {
    fits("pattern", text.len(), MAX_KEY + 1)?;
    KeyPattern::parse(text).map_err(|e| SessionError::Invalid(e.to_string()))
}
