//! The messages that wait for one module's handler: bounded, in order. A slow handler loses the oldest.

use super::Message;
use super::topics::Topics;
use numax_policy::TopicPattern;
use parking_lot::{Mutex, RwLock};
use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use tokio::sync::Notify;

/// Bytes that may wait: some sixty of the largest messages, or 25,000 small ones.
pub(crate) const INBOX_BYTES: usize = 4 << 20;

/// The start of the host's own topics. Their first segment is empty, so guests can neither publish nor match them.
pub(crate) const HOST_TOPICS: &str = ".";

#[derive(Debug, Default)]
pub(crate) struct Inbox {
    /// There may be a thousand, and all who publish compare theirs with them: none of those waits for another.
    topics: RwLock<Topics>,
    accepts_host_topics: AtomicBool,
    inner: Mutex<Inner>,
    arrived: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    waiting: VecDeque<Message>,
    bytes: usize,
    dropped: u64,
}

impl Inner {
    fn pop(&mut self) -> Option<Message> {
        self.waiting.pop_front().inspect(|message| self.bytes -= message.cost())
    }
}

impl Inbox {
    /// Of the messages that wait.
    pub(crate) fn bytes(&self) -> usize {
        self.inner.lock().bytes
    }

    fn wants(&self, message: &Message) -> bool {
        self.topics.read().matches(&message.topic)
            || message.topic.starts_with(HOST_TOPICS) && self.accepts_host_topics.load(Relaxed)
    }

    /// Also accepts messages on [`HOST_TOPICS`].
    pub(crate) fn accept_host_topics(&self) {
        self.accepts_host_topics.store(true, Relaxed);
    }

    /// An instance is about to subscribe to some of these. An answer to what its `init` publishes may come before that has returned.
    pub(crate) fn open(&self, granted: &[TopicPattern]) {
        let all = [self.topics.read().patterns(), granted].concat();
        self.subscribe(&all);
    }

    /// Only these topics are wanted, also of what waits.
    pub(crate) fn subscribe(&self, topics: &[TopicPattern]) {
        let mut topics = topics.to_vec();
        topics.sort_unstable();
        topics.dedup();
        // A thousand long ones take milliseconds to index, and a module that keeps failing comes here at each start.
        if self.topics.read().patterns() == topics {
            return;
        }
        let mut topics = Topics::new(topics);
        // The old ones are freed without the lock.
        std::mem::swap(&mut *self.topics.write(), &mut topics);
    }

    pub(super) fn offer(&self, message: &Message) {
        if self.wants(message) {
            let mut inner = self.inner.lock();
            inner.bytes += message.cost();
            inner.waiting.push_back(message.clone());
            while inner.bytes > INBOX_BYTES && inner.pop().is_some() {
                inner.dropped += 1;
            }
            self.arrived.notify_one();
        }
    }

    /// Like [`take`](Self::take), but returns none instead of waiting.
    pub(crate) fn try_take(&self) -> Option<(Message, u64)> {
        let message = std::iter::from_fn(|| self.inner.lock().pop()).find(|message| self.wants(message))?;
        Some((message, std::mem::take(&mut self.inner.lock().dropped)))
    }

    /// The next message, and how many were dropped before it. Cancel-safe.
    pub(crate) async fn take(&self) -> (Message, u64) {
        loop {
            let next = self.inner.lock().pop();
            match next {
                Some(message) if self.wants(&message) => {
                    return (message, std::mem::take(&mut self.inner.lock().dropped));
                }
                // Thousands can have come before the subscription.
                Some(_) => tokio::task::coop::consume_budget().await,
                None => self.arrived.notified().await,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message(topic: &str, bytes: usize) -> Message {
        Message {
            node: Default::default(),
            module: 0,
            topic: topic.to_owned(),
            payload: vec![0; bytes].into(),
        }
    }

    #[tokio::test]
    async fn a_slow_handler_loses_the_oldest_and_is_told_how_many() {
        let inbox = Inbox::default();
        inbox.subscribe(&[TopicPattern::parse("*").unwrap()]);
        (0..100).for_each(|n| inbox.offer(&message(&n.to_string(), 64 << 10)));
        for (topic, dropped) in [("37", 37), ("38", 0)] {
            assert!(inbox.take().await == (message(topic, 64 << 10), dropped), "{topic}");
        }
    }

    #[tokio::test]
    async fn of_what_came_before_the_subscription_only_its_topics_are_given() {
        let inbox = Inbox::default();
        inbox.open(&[TopicPattern::parse(">").unwrap()]);
        ["secret"; 1000].into_iter().chain(["mine"]).for_each(|topic| inbox.offer(&message(topic, 0)));
        inbox.subscribe(&[TopicPattern::parse("mine").unwrap()]);
        let neighbour = tokio::spawn(async {});
        assert_eq!((inbox.take().await, inbox.bytes()), ((message("mine", 0), 0), 0));
        assert!(neighbour.is_finished(), "it has waited for all of them");
    }
}
