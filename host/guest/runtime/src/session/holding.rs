//! How a turn gets what only one can hold at a time: locks, documents and the keys of jobs. All are given in order of arrival.

use super::{Lost, NodeState, Session, SessionError, fits};
use crate::backend::Backend;
use crate::grant::deadlocks::Exclusive;
use futures_util::FutureExt;
use numax_crdt::Key;
use numax_limits::{Account, Role, Size};
use numax_replica::{Busy, Draft, DraftError};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a turn waits for a document that others edit, or for a lock. Nobody holds one while waiting for the outside, so
/// this is many turns' worth; what may take longer is a turn that computes on, up to its CPU quota, and then it is better to
/// say so.
const LOCK_TIMEOUT: Duration = Duration::from_secs(10);

/// Locks that one turn may hold. They are the host's memory and not the guest's.
pub(super) const MAX_LOCKS: usize = 100;

/// How long a request waits for a cluster lock before it gives its instance to the requests that queue for one. Without this,
/// the waiters for a takeover would fill their module.
const PATIENCE: Duration = Duration::from_millis(500);

/// How often it looks for such requests after that.
const QUEUE_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// When a wait ends.
#[derive(Clone, Copy)]
pub(super) struct Timeout {
    pub(super) at: Instant,
    /// The limit that the error states.
    pub(super) stated: Duration,
    /// Whether it ends earlier if the module is full. See [`PATIENCE`].
    pub(super) gives_way: bool,
}

/// A turn that is about to wait for something that others hold.
pub(super) struct Waiter<'a> {
    node: Arc<NodeState>,
    backend: Arc<dyn Backend>,
    /// Its module, if it serves a request: then it may have to give up for its memory. That of handlers would not become free.
    request: Option<Arc<Account>>,
    holds: BTreeSet<Exclusive>,
    wants: Exclusive,
    name: &'a str,
}

impl Waiter<'_> {
    pub(super) async fn wait<T>(self, wait: impl Future<Output = T>) -> Result<T, SessionError> {
        let timeout = Timeout { at: Instant::now() + LOCK_TIMEOUT, stated: LOCK_TIMEOUT, gives_way: false };
        self.wait_until(timeout, wait).await
    }

    pub(super) async fn wait_until<T>(
        self,
        timeout: Timeout,
        wait: impl Future<Output = T>,
    ) -> Result<T, SessionError> {
        let Waiter { node, backend, request, holds, wants, name } = self;
        // A turn that has the local lock of a name waits only for the cluster.
        let has_local = matches!(wants, Exclusive::Lock { .. }) && holds.contains(&wants);
        let waiting = (!has_local).then(|| node.waits.begin(holds, wants));
        let why = tokio::select! {
            biased;
            got = wait => return Ok(got),
            Some(()) = async {
                waiting.as_ref()?.refused().await;
                Some(())
            } => ": its holder is waiting for this turn, which is a deadlock; take locks, edit documents and enqueue keys in the same order everywhere".to_owned(),
            () = async { backend.lock_timeout(timeout.at).await } => format!(" within {} s: other turns hold it; try again", timeout.stated.as_secs()),
            Some(()) = async {
                request.as_ref()?.lock_wait_cancelled().await;
                Some(())
            } => ": the waiting requests use the memory that its holder needs; try again".to_owned(),
            Some(()) = async {
                let account = request.as_ref().filter(|_| timeout.gives_way)?;
                tokio::time::sleep(PATIENCE).await;
                while !account.has_queued_requests() {
                    tokio::time::sleep(QUEUE_CHECK_INTERVAL).await;
                }
                Some(())
            } => ": the module is full, and other requests wait for an instance; try again".to_owned(),
        };
        let what = match wants {
            Exclusive::Lock { .. } => "lock",
            Exclusive::Job(_) => "job",
            Exclusive::Document(_) | Exclusive::Contested { .. } => "document",
        };
        Err(SessionError::Unavailable(format!("cannot acquire the {what} {name:?}{why}")))
    }
}

impl Session {
    /// Waits until no other turn of this module on this node holds the lock of this name, and holds it until this one ends.
    ///
    /// # Errors
    /// When it takes too long, and when it would never come.
    pub async fn lock(&mut self, name: String) -> Result<(), SessionError> {
        fits("name", name.len(), numax_crdt::limits::MAX_KEY)?;
        let lock = Exclusive::lock(self.grant.identity(), &name);
        if !self.locks.contains_key(&lock) {
            if self.named_locks() >= MAX_LOCKS {
                return Err(SessionError::Invalid(format!("more than {MAX_LOCKS} locks in one turn")));
            }
            self.note_named_lock(&name, false);
            self.take(lock, &name).await?;
            if let Err(error) = self.wait_for_guard(lock, &name).await {
                self.locks.remove(&lock);
                self.update_holds_lock();
                return Err(error);
            }
        }
        self.enter_locked_section();
        Ok(())
    }

    pub(super) async fn take(&mut self, lock: Exclusive, name: &str) -> Result<(), SessionError> {
        let grant = self.grant.clone();
        // A waiter lists all that the turn holds, which can be thousands of jobs.
        let permit = match grant.locks().lock(lock).now_or_never() {
            Some(permit) => permit,
            None => self.waiter(lock, name).wait(grant.locks().lock(lock)).await?,
        };
        self.locks.insert(lock, Arc::new(permit));
        self.memory.holds_lock = true;
        Ok(())
    }

    /// Works out again whether the turn holds anything, after it has given up a lock.
    pub(super) fn update_holds_lock(&mut self) {
        let holds_documents = self.open.as_ref().is_some_and(|open| open.draft.holds_texts());
        self.memory.holds_lock = holds_documents || !self.locks.is_empty();
    }

    /// Not a commit point: what the turn holds itself stays held while it waits.
    pub(super) async fn wait_for_document(&mut self, busy: Busy) -> Result<(), SessionError> {
        let key = busy.key().clone();
        let permit = self
            .waiter(Exclusive::document(&key), key.as_str().unwrap_or_default())
            .wait(busy.wait())
            .await?;
        self.open().await?.draft.admit(permit);
        Ok(())
    }

    /// How many locks its guest has taken.
    pub(super) fn named_locks(&self) -> usize {
        self.locks.keys().filter(|lock| matches!(lock, Exclusive::Lock { .. }) && !lock.is_database()).count()
    }

    /// How much the turn has used of the limit on locks, in percent.
    pub(super) fn percent_of_locks(&self) -> usize {
        100 * self.named_locks() / MAX_LOCKS
    }

    fn documents(&self) -> impl Iterator<Item = Exclusive> {
        self.open.iter().flat_map(|open| open.draft.held_texts()).map(Exclusive::document)
    }

    /// Takes hold of a document, behind the lock of [contested](crate::grant::deadlocks::Contested) ones if the turn begins with such a one.
    async fn hold_document(&mut self, key: &Key) -> Result<(), SessionError> {
        let name = key.as_str().unwrap_or_default();
        let grant = self.grant.clone();
        let is_first = self.open.as_ref().is_none_or(|open| !open.draft.holds_texts());
        if is_first {
            let document = Exclusive::document(key);
            let lock = Exclusive::Contested { module: grant.identity() };
            // Only for a turn that holds nothing, or that lock could itself be part of a circle.
            if self.locks.is_empty() && grant.contested().has(document, Instant::now) {
                self.take(lock, name).await?;
            }
        }
        let mut is_circle = false;
        let hold = |draft: &mut Draft| {
            draft.text_hold(key).inspect_err(|error| is_circle = matches!(error, DraftError::Unavailable(_)))
        };
        let held = self.step(hold).await;
        self.memory.holds_lock |= held.is_ok();
        if is_circle {
            grant.contested().add(self.documents().chain([Exclusive::document(key)]), Instant::now());
        }
        held
    }

    pub(super) fn waiter<'a>(&self, wants: Exclusive, name: &'a str) -> Waiter<'a> {
        let holds = self.documents().chain(self.locks.keys().copied()).collect();
        let request = (self.memory.role() != Role::LongLived).then(|| self.grant.account().clone());
        Waiter { node: self.node.clone(), backend: self.backend.clone(), request, holds, wants, name }
    }

    /// Whether the open turn holds a lock or a document.
    pub(crate) fn holds_lock(&self) -> bool {
        self.memory.holds_lock
    }

    /// A [step](Session::step_apart) that edits a document.
    pub(crate) async fn edit(
        &mut self,
        key: Key,
        input: usize,
        step: impl FnMut(&mut Draft, &Key) -> Result<(), DraftError> + Send + 'static,
    ) -> Result<(), SessionError> {
        let held = self.hold_bytes(input)?;
        // First, so that the document is weighed as its last editor has left it. What earlier steps have taken refuses this one, and
        // loses nothing.
        self.hold_document(&key).await?;
        let edited = self.step_apart(key, input, step).await;
        drop(held);
        // One edit can take dozens of megabytes, and the turn may wait for long before its next step.
        if let Err(error) = self.wait_for_memory().await {
            // The edit cannot be taken back alone, and the turn must not commit without the rest.
            self.lost = Some(Lost::NoMemory);
            self.apart(Size::Small, Draft::rollback).await?;
            self.count_memory()?;
            return Err(error);
        }
        edited
    }
}
