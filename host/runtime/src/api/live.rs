//! `numax:runtime/live`: connections that the host keeps. Linked and checked; a later version has it.

use super::bindings::host::live::Host;
use super::{Answer, family, pattern};
use crate::session::{Cost, Session, SessionError};
use numax_crdt::Kind;
use numax_policy::Capability;

fn later<T>() -> Answer<T> {
    Err(SessionError::not_in_this_version("live"))
}

impl Host for Session {
    async fn follow(&mut self, family: String, keys: String, _news: bool) -> Answer<()> {
        self.listens(self::family(&family)?, &pattern(&keys)?)?;
        later()
    }

    async fn edit(&mut self, key: String, write: bool, _name: String) -> Answer<()> {
        self.readable(Kind::Doc, &key)?;
        if write {
            self.writable(Kind::Doc, &key, 0)?;
        }
        later()
    }

    async fn listen(&mut self, topics: String, _send: bool) -> Answer<()> {
        self.authorise(Capability::Subscribe, &topics, Cost::Free)?;
        later()
    }

    async fn recheck(&mut self, family: String, key: String, _entry: Option<String>) -> Answer<()> {
        self.readable(self::family(&family)?, &key)?;
        later()
    }
}
