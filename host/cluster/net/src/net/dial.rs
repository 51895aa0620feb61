//! One attempt to get a link. Whom to dial, and when again, is the owner's decision.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use numax_crdt::NodeId;
use tokio::{
    task::JoinSet,
    time::{sleep, timeout},
};

use super::{Direction, NetEvent, Problem, carry, own_revocation, ready, shared::Shared};
use crate::{
    PeerAddr,
    close::{CloseCode, Closed},
    tls::Refusal,
    transport::{Connection, DialError, Protocol},
};

/// The addresses of one name that are dialled.
const MAX_ADDRESSES: usize = 8;

/// Dials an address at which a node may be; who of the cluster was found there.
pub(super) async fn once(shared: &Arc<Shared>, target: &PeerAddr) -> Option<NodeId> {
    if let Some(peer) = target.node.filter(|peer| shared.link_with(*peer).is_some()) {
        found(shared, target, peer).await;
        return Some(peer);
    }
    let revoked = target.node.is_some_and(|peer| shared.trust.borrow().revoked.contains(peer));
    if revoked
        || shared.contacts.is_left_out(target)
        || shared.contacts.refused.pauses(target, Instant::now())
    {
        return None;
    }
    let mut addresses = match resolve(target, shared.config.timing.handshake).await {
        Ok(addresses) => addresses.into_iter().take(MAX_ADDRESSES),
        Err(e) => {
            failed(shared, target, None, Problem::Unresolved(e.to_string()));
            return None;
        }
    };
    // A name may stand for several nodes, so all its addresses are dialled. Each gets a head start and not its whole time:
    // `localhost` is often `::1` first, where nobody is.
    let mut attempts = JoinSet::new();
    let mut problems = Vec::new();
    let mut answered = None;
    loop {
        if let Some(addr) = addresses.next() {
            let shared = Arc::clone(shared);
            let target = target.clone();
            attempts.spawn(async move { (addr, connect(&shared, &target, addr).await) });
        }
        match timeout(shared.config.transport.head_start, attempts.join_next()).await {
            Ok(Some(Ok((_, Ok(peer))))) => answered = Some(peer),
            Ok(Some(Ok((addr, Err(problem))))) => problems.push((addr, problem)),
            Ok(_) => break,
            Err(_) => {}
        }
    }
    if answered.is_none() {
        problems.into_iter().for_each(|(addr, problem)| failed(shared, target, Some(addr), problem));
    }
    answered
}

/// Ends a link that this node dialled if nothing comes on it while TCP reaches its peer: UDP has been blocked since it began.
/// QUIC alone would notice that only after the peer is taken for dead.
pub(super) async fn past_a_firewall(shared: Arc<Shared>, peer: NodeId) {
    let Some(link) = shared.link_with(peer).filter(|link| link.dialed && link.protocol == Protocol::Quic)
    else {
        return;
    };
    let before = link.reads.load(Ordering::Relaxed);
    let Ok(probe) = shared.transport.dial(link.addr, Some(peer)).await else { return };
    probe.close(Closed::here(CloseCode::DUPLICATE, "the peer is already connected"));
    // A peer that only stood still answers on both.
    sleep(shared.config.transport.head_start).await;
    if probe.protocol() == Protocol::Tcp && link.reads.load(Ordering::Relaxed) == before {
        link.replace(Closed::here(CloseCode::TIMEOUT, "UDP is blocked; switching to TCP"));
    }
}

async fn resolve(target: &PeerAddr, limit: Duration) -> io::Result<Vec<SocketAddr>> {
    let addresses: Vec<_> =
        timeout(limit, tokio::net::lookup_host((target.host.as_str(), target.port))).await??.collect();
    if addresses.is_empty() { Err(io::Error::other("it has no address")) } else { Ok(addresses) }
}

async fn found(shared: &Shared, address: &PeerAddr, peer: NodeId) {
    let _ = shared.events.signal(NetEvent::Found { address: address.clone(), peer }).await;
}

fn failed(shared: &Shared, target: &PeerAddr, addr: Option<SocketAddr>, problem: Problem) {
    if matches!(&problem, Problem::Refused(why) if !matches!(why, Refusal::Timeout | Refusal::Handshake(_))) {
        shared.contacts.refused.note(target, Instant::now());
    }
    let worth_telling = match &problem {
        Problem::Unreachable(_) | Problem::Unresolved(_) => {
            shared.contacts.is_missed(target, shared.links().is_empty())
        }
        Problem::Refused(
            Refusal::SelfConnection | Refusal::OtherCluster { .. } | Refusal::UntrustedAuthority,
        ) => shared.contacts.leave_out(target),
        Problem::Link(closed) => closed.code() != Some(CloseCode::SHUTDOWN),
        _ => true,
    };
    if worth_telling {
        shared.report(Direction::Outgoing, target.to_string(), addr, target.node, problem);
    }
}

/// The node at an address, with which there is a link now or soon.
async fn connect(shared: &Arc<Shared>, target: &PeerAddr, addr: SocketAddr) -> Result<NodeId, Problem> {
    let connection = shared.transport.dial(addr, target.node).await.map_err(|e| match e {
        DialError::Refused(refusal) => Problem::Refused(refusal),
        other @ DialError::Unreachable(_) => Problem::Unreachable(other.to_string()),
    })?;
    let peer = connection.peer();
    let Some(_claim) = shared.claim(peer) else {
        connection.close(Closed::here(CloseCode::DUPLICATE, "the peer is already connected"));
        found(shared, target, peer).await;
        return Ok(peer);
    };
    let mut unfinished = Unfinished { shared, connection: Some(Arc::clone(&connection)) };
    let agreed = async {
        Ok((
            ready::say(&connection, shared.instance, &shared.config.cluster).await?,
            ready::hear(&connection).await?,
        ))
    };
    let closed = match timeout(shared.config.timing.handshake, agreed).await.map_err(|_| Refusal::Timeout)? {
        Ok((speaker, ready)) => {
            shared.same_cluster(&connection, &ready.cluster)?;
            found(shared, target, peer).await;
            unfinished.connection = None;
            carry::start(shared, connection, ready, Some(speaker));
            return Ok(peer);
        }
        Err(closed) => closed,
    };
    own_revocation::note_close(shared, &closed);
    Err(match closed {
        Closed::Peer { code: CloseCode::DUPLICATE, .. } => {
            found(shared, target, peer).await;
            return Ok(peer);
        }
        Closed::Peer { code: CloseCode::OTHER_CLUSTER, reason } => {
            Refusal::OtherCluster { ours: shared.config.cluster.to_string(), theirs: reason }.into()
        }
        // Nobody else refuses somebody with our key on the link.
        Closed::Peer { code: CloseCode::REFUSED, .. } if peer == shared.own => {
            // A name may lead to other nodes later, and is dialled again.
            if target.host.parse::<IpAddr>().is_ok() {
                found(shared, target, peer).await;
            }
            Refusal::SelfConnection.into()
        }
        Closed::Peer { code: CloseCode::REFUSED, reason } => Refusal::ByPeer(reason).into(),
        other => Problem::Link(other),
    })
}

/// A connection whose READY has no answer yet. When the attempt is given up, the peer, who may have a link by then, is told.
struct Unfinished<'a> {
    shared: &'a Shared,
    connection: Option<Arc<dyn Connection>>,
}

impl Drop for Unfinished<'_> {
    fn drop(&mut self) {
        if let Some(connection) = self.connection.take() {
            connection.close(match self.shared.stopping.is_cancelled() {
                true => Closed::here(CloseCode::SHUTDOWN, "shutting down"),
                false => {
                    Closed::here(CloseCode::TIMEOUT, "the peer did not finish connecting within the timeout")
                }
            });
        }
    }
}
