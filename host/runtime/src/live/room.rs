//! What the editors of one document share: its recent updates, and their cursors.

use super::changes::{Changes, Notice, Subscription};
use super::channel::Channel;
use super::context::Context;
use crate::bus::{HOST_TOPICS, Message};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_live::{Cursor, Frame, Presence};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

/// The pause between two rounds of cursors to other nodes. Only a client's latest state is sent.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// How often a quiet room expires its cursors.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(15);

pub(super) struct Room {
    context: Arc<Context>,
    pub(super) updates: Arc<Channel>,
    pub(super) cursors: Channel,
    presence: Mutex<Presence>,
    /// Wakes the room's task.
    pub(super) wake: Notify,
    _subscription: Subscription,
}

/// The topic on which nodes exchange a document's cursors.
pub(super) fn topic(key: &Key) -> String {
    format!("{HOST_TOPICS}cursors.{}", blake3::hash(key.as_bytes()).to_hex())
}

/// The Yjs update of a change, as a message.
fn update(notice: &Notice<'_>) -> Option<Bytes> {
    Some(Frame::Update(numax_yjs::update_in(&notice.batch()?.ops, &notice.change.key)?).encode())
}

impl Room {
    pub(super) fn new(context: Arc<Context>, changes: &Changes, key: &Key) -> Room {
        let updates = Arc::<Channel>::default();
        let (channel, memory) = (updates.clone(), context.clone());
        let subscription = changes.subscribe(Kind::Doc, key.as_bytes(), false, move |notice| {
            let event = notice.and_then(update).and_then(|update| memory.counted(update).ok());
            channel.push(event, notice.and_then(|notice| notice.applied.writer));
        });
        let (cursors, presence, wake) = Default::default();
        Room { context, updates, cursors, presence, wake, _subscription: subscription }
    }

    pub(super) fn presence(&self) -> MutexGuard<'_, Presence> {
        self.presence.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Passes on a cursor from a connection or from another node, if it is new.
    pub(super) fn set_cursor(&self, cursor: Cursor, connection: Option<u64>) {
        if self.presence().apply(&cursor, connection, Instant::now()) {
            self.cursors.push(self.context.counted(Frame::Cursors(vec![cursor]).encode()).ok(), connection);
            if connection.is_some() {
                self.wake.notify_one();
            }
        }
    }

    /// Handles a message on the room's topic.
    pub(super) fn receive(&self, payload: Bytes) {
        match Frame::decode(payload) {
            Ok(Frame::Cursors(cursors)) => {
                cursors.into_iter().for_each(|cursor| self.set_cursor(cursor, None))
            }
            Ok(Frame::CursorQuery) => {
                self.presence().resend();
                self.wake.notify_one();
            }
            _ => {}
        }
    }

    /// Sends this node's cursors to the other nodes until the last editor has left.
    pub(super) async fn run(mut self: Arc<Self>, topic: String) {
        self.publish(&topic, Frame::CursorQuery).await;
        loop {
            let _ = timeout(EXPIRY_INTERVAL, self.wake.notified()).await;
            self = match Arc::try_unwrap(self) {
                Ok(empty) => return empty.publish_cursors(&topic).await,
                Err(shared) => shared,
            };
            self.publish_cursors(&topic).await;
            self.updates.expire();
            self.cursors.expire();
            self.presence().expire(Instant::now());
            sleep(MIN_INTERVAL).await;
        }
    }

    async fn publish_cursors(&self, topic: &str) {
        let unsent = self.presence().take_unsent();
        for cursor in unsent {
            self.publish(topic, Frame::Cursors(vec![cursor])).await;
        }
    }

    async fn publish(&self, topic: &str, frame: Frame) {
        let (backend, grant) = (self.context.runtime.backend(), self.context.grant.load_full());
        let Ok(node) = backend.node_id().await else { return };
        let (bus, message) =
            (backend.bus(), Message::new(node, grant.name(), topic.to_owned(), frame.encode()));
        if bus.is_clustered() {
            grant.pace_message(message.cost(), || bus.holds_back(message.module)).await;
        }
        bus.publish(message).await;
    }
}
