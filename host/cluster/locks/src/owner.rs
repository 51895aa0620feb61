//! The keys of locks and sessions, and the owner of a lock's claim.
//!
//! ```text
//! SESSION = NODE/START                       the node id, and a hexadecimal number
//! lock    = __nx/locks/MODULE/NAME           a claim whose owner is 2/SESSION/NUMBER
//! session = __nx/locks//session/SESSION      a claim that needs no vote; its removal seals the session
//! end     = __nx/locks//end/SESSION          a claim whose owner is the number of the session's last batch, in decimal
//! ```

use std::fmt;

use numax_claims::AttemptId;
use numax_claims::rows::{END_PREFIX, LOCK_PREFIX};
use numax_crdt::{Key, Origin};
use numax_replica::{parse_session, session_name};

const FORMAT: &str = "2/";

/// What the keys of sessions and their ends begin with. No module has an empty name.
pub(crate) const SESSIONS: &str = "__nx/locks//";

/// The key of a module's lock. None if it would be too long.
#[must_use]
pub fn key_of(module: &str, name: &str) -> Option<Key> {
    Key::new(format!("{LOCK_PREFIX}{module}/{name}")).ok()
}

/// The module and the name in a lock's key.
#[must_use]
pub fn name_of(key: &Key) -> Option<(&str, &str)> {
    key.as_str()?.strip_prefix(LOCK_PREFIX)?.split_once('/')
}

/// The key and the attempt of a session's row.
pub(crate) fn session_row(session: Origin) -> (Key, AttemptId) {
    let key = Key::new(format!("{SESSIONS}session/{}", session_name(session))).unwrap_or(Key::EMPTY);
    (key, AttemptId { run: session.start, number: 0 })
}

pub(crate) fn end_key(session: Origin) -> Key {
    Key::new(format!("{END_PREFIX}{}", session_name(session))).unwrap_or(Key::EMPTY)
}

/// Who has claimed a lock. No two claims have the same owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The session.
    pub session: Origin,
    /// The claim's number in that session.
    pub number: u64,
}

impl Owner {
    /// Reads the owner of an [entry](numax_claims::Entry). None for another format, whose claim is never taken over.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let (session, number) = text.strip_prefix(FORMAT)?.rsplit_once('/')?;
        Some(Self { session: parse_session(session)?, number: u64::from_str_radix(number, 16).ok()? })
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{FORMAT}{}/{:x}", session_name(self.session), self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    /// These texts are format 2. Every later release must read them, so do not change them.
    #[test]
    fn the_stored_form_never_changes() {
        let node = "07".repeat(32);
        let session = Origin { node: NodeId([7; 32]), start: 255 };
        let owner = Owner { session, number: 16 };
        assert_eq!(owner.to_string(), format!("2/{node}/ff/10"));
        assert_eq!(Owner::parse(&owner.to_string()), Some(owner));
        assert_eq!([Owner::parse(&format!("1/{node}/ff/10/3")), Owner::parse("ada")], [None, None]);
        assert_eq!(session_row(session).0.as_str(), Some(&*format!("__nx/locks//session/{node}/ff")));
        assert_eq!(end_key(session).as_str(), Some(&*format!("__nx/locks//end/{node}/ff")));
        let key = key_of("shop", "event/7").unwrap();
        assert_eq!(key.as_str(), Some("__nx/locks/shop/event/7"));
        assert_eq!(name_of(&key), Some(("shop", "event/7")));
    }
}
