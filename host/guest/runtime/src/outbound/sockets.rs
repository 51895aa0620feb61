//! TCP and UDP: wasmtime's sockets, with a filter on their addresses, a limit on their number and a time for connecting.
//! Guests are clients: they neither listen nor choose their port.

use super::Network;
use crate::grant::Cost;
use numax_policy::Capability;
use numax_policy::network::{Endpoint, Host, is_public};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use tokio::time::Instant;
use wasmtime_wasi::WasiCtxBuilder;
use wasmtime_wasi::sockets::SocketAddrUse;

/// Addresses of which an instance remembers by what name it has found them.
const REMEMBERED: usize = 256;

/// The newest names of one address that count. Each is held against the whole policy, for every datagram.
const NAMES_TRIED: usize = 16;

pub(crate) const BINDS: &str =
    "listens, or binds a TCP socket or a port of its choice, which no policy can allow";

/// What an instance has for its sockets.
#[derive(Default)]
pub(crate) struct Sockets {
    /// None if its policy grants no sockets.
    pub(crate) filter: Option<Arc<Filter>>,
    /// Sockets that connect, by their handle: until when they may, or none once that has passed.
    pub(crate) connecting: BTreeMap<u32, Option<Instant>>,
}

impl Sockets {
    /// Lets a context have the sockets that the policy grants.
    pub(crate) fn new(network: &Network, context: &mut WasiCtxBuilder) -> Sockets {
        let policy = network.grant.policy();
        if policy.tcp().is_empty() && policy.udp().is_empty() {
            return Sockets::default();
        }
        let filter =
            Arc::new(Filter { network: network.clone(), names: Mutex::default(), last: Mutex::default() });
        let sockets = Sockets { filter: Some(filter.clone()), ..Sockets::default() };
        context.allow_tcp(true).allow_udp(true);
        context.socket_addr_check(move |address, how| {
            let filter = filter.clone();
            Box::pin(async move { filter.check(address, how).await })
        });
        sockets
    }

    /// What the policy will say. It is not counted or logged.
    pub(crate) fn grants(&self, capability: Capability, to: SocketAddr) -> bool {
        self.filter.iter().any(|it| it.network.grant.policy().allows(capability, &it.subject(capability, to)))
    }

    /// When the next attempt to connect times out.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.connecting.values().flatten().min().copied()
    }
}

/// Decides over every address that a socket of one instance is used with.
pub(crate) struct Filter {
    network: Network,
    /// Public addresses that the instance has looked up, the newest last.
    names: Mutex<VecDeque<(IpAddr, String)>>,
    /// Whom a datagram was last allowed to go to or come from.
    last: Mutex<Option<SocketAddr>>,
}

impl Filter {
    /// A socket is connected to an address, so a grant of a name is one of the public addresses that were found for it.
    pub(crate) fn learn(&self, name: &str, found: &[IpAddr]) {
        let mut names = self.names.lock();
        names.retain(|(address, known)| known != name || !found.contains(address));
        names.extend(found.iter().filter(|ip| is_public(**ip)).map(|ip| (*ip, name.to_owned())));
        let excess = names.len().saturating_sub(REMEMBERED);
        names.drain(..excess);
    }

    /// How the policy may know an address: by a granted name, else as it is.
    fn subject(&self, capability: Capability, to: SocketAddr) -> String {
        let names = self.names.lock();
        let named = names.iter().rev().filter(|(address, _)| *address == to.ip()).take(NAMES_TRIED);
        named
            .map(|(_, name)| format!("{name}:{}", to.port()))
            .find(|subject| self.network.grant.policy().allows(capability, subject))
            .unwrap_or_else(|| Endpoint { host: Host::Address(to.ip()), port: to.port() }.to_string())
    }

    async fn check(&self, address: SocketAddr, how: SocketAddrUse) -> bool {
        let last = || self.last.lock();
        let allowed = match how {
            SocketAddrUse::UdpReceive if *last() == Some(address) => true,
            // A task of wasmtime's receives until a datagram is allowed, whatever the guest does meanwhile.
            SocketAddrUse::UdpReceive => {
                self.network.grant.processors().clone().beside(async { self.allows(address, how) }).await
            }
            _ => self.allows(address, how),
        };
        if allowed && matches!(how, SocketAddrUse::UdpSend | SocketAddrUse::UdpReceive) {
            *last() = Some(address);
        }
        allowed
    }

    fn allows(&self, address: SocketAddr, how: SocketAddrUse) -> bool {
        let grant = &self.network.grant;
        let reaches = |capability| {
            !self.network.is_own(capability, address)
                && grant.authorise(capability, &self.subject(capability, address), Cost::Free).is_ok()
        };
        match how {
            SocketAddrUse::TcpConnect => reaches(Capability::Tcp),
            SocketAddrUse::UdpSend => reaches(Capability::Udp),
            // What strangers send is dropped without a word: it is no fault of the module's.
            SocketAddrUse::UdpReceive => {
                grant.policy().allows(Capability::Udp, &self.subject(Capability::Udp, address))
            }
            SocketAddrUse::TcpBind | SocketAddrUse::UdpBind if address.port() == 0 => true,
            _ => {
                grant.refuse(BINDS);
                false
            }
        }
    }
}
