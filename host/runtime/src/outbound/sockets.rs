//! TCP and UDP: wasmtime's sockets, with a filter on their addresses, a limit on their number and a time for connecting.
//! Guests are clients: they neither listen nor choose their port.

use super::tables::Latest;
use super::{Network, Pacer, Port};
use crate::grant::Cost;
use crate::instance::{Data, Direct};
use crate::shares::{BUFFERS, Open};
use crate::wrap::{closes, wrap};
use numax_os::ports::Protocol;
use numax_policy::Capability;
use numax_policy::network::{Endpoint, Host, is_public};
use std::collections::{BTreeMap, VecDeque};
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, PoisonError};
use std::task::{Context, Waker};
use std::time::Duration;
use tokio::time::Instant;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::WasiCtxBuilder;
use wasmtime_wasi::p2::bindings::sockets::network::{self, ErrorCode, IpAddressFamily, IpSocketAddress};
use wasmtime_wasi::p2::bindings::sockets::{tcp::HostTcpSocket, udp::HostUdpSocket};
use wasmtime_wasi::p2::bindings::sockets::{tcp_create_socket::Host as _, udp_create_socket::Host as _};
use wasmtime_wasi::p2::{Pollable, SocketResult, TcpSocket, UdpSocket};
use wasmtime_wasi::sockets::{SocketAddrUse, WasiSocketsView};

/// Addresses of which an instance remembers by what name it has found them.
const REMEMBERED: usize = 256;

/// The newest names of one address that count. Each is held against the whole policy, for every datagram.
const NAMES_TRIED: usize = 16;

/// For how long a flow of datagrams is not counted again. The system tracks it for longer, or a module could save flows up while the table is empty.
const COUNTED: Duration = Duration::from_secs(10);

const BINDS: &str = "listens, or binds a TCP socket or a port of its choice, which no policy can allow";

/// What an instance has for its sockets.
#[derive(Default)]
pub(crate) struct Sockets {
    /// None if its policy grants no sockets.
    pub(super) filter: Option<Arc<Filter>>,
    /// Sockets that connect, by their handle: until when they may, or none once that has passed.
    connecting: BTreeMap<u32, Option<Instant>>,
    /// By the handle of a stream of datagrams. One that is closed stays until another has its handle.
    datagrams: BTreeMap<u32, Destination>,
}

struct Destination {
    /// Of all its datagrams, if its socket is connected.
    fixed: Option<SocketAddr>,
    latest: Latest<SocketAddr>,
    /// When those were last forgotten.
    since: Instant,
}

impl Destination {
    fn new(fixed: Option<SocketAddr>) -> Destination {
        Destination { fixed, latest: Latest::default(), since: Instant::now() }
    }

    fn begins_flow(&mut self, to: SocketAddr) -> bool {
        if self.since.elapsed() >= COUNTED {
            *self = Destination::new(self.fixed);
        }
        !self.latest.touch(to)
    }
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

    /// A port for a connection, unless the module has too many. One that will be denied needs none.
    pub(crate) fn port(&self, server: SocketAddr) -> Option<Port> {
        let filter = self.filter.as_ref().filter(|_| self.grants(Capability::Tcp, server));
        filter.map_or(Some(Port::default()), |it| it.network.port(server))
    }

    /// What the policy will say. It is not counted or logged.
    pub(crate) fn grants(&self, capability: Capability, to: SocketAddr) -> bool {
        self.filter.iter().any(|it| it.network.grant.policy().allows(capability, &it.subject(capability, to)))
    }

    /// A stream's datagrams have not left, so the system tracks no flow for them.
    pub(crate) fn unsent(&mut self, stream: u32) {
        self.datagrams.entry(stream).and_modify(|it| *it = Destination::new(it.fixed));
    }

    /// When [`expire`] is due, if a socket connects.
    pub(crate) fn deadline(&self) -> Option<Instant> {
        self.connecting.values().flatten().min().copied()
    }
}

/// Decides over every address that a socket of one instance is used with.
pub(super) struct Filter {
    network: Network,
    /// Public addresses that the instance has looked up, the newest last.
    names: Mutex<VecDeque<(IpAddr, String)>>,
    /// Whom a datagram was last allowed to go to or come from.
    last: Mutex<Option<SocketAddr>>,
}

impl Filter {
    /// A socket is connected to an address, so a grant of a name is one of the public addresses that were found for it.
    pub(super) fn learn(&self, name: &str, found: &[IpAddr]) {
        let mut names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        names.retain(|(address, known)| known != name || !found.contains(address));
        names.extend(found.iter().filter(|ip| is_public(**ip)).map(|ip| (*ip, name.to_owned())));
        let excess = names.len().saturating_sub(REMEMBERED);
        names.drain(..excess);
    }

    /// How the policy may know an address: by a granted name, else as it is.
    fn subject(&self, capability: Capability, to: SocketAddr) -> String {
        let names = self.names.lock().unwrap_or_else(PoisonError::into_inner);
        let named = names.iter().rev().filter(|(address, _)| *address == to.ip()).take(NAMES_TRIED);
        named
            .map(|(_, name)| format!("{name}:{}", to.port()))
            .find(|subject| self.network.grant.policy().allows(capability, subject))
            .unwrap_or_else(|| Endpoint { host: Host::Address(to.ip()), port: to.port() }.to_string())
    }

    async fn check(&self, address: SocketAddr, how: SocketAddrUse) -> bool {
        let last = || self.last.lock().unwrap_or_else(PoisonError::into_inner);
        let allowed = match how {
            SocketAddrUse::UdpReceive if *last() == Some(address) => true,
            // A task of wasmtime's receives until a datagram is allowed, whatever the guest does meanwhile.
            SocketAddrUse::UdpReceive => {
                let Network { grant, cpu, .. } = &self.network;
                grant.processors().clone().beside(cpu.client(), async { self.allows(address, how) }).await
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

/// The result of a call as WIT has it; what is no error of a socket ends the guest.
pub(crate) fn answer<T>(
    data: &mut Data,
    result: SocketResult<T>,
) -> Result<(std::result::Result<T, ErrorCode>,)> {
    Ok((match result {
        Ok(value) => Ok(value),
        Err(e) => Err(network::Host::convert_error_code(&mut data.sockets(), e)?),
    },))
}

/// A socket has begun to connect.
pub(crate) fn connects(data: &mut Data, handle: u32) -> Result<()> {
    data.sockets.connecting.insert(handle, Some(Instant::now() + data.hooks.network.timeout()));
    // wasmtime sends nothing before it is asked how far it is.
    is_ready(data, handle).map(drop)
}

/// Waits until the system's tables have room for datagrams of this stream.
pub(crate) async fn before_datagrams(data: &mut Data, stream: u32, to: Option<SocketAddr>) {
    let to = data.sockets.datagrams.get(&stream).and_then(|it| it.fixed).or(to);
    let Some(to) = to.filter(|to| data.sockets.grants(Capability::Udp, *to)) else { return };
    if data.sockets.datagrams.get_mut(&stream).is_some_and(|it| it.begins_flow(to)) {
        data.hooks.network.room_for_flow().await;
    }
    data.hooks.network.room_for_address(to.ip()).await;
}

fn is_ready(data: &mut Data, handle: u32) -> Result<bool> {
    let socket = data.table.get_mut(&Resource::<TcpSocket>::new_borrow(handle))?;
    Ok(socket.ready().as_mut().poll(&mut Context::from_waker(Waker::noop())).is_ready())
}

/// Ends the attempts to connect whose time is over; the system would go on for minutes. wasmtime cannot cancel one, so a
/// new socket takes its place, which is ready at once for whoever waits.
pub(crate) fn expire(data: &mut Data) -> Result<()> {
    let now = Instant::now();
    while let Some((&handle, _)) =
        data.sockets.connecting.iter().find(|(_, end)| end.is_some_and(|end| end <= now))
    {
        data.sockets.connecting.remove(&handle);
        if !is_ready(data, handle)? {
            let family = HostTcpSocket::address_family(&mut data.sockets(), Resource::new_borrow(handle))?;
            let new = data.sockets().create_tcp_socket(family)?;
            *data.table.get_mut(&Resource::new_borrow(handle))? = data.table.delete(new)?;
            data.sockets.connecting.insert(handle, None);
            data.outputs.connected(handle, None);
        }
    }
    Ok(())
}

/// Room for a new socket. Which address is meant shows only later, so a denial cannot name the exact line.
fn admit(network: &Network, protocol: Protocol) -> SocketResult<Open> {
    let policy = network.grant.policy();
    let (capability, granted, denial) = match protocol {
        Protocol::Tcp => (
            Capability::Tcp,
            policy.tcp(),
            "opens a TCP socket; list where to, as network.tcp = [\"HOST:PORT\"]",
        ),
        Protocol::Udp => (
            Capability::Udp,
            policy.udp(),
            "opens a UDP socket; list where to, as network.udp = [\"HOST:PORT\"]",
        ),
    };
    if granted.is_empty() {
        network.grant.audit_denial(capability, "");
        network.grant.refuse(denial);
    }
    if granted.is_empty() || !network.exists() {
        return Err(ErrorCode::AccessDenied.into());
    }
    Ok(network.room().ok_or(ErrorCode::NewSocketLimit)?)
}

/// All but the commit points.
pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    wrap!(l, "wasi:sockets/tcp-create-socket", "create-tcp-socket", |d, family: IpAddressFamily| {
        let made = admit(&d.hooks.network, Protocol::Tcp)
            .and_then(|room| d.sockets().create_tcp_socket(family).map(|made| d.outputs.opened(made, room)));
        answer(d, made)
    });
    wrap!(l, "wasi:sockets/udp-create-socket", "create-udp-socket", |d, family: IpAddressFamily| {
        let made = match admit(&d.hooks.network, Protocol::Udp) {
            Ok(room) => d.sockets().create_udp_socket(family).await.map(|made| d.outputs.opened(made, room)),
            Err(e) => Err(e),
        };
        answer(d, made)
    });
    wrap!(
        l,
        "wasi:sockets/udp",
        "[method]udp-socket.stream",
        |d, socket: Resource<UdpSocket>, to: Option<IpSocketAddress>| {
            let streams = HostUdpSocket::stream(&mut d.sockets(), socket, to).await;
            if let Ok((_, output)) = &streams {
                d.sockets.datagrams.insert(output.rep(), Destination::new(to.map(Into::into)));
            }
            answer(d, streams)
        }
    );
    // A port that was bound is lost to the whole machine, also for minutes after its socket is closed; one that `connect` has chosen, only
    // for that server. The filter cannot tell them apart.
    wrap!(
        l,
        "wasi:sockets/tcp",
        "[method]tcp-socket.start-bind",
        |d, _socket: Resource<TcpSocket>, _net: Resource<network::Network>, _at: IpSocketAddress| {
            d.session.grant().refuse(BINDS);
            Ok((Err::<(), _>(ErrorCode::AccessDenied),))
        }
    );
    wrap!(l, "wasi:sockets/tcp", "[method]tcp-socket.finish-connect", |d, socket: Resource<TcpSocket>| {
        expire(d)?;
        let handle = socket.rep();
        if d.sockets.connecting.get(&handle) == Some(&None) {
            return Ok((Err(ErrorCode::Timeout),));
        }
        let streams = d.sockets().finish_connect(socket);
        if let Ok((_, output)) = &streams {
            d.sockets.connecting.remove(&handle);
            d.outputs.direct.insert(output.rep(), Direct::Socket);
            let local = HostTcpSocket::local_address(&mut d.sockets(), Resource::new_borrow(handle));
            let remote = HostTcpSocket::remote_address(&mut d.sockets(), Resource::new_borrow(handle));
            let ends = local.ok().map(Into::into).zip(remote.ok().map(Into::into));
            d.outputs.connected(handle, ends);
            d.outputs.pacers.extend(Pacer::new(d.session.grant(), ends).map(|pacer| (output.rep(), pacer)));
        } else if let Some(code) = streams.as_ref().err().and_then(|error| error.downcast_ref())
            && !matches!(code, ErrorCode::WouldBlock | ErrorCode::NotInProgress | ErrorCode::InvalidState)
        {
            d.outputs.connected(handle, None);
        }
        answer(d, streams)
    });
    macro_rules! bounded {
        ($interface:literal, $function:literal, $socket:ty, $set:path) => {
            wrap!(l, $interface, $function, |d, socket: Resource<$socket>, bytes: u64| {
                // The system doubles it, and may allow megabytes.
                let set = $set(&mut d.sockets(), socket, bytes.min(BUFFERS / 2));
                answer(d, set)
            })
        };
    }
    bounded!(
        "wasi:sockets/tcp",
        "[method]tcp-socket.set-send-buffer-size",
        TcpSocket,
        HostTcpSocket::set_send_buffer_size
    );
    bounded!(
        "wasi:sockets/tcp",
        "[method]tcp-socket.set-receive-buffer-size",
        TcpSocket,
        HostTcpSocket::set_receive_buffer_size
    );
    bounded!(
        "wasi:sockets/udp",
        "[method]udp-socket.set-send-buffer-size",
        UdpSocket,
        HostUdpSocket::set_send_buffer_size
    );
    bounded!(
        "wasi:sockets/udp",
        "[method]udp-socket.set-receive-buffer-size",
        UdpSocket,
        HostUdpSocket::set_receive_buffer_size
    );
    closes::<TcpSocket>(l, "wasi:sockets/tcp", "tcp-socket", |d, handle| {
        d.sockets.connecting.remove(&handle);
    })?;
    closes::<UdpSocket>(l, "wasi:sockets/udp", "udp-socket", |_, _| {})
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_flow_counts_again_before_the_system_has_forgotten_it() {
        let (mut stream, servers) =
            (Destination::new(None), [1, 2].map(|port| SocketAddr::from(([10, 0, 0, 1], port))));
        for (pause, counts) in [(0, true), (0, false), (25, true)] {
            stream.since -= Duration::from_secs(pause);
            assert_eq!(servers.map(|to| stream.begins_flow(to)), [counts; 2]);
        }
    }
}
