//! The way from a guest to other machines: requests, sockets, name look-ups.
//!
//! A name is checked before it is looked up, because the query itself can carry data out. Then each address is checked, and
//! the connection is made to that very address: a name server is never asked twice. A granted name opens public addresses
//! only, and nothing opens the node's own ports. Redirects are not followed: each hop is a request of the guest's.

mod http;
mod lingering;
mod pacing;
mod resolver;
pub(crate) mod sockets;
mod tls;

pub(crate) use http::{Exchange, HEADERS, send};
pub(crate) use lingering::Lingering;
pub(crate) use pacing::pace_write;
pub(crate) use resolver::Resolver;
pub(crate) use tls::Tls;

use crate::backend::Backend;
use crate::grant::ModuleGrant;
use numax_limits::{FilePermit, Pools};
use numax_os::ports::{Protocol, is_own};
use numax_policy::Capability;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

/// What the modules of a node share on their way out.
pub(crate) struct Uplink {
    pub(crate) backend: Arc<dyn Backend>,
    pub(crate) pools: Arc<Pools>,
    pub(crate) tls: Tls,
    /// For a look-up, and for connecting.
    pub(crate) timeout: Duration,
    pub(crate) deterministic: bool,
}

/// The network as one instance reaches it.
#[derive(Clone)]
pub(crate) struct Network {
    pub(crate) uplink: Arc<Uplink>,
    pub(crate) grant: Arc<ModuleGrant>,
    pub(crate) resolver: Arc<Resolver>,
}

impl Network {
    /// Whether there is a network at all; if not, the denial is noted.
    pub(crate) fn exists(&self) -> bool {
        let repeats = self.uplink.deterministic;
        if repeats {
            self.grant.refuse("uses the network, which a deterministic run does not have");
        }
        !repeats
    }

    /// Whether this is a port of the node itself; if so, the denial is noted.
    fn is_own(&self, capability: Capability, to: SocketAddr) -> bool {
        let protocol = if capability == Capability::Udp { Protocol::Udp } else { Protocol::Tcp };
        let own = is_own(protocol, to);
        if own {
            self.grant.refuse("calls a port of its own node, which no policy can allow");
            self.grant.audit_denial(capability, &to.to_string());
        }
        own
    }

    pub(crate) fn socket_permit(&self) -> Option<FilePermit> {
        self.grant.open_file(&self.uplink.pools, 0)
    }

    pub(crate) fn timeout(&self) -> Duration {
        self.uplink.timeout
    }
}

/// For a call that has spawned a task, as each request does, even a denied one. A task that the guest drops is freed only when the
/// runtime comes to it: with hundreds from each time slice they would pile up without end, and before the tasks of other modules.
pub(crate) async fn let_task_begin() {
    tokio::task::yield_now().await;
}
