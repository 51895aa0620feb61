//! Carries the UDP packets between local nodes, and cuts or delays their links. It needs no privileges.
//!
//! Each node has a public address, which is a socket of the relay. Start the node with `--transport quic` and
//! `--advertise` that address, and give it only public addresses as peers. A packet from node A arrives at B's public
//! address, and the relay sends it on from A's public address. So no node ever learns a real address, by gossip or from a packet.
//!
//! The relay carries QUIC and not TCP because a QUIC node dials from the port on which it listens. The source address of a
//! packet therefore names its sender. A TCP connection comes from a random port, and its sender is hidden inside TLS.

#![forbid(unsafe_code)]

use std::io;
use std::net::{Ipv4Addr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

/// The largest UDP datagram, in bytes.
const MAX_DATAGRAM: usize = 65_536;
/// The packets that can wait on a link in one direction. Further ones are dropped, as a router would drop them.
const QUEUE: usize = 8_192;

/// The state of a node's links.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Links {
    /// Packets pass at once.
    Open,
    /// Packets pass in order, after this time in each direction. Between two delayed nodes, the longer delay applies.
    Delayed(Duration),
    /// Packets are dropped, including those that are waiting.
    Cut,
}

#[derive(Clone, Copy)]
struct Member {
    real: Option<SocketAddr>,
    links: Links,
}

type Members = Arc<Mutex<Vec<Member>>>;
type Shape = Arc<Mutex<Box<dyn FnMut(usize, usize, usize) -> Option<Duration> + Send>>>;
type Packet = (Instant, Vec<u8>);

/// The relay of one cluster. Nodes are numbered from 0. Dropping it closes its sockets.
pub struct Relay {
    public: Vec<SocketAddr>,
    members: Members,
    shape: Shape,
    _tasks: JoinSet<()>,
}

impl Relay {
    /// Opens a public address on loopback for each node. All links are open.
    ///
    /// # Errors
    /// A socket cannot be opened.
    pub async fn start(nodes: usize) -> io::Result<Self> {
        let mut sockets = Vec::new();
        for _ in 0..nodes {
            sockets.push(Arc::new(UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?));
        }
        let public = sockets.iter().map(|socket| socket.local_addr()).collect::<io::Result<_>>()?;
        let members = Arc::new(Mutex::new(vec![Member { real: None, links: Links::Open }; nodes]));
        let shape: Shape = Arc::new(Mutex::new(Box::new(|_, _, _| Some(Duration::ZERO))));
        let mut tasks = JoinSet::new();
        for (to, socket) in sockets.iter().enumerate() {
            let mut queues = Vec::new();
            for (from, source) in sockets.iter().enumerate() {
                let (queue, packets) = mpsc::channel(QUEUE);
                tasks.spawn(deliver(members.clone(), from, to, source.clone(), packets));
                queues.push(queue);
            }
            tasks.spawn(receive(members.clone(), shape.clone(), to, socket.clone(), queues));
        }
        Ok(Self { public, members, shape, _tasks: tasks })
    }

    /// The public address of each node.
    #[must_use]
    pub fn addresses(&self) -> &[SocketAddr] {
        &self.public
    }

    /// Sets the address on which a node really listens, or `None` while it is down. Packets from other addresses are dropped.
    pub fn attach(&self, node: usize, real: Option<SocketAddr>) {
        self.members.lock()[node].real = real;
    }

    /// Changes all links of a node.
    pub fn set(&self, node: usize, links: Links) {
        self.members.lock()[node].links = links;
    }

    /// Has a function delay or drop each packet, in addition to its [`Links`]. It gets the sender, the receiver and the length,
    /// and returns `None` to drop the packet. The packets between two nodes keep their order.
    pub fn shape(&self, transit: impl FnMut(usize, usize, usize) -> Option<Duration> + Send + 'static) {
        *self.shape.lock() = Box::new(transit);
    }
}

/// The delay between two nodes, or `None` if their link is cut.
fn delay(members: &[Member], from: usize, to: usize) -> Option<Duration> {
    let of = |node: usize| match members[node].links {
        Links::Open => Some(Duration::ZERO),
        Links::Delayed(delay) => Some(delay),
        Links::Cut => None,
    };
    Some(of(from)?.max(of(to)?))
}

/// Sorts the packets for one node into the queues of their senders.
async fn receive(
    members: Members,
    shape: Shape,
    to: usize,
    socket: Arc<UdpSocket>,
    queues: Vec<mpsc::Sender<Packet>>,
) {
    let mut buffer = vec![0; MAX_DATAGRAM];
    loop {
        // An error reports that an earlier packet found its node down.
        let Ok((length, source)) = socket.recv_from(&mut buffer).await else { continue };
        let members = members.lock();
        if let Some(from) = members.iter().position(|member| member.real == Some(source))
            && let Some(delay) = delay(&members, from, to)
            && let Some(transit) = shape.lock()(from, to, length)
        {
            let _ = queues[from].try_send((Instant::now() + delay + transit, buffer[..length].to_vec()));
        }
    }
}

/// Sends the packets of one direction of a link, each when it is due.
async fn deliver(
    members: Members,
    from: usize,
    to: usize,
    source: Arc<UdpSocket>,
    mut packets: mpsc::Receiver<Packet>,
) {
    while let Some((due, packet)) = packets.recv().await {
        // A timer would round an open link's delay up to a millisecond.
        if due > Instant::now() {
            sleep_until(due).await;
        }
        let target = {
            let members = members.lock();
            delay(&members, from, to).and(members[to].real)
        };
        if let Some(target) = target {
            let _ = source.send_to(&packet, target).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn three() -> (Relay, Vec<UdpSocket>) {
        let relay = Relay::start(3).await.unwrap();
        let mut nodes = Vec::new();
        for index in 0..3 {
            let node = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            relay.attach(index, node.local_addr().ok());
            nodes.push(node);
        }
        (relay, nodes)
    }

    async fn next(node: &UdpSocket) -> (u8, SocketAddr) {
        let mut byte = [0];
        let (_, source) = node.recv_from(&mut byte).await.unwrap();
        (byte[0], source)
    }

    #[tokio::test]
    async fn a_cut_drops_the_packets_of_one_node_and_no_real_address_shows() {
        let (relay, nodes) = three().await;
        let public = relay.addresses();
        relay.set(0, Links::Cut);
        nodes[0].send_to(&[1], public[1]).await.unwrap();
        // This packet passes the same socket later, so the relay has dropped the first when it arrives.
        nodes[2].send_to(&[2], public[1]).await.unwrap();
        assert_eq!(next(&nodes[1]).await, (2, public[2]));
        relay.set(0, Links::Open);
        nodes[0].send_to(&[3], public[1]).await.unwrap();
        assert_eq!(next(&nodes[1]).await, (3, public[0]));
    }

    #[tokio::test]
    async fn a_delayed_link_is_overtaken_by_an_open_one_and_keeps_its_order() {
        let (relay, nodes) = three().await;
        let public = relay.addresses();
        relay.set(0, Links::Delayed(Duration::from_millis(300)));
        for byte in 1..=20 {
            nodes[0].send_to(&[byte], public[1]).await.unwrap();
        }
        nodes[2].send_to(&[0], public[1]).await.unwrap();
        for byte in 0..=20 {
            assert_eq!(next(&nodes[1]).await.0, byte);
        }
    }
}
