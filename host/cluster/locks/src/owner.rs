//! The key and the owner of a lock's claim.
//!
//! ```text
//! key   = __nx/locks/MODULE/NAME
//! owner = 1/NODE/LINEAGE/RUN/NUMBER        the format, the node id, and three hexadecimal numbers
//! ```

use std::fmt;

use numax_claims::rows::LOCK_PREFIX;
use numax_crdt::{Key, NodeId};

const FORMAT: &str = "1";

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

/// Who has claimed a lock. No two claims have the same owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Owner {
    /// The node.
    pub node: NodeId,
    /// See [`Config::lineage`](crate::Config::lineage).
    pub lineage: u64,
    /// The random number of the node's process.
    pub run: u64,
    /// The claim's number in that process.
    pub number: u64,
}

impl Owner {
    /// Reads the owner of an [entry](numax_claims::Entry). None for another format, whose claim only an operator can release.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let [FORMAT, node, lineage, run, number] = Vec::from_iter(text.split('/'))[..] else { return None };
        let hex = |digits| u64::from_str_radix(digits, 16).ok();
        Some(Self { node: node.parse().ok()?, lineage: hex(lineage)?, run: hex(run)?, number: hex(number)? })
    }
}

impl fmt::Display for Owner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{FORMAT}/{}/{:x}/{:x}/{:x}", self.node, self.lineage, self.run, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// This text is format 1. Every later release must read it, so do not change it.
    #[test]
    fn the_stored_form_never_changes() {
        let text = "1/0707070707070707070707070707070707070707070707070707070707070707/ff/10/3";
        let owner = Owner { node: NodeId([7; 32]), lineage: 255, run: 16, number: 3 };
        assert_eq!((Owner::parse(text), owner.to_string().as_str()), (Some(owner), text));
        assert_eq!([Owner::parse(&text.replacen('1', "2", 1)), Owner::parse("ada")], [None, None]);
        let key = key_of("shop", "event/7").unwrap();
        assert_eq!(
            (key.as_str(), name_of(&key)),
            (Some("__nx/locks/shop/event/7"), Some(("shop", "event/7")))
        );
    }
}
