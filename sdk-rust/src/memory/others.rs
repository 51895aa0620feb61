//! What is no value.

use super::{Answer, Node, here, invalid};

/// Calls run one after the other on a node in memory, so a lock is always free.
pub(crate) mod turn {
    use super::*;

    pub fn lock_here(_name: &str) -> Answer<()> {
        Ok(())
    }

    pub fn commit() {
        here(Node::commit);
    }

    pub fn rollback() {
        here(Node::rollback);
    }
}

fn asked() -> Answer<()> {
    match here(|node| node.registering) {
        true => Ok(()),
        false => invalid("this is asked for in init"),
    }
}

fn answering() -> Answer<()> {
    match here(|node| node.serving) {
        true => Ok(()),
        false => invalid("no request is being served"),
    }
}

fn readable(family: &str, keys: &str) -> Answer<()> {
    here(|node| node.check(family, keys, &[], &[]))
}

pub(crate) mod timers {
    use super::*;
    pub use crate::bindings::imports::numax::runtime::timers::Scope;

    pub fn every(_name: &str, _period_ms: u32) -> Answer<()> {
        asked()
    }

    pub fn cron(_name: &str, _expression: &str, _scope: Scope) -> Answer<()> {
        asked()
    }
}

pub(crate) mod changes {
    use super::*;

    pub fn watch(family: &str, keys: &str) -> Answer<()> {
        readable(family, keys)?;
        asked()
    }
}

pub(crate) mod messaging {
    use super::*;

    pub fn publish(topic: &str, payload: &[u8]) -> Answer<()> {
        here(|node| {
            node.charge(topic.len() + payload.len())?;
            node.state.sent.push((topic.to_owned(), payload.to_vec()));
            Ok(())
        })
    }

    pub fn subscribe(_topics: &str) -> Answer<()> {
        asked()
    }
}

pub(crate) mod live {
    use super::*;

    pub fn follow(family: &str, keys: &str, _news: bool) -> Answer<()> {
        readable(family, keys)?;
        answering()
    }

    pub fn edit(key: &str, _write: bool, _name: &str) -> Answer<()> {
        readable("docs", key)?;
        answering()
    }

    pub fn listen(_topics: &str, _send: bool) -> Answer<()> {
        answering()
    }

    pub fn recheck(family: &str, key: &str, _entry: Option<&str>) -> Answer<()> {
        readable(family, key)?;
        answering()
    }
}

pub(crate) mod cluster {
    use super::*;
    pub use crate::bindings::imports::numax::runtime::cluster::{Peer, PeerState};

    /// A member as the others see it.
    pub(crate) fn peer(number: u64, state: PeerState) -> Peer {
        Peer { id: Node::id(number), name: String::new(), addresses: Vec::new(), state, rtt_micros: None }
    }

    pub fn peers() -> Answer<Vec<Peer>> {
        Ok(here(|node| node.peers.keys().map(|number| peer(*number, PeerState::Alive)).collect()))
    }
}

pub(crate) mod info {
    use super::*;

    pub fn name() -> String {
        "test".to_owned()
    }

    pub fn grants() -> Vec<String> {
        Vec::new()
    }

    pub fn node() -> Answer<String> {
        Ok(here(|node| Node::id(node.number)))
    }
}

/// Salted like the host's hashes, but fast: they protect nothing.
pub(crate) mod passwords {
    use super::*;
    use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher, RandomState};

    fn salted(password: &str, salt: &str) -> Answer<String> {
        if password.len() > 4096 {
            return invalid("a password has at most 4096 bytes");
        }
        Ok(format!(
            "$test${salt}${:x}",
            BuildHasherDefault::<DefaultHasher>::new().hash_one((salt, password))
        ))
    }

    pub fn hash(password: &str) -> Answer<String> {
        salted(password, &RandomState::new().hash_one(0).to_string())
    }

    pub fn verify(password: &str, hash: &str) -> Answer<bool> {
        match hash.strip_prefix("$test$").and_then(|rest| rest.split_once('$')) {
            Some((salt, _)) => Ok(salted(password, salt)? == hash),
            None => invalid("this is no hash of a node in memory"),
        }
    }
}
