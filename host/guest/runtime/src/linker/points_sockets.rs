//! Commit points of wasi:sockets: whatever another machine can see. A name lookup is a packet too. TCP streams are
//! covered by wasi:io.

use super::lookup;
use super::point::{Wraps, point};
use super::sockets::{answer, connects};
use crate::grant::PACKET_HEADERS;
use crate::outbound::let_task_begin;
use numax_limits::FILE_BUFFERS;
use numax_policy::Capability;
use wasmtime::Result;
use wasmtime::component::Resource;
use wasmtime_wasi::p2::bindings::sockets::network::{ErrorCode, IpSocketAddress, Network};
use wasmtime_wasi::p2::bindings::sockets::tcp::{HostTcpSocket, ShutdownType, TcpSocket};
use wasmtime_wasi::p2::bindings::sockets::udp::{
    HostOutgoingDatagramStream, OutgoingDatagram, OutgoingDatagramStream,
};
use wasmtime_wasi::sockets::WasiSocketsView;

type Tcp = Resource<TcpSocket>;
type Udp = Resource<OutgoingDatagramStream>;
type Net = Resource<Network>;
type Datagrams = Vec<OutgoingDatagram>;

pub(super) fn add_to_linker(l: &mut Wraps<'_>) -> Result<()> {
    point!(
        l,
        "wasi:sockets/tcp",
        "[method]tcp-socket.start-connect",
        |d, socket: Tcp, net: Net, to: IpSocketAddress| {
            d.session.wait_durable().await?;
            if d.sockets.grants(Capability::Tcp, to.into()) {
                d.hooks.network.grant.pace_connect(to.into()).await;
            }
            let handle = socket.rep();
            // Without a size the system takes megabytes for a peer that does not read. If this fails, so does connecting.
            let _ = HostTcpSocket::set_send_buffer_size(
                &mut d.sockets(),
                Resource::new_borrow(handle),
                FILE_BUFFERS / 2,
            );
            // And for a guest that has stopped reading.
            let _ = HostTcpSocket::set_receive_buffer_size(
                &mut d.sockets(),
                Resource::new_borrow(handle),
                FILE_BUFFERS / 2,
            );
            let r = HostTcpSocket::start_connect(&mut d.sockets(), socket, net, to);
            if r.is_ok() {
                connects(d, handle)?;
            }
            answer(d, r)
        }
    );
    point!(l, "wasi:sockets/tcp", "[method]tcp-socket.start-listen", |d, socket: Tcp| {
        let r = HostTcpSocket::start_listen(&mut d.sockets(), socket).await;
        answer(d, r)
    });
    point!(l, "wasi:sockets/tcp", "[method]tcp-socket.shutdown", |d, socket: Tcp, how: ShutdownType| {
        d.session.wait_durable().await?;
        let r = HostTcpSocket::shutdown(&mut d.sockets(), socket, how);
        answer(d, r)
    });
    // It commits by itself, once the datagrams count as memory.
    point!(l, "wasi:sockets/udp", "[method]outgoing-datagram-stream.send", unless true, |d, to: Udp, all: Datagrams| {
        let held = d.session.hold_list(all.iter().map(|datagram| datagram.data.len()));
        let Ok(_held) = held else { return Ok((Err(ErrorCode::OutOfMemory),)) };
        d.session.forbid_under_lock("used the network", "wasi:sockets/udp#send")?;
        d.session.commit().await?;
        d.session.note_output();
        d.session.wait_durable().await?;
        let bytes = all.iter().map(|datagram| datagram.data.len() + PACKET_HEADERS).sum();
        d.session.grant().clone().pace_sending(bytes).await;
        let r = HostOutgoingDatagramStream::send(&mut d.sockets(), to, all);
        answer(d, r)
    });
    point!(l, "wasi:sockets/ip-name-lookup", "resolve-addresses", |d, _net: Net, name: String| {
        d.session.wait_durable().await?;
        let r = lookup::begin(d, &name);
        let_task_begin().await;
        answer(d, r)
    });
    Ok(())
}
