//! One connection's progress through its feed, its queries and its topics.

use super::channel::{Channel, Next, Reader};
use super::close::Close;
use super::feed::{Feed, without_id};
use super::hub::Hub;
use super::own_writes::{self, OwnWrites};
use super::results::Results;
use super::rows::Scan;
use super::transport::Transport;
use crate::session::live::Plan;
use futures_util::future::OptionFuture;
use serde_json::json;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

const BEGIN: &str = r#"{"begin":true}"#;
const MISSED: &str = r#"{"missed":true}"#;

pub(crate) struct Follower {
    feed: Arc<Feed>,
    changes: Reader,
    _topics: Arc<Channel>,
    messages: Reader,
    results: Results,
    /// None until the client names a write, so that other connections stay small.
    own_writes: Option<Box<OwnWrites>>,
    phase: Phase,
}

/// What the client gets next.
enum Phase {
    Begin { has_missed: bool },
    Rows(Box<Scan>),
    Ready,
    Changes,
}

impl Follower {
    /// Resumes after the event `last_id` if the feed still has all later events.
    pub(crate) async fn new(hub: &Arc<Hub>, plan: &Plan, last_id: Option<&str>) -> Result<Follower, Close> {
        let feed = hub.feed(&plan.follow).await?;
        let topics = hub.topics(&plan.topics);
        let mut changes = feed.events.reader();
        let phase = match last_id.and_then(|id| feed.position(id)) {
            Some(position) if changes.seek(position) => Phase::Ready,
            _ => Phase::Begin { has_missed: last_id.is_some() },
        };
        let results = Results::new(hub, plan)?;
        let messages = topics.reader();
        Ok(Follower { feed, changes, messages, _topics: topics, results, own_writes: None, phase })
    }

    /// Follows the queries with the parameters that this plan has for them.
    pub(crate) fn switch_queries(&mut self, hub: &Hub, plan: &Plan) -> Result<(), Close> {
        if let Some(own_writes) = &mut self.own_writes {
            own_writes.restart();
        }
        self.results.switch(hub, plan)
    }

    /// Handles a message that names a write. Returns false for any other message.
    pub(crate) fn receive(&mut self, hub: &Arc<Hub>, message: &[u8]) -> Result<bool, Close> {
        let Some(name) = own_writes::name_in(message) else { return Ok(false) };
        self.own_writes.get_or_insert_with(|| Box::new(OwnWrites::new(hub.clone()))).add(name)?;
        Ok(true)
    }

    /// Waits until there is something to send. Cancel-safe.
    pub(crate) async fn ready(&mut self) {
        match self.phase {
            Phase::Ready if !self.results.is_complete() => self.results.ready().await,
            Phase::Changes => {
                let feed = &self.feed;
                let included = self.own_writes.as_mut().map(|own_writes| {
                    let queries = self.results.queries();
                    Box::pin(async move { own_writes.ready(feed, &queries).await })
                });
                tokio::select! {
                    () = self.changes.ready() => {}
                    () = self.messages.ready() => {}
                    () = self.results.ready() => {}
                    Some(()) = OptionFuture::from(included) => {}
                }
            }
            _ => {}
        }
    }

    /// Sends the next event.
    pub(crate) async fn send_next(
        &mut self,
        hub: &Hub,
        plan: &Plan,
        client: &mut Transport,
    ) -> Result<(), Close> {
        match &mut self.phase {
            Phase::Begin { has_missed } => {
                if *has_missed && plan.follow != plan.initial {
                    client.send_event(MISSED.into(), None).await?;
                }
                if !plan.initial.is_empty() {
                    // The empty id keeps a client from resuming with only some of the rows.
                    client.send_event(BEGIN.into(), Some("")).await?;
                }
                self.phase = Phase::Rows(Box::new(Scan::new(&plan.initial)));
            }
            Phase::Rows(scan) => {
                // Changes go between the pages, so that a long scan does not fall behind the feed.
                match self.changes.take(None) {
                    Some(Next::Event(event)) => {
                        return client.send_event(hub.context.counted(without_id(&event))?, None).await;
                    }
                    Some(Next::Missed) => {
                        self.phase = Phase::Begin { has_missed: true };
                        return Ok(());
                    }
                    None => {}
                }
                let rows = Box::pin(hub.context.read(|session| scan.page(session))).await?;
                if rows.is_empty() {
                    self.phase = Phase::Ready;
                } else {
                    let event = hub.context.counted(format!(r#"{{"rows":[{rows}]}}"#))?;
                    drop(rows);
                    client.send_event(event, None).await?;
                }
            }
            Phase::Ready if !self.results.is_complete() => {
                Box::pin(self.results.send_changed(hub, client)).await?
            }
            Phase::Ready => {
                // A client that resumes gets the events that it lacks first.
                if !self.send_change(client).await? {
                    let at = self.feed.event_id(self.changes.position);
                    client.send_event(format!(r#"{{"ready":true,"at":"{at}"}}"#).into(), Some(&at)).await?;
                    self.phase = Phase::Changes;
                }
            }
            Phase::Changes => {
                self.send_change(client).await?;
                self.results.send_changed(hub, client).await?;
                self.send_included(client).await?;
                match self.messages.take(None) {
                    Some(Next::Event(event)) => client.send_event(event, None).await?,
                    Some(Next::Missed) => client.send_event(MISSED.into(), None).await?,
                    None => {}
                }
            }
        }
        Ok(())
    }

    /// Names the writes that the events so far include. Call it directly after the latest results are sent.
    async fn send_included(&mut self, client: &mut Transport) -> Result<(), Close> {
        let (Phase::Changes, Some(own_writes)) = (&self.phase, &mut self.own_writes) else { return Ok(()) };
        for name in own_writes.take_included(self.changes.position) {
            client.send_event(json!({ "includes": name }).to_string().into(), None).await?;
        }
        Ok(())
    }

    /// Returns false if the client is up to date.
    async fn send_change(&mut self, client: &mut Transport) -> Result<bool, Close> {
        match self.changes.take(None) {
            Some(Next::Event(event)) => {
                client.send_event(event, Some(&self.feed.event_id(self.changes.position))).await?
            }
            Some(Next::Missed) => self.phase = Phase::Begin { has_missed: true },
            None => return Ok(false),
        }
        Ok(true)
    }
}

impl Drop for Follower {
    fn drop(&mut self) {
        self.feed.was_used.store(true, Relaxed);
    }
}
