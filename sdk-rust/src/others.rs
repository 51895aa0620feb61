//! What stands alone: messages, members, settings, the clock, and what a module may know of itself.

use crate::{IntoValue, Peer, Result, host};
use std::env::VarError;
use std::time::{Duration, SystemTime};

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

/// A setting, as `std::env::var` reads it. A test can pass it to one node.
///
/// # Errors
/// When it is not set, or the policy's `env` does not grant it.
pub fn env(name: impl AsRef<str>) -> Result<String, VarError> {
    host::system::var(name.as_ref())
}

/// `SystemTime::now()`, except that a test can set it.
pub fn now() -> SystemTime {
    host::system::now()
}

/// `std::thread::sleep`, which ends the turn. A test node sees only this function.
pub fn sleep(duration: Duration) {
    host::system::sleep(duration);
}

/// About this module and its node.
pub mod info {
    use crate::{Result, host};
    use std::net::IpAddr;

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

    /// The address of the request's client, as the node or its trusted proxy saw it. `None` outside a request.
    pub fn client_address() -> Option<IpAddr> {
        host::info::client_address()?.parse().ok()
    }
}
