//! `turn.lock` and `turn.once`. docs/guides/turns.md explains the rules.
//!
//! A turn first gets a share of the node's hold on a name, and then takes the local lock of that name. From then on it reads
//! the undecided batches of the node's session too. It keeps the share until its batch is proposed, and the local lock until that is
//! decided.

use super::holding::{MAX_LOCKS, Timeout};
use super::{Cost, ModuleGrant, Session, SessionError, fits};
use crate::backend::{ClusterHold, LockRefusal, LockRequest};
use crate::grant::deadlocks::Exclusive;
use bytes::Bytes;
use numax_crdt::limits::RESERVED_PREFIX;
use numax_crdt::{Key, Origin};
use numax_expiry::{MAX_DURATION_MS, RECEIPTS};
use numax_policy::Capability;
use numax_policy::database::Database;
use numax_replica::Draft;
use numax_traces::Span;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long one call waits for all its names.
const TIMEOUT: Duration = Duration::from_secs(5);

/// The same if the holder of one of them is down. A takeover ends within this time.
const TAKEOVER_TIMEOUT: Duration = Duration::from_secs(10);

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
    /// Set when the turn begins to read in the session of its shares. Its batch must then be a proposal.
    session: Option<Origin>,
    /// Whether an earlier call has taken a name that other requests want too, as they do not want the key of `once`.
    blocks_others: bool,
    grant: Arc<ModuleGrant>,
    since: Instant,
    _span: Span,
}

impl Drop for ClusterLocks {
    fn drop(&mut self) {
        self.grant.lock_metrics().holds.record(self.since.elapsed());
    }
}

impl ClusterLocks {
    pub(super) fn session(&self) -> Option<Origin> {
        self.session
    }

    pub(super) fn take_shares(&mut self) -> impl Iterator<Item = Box<dyn ClusterHold>> + use<> {
        std::mem::take(&mut self.shares).into_values().flatten()
    }

    fn session_of_shares(&self) -> Option<Origin> {
        self.shares.values().flatten().map(|share| share.session()).next()
    }
}

/// A name that a call takes.
struct Wanted<'a> {
    name: &'a str,
    key: Key,
    lock: Exclusive,
    /// Whether the call must take the local lock too.
    needs_local: bool,
}

/// The names that one call has taken, each with whether it took the local lock.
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
        self.keep_if_ok(taken, result)?;
        self.cluster_locks.iter_mut().for_each(|locks| locks.blocks_others = true);
        Ok(())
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

    /// Takes the lock of a database. The guest has not asked for it, so a commit point may release it.
    pub(super) async fn lock_database(&mut self, database: &Database) -> Result<(), SessionError> {
        let name = database.counters_key();
        let key = Key::new(format!("{LOCKS}{name}/writes"))
            .map_err(|error| SessionError::Invalid(error.to_string()))?;
        let lock = Exclusive::database(&database.name);
        let mut taken = Taken::new();
        let wanted = Wanted { name: &name, key, lock, needs_local: !self.locks.contains_key(&lock) };
        let result = self.take_wanted(&[wanted], &mut taken).await;
        self.keep_unasked(taken, result)?;
        self.cluster_locks.iter_mut().for_each(|locks| locks.blocks_others = true);
        Ok(())
    }

    /// Takes a name that the guest will ask for later, because it did so before a restart.
    pub(super) async fn lock_ahead(&mut self, name: String) -> Result<(), SessionError> {
        let mut taken = Taken::new();
        let result = self.take_names(&[name], &mut taken).await;
        self.keep_unasked(taken, result)
    }

    /// Takes those of the sorted names that the turn does not hold yet.
    async fn take_names(&mut self, names: &[String], taken: &mut Taken) -> Result<(), SessionError> {
        let mut new = Vec::new();
        for name in names {
            let lock = Exclusive::lock(self.grant.identity(), name);
            if !self.has_share(lock) {
                self.note_named_lock(name, true);
                let needs_local = !self.locks.contains_key(&lock);
                new.push(Wanted { name, key: self.module_key(LOCKS, name)?, lock, needs_local });
            }
        }
        self.take_wanted(&new, taken).await
    }

    async fn take_wanted(&mut self, new: &[Wanted<'_>], taken: &mut Taken) -> Result<(), SessionError> {
        if new.is_empty() {
            return Ok(());
        }
        if self.named_locks() + new.iter().filter(|wanted| wanted.needs_local).count() > MAX_LOCKS {
            return Err(too_many_locks());
        }
        if let Some(document) = self.open.iter().flat_map(|open| open.draft.held_texts()).next() {
            return Err(SessionError::Invalid(format!(
                "the turn edited the document {:?} before the lock, so it would not see earlier holders' edits; take the lock, or write to the database, first",
                document.as_str().unwrap_or_default()
            )));
        }
        // The span omits the names, because they can be values.
        let mut span = Span::child("lock");
        let began = Instant::now();
        span.set("numax.locks", new.len());
        let waited = self.take_in_order(new, taken).await;
        span.end(&waited);
        let metrics = self.grant.lock_metrics();
        metrics.waits.record(began.elapsed());
        if waited.is_ok() { &metrics.acquired } else { &metrics.unavailable }.add(1);
        waited?;
        self.enter_lock_session().await?;
        if self.open.as_ref().is_some_and(|open| !open.draft.is_empty()) {
            self.step(Draft::drop_overtaken_writes).await?;
        }
        Ok(())
    }

    pub(super) fn has_share(&self, lock: Exclusive) -> bool {
        self.cluster_locks.as_ref().is_some_and(|locks| locks.shares.contains_key(&lock))
    }

    /// Takes the names one by one. It waits for a takeover without holding any of them, and then starts again.
    async fn take_in_order(&mut self, names: &[Wanted<'_>], taken: &mut Taken) -> Result<(), SessionError> {
        let began = Instant::now();
        let mut limit = TIMEOUT;
        while let Some(wanted) = names.get(taken.len()) {
            let done = taken.len();
            let result = self.take_name(wanted, (began, limit), false).await;
            if !result.map_err(|error| with_progress(error, done, names.len()))? {
                self.give_up(taken);
                if self.cluster_locks.as_ref().is_some_and(|locks| locks.blocks_others) {
                    return Err(SessionError::Unavailable(format!(
                        "the node that holds the lock {:?} has failed, and this turn cannot wait for the takeover while it \
                         holds other locks; try again",
                        wanted.name
                    )));
                }
                limit = TAKEOVER_TIMEOUT;
                if !self.take_name(wanted, (began, limit), true).await? {
                    continue;
                }
            }
            taken.push((wanted.lock, wanted.needs_local));
            if taken.len() <= done {
                // The names before it must come first, or two calls could wait for each other.
                self.give_up(taken);
            }
        }
        Ok(())
    }

    /// Returns false if the name needs a takeover, and the call does not wait for that.
    async fn take_name(
        &mut self,
        wanted: &Wanted<'_>,
        (began, limit): (Instant, Duration),
        awaits_takeover: bool,
    ) -> Result<bool, SessionError> {
        let Wanted { name, lock, needs_local, .. } = *wanted;
        let deadline = began + limit;
        let request = LockRequest { key: wanted.key.clone(), deadline, awaits_takeover };
        let backend = self.backend.clone();
        let grant = self.grant.clone();
        let node = self.node.clone();
        let acquire = async {
            let share = backend.lock(request).await?;
            let locks = if lock.is_database() { &node.database_locks } else { grant.local_locks() };
            let local = if needs_local { Some(locks.lock(lock, share.is_some()).await) } else { None };
            Ok((share, local))
        };
        let timeout = Timeout { at: deadline + ERROR_GRACE, stated: limit, gives_way: true };
        let (share, local) = match self.waiter(lock, name).wait_until(timeout, acquire).await? {
            Ok(acquired) => acquired,
            Err(LockRefusal::HolderDown) => return Ok(false),
            Err(LockRefusal::Unavailable(why)) => return Err(SessionError::Unavailable(why)),
        };
        let earlier = self.cluster_locks.as_ref().and_then(|locks| locks.session_of_shares());
        if earlier.is_some() && earlier != share.as_ref().map(|share| share.session()) {
            let why = "this node's locks were taken over while the turn was running; try again";
            return Err(SessionError::Unavailable(why.to_owned()));
        }
        if let Some(local) = local {
            self.locks.insert(lock, local);
            self.memory.holds_lock = true;
        }
        let locks = self.cluster_locks.get_or_insert_with(|| {
            Box::new(ClusterLocks {
                shares: BTreeMap::new(),
                session: None,
                blocks_others: false,
                grant,
                since: Instant::now(),
                _span: Span::child("hold"),
            })
        });
        locks.shares.insert(lock, share);
        Ok(true)
    }

    /// Lets the turn read what the earlier holders on this node have proposed.
    async fn enter_lock_session(&mut self) -> Result<(), SessionError> {
        let Some(session) = self.cluster_locks.as_ref().and_then(|locks| locks.session_of_shares()) else {
            return Ok(());
        };
        self.open().await?.draft.set_session(Some(session));
        self.cluster_locks.iter_mut().for_each(|locks| locks.session = Some(session));
        Ok(())
    }

    /// The session in which the open turn reads and writes.
    pub(super) fn lock_session(&self) -> Option<Origin> {
        self.cluster_locks.as_ref()?.session
    }

    /// Keeps other nodes from a name that belongs to an interface and not to a module, until the turn ends. The caller must exclude
    /// the other turns of this node. Long names that begin alike share a lock.
    pub(crate) async fn lock_other_nodes(&mut self, interface: &str, name: &str) -> Result<(), SessionError> {
        let name = &name[..name.floor_char_boundary(MAX_NAME)];
        let path = format!("{LOCKS}{interface}/{name}");
        let lock = Exclusive::lock(self.grant.identity(), &path);
        let key = Key::new(path).map_err(|error| SessionError::Invalid(error.to_string()))?;
        let mut taken = Taken::new();
        self.take_in_order(&[Wanted { name, key, lock, needs_local: false }], &mut taken).await?;
        let entered = self.enter_lock_session().await;
        if self.lock_session().is_none() {
            self.give_up(&mut taken);
        }
        entered
    }

    /// Ends a call. One that has failed gives up the names that it took.
    fn keep_if_ok<T>(&mut self, taken: Taken, result: Result<T, SessionError>) -> Result<T, SessionError> {
        self.keep_unasked(taken, result).inspect(|_| self.enter_locked_section())
    }

    /// The same for names on which the guest does not rely.
    fn keep_unasked<T>(
        &mut self,
        mut taken: Taken,
        result: Result<T, SessionError>,
    ) -> Result<T, SessionError> {
        // A turn that has read undecided batches needs a confirmation, and so a share.
        let needs_them = |locks: &ClusterLocks| locks.session.is_some() && locks.shares.len() == taken.len();
        if result.is_err() && !self.cluster_locks.as_deref().is_some_and(needs_them) {
            self.give_up(&mut taken);
        }
        result
    }

    fn give_up(&mut self, taken: &mut Taken) {
        let Some(locks) = &mut self.cluster_locks else { return };
        for (lock, took_local) in taken.drain(..) {
            locks.shares.remove(&lock);
            if took_local {
                self.locks.remove(&lock);
            }
        }
        self.cluster_locks.take_if(|locks| locks.shares.is_empty());
        self.update_holds_lock();
    }

    /// Whether the open turn holds a cluster lock.
    pub(crate) fn holds_cluster_lock(&self) -> bool {
        self.cluster_locks.is_some()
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
