//! Turns the changes of a selection into events. All connections with that selection share one feed.

use super::changes::{Changes, Notice, Subscription};
use super::channel::Channel;
use super::context::Context;
use super::rows::{self, RowId, has_fields};
use crate::session::live::Selection;
use crate::session::{Session, SessionError, fits};
use bytes::Bytes;
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::Duration;
use tokio::sync::{Notify, watch};
use tokio::time::{Instant, sleep, timeout_at};

/// The pause after an event. Changes within it are merged into the next event.
pub(super) const MIN_INTERVAL: Duration = Duration::from_millis(50);

/// A feed outlives its last connection by at least this time, so that the client can resume.
const LINGER: Duration = Duration::from_secs(30);

/// Bytes of one event. After a larger change, clients read all rows again in pages.
const MAX_EVENT: usize = 2 << 20;

/// Bytes that a row takes at least, beyond its key and field.
const ROW_OVERHEAD: usize = 32;

pub(super) struct Feed {
    /// Distinguishes its event ids from those of other feeds and nodes.
    id: u64,
    pub(super) events: Channel,
    /// Set when a connection ends.
    pub(super) was_used: AtomicBool,
    pending: Arc<Pending>,
    /// The number of finished rounds. A round turns the pending changes into an event.
    rounds: watch::Sender<u64>,
    subscriptions: Vec<Subscription>,
}

#[derive(Default)]
struct Pending {
    changed: Mutex<Changed>,
    wake: Notify,
}

#[derive(Default)]
struct Changed {
    /// The number of rounds that have begun.
    rounds: u64,
    rows: BTreeSet<RowId>,
    bytes: usize,
    is_incomplete: bool,
}

impl Pending {
    fn add(&self, notice: Option<&Notice<'_>>) {
        let key = notice.map(|notice| &notice.change.key);
        if key.is_some_and(|key| key.is_reserved() || key.as_str().is_none()) {
            return;
        }
        let mut changed = self.changed.lock();
        match notice.map(|notice| notice.change).filter(|_| changed.bytes <= MAX_EVENT) {
            // A change of very many fields names none.
            Some(change) if !has_fields(change.kind) || !change.entries.is_empty() => {
                // Names are copied, because they would keep their whole batch in memory.
                let key = change.key.detached();
                let fields = change.entries.iter().map(|field| Bytes::copy_from_slice(field));
                for field in fields.chain(change.entries.is_empty().then(Bytes::new)) {
                    let bytes = ROW_OVERHEAD + key.as_bytes().len() + field.len();
                    if changed.rows.insert((change.kind, key.clone(), field)) {
                        changed.bytes += bytes;
                    }
                }
            }
            _ => changed.is_incomplete = true,
        }
        self.wake.notify_one();
    }
}

impl Feed {
    pub(super) fn new(changes: &Changes, selection: &Selection) -> Feed {
        let pending = Arc::<Pending>::default();
        let subscriptions = Vec::from_iter(selection.iter().map(|(kind, keys)| {
            let pending = pending.clone();
            changes.subscribe(Some(*kind), keys.start().as_bytes(), keys.is_prefix(), move |notice| {
                pending.add(notice)
            })
        }));
        Feed {
            id: rand::random(),
            events: Channel::default(),
            was_used: false.into(),
            pending,
            rounds: watch::Sender::new(0),
            subscriptions,
        }
    }

    pub(super) fn event_id(&self, position: u64) -> String {
        format!("{:x}-{position}", self.id)
    }

    /// The position that an event id names, if it is an id of this feed.
    pub(super) fn position(&self, event_id: &str) -> Option<u64> {
        event_id.strip_prefix(&format!("{:x}-", self.id))?.parse().ok()
    }

    /// Whether it follows any values.
    pub(super) fn has_values(&self) -> bool {
        !self.subscriptions.is_empty()
    }

    /// Waits until its events have all changes of which it has been notified by now.
    pub(super) async fn catch_up(&self) {
        let last = {
            let changed = self.pending.changed.lock();
            changed.rounds + u64::from(changed.is_incomplete || !changed.rows.is_empty())
        };
        let _ = self.rounds.subscribe().wait_for(|rounds| *rounds >= last).await;
    }

    /// Produces events until the feed is no longer used.
    pub(super) async fn run(mut self: Arc<Self>, context: &Context) {
        loop {
            let deadline = Instant::now() + LINGER;
            while Instant::now() < deadline
                && timeout_at(deadline, self.pending.wake.notified()).await.is_ok()
            {
                Box::pin(self.publish(context)).await;
                sleep(MIN_INTERVAL).await;
            }
            self.events.expire();
            if !self.was_used.swap(false, Relaxed) {
                let Err(shared) = Arc::try_unwrap(self) else { return };
                self = shared;
            }
        }
    }

    async fn publish(&self, context: &Context) {
        let rounds = *self.rounds.borrow() + 1;
        let next = Changed { rounds, ..Changed::default() };
        let changed = std::mem::replace(&mut *self.pending.changed.lock(), next);
        if changed.is_incomplete {
            self.events.push(None, None);
        } else if !changed.rows.is_empty() {
            let rows = context.read(|session| read(session, changed.rows)).await;
            let at = self.event_id(self.events.end() + 1);
            let event = rows.and_then(|rows| context.counted(format!(r#"{{"at":"{at}","rows":[{rows}]}}"#)));
            self.events.push(event.ok(), None);
        }
        self.rounds.send_replace(rounds);
    }
}

/// An event without its `at`, for a client that cannot resume yet.
pub(super) fn without_id(event: &[u8]) -> Vec<u8> {
    [b"{", event.splitn(2, |byte| *byte == b',').last().unwrap_or_default()].concat()
}

async fn read(mut session: Session, changed: BTreeSet<RowId>) -> Result<String, SessionError> {
    let mut list = String::new();
    for row in changed {
        rows::append(&mut list, &mut session, &row).await?;
        fits("event", list.len(), MAX_EVENT)?;
    }
    Ok(list)
}
