//! What stands alone: messages, members, ids, and what a module may know of itself.

use crate::{IntoValue, Peer, Result, host};
use std::collections::hash_map::RandomState;
use std::hash::{BuildHasher as _, Hasher as _};
use std::time::{SystemTime, UNIX_EPOCH};

/// Sends a message to every module, here and on other nodes, that has subscribed to the topic. It leaves when the turn is
/// committed, and not at all when the turn is taken back.
///
/// # Errors
/// `Invalid` for a payload beyond 64 KiB.
pub fn publish(topic: impl AsRef<str>, payload: impl IntoValue) -> Result {
    Ok(host::messaging::publish(topic.as_ref(), &payload.into_value()?)?)
}

/// The other members of the cluster that this node knows.
pub fn peers() -> Result<Vec<Peer>> {
    Ok(host::cluster::peers()?)
}

/// A new id: a text that sorts by time and that nobody else makes.
///
/// # Panics
/// Without `time = true` in the policy. The clock stands still then: ids would not sort, and be stored like that for good.
pub fn id() -> String {
    let now = SystemTime::now();
    assert!(now > UNIX_EPOCH, "denied: time = true");
    // Keys for hash tables: random, and never the same twice.
    let random = || RandomState::new().build_hasher().finish();
    format!("{}{:016x}{:04x}", id_at(now), random(), random() as u16)
}

/// What the ids of this time begin with: a bound for a [`Range`](crate::Range).
pub fn id_at(time: SystemTime) -> String {
    format!("{:012x}", time.duration_since(UNIX_EPOCH).unwrap_or_default().as_millis())
}

/// About this module and its node.
pub mod info {
    use crate::{Result, host};

    /// The module's name.
    pub fn name() -> String {
        host::info::name()
    }

    /// The grants of its policy, one a line, as the policy writes them.
    pub fn grants() -> Vec<String> {
        host::info::grants()
    }

    /// The id of the node that it runs on.
    ///
    /// # Errors
    /// `Unavailable` when the datastore, which holds it, cannot be opened.
    pub fn node() -> Result<String> {
        Ok(host::info::node()?)
    }
}
