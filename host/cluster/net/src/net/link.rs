//! One link: a connection that both sides agreed on, with its queues.

use std::{
    net::SocketAddr,
    sync::{Arc, OnceLock, atomic::AtomicU64},
    time::SystemTime,
};

use numax_crdt::NodeId;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::{
    outbox::{Outbox, Outgoing, outbox},
    table::Facts,
};
use crate::{
    close::Closed,
    transport::{Connection, Protocol},
};

/// A link, as everybody but its own task sees it.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) id: u64,
    pub(super) peer: NodeId,
    pub(super) addr: SocketAddr,
    pub(super) dialed: bool,
    pub(super) protocol: Protocol,
    /// The end of the certificate that the peer showed last.
    pub(super) valid_until: watch::Sender<Option<SystemTime>>,
    pub(super) facts: Facts,
    pub(super) outbox: Outbox,
    /// How often something has come on it.
    pub(super) reads: AtomicU64,
    /// Everything about it is over, and that was announced.
    pub(super) done: CancellationToken,
    /// It shall end when what is queued is delivered, and why.
    pub(super) ending: CancellationToken,
    pub(super) why: OnceLock<Closed>,
    /// It shall end at once.
    pub(super) replaced: CancellationToken,
}

impl Link {
    /// Ends the link after what is queued was delivered, or the time for that is over.
    pub(super) fn end(&self, closed: Closed) {
        let _ = self.why.set(closed);
        self.outbox.close();
        self.ending.cancel();
    }

    /// Ends the link at once, because another took its place.
    pub(super) fn replace(&self, closed: Closed) {
        let _ = self.why.set(closed);
        self.outbox.close();
        self.replaced.cancel();
    }
}

pub(super) fn new(
    id: u64,
    facts: Facts,
    dialed: bool,
    connection: &Arc<dyn Connection>,
    queue_bytes: u32,
) -> (Arc<Link>, Vec<Outgoing>) {
    let (outbox, outgoing) = outbox(queue_bytes);
    let link = Link {
        id,
        peer: connection.peer(),
        addr: connection.remote_addr(),
        dialed,
        protocol: connection.protocol(),
        valid_until: watch::Sender::new(connection.valid_until()),
        facts,
        outbox,
        reads: AtomicU64::new(0),
        done: CancellationToken::new(),
        ending: CancellationToken::new(),
        why: OnceLock::new(),
        replaced: CancellationToken::new(),
    };
    (Arc::new(link), outgoing)
}
