//! The functions of wasi:sockets that are no commit points: permits for sockets, buffer sizes and the connect timeout.

use super::wrap::{closes, wrap};
use crate::instance::{Data, Direct};
use crate::outbound::Network;
use crate::outbound::sockets::BINDS;
use numax_limits::{FILE_BUFFERS, FilePermit};
use numax_os::ports::Protocol;
use numax_policy::Capability;
use std::task::{Context, Waker};
use tokio::time::Instant;
use wasmtime::Result;
use wasmtime::component::{Linker, Resource};
use wasmtime_wasi::p2::bindings::sockets::network::{self, ErrorCode, IpAddressFamily, IpSocketAddress};
use wasmtime_wasi::p2::bindings::sockets::{tcp::HostTcpSocket, udp::HostUdpSocket};
use wasmtime_wasi::p2::bindings::sockets::{tcp_create_socket::Host as _, udp_create_socket::Host as _};
use wasmtime_wasi::p2::{Pollable, SocketResult, TcpSocket, UdpSocket};
use wasmtime_wasi::sockets::WasiSocketsView;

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
        }
    }
    Ok(())
}

/// A permit for a new socket. Which address is meant shows only later, so a denial cannot name the exact line.
fn admit(network: &Network, protocol: Protocol) -> SocketResult<FilePermit> {
    let policy = network.grant.policy();
    let (capability, granted, denial) = match protocol {
        Protocol::Tcp => (
            Capability::Tcp,
            policy.tcp(),
            "opens a TCP socket; allow its destination with network.tcp = [\"HOST:PORT\"]",
        ),
        Protocol::Udp => (
            Capability::Udp,
            policy.udp(),
            "opens a UDP socket; allow its destination with network.udp = [\"HOST:PORT\"]",
        ),
    };
    if granted.is_empty() {
        network.grant.audit_denial(capability, "");
        network.grant.refuse(denial);
    }
    if granted.is_empty() || !network.exists() {
        return Err(ErrorCode::AccessDenied.into());
    }
    Ok(network.socket_permit().ok_or(ErrorCode::NewSocketLimit)?)
}

/// All but the commit points.
pub(crate) fn add_to_linker(l: &mut Linker<Data>) -> Result<()> {
    wrap!(l, "wasi:sockets/tcp-create-socket", "create-tcp-socket", |d, family: IpAddressFamily| {
        let made = admit(&d.hooks.network, Protocol::Tcp).and_then(|permit| {
            d.sockets().create_tcp_socket(family).map(|made| d.outputs.opened(made, permit))
        });
        answer(d, made)
    });
    wrap!(l, "wasi:sockets/udp-create-socket", "create-udp-socket", |d, family: IpAddressFamily| {
        let made = match admit(&d.hooks.network, Protocol::Udp) {
            Ok(permit) => {
                d.sockets().create_udp_socket(family).await.map(|made| d.outputs.opened(made, permit))
            }
            Err(e) => Err(e),
        };
        answer(d, made)
    });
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
            if let (Ok(local), Ok(remote)) = (local, remote) {
                d.outputs.connected(handle, local.into(), remote.into());
            }
        }
        answer(d, streams)
    });
    macro_rules! bounded {
        ($interface:literal, $function:literal, $socket:ty, $set:path) => {
            wrap!(l, $interface, $function, |d, socket: Resource<$socket>, bytes: u64| {
                // The system doubles it, and may allow megabytes.
                let set = $set(&mut d.sockets(), socket, bytes.min(FILE_BUFFERS / 2));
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
