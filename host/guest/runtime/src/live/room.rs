//! What the editors of one document share: its recent updates, and their cursors.

use super::changes::{Changes, Notice, Subscription};
use super::channel::Channel;
use super::context::Context;
use crate::bus::{HOST_TOPICS, Message};
use bytes::Bytes;
use numax_crdt::{Key, Kind};
use numax_yjs_protocols::{Dropped, Frame, Presence};
use parking_lot::{Mutex, MutexGuard};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::{Notify, watch};
use tokio::time::{sleep, timeout};

/// The pause between two rounds of cursors to other nodes. Only a client's latest state is sent.
const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// Bytes of cursors in one round. A larger round is followed by a longer pause, so that one document takes at most about
/// half of its module's rate of messages.
const ROUND_BYTES: usize = 100 << 10;

/// How long a new room waits for the cursors of other nodes, before its own editors can introduce any.
const QUERY_TIME: Duration = Duration::from_millis(500);

/// How often a quiet room expires its cursors.
const EXPIRY_INTERVAL: Duration = Duration::from_secs(15);

pub(super) struct Room {
    context: Arc<Context>,
    key: Key,
    pub(super) updates: Arc<Channel>,
    presence: Mutex<Presence>,
    /// Wakes the editors when the presence has changed.
    pub(super) cursor_changes: watch::Sender<()>,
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
        let channel = updates.clone();
        let memory = context.clone();
        let subscription = changes.subscribe(Some(Kind::Doc), key.as_bytes(), false, move |notice| {
            let event = notice.and_then(update).and_then(|update| memory.counted(update).ok());
            channel.push(event, notice.and_then(|notice| notice.applied.writer));
        });
        let wait = if context.runtime.backend().bus().is_clustered() { QUERY_TIME } else { Duration::ZERO };
        let memory = context.clone();
        let presence = Presence::new(Box::new(move |it| memory.counted_cursor(it)), Instant::now() + wait);
        let key = key.clone();
        let presence = presence.into();
        let (cursor_changes, wake) = Default::default();
        Room { context, key, updates, presence, cursor_changes, wake, _subscription: subscription }
    }

    /// Locks the presence. Changes go through [`Room::update`].
    pub(super) fn presence(&self) -> MutexGuard<'_, Presence> {
        self.presence.lock()
    }

    /// Changes the presence, and wakes the editors and the room's task if that gives them work.
    pub(super) fn update<T>(&self, change: impl FnOnce(&mut Presence) -> T) -> T {
        let mut presence = self.presence();
        let before = presence.revision();
        let result = change(&mut presence);
        let has_changed = presence.revision() != before;
        let is_busy = presence.is_busy();
        drop(presence);
        if has_changed {
            self.cursor_changes.send_replace(());
        }
        if is_busy {
            self.wake.notify_one();
        }
        result
    }

    /// Logs that an awareness state was dropped, at most once in 10 s for the module.
    pub(super) fn log_dropped(&self, reason: &Dropped) {
        if let Some(count) = self.context.dropped_cursors.due(Instant::now()) {
            let grant = self.context.grant.load();
            let document = self.key.as_str().unwrap_or_default();
            tracing::warn!(module = grant.name(), document, count, %reason, "dropped an awareness state");
        }
    }

    /// Handles a message on the room's topic.
    pub(super) fn receive(&self, message: &Message) {
        let sender = (message.node, message.module);
        let payload = message.payload.clone();
        if let Err(reason) = self.update(|presence| presence.receive(sender, payload, Instant::now())) {
            self.log_dropped(&reason);
        }
    }

    /// Sends this node's cursors to the other nodes until the last editor has left.
    pub(super) async fn run(mut self: Arc<Self>, topic: String) {
        self.publish(&topic, Frame::CursorQuery.encode()).await;
        loop {
            let _ = timeout(EXPIRY_INTERVAL, self.wake.notified()).await;
            self = match Arc::try_unwrap(self) {
                Ok(empty) => {
                    empty.publish_cursors(&topic, usize::MAX).await;
                    return;
                }
                Err(shared) => shared,
            };
            self.updates.expire();
            self.update(|presence| presence.tick(Instant::now()));
            let bytes = self.publish_cursors(&topic, ROUND_BYTES).await;
            sleep(MIN_INTERVAL.mul_f64((bytes as f64 / ROUND_BYTES as f64).max(1.0))).await;
        }
    }

    /// Publishes about `limit` bytes at most. Returns their number.
    async fn publish_cursors(&self, topic: &str, limit: usize) -> usize {
        let unsent = self.presence().take_unsent(limit);
        let bytes = unsent.iter().map(Bytes::len).sum();
        for payload in unsent {
            self.publish(topic, payload).await;
        }
        bytes
    }

    async fn publish(&self, topic: &str, payload: Bytes) {
        let backend = self.context.runtime.backend();
        let grant = self.context.grant.load_full();
        let Ok(node) = backend.node_id().await else { return };
        let bus = backend.bus();
        let message = Message::new(node, grant.name(), topic.to_owned(), payload);
        if bus.is_clustered() {
            grant.pace_message(message.cost(), || bus.holds_back(message.module)).await;
        }
        bus.publish(message).await;
    }
}
