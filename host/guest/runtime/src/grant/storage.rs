//! How much may stand under the keys that a module may write: its `storage_max_mb`, or else a tenth of the datastore's disk, and less where
//! others have much.
//!
//! Values have no owner: peers and other modules write and remove them too. So nothing is booked. The rows are counted before the
//! module's first write, and again whenever it has committed a part of what was left.
//!
//! The module's jobs count too. So do its SQL tables, with the size that they have at each count.
//!
//! A turn's open batch counts for that turn alone, or a thousand that write over one value would fill the quota for all. So a turn is
//! asked once more when it commits.

use super::SessionError;
use super::all_rows::{AllRows, REST};
use numax_crdt::Kind;
use numax_crdt::limits::RESERVED_PREFIX;
use numax_limits::largest_share;
use numax_policy::{KeyPattern, Policy, Values};
use numax_replica::{Keys, Reader};
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// What the keys of all key-value stores begin with.
pub(crate) const STORES: &str = "__nx/kv/";

/// What the key of the map begins with that has the ids of a legacy module's list. A zero follows it.
pub(crate) fn list_ids(list: &str) -> String {
    format!("{RESERVED_PREFIX}legacy/ids/{list:.200}")
}

/// The rows are counted again after this part of what was left has been written, but after no less than [`LEAST`] of the limit.
const PART: u64 = 4;
const LEAST: u64 = 16;

/// The parts of the disk that a module without a quota has at most and at least, and between those the part of which it has a share.
/// Rows can take twice their bytes in the engine, and checkpoints and the log come on top. The engine's files do not shrink, so a disk
/// that rows have filled would stay full.
const PARTS_FOR_MOST: u64 = 10;
const PARTS_FOR_ASSURED: u64 = 100;
const PARTS_FOR_ALL: u64 = 4;

/// Bytes of rows that may not have reached the engine's files yet.
const UNFLUSHED: u64 = 256 << 20;

#[derive(Debug)]
pub(crate) struct Storage {
    keys: Vec<Keys>,
    max_mb: Option<u64>,
    /// Nothing may hang on the disk then, or on how long something takes.
    deterministic: bool,
    /// Bytes that may be written before the next count.
    allowance: AtomicU64,
    /// Bytes up to which one batch may grow.
    largest: AtomicU64,
    /// Bytes of the module's batches at the committer, which no count of rows finds.
    committing: AtomicU64,
    /// Bytes of the module's SQL tables.
    tables: AtomicU64,
    /// The last refusal. Held while rows are counted.
    refused: Arc<tokio::sync::Mutex<Option<Refused>>>,
    /// Bytes of the rows, if they were counted, and their limit: at the last look.
    seen: Mutex<[Option<u64>; 2]>,
}

/// Why batches from a size on get no allowance, and until when that is not looked into again.
#[derive(Debug)]
struct Refused {
    from: u64,
    until: Instant,
    why: String,
}

impl Storage {
    /// None if the module may write nothing.
    pub(super) fn new(module: &str, policy: &Policy, deterministic: bool) -> Option<Arc<Storage>> {
        Some(Arc::new(Storage {
            keys: Some(writable(module, policy)).filter(|keys| !keys.is_empty())?,
            max_mb: policy.quotas().storage_max_mb,
            deterministic,
            allowance: AtomicU64::new(0),
            largest: AtomicU64::new(0),
            committing: AtomicU64::new(0),
            tables: AtomicU64::new(0),
            refused: Arc::default(),
            seen: Mutex::default(),
        }))
    }

    /// Whether both hold the same keys to the same quota. Then a reload need not keep writes waiting for another count.
    pub(super) fn counts_as(&self, other: &Storage) -> bool {
        (&self.keys, self.max_mb) == (&other.keys, other.max_mb)
    }

    /// Whether a turn with a batch of so many bytes may add something without [`Storage::renew`].
    pub(crate) fn has_allowance(&self, open: u64) -> bool {
        self.allowance.load(Ordering::Relaxed) > 0 && open < self.largest.load(Ordering::Relaxed)
    }

    /// Sets the size of the module's SQL tables for the next count.
    pub(crate) fn set_table_bytes(&self, bytes: u64) {
        self.tables.store(bytes, Ordering::Relaxed);
    }

    /// Counts a batch that goes to the committer.
    pub(crate) fn charge(self: &Arc<Self>, bytes: usize) -> Committing {
        let bytes = bytes as u64;
        self.committing.fetch_add(bytes, Ordering::Relaxed);
        let less = |left: u64| Some(left.saturating_sub(bytes));
        for left in [&self.allowance, &self.largest] {
            // It fails only where `less` gives none.
            let _ = left.fetch_update(Ordering::Relaxed, Ordering::Relaxed, less);
        }
        Committing { storage: self.clone(), bytes }
    }

    /// Counts the rows, unless that has just been done. `disk` gives the bytes that the datastore may have, and may block.
    ///
    /// # Errors
    /// If there are too many to add to a batch of `open` bytes, or storage cannot be read.
    pub(crate) async fn renew(
        self: &Arc<Self>,
        reader: Reader,
        all_rows: Arc<AllRows>,
        disk: impl FnOnce() -> Option<u64> + Send + 'static,
        open: u64,
    ) -> Result<(), SessionError> {
        let mut refused = self.refused.clone().lock_owned().await;
        let storage = self.clone();
        if self.has_allowance(open) {
            return Ok(());
        }
        if let Some(refused) =
            refused.as_ref().filter(|refused| open >= refused.from && Instant::now() < refused.until)
        {
            return Err(SessionError::Quota(refused.why.clone()));
        }
        // It goes on when the call is dropped, so it has the lock and leaves its result.
        let counting = numax_tasks::spawn_blocking(move || {
            let began = Instant::now();
            let disk = disk().filter(|_| !storage.deterministic);
            let counted = storage.count(&reader, &all_rows, disk, open);
            if let (Err(SessionError::Quota(why)), false) = (&counted, storage.deterministic) {
                let from = storage.largest.load(Ordering::Relaxed);
                let until = Instant::now() + REST * began.elapsed();
                *refused = Some(Refused { from, until, why: why.clone() });
            }
            counted
        });
        counting.await.unwrap_or_else(|error| Err(SessionError::Unavailable(error.to_string())))
    }

    /// Gives a new allowance if there is room. Blocking.
    fn count(
        &self,
        reader: &Reader,
        all_rows: &Arc<AllRows>,
        disk: Option<u64>,
        open: u64,
    ) -> Result<(), SessionError> {
        let unavailable = |error: &dyn std::fmt::Display| SessionError::Unavailable(error.to_string());
        let mut known =
            self.max_mb.map(|max| max.saturating_mul(1 << 20)).or(disk.map(|disk| disk / PARTS_FOR_MOST));
        let most = known.unwrap_or(u64::MAX);
        // First, or a batch that is committed meanwhile could be in neither.
        let committing = self.committing.load(Ordering::Relaxed);
        // Usually the rows of all modules together are far from the disk's limit.
        let all = self.max_mb.is_none().then(|| reader.engine_bytes() + UNFLUSHED);
        let tables = self.tables.load(Ordering::Relaxed);
        let is_far = all.is_some_and(|all| all + tables + open < most);
        let rows = all.filter(|_| is_far).map_or_else(|| reader.stored(&self.keys, most), Ok);
        let rows = rows.map_err(|error| unavailable(&error))?;
        let stored = rows.saturating_add(committing + tables);
        if let ([Some(before), _], false) = (*self.seen.lock(), is_far) {
            all_rows.changed(before, rows);
        }
        // What every module without a quota may have. It writes no more between two counts, as all may do so at once.
        let assured = disk.filter(|_| all.is_some()).map_or(u64::MAX, |disk| disk / PARTS_FOR_ASSURED);
        if let (Some(all), Some(disk)) = (all, disk)
            && !is_far
            && stored > assured / 2
            && largest_share((disk / PARTS_FOR_ALL).saturating_sub(all.saturating_sub(rows))) < most
        {
            let room = disk / PARTS_FOR_ALL;
            let enough = disk / PARTS_FOR_ALL + most;
            let share =
                |all: u64| largest_share(room.saturating_sub(all.saturating_sub(rows))).clamp(assured, most);
            known = Some(match share(all_rows.estimate(reader, enough)) {
                limit if stored.saturating_add(open) < limit || limit == most => limit,
                // Nobody is refused by an estimate.
                _ => share(all_rows.count(reader, enough).map_err(SessionError::Unavailable)?),
            });
        }
        *self.seen.lock() = [(!is_far).then_some(rows), known];
        let limit = known.unwrap_or(u64::MAX);
        let left = limit.saturating_sub(stored);
        let allowance = if left == 0 { 0 } else { (left / PART).max(limit / LEAST).min(assured).max(1) };
        self.largest.store(left.max(allowance), Ordering::Relaxed);
        self.allowance.store(allowance, Ordering::Relaxed);
        if open < left.max(allowance) { Ok(()) } else { Err(SessionError::Quota(self.refusal(limit))) }
    }

    fn refusal(&self, limit: u64) -> String {
        match self.max_mb {
            Some(max) => format!("storage_max_mb = {max}; remove something, or raise it"),
            None => format!(
                "{} MiB, its share of the datastore's disk; remove something, or set storage_max_mb",
                limit >> 20
            ),
        }
    }

    /// MiB at the last count, which ends at the limit, and that limit.
    pub(crate) fn standing(&self) -> (Option<u64>, Option<u64>) {
        let [rows, limit] = *self.seen.lock();
        let tables = self.tables.load(Ordering::Relaxed);
        (rows.map(|bytes| (bytes + tables).div_ceil(1 << 20)), limit.map(|bytes| bytes >> 20))
    }
}

/// A batch that counts as stored before its rows can be seen.
#[derive(Debug)]
pub(crate) struct Committing {
    storage: Arc<Storage>,
    bytes: u64,
}

impl Drop for Committing {
    fn drop(&mut self) {
        self.storage.committing.fetch_sub(self.bytes, Ordering::Relaxed);
    }
}

/// All that a policy lets write, each key once.
fn writable(module: &str, policy: &Policy) -> Vec<Keys> {
    let mut all = Vec::new();
    for values in Values::ALL {
        let kind = if let Values::Of(kind) = values { Some(kind) } else { None };
        let mut patterns: Vec<&KeyPattern> = policy.access(values).write.iter().collect();
        // Each behind those that cover it.
        patterns.sort_by_key(|pattern| (pattern.start(), !pattern.is_prefix()));
        patterns.dedup_by(|later, earlier| earlier.covers(later));
        let keys = |pattern: &KeyPattern| Keys {
            kind,
            start: pattern.start().to_owned(),
            below: pattern.is_prefix(),
        };
        all.extend(patterns.iter().copied().map(keys));
        if kind == Some(Kind::List) {
            let ids = |pattern: &KeyPattern| {
                let start = list_ids(pattern.start()) + if pattern.is_prefix() { "" } else { "\0" };
                Keys { kind: Some(Kind::Map), start, below: true }
            };
            all.extend(patterns.into_iter().map(ids));
        }
    }
    for store in policy.stores() {
        let keys = |kind| Keys { kind: Some(kind), start: format!("{STORES}{store}/"), below: true };
        all.extend([Kind::Map, Kind::PnCounter].map(keys));
    }
    if let Some(database) = policy.database() {
        let rows = database.row_keys();
        if !policy.access(Kind::Map).write.cover(&rows) {
            all.push(Keys { kind: Some(Kind::Map), start: rows.start().to_owned(), below: true });
        }
    }
    if !policy.queues().is_empty() {
        // The prefixes also cover the jobs of queues that an earlier version had.
        let keys =
            |(kind, prefix)| Keys { kind: Some(kind), start: format!("{prefix}{module}/"), below: true };
        all.extend([(Kind::Map, numax_jobs::JOBS), (Kind::EXPIRING, numax_jobs::FINISHED)].map(keys));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_that_overlap_are_counted_once() {
        let policy = "version = 1\n[capabilities]\nlocal = ['ab', 'a', 'a*', 'b', 'a:*', 'bc*', 'b']";
        let keys = writable("test", &Policy::parse(policy, "test").unwrap());
        let keys: Vec<_> = keys.iter().map(|keys| (keys.start.as_str(), keys.below)).collect();
        assert_eq!(keys, [("a", true), ("b", false), ("bc", true)]);
    }

    #[test]
    fn a_count_outlasts_a_reload_unless_keys_or_quota_change() {
        let grant = |lines: &str| {
            let policy = Policy::parse(&format!("[capabilities]\n{lines}"), "test").unwrap();
            crate::grant::ModuleGrant::new("test".to_owned(), policy, None)
        };
        let old = grant("maps = ['a']");
        let is_kept =
            |lines| Arc::ptr_eq(grant(lines).after(&old).storage().unwrap(), old.storage().unwrap());
        let next =
            ["maps = ['a']\ntime = true", "maps = ['a*']", "maps = ['a']\n[quotas]\nstorage_max_mb = 1"];
        assert_eq!(next.map(is_kept), [true, false, false]);
    }
}
