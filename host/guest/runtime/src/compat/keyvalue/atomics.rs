//! `increment` and `swap`: atomic among all modules of the cluster, and commit points.
//!
//! They exclude each other by a cluster lock on the key. A plain `set` or `delete` takes none: `swap` compares inside the committer, and an
//! increment that is overtaken adds to the old write's counter, as if it had come first.

use super::bucket::{Bucket, Entry, Id, number};
use super::{Answer, Failure};
use crate::instance::Data;
use crate::session::{Cost, Session, SessionError};
use bytes::Bytes;
use numax_crdt::Kind;
use numax_limits::{Reservation, WeakMap};
use std::sync::LazyLock;
use tokio::sync::{Mutex, OwnedMutexGuard};

/// Takes the place of a module's name in the cluster locks, because modules share their stores.
const LOCK_OWNER: &str = "wasi:keyvalue";

/// Commits the turn, and then locks a key against other atomic calls. The caller must commit before it returns to the guest.
///
/// No guest runs while it holds the local lock, but it waits behind its module's other commits. So no two keys share one.
async fn exclusive(session: &mut Session, bucket: &Bucket, key: &str) -> Answer<OwnedMutexGuard<()>> {
    static LOCKS: LazyLock<WeakMap<blake3::Hash, Mutex<()>>> = LazyLock::new(WeakMap::default);
    session.forbid_under_lock("changed a key atomically", "wasi:keyvalue/atomics")?;
    session.commit().await?;
    bucket.access(session, key, Cost::Free)?;
    session.lock_other_nodes(LOCK_OWNER, &format!("{}/{key}", bucket.name)).await?;
    let store = blake3::hash(bucket.map.as_bytes());
    let name = blake3::keyed_hash(store.as_bytes(), key.as_bytes());
    Ok(LOCKS.get(name, Mutex::default).lock_owned().await)
}

/// Adds to a number, and returns the sum. `N` is the draft's type of numbers.
pub(super) async fn increment<N>(session: &mut Session, bucket: &Bucket, key: &str, delta: N) -> Answer<N>
where
    N: TryInto<i64> + TryFrom<i64>,
{
    let lock = exclusive(session, bucket, key).await?;
    let sum = add(session, bucket, key, delta).await;
    session.commit_holding(lock).await?;
    Ok(sum?)
}

/// Writes an increment in the open turn. An error leaves the turn empty.
async fn add<N>(session: &mut Session, bucket: &Bucket, key: &str, delta: N) -> Result<N, SessionError>
where
    N: TryInto<i64> + TryFrom<i64>,
{
    let invalid = |why: &str| SessionError::Invalid(format!("{key:?} cannot be incremented: {why}"));
    let overflow = || invalid("the result is out of range");
    let entry = bucket.entry(session, key).await?;
    let (id, before) = match &entry {
        Some(entry) => (entry.id, number(&entry.value).ok_or_else(|| invalid("it is not a decimal number"))?),
        None => (Id::default(), 0),
    };
    let delta = delta.try_into().map_err(|_| overflow())?;
    let added = bucket.added(session, key, id).await?;
    let sum = added.checked_add(delta).and(before.checked_add(delta));
    let sum = sum.and_then(|sum| N::try_from(sum).ok()).ok_or_else(overflow)?;
    let start = added.checked_neg().ok_or_else(overflow)?;
    let default = entry.is_none().then(|| Bytes::from([&id, start.to_string().as_bytes()].concat()));

    bucket.access(session, key, Cost::Write(key.len() + size_of::<i64>()))?;
    let counter = bucket.counter(key, id)?;
    // The step may be repeated; writing the default twice does no harm.
    let written = session.step(|d| {
        d.as_system(|d| {
            if let Some(field) = &default {
                d.map_set_default(&bucket.map, key.as_bytes(), field.clone())?;
            }
            match delta < 0 {
                true => d.pn_counter_decrement(&counter, delta.unsigned_abs()),
                false => d.pn_counter_increment(&counter, delta.unsigned_abs()),
            }
        })
    });
    written.await.inspect_err(|_| session.rollback())?;
    Ok(sum)
}

/// A compare-and-swap under way: a key, and what stood there when it began.
pub(super) struct Cas {
    bucket: Bucket,
    key: String,
    seen: Option<(Id, Vec<u8>)>,
    /// The copy counts towards the module's share of memory.
    _memory: Reservation,
}

impl Cas {
    pub(super) async fn new(data: &mut Data, bucket: Bucket, key: String) -> Answer<Cas> {
        let seen = bucket.entry(&mut data.session, &key).await?.map(|entry| (entry.id, entry.value));
        let memory = data
            .session
            .memory
            .reserve((key.len() + seen.as_ref().map_or(0, |(_, value)| value.len())) as u64)?;
        Ok(Cas { bucket, key, seen, _memory: memory })
    }

    pub(super) fn current(&self) -> Option<Vec<u8>> {
        self.seen.as_ref().map(|(_, value)| value.clone())
    }

    /// Writes the value if the key has not changed. Otherwise answers a new attempt.
    pub(super) async fn swap(self, data: &mut Data, value: &[u8]) -> Answer<Option<Cas>> {
        let _held = data.session.hold_bytes(value.len())?;
        let lock = exclusive(&mut data.session, &self.bucket, &self.key).await?;
        let swapped = self.swap_locked(data, value, lock).await;
        // A swap that has written nothing still holds the cluster lock.
        if data.session.holds_cluster_lock() && !matches!(swapped, Err(Failure::Fatal(_))) {
            data.session.commit().await?;
        }
        swapped
    }

    async fn swap_locked(
        self,
        data: &mut Data,
        value: &[u8],
        lock: OwnedMutexGuard<()>,
    ) -> Answer<Option<Cas>> {
        let Cas { bucket, key, seen, .. } = self;
        let entry = bucket.entry(&mut data.session, &key).await?;
        let (field, now) = entry.map(|Entry { field, id, value }| (field, (id, value))).unzip();
        if now == seen {
            let new = bucket.new_field(data, &key, value)?;
            let row = (Kind::Map, bucket.map.clone(), key.clone().into());
            if data.session.compare_and_set(row, field, new, lock).await?? {
                return Ok(None);
            }
        }
        Cas::new(data, bucket, key).await.map(Some)
    }
}
