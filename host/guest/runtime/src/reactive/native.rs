//! The changes and messages for a guest that runs natively. The caller fetches them, and calls the handlers.

use super::CHANGES_PER_CALL;
use super::changes::Watches;
use super::instance::{remote_ops, told};
use super::mailbox::{Letter, Mail, Mailbox};
use crate::api::bindings::host::{changes::Change, messaging};
use crate::bus::{Bus, Inbox, Message};
use crate::session::Session;
use numax_policy::TopicPattern;
use numax_replica::{Applied, DraftError, Replica, WriterId};
use std::sync::Arc;

/// The arguments for a handler.
pub enum Event {
    /// Those of `on-change`, and those of each `on-remote-op` in the same turn: family, key, kind and node.
    Changes(Vec<Change>, Vec<(String, String, String, Option<String>)>),
    /// That of `on-message`.
    Message(messaging::Message),
}

/// The events that wait for the long-lived instance of one node.
pub struct Events {
    replica: Replica,
    watches: Watches,
    mailbox: Mailbox,
    /// The values that are delivered because changes were missed.
    missed: Vec<Letter>,
    inbox: Arc<Inbox>,
    /// Gets every message on the bus.
    all_messages: Arc<Inbox>,
    /// The mark of the instance's batches.
    writer: Option<WriterId>,
}

impl Events {
    /// The events of a module that has not registered for any.
    pub fn new(replica: Replica, bus: &Bus) -> Events {
        let all_messages = bus.inbox();
        all_messages.subscribe(TopicPattern::parse(">").ok().as_slice());
        Events {
            replica,
            watches: Watches::default(),
            mailbox: Mailbox::default(),
            missed: Vec::new(),
            inbox: bus.inbox(),
            all_messages,
            writer: None,
        }
    }

    /// Makes a new session one of the long-lived instance, which is not told of its own writes.
    pub fn adopt(&mut self, session: &mut Session) {
        session.set_writer(*self.writer.get_or_insert(session.writer()));
    }

    /// Lets an adopted session register, as in `lifecycle.init`.
    pub fn begin_init(&self, session: &mut Session) {
        session.begin_registration();
        self.watches.registering(session.grant(), session.writer());
        self.inbox.open(session.grant().policy().subscribe());
    }

    /// Keeps only the events for which that session has registered.
    pub fn end_init(&self, session: &mut Session) {
        let registrations = session.take_registrations();
        self.watches.registered(&registrations);
        self.inbox.subscribe(&registrations.topics);
    }

    /// Takes the notice of a batch, or `None` if notices were lost.
    pub fn note(&self, notice: Option<&Applied>) {
        match notice {
            Some(applied) => self.watches.pass(applied, &self.mailbox),
            None => self.mailbox.miss(),
        }
    }

    /// The messages that this node has published since the last call.
    pub fn take_published(&self) -> Vec<Message> {
        let messages = std::iter::from_fn(|| self.all_messages.try_take()).map(|(message, _)| message);
        messages.filter(|message| message.node == self.replica.node()).collect()
    }

    /// The next event, if there is one. Blocking.
    ///
    /// # Errors
    /// If changes were missed, and the watched values cannot be listed.
    pub fn take(&mut self) -> Result<Option<Event>, DraftError> {
        while let Some(mut letters) = self.take_letters()? {
            letters.retain(|letter| self.watches.wants(letter));
            if !letters.is_empty() {
                let changes = letters.iter().filter_map(told).collect();
                let ops = letters.iter().flat_map(remote_ops);
                let ops =
                    ops.map(|(family, key, kind, node)| (family, key.to_owned(), kind.to_owned(), node));
                return Ok(Some(Event::Changes(changes, ops.collect())));
            }
        }
        Ok(self.inbox.try_take().map(|(Message { node, topic, payload, .. }, _)| {
            Event::Message(messaging::Message { topic, payload: payload.into(), node: node.to_string() })
        }))
    }

    fn take_letters(&mut self) -> Result<Option<Vec<Letter>>, DraftError> {
        if self.missed.is_empty() {
            match self.mailbox.try_take(CHANGES_PER_CALL) {
                None => return Ok(None),
                Some(Mail::Letters(letters)) => return Ok(Some(letters)),
                Some(Mail::Missed) => self.list_watched()?,
            }
        }
        let count = self.missed.len().min(CHANGES_PER_CALL);
        Ok(Some(self.missed.drain(..count).collect()))
    }

    fn list_watched(&mut self) -> Result<(), DraftError> {
        for watch in self.watches.list() {
            let mut rest = None;
            loop {
                let (letters, next) = self.watches.page(&self.replica, &watch, rest)?;
                self.missed.extend(letters);
                if next.is_none() {
                    break;
                }
                rest = next;
            }
        }
        Ok(())
    }
}
