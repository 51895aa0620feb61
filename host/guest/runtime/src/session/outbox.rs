//! Messages belong to their turn: they leave when it is committed and durable, and not at all when it is taken back.

use super::{Cost, Session, SessionError, fits};
use crate::bus::{MAX_TOPIC, Message};
use bytes::Bytes;
use numax_policy::{Capability, TopicPattern};

/// Bytes of a payload: what the protocol between nodes carries.
const MAX_PAYLOAD: usize = 64 * 1024;

/// Messages of one turn, and their bytes together. They are the host's memory and not the guest's.
const MAX_MESSAGES: usize = 1_000;
const MAX_BYTES: usize = 1 << 20;

/// Reads topics as a guest names them.
pub(crate) fn topics(text: &str) -> Result<TopicPattern, SessionError> {
    fits("topic", text.len(), MAX_TOPIC)?;
    TopicPattern::parse(text).map_err(|error| SessionError::Invalid(format!("the topic {text:?}: {error}")))
}

impl Session {
    /// Adds a message to the turn. It counts as a write for quotas.
    ///
    /// # Errors
    /// Denied; no topic; beyond a limit or a quota.
    pub async fn publish(&mut self, topic: String, payload: Bytes) -> Result<(), SessionError> {
        if topic.is_empty() {
            return Err(SessionError::Invalid("the topic is empty".to_owned()));
        }
        // A denial is said first, and what cannot be sent costs nothing.
        let valid = self.check_message(&topic, &payload).and_then(|()| self.count_memory());
        let cost = if valid.is_ok() {
            Cost::Write(Message::OVERHEAD + topic.len() + payload.len())
        } else {
            Cost::Free
        };
        self.authorise(Capability::Publish, &topic, cost).and(valid)?;
        let node = self.backend.node_id().await.map_err(SessionError::Unavailable)?;
        self.outbox.push(Message::new(node, self.grant.name(), topic, payload));
        Ok(())
    }

    fn check_message(&self, topic: &str, payload: &[u8]) -> Result<(), SessionError> {
        topics(topic)?;
        if topic.contains(['*', '>']) {
            return Err(SessionError::Invalid(format!("{topic:?} is a pattern; publish on one topic")));
        }
        fits("payload", payload.len(), MAX_PAYLOAD)?;
        if self.outbox.len() >= MAX_MESSAGES || self.outbox_bytes() + payload.len() > MAX_BYTES {
            let what = format!(
                "more than {MAX_MESSAGES} messages or {MAX_BYTES} bytes of them in one turn; commit in between"
            );
            return Err(SessionError::Invalid(what));
        }
        Ok(())
    }

    /// Whether the next message may not fit.
    pub(super) fn is_outbox_full(&self) -> bool {
        self.outbox.len() >= MAX_MESSAGES || self.outbox_bytes() + MAX_PAYLOAD > MAX_BYTES
    }

    /// How much the turn has used of the limits on messages, in percent.
    pub(super) fn percent_of_outbox(&self) -> usize {
        (100 * self.outbox.len() / MAX_MESSAGES).max(100 * self.outbox_bytes() / MAX_BYTES)
    }

    fn outbox_bytes(&self) -> usize {
        self.outbox.iter().map(|message| message.payload.len()).sum()
    }

    /// Bytes that the host holds for the messages.
    pub(super) fn outbox_memory(&self) -> usize {
        self.outbox.iter().map(Message::cost).sum()
    }

    /// Lets the messages of a committed turn out, once all that it wrote or saw is durable. The guest waits for that, which
    /// keeps its messages in order and their number bounded.
    pub(super) async fn send_outbox(&mut self) {
        let messages = std::mem::take(&mut self.outbox);
        // They count until they have left, also if this call is given up.
        let nothing = self.turn_memory.another();
        let _memory = std::mem::replace(&mut self.turn_memory, nothing);
        if self.gate.wait(self.gate.tag()).await {
            for message in messages {
                if self.backend.bus().is_clustered() {
                    let bus = self.backend.bus();
                    self.grant.pace_message(message.cost(), || bus.holds_back(message.module)).await;
                }
                self.backend.bus().publish(message).await;
                // Each is compared with all subscriptions of the node.
                if self.cpu.is_overdue() {
                    tokio::task::yield_now().await;
                }
            }
        }
    }
}
