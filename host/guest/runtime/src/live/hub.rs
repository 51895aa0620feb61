//! The feeds, queries, topics and documents that one module's connections have open.

use super::changes::Changes;
use super::channel::{Channel, MAX_AGE};
use super::context::Context;
use super::feed::Feed;
use super::query::LiveQuery;
use super::rhythm::Rhythm;
use super::room::{self, Room};
use super::rows::text;
use crate::bus::{HOST_TOPICS, Inbox};
use crate::grant::ModuleGrant;
use crate::runtime::Runtime;
use crate::session::SessionError;
use crate::session::followed_query::FollowedQuery;
use crate::session::live::Selection;
use bytes::Bytes;
use numax_crdt::Key;
use numax_limits::{Reservation, WeakMap};
use numax_policy::TopicPattern;
use parking_lot::Mutex;
use serde_json::json;
use std::collections::BTreeSet;
use std::sync::Arc;
use tokio::runtime::Handle;
use tokio::sync::{OnceCell, Semaphore};
use tokio::time::Instant;
use tokio_util::task::AbortOnDropHandle;

/// Requests that the host repeats at once for a module, so that they do not crowd out its ordinary requests.
const CONCURRENT_RECHECKS: usize = 8;

/// Bytes that a feed takes for each of its patterns, beyond three copies of the text.
const PATTERN_BYTES: usize = 2 << 10;

pub(crate) struct Hub {
    pub(super) context: Arc<Context>,
    pub(crate) recheck_permits: Semaphore,
    /// When the checks that changes have caused so far are within the module's rate.
    pub(super) checks_paid_at: Mutex<Instant>,
    pub(super) rhythm: Rhythm,
    /// Change notices and feeds run on this one thread, so a feed never sees part of a batch's notice.
    thread: Handle,
    pub(super) changes: Changes,
    feeds: WeakMap<Selection, Feed>,
    queries: WeakMap<FollowedQuery, LiveQuery>,
    recipients: Arc<Recipients>,
    inbox: Arc<Inbox>,
    /// Started on first use, because a module that only listens needs no datastore.
    change_task: OnceCell<AbortOnDropHandle<()>>,
    _message_task: AbortOnDropHandle<()>,
}

/// Where messages of the bus go.
#[derive(Default)]
struct Recipients {
    listeners: WeakMap<BTreeSet<TopicPattern>, Channel>,
    /// By their topic.
    rooms: WeakMap<String, Room>,
}

impl Hub {
    pub(crate) fn new(runtime: &Runtime, grant: &Arc<ModuleGrant>) -> Hub {
        let context = Arc::new(Context::new(runtime.clone(), grant.clone()));
        let recipients = Arc::<Recipients>::default();
        let inbox = runtime.backend().bus().inbox();
        let message_task = numax_tasks::spawn(recipients.clone().deliver(inbox.clone(), context.clone()));
        Hub {
            context,
            recheck_permits: Semaphore::new(CONCURRENT_RECHECKS),
            checks_paid_at: Mutex::new(Instant::now()),
            rhythm: Rhythm::default(),
            thread: Handle::current(),
            changes: Changes::default(),
            feeds: WeakMap::default(),
            queries: WeakMap::default(),
            recipients,
            inbox,
            change_task: OnceCell::new(),
            _message_task: AbortOnDropHandle::new(message_task),
        }
    }

    /// Applies the policy of the module's latest version from now on.
    pub(crate) fn set_grant(&self, grant: &Arc<ModuleGrant>) {
        if !Arc::ptr_eq(&self.context.grant.swap(grant.clone()), grant) {
            self.context.reloads.send_replace(());
        }
    }

    /// Counts bytes as the module's memory.
    pub(crate) fn reserve(&self, bytes: usize) -> Result<Reservation, SessionError> {
        self.context.reserve(bytes)
    }

    /// Counts a message as the module's memory until its last copy is dropped.
    pub(crate) fn counted(&self, message: Bytes) -> Result<Bytes, SessionError> {
        self.context.counted(message)
    }

    pub(super) async fn start_changes(&self) -> Result<(), SessionError> {
        let start = || async {
            let replica =
                self.context.runtime.backend().replica().await.map_err(SessionError::Unavailable)?;
            let task = self.changes.clone().run(replica.applied(), replica.local_changes());
            Ok(AbortOnDropHandle::new(self.thread.spawn(task)))
        };
        self.change_task.get_or_try_init(start).await.map(|_| ())
    }

    pub(super) async fn feed(self: &Arc<Self>, selection: &Selection) -> Result<Arc<Feed>, SessionError> {
        if !selection.is_empty() {
            self.start_changes().await?;
        }
        let memory =
            self.reserve(selection.iter().map(|(_, keys)| PATTERN_BYTES + 3 * keys.start().len()).sum())?;
        let mut is_new = false;
        let feed = self.feeds.get(selection.clone(), || {
            is_new = true;
            Feed::new(&self.changes, selection)
        });
        if is_new {
            let hub = self.clone();
            let feed = feed.clone();
            self.thread.spawn(async move {
                feed.run(&hub.context).await;
                drop(memory);
            });
        }
        Ok(feed)
    }

    pub(super) fn query(&self, query: &FollowedQuery) -> Arc<LiveQuery> {
        self.queries.get(query.clone(), || LiveQuery::start(self.context.clone(), query.clone()))
    }

    pub(super) fn topics(&self, topics: &BTreeSet<TopicPattern>) -> Arc<Channel> {
        if !topics.is_empty() {
            self.inbox.open(self.context.grant.load().policy().subscribe());
        }
        self.recipients.listeners.get(topics.clone(), Channel::default)
    }

    pub(super) async fn room(&self, key: &Key) -> Result<Arc<Room>, SessionError> {
        self.start_changes().await?;
        self.inbox.accept_host_topics();
        let topic = room::topic(key);
        let mut is_new = false;
        let room = self.recipients.rooms.get(topic.clone(), || {
            is_new = true;
            Room::new(self.context.clone(), &self.changes, key)
        });
        if is_new {
            numax_tasks::spawn(room.clone().run(topic));
        }
        Ok(room)
    }
}

impl Recipients {
    async fn deliver(self: Arc<Self>, inbox: Arc<Inbox>, context: Arc<Context>) {
        let mut expiry = tokio::time::interval(MAX_AGE);
        loop {
            let (message, dropped) = tokio::select! {
                next = inbox.take() => next,
                _ = expiry.tick() => {
                    self.listeners.select(|_| true).iter().for_each(|channel| channel.expire());
                    continue;
                }
            };
            if dropped > 0 {
                self.listeners.select(|topics| !topics.is_empty()).iter().for_each(|it| it.push(None, None));
            }
            if message.topic.starts_with(HOST_TOPICS) {
                self.rooms.find(&message.topic).inspect(|room| room.receive(&message));
            } else {
                let channels =
                    self.listeners.select(|topics| topics.iter().any(|it| it.matches(&message.topic)));
                if !channels.is_empty() {
                    let payload = text(&message.payload);
                    let node = message.node.to_string();
                    let event = json!({ "topic": message.topic, "payload": payload, "node": node });
                    let event = context.counted(event.to_string()).ok();
                    channels.iter().for_each(|channel| channel.push(event.clone(), None));
                }
            }
            // Connections take their turn, so that a burst does not overrun those that keep up.
            tokio::task::yield_now().await;
        }
    }
}
