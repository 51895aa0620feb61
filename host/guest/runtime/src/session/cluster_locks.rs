//! `turn.lock` and `turn.once`. docs/design/turns.md explains the rules.
//!
//! A turn first gets a share of the node's hold on a name, and then takes the local lock of that name. It keeps both until its
//! batch is applied. The guest then waits for the hold's confirmation inside its commit point, so no output can leave earlier.

use super::holding::{MAX_LOCKS, Timeout};
use super::{Cost, Lost, ModuleGrant, Session, SessionError, fits};
use crate::backend::{ClusterHold, Confirmation};
use crate::error::RunError;
use crate::grant::deadlocks::Exclusive;
use bytes::Bytes;
use numax_crdt::limits::RESERVED_PREFIX;
use numax_crdt::{Dot, Key};
use numax_expiry::{MAX_DURATION_MS, RECEIPTS};
use numax_policy::Capability;
use numax_replica::Draft;
use numax_traces::Span;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::oneshot;

/// How long one call waits for all its names.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How long after the deadline the node's own error is awaited. It can name the holder.
const ERROR_GRACE: Duration = Duration::from_millis(250);

/// Bytes of a lock's name, or of the key of `once`. Every vote on the lock carries them.
const MAX_NAME: usize = 1024;

/// The keys that the node claims, before the module's name.
const LOCKS: &str = "__nx/locks/";

/// The cluster locks of the open turn.
pub(super) struct ClusterLocks {
    /// The turn's share of each hold. There are none outside a cluster.
    shares: BTreeMap<Exclusive, Option<Box<dyn ClusterHold>>>,
    grant: Arc<ModuleGrant>,
    since: Instant,
    _span: Span,
}

impl Drop for ClusterLocks {
    fn drop(&mut self) {
        self.grant.lock_metrics().holds.record(self.since.elapsed());
    }
}

/// The cluster locks of a turn whose batch is on its way to the committer. Dropping this gives them up.
pub(super) struct Ending {
    locks: Box<ClusterLocks>,
    confirmations: oneshot::Sender<Vec<Confirmation>>,
}

impl Ending {
    /// Ends the shares. It must run before the local locks are freed: the next turn may only read, and then waits for this batch.
    pub(super) fn finish(mut self, batch: Option<Dot>) {
        let shares = std::mem::take(&mut self.locks.shares).into_values().flatten();
        // The receiver is gone if the call was cancelled.
        let _ = self.confirmations.send(shares.map(|share| share.finish(batch)).collect());
    }

    /// One [check](ClusterHold::check) for each hold.
    pub(super) fn checks(&self) -> Vec<Confirmation> {
        self.locks.shares.values().flatten().map(|share| share.check()).collect()
    }

    /// Whether the turn's batch has peers to go to.
    pub(super) fn is_clustered(&self) -> bool {
        self.locks.shares.values().any(Option::is_some)
    }
}

/// Receives the confirmations of an [`Ending`].
type Finished = oneshot::Receiver<Vec<Confirmation>>;

/// The names that one call has taken, each with whether the turn already had its local lock.
type Taken = Vec<(Exclusive, bool)>;

impl Session {
    /// See `turn.lock`.
    pub(crate) async fn lock_in_cluster(&mut self, mut names: Vec<String>) -> Result<(), SessionError> {
        self.authorise(Capability::Locks, "", Cost::Free)?;
        if names.len() > MAX_LOCKS {
            return Err(too_many_locks());
        }
        names.iter().try_for_each(|name| check_name("name of a lock", name))?;
        if names.is_empty() {
            return Ok(());
        }
        names.sort_unstable();
        names.dedup();
        let mut taken = Taken::new();
        let result = self.take_names(&names, &mut taken).await;
        self.keep_if_ok(taken, result)
    }

    /// See `turn.once`.
    pub(crate) async fn first_time(&mut self, key: &str, remember_ms: u64) -> Result<bool, SessionError> {
        self.authorise(Capability::Locks, "", Cost::Free)?;
        check_name("key of `once`", key)?;
        if !(1..=MAX_DURATION_MS).contains(&remember_ms) {
            return Err(SessionError::Invalid(format!(
                "`once` cannot remember a key for {remember_ms} ms; use a duration from 1 ms to {MAX_DURATION_MS} ms (3,650 days)"
            )));
        }
        let mut taken = Taken::new();
        let result = async {
            // A guest cannot name this lock, because it has the reserved prefix.
            self.take_names(&[format!("{RECEIPTS}{key}")], &mut taken).await?;
            self.write_receipt(key, remember_ms).await
        };
        let result = result.await;
        self.keep_if_ok(taken, result)
    }

    /// Returns false if the key already has a receipt.
    async fn write_receipt(&mut self, key: &str, remember_ms: u64) -> Result<bool, SessionError> {
        // While the clocks are disputed, a receipt lasts its time on each of them. One that ended early would repeat a request.
        let time = self.backend.cluster_time().await.map_err(SessionError::Unavailable)?;
        let key = self.module_key(RECEIPTS, key)?;
        let read = |draft: &mut Draft| numax_expiry::get(draft, &key, time.earliest_ms);
        if self.step(|draft| draft.as_system(read)).await?.is_some() {
            return Ok(false);
        }
        self.authorise(Capability::Locks, "", Cost::Write(key.as_bytes().len()))?;
        let write =
            |draft: &mut Draft| numax_expiry::set(draft, &key, Bytes::new(), remember_ms, time.latest_ms);
        self.step(|draft| draft.as_system(write)).await.map(|()| true)
    }

    fn module_key(&self, prefix: &str, name: &str) -> Result<Key, SessionError> {
        Key::new(format!("{prefix}{}/{name}", self.grant.name()))
            .map_err(|error| SessionError::Invalid(error.to_string()))
    }

    /// Takes those of the sorted names that the turn does not hold yet.
    async fn take_names(&mut self, names: &[String], taken: &mut Taken) -> Result<(), SessionError> {
        let held = self.cluster_locks.as_ref().map(|locks| &locks.shares);
        let locks = names.iter().map(|name| (Exclusive::lock(self.grant.identity(), name), name));
        let new = Vec::from_iter(locks.filter(|(lock, _)| !held.is_some_and(|held| held.contains_key(lock))));
        if new.is_empty() {
            return Ok(());
        }
        if self.named_locks() + new.iter().filter(|(lock, _)| !self.locks.contains_key(lock)).count()
            > MAX_LOCKS
        {
            return Err(too_many_locks());
        }
        if let Some(document) = self.open.iter().flat_map(|open| open.draft.held_texts()).next() {
            return Err(SessionError::Invalid(format!(
                "the turn edited the document {:?} before the lock, so it would not see earlier holders' edits; take the lock first",
                document.as_str().unwrap_or_default()
            )));
        }
        // The span omits the names, because they can be values.
        let mut span = Span::child("lock");
        let began = Instant::now();
        span.set("numax.locks", new.len());
        let waited = async {
            let total = new.len();
            for (done, (lock, name)) in new.into_iter().enumerate() {
                taken.push((lock, self.locks.contains_key(&lock)));
                let result = self.take_name(lock, name, began + TIMEOUT).await;
                result.map_err(|error| with_progress(error, done, total))?;
            }
            Ok(())
        };
        let waited: Result<(), SessionError> = waited.await;
        span.end(&waited);
        let metrics = self.grant.lock_metrics();
        metrics.waits.record(began.elapsed());
        if waited.is_ok() { &metrics.acquired } else { &metrics.unavailable }.add(1);
        waited?;
        if self.open.as_ref().is_some_and(|open| !open.draft.is_empty()) {
            self.step(Draft::drop_overtaken_writes).await?;
        }
        self.lock_enqueued_jobs().await
    }

    async fn take_name(
        &mut self,
        lock: Exclusive,
        name: &str,
        deadline: Instant,
    ) -> Result<(), SessionError> {
        let key = self.module_key(LOCKS, name)?;
        let has_local = self.locks.contains_key(&lock);
        let backend = self.backend.clone();
        let grant = self.grant.clone();
        let acquire = async {
            let share = backend.lock(key, deadline).await?;
            let permit = if has_local { None } else { grant.locks().lock(lock).await };
            Ok((share, permit))
        };
        let timeout = Timeout { at: deadline + ERROR_GRACE, stated: TIMEOUT, gives_way: true };
        let acquired = self.waiter(lock, name).wait_until(timeout, acquire).await?;
        let (share, permit) = acquired.map_err(SessionError::Unavailable)?;
        if !has_local {
            self.locks.insert(lock, permit);
            self.memory.holds_lock = true;
        }
        self.keep_share(lock, share);
        Ok(())
    }

    fn keep_share(&mut self, lock: Exclusive, share: Option<Box<dyn ClusterHold>>) {
        let grant = self.grant.clone();
        let locks = self.cluster_locks.get_or_insert_with(|| {
            Box::new(ClusterLocks {
                shares: BTreeMap::new(),
                grant,
                since: Instant::now(),
                _span: Span::child("hold"),
            })
        });
        locks.shares.insert(lock, share);
    }

    /// Keeps other nodes from a name that belongs to an interface and not to a module, until the turn ends. The caller must exclude
    /// the other turns of this node. Long names that begin alike share a lock.
    pub(crate) async fn lock_other_nodes(&mut self, interface: &str, name: &str) -> Result<(), SessionError> {
        let name = &name[..name.floor_char_boundary(MAX_NAME)];
        let path = format!("{LOCKS}{interface}/{name}");
        let lock = Exclusive::lock(self.grant.identity(), &path);
        let key = Key::new(path).map_err(|error| SessionError::Invalid(error.to_string()))?;
        let deadline = Instant::now() + TIMEOUT;
        let timeout = Timeout { at: deadline + ERROR_GRACE, stated: TIMEOUT, gives_way: true };
        let backend = self.backend.clone();
        let waiter = self.waiter(lock, name);
        let acquired = waiter.wait_until(timeout, backend.lock(key, deadline)).await?;
        if let Some(share) = acquired.map_err(SessionError::Unavailable)? {
            self.keep_share(lock, Some(share));
        }
        Ok(())
    }

    /// Ends a call. One that has failed gives up the names that it took.
    fn keep_if_ok<T>(&mut self, taken: Taken, result: Result<T, SessionError>) -> Result<T, SessionError> {
        if result.is_ok() {
            self.enter_locked_section();
            return result;
        }
        let Some(locks) = &mut self.cluster_locks else { return result };
        for (lock, had_local) in taken {
            locks.shares.remove(&lock);
            if !had_local {
                self.locks.remove(&lock);
            }
        }
        self.cluster_locks.take_if(|locks| locks.shares.is_empty());
        self.update_holds_lock();
        result
    }

    /// Whether the open turn holds a cluster lock.
    pub(crate) fn holds_cluster_lock(&self) -> bool {
        self.cluster_locks.is_some()
    }

    /// Commits a turn that holds cluster locks, and waits until a majority has confirmed their holds.
    pub(super) async fn commit_locked(&mut self, held: impl Send + 'static) -> Result<(), RunError> {
        let (ending, finished) = self.end_cluster_locks().unzip();
        self.commit_batch(held, ending).await?;
        self.wait_for_majority(finished).await
    }

    /// Hands the turn's cluster locks over to its commit.
    pub(super) fn end_cluster_locks(&mut self) -> Option<(Ending, Finished)> {
        let locks = self.cluster_locks.take()?;
        let (confirmations, finished) = oneshot::channel();
        Some((Ending { locks, confirmations }, finished))
    }

    /// Waits until a majority has confirmed the holds of a committed turn, if it had any.
    pub(super) async fn wait_for_majority(&mut self, finished: Option<Finished>) -> Result<(), RunError> {
        let Some(finished) = finished else { return Ok(()) };
        let confirmations = finished.await.map_err(|_| self.stopped("the commit was not reported"))?;
        if confirmations.is_empty() {
            return Ok(());
        }
        let span = Span::child("majority");
        let confirmed = futures_util::future::try_join_all(confirmations).await;
        span.end(&confirmed);
        confirmed.map(drop).map_err(|why| {
            self.grant.lock_metrics().unconfirmed.add(1);
            RunError::LockUnconfirmed(why)
        })
    }

    /// Rolls the turn back if one of its holds is gone. Its batch would overwrite what later holders have written.
    pub(super) async fn check_holds(&mut self, checks: Vec<Confirmation>) -> Result<(), RunError> {
        let Err(why) = futures_util::future::try_join_all(checks).await else { return Ok(()) };
        self.rollback();
        self.lost = Some(Lost::Released);
        Err(RunError::LockReleased(why))
    }

    /// Rolls back a turn that ends with a failure. The failure can depend on what the turn read under a cluster lock, so it
    /// waits for the confirmation like any other output.
    pub(crate) async fn fail_turn(&mut self) -> Result<(), RunError> {
        self.rollback();
        if self.holds_cluster_lock() { Box::pin(self.commit()).await } else { Ok(()) }
    }
}

/// Each name needs a vote of its own, so a call with many free names can also run out of time.
fn with_progress(error: SessionError, done: usize, total: usize) -> SessionError {
    match error {
        SessionError::Unavailable(why) if done > 0 => SessionError::Unavailable(format!(
            "{why} (the call had taken {done} of its {total} names; it takes them one by one, within {} s for all)",
            TIMEOUT.as_secs()
        )),
        error => error,
    }
}

fn too_many_locks() -> SessionError {
    SessionError::Invalid(format!(
        "more than {MAX_LOCKS} locks in one turn; lock fewer names, or commit in between"
    ))
}

fn check_name(what: &'static str, name: &str) -> Result<(), SessionError> {
    fits(what, name.len(), MAX_NAME)?;
    if name.is_empty() {
        return Err(SessionError::Invalid(format!("the {what} is empty")));
    }
    if name.starts_with(RESERVED_PREFIX) {
        return Err(SessionError::Invalid(format!(
            "the {what} begins with {RESERVED_PREFIX}, which is reserved"
        )));
    }
    Ok(())
}
