//! What the network tells its owner.

use std::{
    collections::{BTreeSet, VecDeque},
    net::SocketAddr,
    sync::Arc,
};

use bytes::Bytes;
use numax_crdt::NodeId;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::Report;
use crate::{PeerAddr, close::Closed};

/// Events that may wait besides the limit in bytes: so many frames of data, and so many others.
const EVENTS: u32 = 1024;
/// A control frame overtakes when more events than this wait. Fewer are taken in no time, and keep their order, so that a
/// peer's goodbye does not come before its last data.
const SHORT_QUEUE: usize = 64;
/// What a frame costs beyond its bytes, so that tiny ones do not evade the limit.
pub(super) const FRAME_COST: usize = 128;

/// What happened. Of one link: first `LinkUp`, then frames in the order of their class, last `LinkDown`. There is never more than one
/// link up with a peer.
#[derive(Debug, Clone)]
pub enum NetEvent {
    /// There is a link with a peer.
    LinkUp {
        /// Its number, never used again.
        link: u64,
        /// Who is at the other end, proven.
        peer: NodeId,
        /// Where.
        addr: SocketAddr,
        /// Whether we dialled.
        dialed: bool,
    },
    /// A link is gone.
    LinkDown {
        /// Which.
        link: u64,
        /// Why.
        reason: Closed,
    },
    /// A frame arrived.
    Frame {
        /// On which link.
        link: u64,
        /// In which class.
        class: u8,
        /// The whole frame without its length.
        bytes: Bytes,
    },
    /// More of a frame has arrived that takes long. Comes up to four times a second for each class, and may be omitted.
    Receiving {
        /// On which link.
        link: u64,
        /// In which class.
        class: u8,
    },
    /// All addresses that discovery knows now.
    Contacts(Vec<PeerAddr>),
    /// A node of the cluster answered at an address that was dialled. Comes before the `LinkUp` of a new link.
    Found {
        /// As it was dialled.
        address: PeerAddr,
        /// Who is there.
        peer: NodeId,
    },
    /// Others reach this node at these addresses from now on.
    Moved(Vec<PeerAddr>),
    /// Something an operator should know.
    Report(Report),
}

/// An event, and its room in the queue, which is free again when it is taken.
type Waiting = (NetEvent, OwnedSemaphorePermit);

/// The receiving end of a node's network events. While it is not read, peers wait.
#[derive(Debug)]
pub struct NetEvents {
    events: mpsc::UnboundedReceiver<Waiting>,
    /// Control frames (class 0) and all other events, each with the number of its arrival.
    control: VecDeque<(u64, Waiting)>,
    others: VecDeque<(u64, Waiting)>,
    arrivals: u64,
    /// Links whose `LinkUp` is among the others, which their frames must not overtake.
    unannounced: BTreeSet<u64>,
    over: CancellationToken,
}

impl NetEvents {
    /// The next event; `None` after the shutdown. Cancel safe.
    pub async fn recv(&mut self) -> Option<NetEvent> {
        // Events that are sorted already are given without waiting, which must not keep other tasks from running.
        tokio::task::consume_budget().await;
        if self.control.is_empty() && self.others.is_empty() {
            let first = tokio::select! {
                biased;
                item = self.events.recv() => item,
                () = self.over.cancelled() => self.events.try_recv().ok(),
            };
            self.sort(first?);
        }
        while let Ok(item) = self.events.try_recv() {
            self.sort(item);
        }
        let control = match (self.control.front(), self.others.front()) {
            (Some((arrival, (NetEvent::Frame { link, .. }, _))), Some((other, _))) => {
                arrival < other || (self.is_long() && !self.unannounced.contains(link))
            }
            (control, _) => control.is_some(),
        };
        let (_, (event, _room)) = if control { self.control.pop_front() } else { self.others.pop_front() }?;
        if let NetEvent::LinkUp { link, .. } = &event {
            self.unannounced.remove(link);
        }
        Some(event)
    }

    fn is_long(&self) -> bool {
        self.others.len() > SHORT_QUEUE
    }

    fn sort(&mut self, item: Waiting) {
        self.arrivals += 1;
        if let NetEvent::LinkUp { link, .. } = &item.0 {
            self.unannounced.insert(*link);
        }
        let queue = if matches!(item.0, NetEvent::Frame { class: 0, .. }) {
            &mut self.control
        } else {
            &mut self.others
        };
        queue.push_back((self.arrivals, item));
    }
}

/// The sending end.
#[derive(Debug, Clone)]
pub(super) struct EventSender {
    /// Unbounded, because each event holds room.
    events: mpsc::UnboundedSender<Waiting>,
    data: Room,
    /// For control frames and all that is no frame, so that data cannot keep them out.
    control: Room,
    stopping: CancellationToken,
}

/// Room for so many bytes, and for [`EVENTS`] events.
#[derive(Debug, Clone)]
struct Room {
    free: Arc<Semaphore>,
    bytes: u32,
}

impl Room {
    fn new(bytes: u32) -> Self {
        let permits = usize::try_from(bytes).unwrap_or(usize::MAX).min(Semaphore::MAX_PERMITS);
        Self { free: Arc::new(Semaphore::new(permits)), bytes }
    }

    fn cost(&self, length: usize) -> u32 {
        u32::try_from(length + FRAME_COST).unwrap_or(u32::MAX).clamp(self.bytes / EVENTS, self.bytes)
    }
}

/// Nobody listens any more.
#[derive(Debug)]
pub(super) struct Gone;

pub(super) fn channel(
    limit: u32,
    stopping: CancellationToken,
    over: CancellationToken,
) -> (EventSender, NetEvents) {
    let (sender, events) = mpsc::unbounded_channel();
    let (control, others, unannounced) = Default::default();
    (
        EventSender {
            events: sender,
            data: Room::new(limit - limit / 4),
            control: Room::new(limit / 4),
            stopping,
        },
        NetEvents { events, control, others, arrivals: 0, unannounced, over },
    )
}

impl EventSender {
    /// Hands a frame over; waits while too much waits to be taken, which in turn holds back the peer.
    pub(super) async fn frame(&self, link: u64, class: u8, bytes: Bytes) -> Result<(), Gone> {
        let room = if class == 0 { &self.control } else { &self.data };
        self.put(room, bytes.len(), NetEvent::Frame { link, class, bytes }).await
    }

    /// Hands over an event that must not be lost.
    pub(super) async fn signal(&self, event: NetEvent) -> Result<(), Gone> {
        self.put(&self.control, 0, event).await
    }

    /// Hands over an event that will be repeated, without waiting. Returns whether it fitted.
    pub(super) fn offer(&self, event: NetEvent) -> bool {
        let room = Arc::clone(&self.control.free).try_acquire_many_owned(self.control.cost(0));
        room.is_ok_and(|room| self.events.send((event, room)).is_ok())
    }

    async fn put(&self, room: &Room, length: usize, event: NetEvent) -> Result<(), Gone> {
        let cost = room.cost(length);
        let room = tokio::select! {
            biased;
            room = Arc::clone(&room.free).acquire_many_owned(cost) => room.ok(),
            // Who shuts down may have stopped listening, and must not be waited for.
            () = self.stopping.cancelled() => Arc::clone(&room.free).try_acquire_many_owned(cost).ok(),
        };
        self.events.send((event, room.ok_or(Gone)?)).map_err(|_| Gone)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_control_frame_overtakes_a_full_queue_but_not_the_beginning_of_its_link() {
        let (sender, mut events) = channel(1 << 20, CancellationToken::new(), CancellationToken::new());
        let up = NetEvent::LinkUp {
            link: 1,
            peer: NodeId([0; 32]),
            addr: ([127, 0, 0, 1], 1).into(),
            dialed: true,
        };
        sender.signal(up).await.unwrap();
        while sender.data.free.available_permits() > 0 {
            sender.frame(1, 1, "data".into()).await.unwrap();
        }
        sender.frame(1, 0, "pong".into()).await.unwrap();
        assert!(matches!(events.recv().await, Some(NetEvent::LinkUp { .. })));
        assert!(matches!(events.recv().await, Some(NetEvent::Frame { class: 0, .. })));
    }
}
