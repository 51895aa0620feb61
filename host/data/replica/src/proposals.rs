//! Proposals: batches that are stored and replicated, but that take effect only when a later decision *publishes* them.
//!
//! A proposed batch is the next batch of a *session*, which is an origin of its own. Ordinary batches, its *carriers*, store its bytes
//! in reserved rows. It depends on its last carrier, so whoever has those rows can publish it. Two nodes may publish the same batch.
//!
//! ```text
//! session  = NODE/START                                the node id, and a hexadecimal number
//! parts    = the map __nx/proposals/SESSION            number (8 bytes) | part (1 byte)  ->  at most 1 MiB of the batch
//! last     = the register __nx/last-proposal/SESSION   the highest number whose parts are all stored (8 bytes)
//! waiting  = the local row __nx/proposed/SESSION/NUMBER   the turn's node-local writes, as a record of the log
//! ```
//! Numbers are big-endian, and hexadecimal in a key. Cluster locks make the decision: `docs/guides/locks.md` has its rules.

use parking_lot::Mutex;
use std::sync::Arc;

use bytes::Bytes;
use numax_crdt::{Dot, Key, Origin};

pub(crate) const PARTS: &str = "__nx/proposals/";
pub(crate) const LAST: &str = "__nx/last-proposal/";
const GUARDS: &str = "__nx/guards/";
pub(crate) const WAITING: &str = "__nx/proposed/";

/// A batch that a session has proposed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Proposal {
    /// Its number in the session.
    pub number: u64,
    /// Its last carrier. A node that has this batch has all proposals of the session up to this one.
    pub carrier: Dot,
}

/// A session in which this datastore proposes nothing more, because a proposal may be half stored or cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the datastore failed while turns under cluster locks were undecided; try again")]
pub struct BrokenSession;

/// Whether a key, replicated or node-local, is one of the three kinds that store proposals.
pub fn is_proposal_key(key: &[u8]) -> bool {
    [PARTS, LAST, WAITING].iter().any(|prefix| key.starts_with(prefix.as_bytes()))
}

/// A session as keys name it.
pub fn session_name(session: Origin) -> String {
    format!("{}/{:x}", session.node, session.start)
}

/// The reverse of [`session_name`].
pub fn parse_session(name: &str) -> Option<Origin> {
    let (node, start) = name.split_once('/')?;
    Some(Origin { node: node.parse().ok()?, start: u64::from_str_radix(start, 16).ok()? })
}

fn key(prefix: &str, session: Origin) -> Key {
    // It is far shorter than the limit.
    Key::new(format!("{prefix}{}", session_name(session))).unwrap_or(Key::EMPTY)
}

pub(crate) fn parts_key(session: Origin) -> Key {
    key(PARTS, session)
}

pub(crate) fn last_key(session: Origin) -> Key {
    key(LAST, session)
}

pub(crate) fn part_name(number: u64, part: u8) -> Bytes {
    [&number.to_be_bytes()[..], &[part]].concat().into()
}

pub(crate) fn waiting_key(batch: Dot) -> Bytes {
    format!("{WAITING}{}/{:016x}", session_name(batch.origin), batch.seq).into()
}

/// A guard is the removal of a local row that never exists. So it waits and is decided like any other node-local write.
pub(crate) fn guard_key(name: &[u8]) -> Bytes {
    [GUARDS.as_bytes(), name].concat().into()
}

pub(crate) fn parse_waiting(key: &[u8]) -> Option<Dot> {
    let (session, number) = std::str::from_utf8(key).ok()?.strip_prefix(WAITING)?.rsplit_once('/')?;
    Some(Dot { origin: parse_session(session)?, seq: u64::from_str_radix(number, 16).ok()? })
}

type Callback = Box<dyn FnOnce() + Send>;

/// What the writer of a proposal keeps until the decision. It is called if the batch is published, and otherwise dropped.
#[derive(Clone, Default)]
pub(crate) struct OnPublished(Option<Arc<Mutex<Option<Callback>>>>);

impl OnPublished {
    pub(crate) fn new(callback: impl FnOnce() + Send + 'static) -> Self {
        Self(Some(Arc::new(Mutex::new(Some(Box::new(callback))))))
    }

    pub(crate) fn call(self) {
        if let Some(callback) = self.0.and_then(|callback| callback.lock().take()) {
            callback();
        }
    }
}

impl std::fmt::Debug for OnPublished {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OnPublished").finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use numax_crdt::NodeId;

    #[test]
    fn the_stored_names_never_change() {
        let session = Origin { node: NodeId([7; 32]), start: 255 };
        let name = format!("{}/ff", "07".repeat(32));
        assert_eq!(parts_key(session).as_str(), Some(&*format!("__nx/proposals/{name}")));
        assert_eq!(last_key(session).as_str(), Some(&*format!("__nx/last-proposal/{name}")));
        assert_eq!(part_name(258, 1), b"\0\0\0\0\0\0\x01\x02\x01"[..]);
        let batch = Dot { origin: session, seq: 16 };
        assert_eq!(waiting_key(batch), format!("__nx/proposed/{name}/0000000000000010"));
        assert_eq!(guard_key(b"m/1"), "__nx/guards/m/1");
        assert_eq!(parse_waiting(&waiting_key(batch)), Some(batch));
    }
}
