//! What a module is granted, and what its instances share: policy, quotas, counters.

mod all_rows;
mod audit;
mod blocking;
mod counters;
pub(crate) mod deadlocks;
mod disks;
mod error;
pub(crate) mod local_locks;
mod log;
mod pace;
mod storage;
mod traffic;

pub(crate) use all_rows::{AllRows, REST};
pub use audit::AuditLog;
pub(crate) use counters::CallCounts;
pub use counters::{LockMetrics, ModuleCounters};
pub(crate) use disks::{FolderDisks, by_disk, usual_reserve, writable_folders};
pub use error::SessionError;
pub(crate) use error::fits;
pub(crate) use log::LOOK_AGAIN;
pub(crate) use numax_limits::Quota;
pub(crate) use pace::PACKET_HEADERS;
pub(crate) use storage::{STORES, list_ids};

use crate::backend::Backend;
use crate::deterministic::Deterministic;
use crate::tables::{Databases, ModuleTables};
use blocking::BlockingPermits;
use counters::{Counters, Gauges};
use deadlocks::{Contested, Exclusive};
use local_locks::LocalLocks;
use log::{LOG_LINES_PER_SECOND, LogRoom};
use numax_crdt::limits::MAX_KEY;
use numax_limits::{Account, Bucket, FilePermit, Guarantee, KeyedLock, Pools, Processors, Rate};
use numax_policy::{Capability, Policy, Subject, denial};
use numax_replica::Seldom;
use pace::{Paces, SENT_BYTES_PER_SECOND, lookup_rate};
use parking_lot::Mutex;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::OnceLock;
use std::time::{Duration, Instant};
use storage::Storage;
use traffic::Traffic;

/// Distinct denials that are logged for one module. A guest that asks for a thousand different keys it may not have
/// must not fill the log.
const MAX_LOGGED_DENIALS: usize = 100;

/// Their bytes together: the line for the longest key, escaped, has 48 kB.
const MAX_LOGGED_BYTES: usize = 64 << 10;

/// Bytes of a name beyond which nobody asks whether it is granted.
const MAX_SUBJECT: usize = 64 << 10;

/// What a call takes of its module's quotas.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cost {
    Free,
    /// One operation, and so many bytes.
    Write(usize),
}

/// One module's policy with everything that its instances share.
#[derive(Debug)]
pub struct ModuleGrant {
    name: String,
    policy: Policy,
    account: Arc<Account>,
    ops: Option<Bucket>,
    bytes: Option<Bucket>,
    sent: Rate,
    lookups: Rate,
    storage: Option<Arc<Storage>>,
    /// Set when the tables of its policy are first needed.
    tables: OnceLock<Arc<ModuleTables>>,
    folder_disks: Arc<FolderDisks>,
    /// Denials and warnings that are in the log.
    logged: Mutex<BTreeSet<String>>,
    audit: Option<Arc<AuditLog>>,
    traffic: Traffic,
    module: Arc<Lasting>,
    /// Whose clock rates are measured on; none is the machine's.
    deterministic: Option<Arc<Deterministic>>,
}

/// What all versions of a module share that follow each other on a node: requests under way end on an old one.
#[derive(Debug)]
struct Lasting {
    log: Bucket,
    log_room: LogRoom,
    paces: Paces,
    locks: LocalLocks,
    contested: Contested,
    counters: Counters,
    /// Commits that fail one after the other, as on a full disk.
    failed: Seldom,
    turned_away: Seldom,
    /// Limits the warnings about each quota, in the order of [`Quota`].
    quota_warnings: [Seldom; Quota::ALL.len()],
    gauges: Gauges,
    processors: Arc<Processors>,
    blocking: BlockingPermits,
}

impl ModuleGrant {
    /// The grant of a module with this name and policy; rates are measured on the given clock, if there is one.
    pub fn new(name: String, policy: Policy, deterministic: Option<Arc<Deterministic>>) -> ModuleGrant {
        let now = deterministic.as_ref().map_or_else(Instant::now, |world| world.instant());
        let quotas = policy.quotas();
        let bucket = |n: Option<u64>| n.map(|n| Bucket::new(n, now));
        let ops = bucket(quotas.ops_per_sec);
        let bytes = bucket(quotas.bytes_written_per_sec);
        let module = Lasting {
            log: Bucket::new(LOG_LINES_PER_SECOND, now),
            log_room: LogRoom::default(),
            paces: Paces::new(now),
            blocking: BlockingPermits::default(),
            locks: LocalLocks::default(),
            contested: Contested::default(),
            counters: Counters::default(),
            failed: Seldom::default(),
            turned_away: Seldom::default(),
            quota_warnings: Default::default(),
            gauges: Gauges::default(),
            processors: Arc::default(),
        };
        ModuleGrant {
            storage: Storage::new(&name, &policy, deterministic.is_some()),
            sent: Rate::new(quotas.bytes_sent_per_sec.unwrap_or(SENT_BYTES_PER_SECOND), now),
            lookups: lookup_rate(quotas.bytes_sent_per_sec, now),
            account: Account::new(quotas.share_percent, Guarantee::NONE),
            tables: OnceLock::new(),
            folder_disks: Arc::default(),
            name,
            policy,
            ops,
            bytes,
            logged: Mutex::default(),
            audit: None,
            traffic: Traffic::default(),
            module: Arc::new(module),
            deterministic,
        }
    }

    /// The same, with its decisions recorded in this log.
    #[must_use]
    pub(crate) fn audited(self, audit: Option<Arc<AuditLog>>) -> ModuleGrant {
        ModuleGrant { audit, ..self }
    }

    /// The same, among modules that have folders on these disks.
    #[must_use]
    pub(crate) fn beside(self, folder_disks: Arc<FolderDisks>) -> ModuleGrant {
        ModuleGrant { folder_disks, ..self }
    }

    /// The same, with one of the engine's guarantees.
    #[must_use]
    pub(crate) fn with_guarantee(self, guarantee: Guarantee) -> ModuleGrant {
        ModuleGrant { account: Account::new(self.policy.quotas().share_percent, guarantee), ..self }
    }

    /// The same for the next version of a module: what this one has counted and used of its quotas goes on.
    #[must_use]
    pub(crate) fn after(self, before: &ModuleGrant) -> ModuleGrant {
        let go_on = |new: Option<Bucket>, old: &Option<Bucket>| match (new, old) {
            (Some(new), Some(old)) => Some(old.at_rate(new.per_second())),
            (new, _) => new,
        };
        ModuleGrant {
            ops: go_on(self.ops, &before.ops),
            bytes: go_on(self.bytes, &before.bytes),
            sent: self.sent.after(&before.sent),
            storage: self
                .storage
                .map(|new| before.storage.clone().filter(|old| old.counts_as(&new)).unwrap_or(new)),
            lookups: self.lookups.after(&before.lookups),
            account: before.account.next_version(self.policy.quotas().share_percent),
            module: before.module.clone(),
            ..self
        }
    }

    /// A number that its versions have, and no other module of this process.
    pub(crate) fn identity(&self) -> usize {
        self.account.id()
    }

    fn now(&self) -> Instant {
        self.deterministic.as_ref().map_or_else(Instant::now, |world| world.instant())
    }

    /// A random number for the id of a job. In a deterministic run it comes from the seed.
    pub(crate) fn random(&self) -> u128 {
        self.deterministic.as_ref().map_or_else(rand::random, |world| world.job_number())
    }

    /// The module's name.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Its policy.
    pub fn policy(&self) -> &Policy {
        &self.policy
    }

    /// Its limits and usage in the node's pools.
    pub(crate) fn account(&self) -> &Arc<Account> {
        &self.account
    }

    /// A permit for a socket or a file, for which the host holds `extra_bytes` beside its buffers.
    pub(crate) fn open_file(&self, pools: &Arc<Pools>, extra_bytes: u64) -> Option<FilePermit> {
        let permit = FilePermit::acquire(pools, &self.account, extra_bytes);
        if permit.is_none() {
            self.exceeded(Quota::Open);
        }
        permit
    }

    /// What it may store, if it may write.
    pub(crate) fn storage(&self) -> Option<&Arc<Storage>> {
        self.storage.as_ref()
    }

    /// Its SQL tables, which the first call opens. `None` if its policy declares none.
    pub(crate) async fn open_tables(
        &self,
        databases: &Databases,
        backend: &dyn Backend,
    ) -> Result<Option<Arc<ModuleTables>>, numax_sql::Error> {
        if self.tables.get().is_none() && self.policy.has_sql() {
            let opened = databases.open(backend, &self.name, &self.policy).await?;
            self.tables.get_or_init(|| opened);
        }
        Ok(self.tables.get().cloned())
    }

    /// Bytes of its SQL tables. They lag behind the rows by a varying time, so a deterministic run does not count them.
    pub(crate) fn table_bytes(&self) -> u64 {
        let tables = self.tables.get().filter(|_| self.deterministic.is_none());
        tables.map_or(0, |tables| tables.database().status().quota_bytes())
    }

    pub(crate) fn folder_disks(&self) -> &Arc<FolderDisks> {
        &self.folder_disks
    }

    /// The processors, as its calls share them.
    pub(crate) fn processors(&self) -> &Arc<Processors> {
        &self.module.processors
    }

    pub(crate) fn blocking(&self) -> &BlockingPermits {
        &self.module.blocking
    }

    pub(crate) fn contested(&self) -> &Contested {
        &self.module.contested
    }

    pub(crate) fn locks(&self) -> &KeyedLock<Exclusive> {
        &self.module.locks.plain
    }

    pub(crate) fn local_locks(&self) -> &LocalLocks {
        &self.module.locks
    }

    /// Whether the module may make a call: the one place where that is decided, audited and charged.
    ///
    /// # Errors
    /// Denied, with the policy line that would allow it; or over a quota.
    pub(crate) fn authorise<'a>(
        &self,
        capability: Capability,
        subject: impl Into<Subject<'a>>,
        cost: Cost,
    ) -> Result<(), SessionError> {
        let subject = subject.into();
        // Megabytes of it would hold the thread while they are compared and quoted.
        if matches!(subject, Subject::One(name) if name.len() > MAX_SUBJECT) {
            self.refuse("uses a name that is longer than any that can be granted");
            return Err(SessionError::Denied(denial::NO_LINE.to_owned()));
        }
        let allowed = self.policy.allows(capability, subject);
        if let Some(log) = &self.audit {
            log.record(&self.name, capability, &subject.text(), allowed);
        }
        match cost {
            _ if !allowed => Err(SessionError::Denied(self.deny(capability, subject))),
            Cost::Free => Ok(()),
            Cost::Write(bytes) => self.charge(bytes),
        }
    }

    /// Counts a denial, logs it if it is new, and returns the policy line that would lift it.
    fn deny(&self, capability: Capability, subject: Subject<'_>) -> String {
        let Some(line) = denial::exact_line(capability, subject) else {
            self.refuse(
                "uses a name that a policy cannot list exactly, such as a key with a *, a topic with a space or a store with a /",
            );
            return denial::NO_LINE.to_owned();
        };
        self.count_denial();
        let mut seen = self.logged.lock();
        let is_full = seen.len() >= MAX_LOGGED_DENIALS
            || seen.iter().chain([&line]).map(String::len).sum::<usize>() > MAX_LOGGED_BYTES;
        // Nothing that can be granted has a longer name.
        if is_full || subject.text().len() > MAX_KEY || !seen.insert(line.clone()) {
            return line;
        }
        if denial::is_metadata_service(capability, &subject.text()) {
            // Whoever chooses a URL can cause this line, so it is no advice.
            tracing::warn!(module = %self.name, "denied: the address is a cloud's metadata service, which exposes the machine's credentials; allowing it would need {line}");
        } else if capability == Capability::Queue {
            tracing::warn!(target: "numax::denied", module = %self.name, policy_line = %line, "queue denied; to allow it, add this section to the policy");
        } else {
            // `numax dev` reads the field `policy_line`.
            tracing::warn!(target: "numax::denied", module = %self.name, policy_line = %line, "capability denied; to allow it, add this grant under [capabilities], or merge it into the line of the same name");
        }
        line
    }

    /// Records a denial that comes before its subject is known, or that no policy decides.
    pub(crate) fn audit_denial(&self, capability: Capability, subject: &str) {
        self.audit.iter().for_each(|log| log.record(&self.name, capability, subject, false));
    }

    /// Notes a denial for which no exact policy line can be named, and logs it if it is new.
    pub(crate) fn refuse(&self, what: &'static str) {
        self.count_denial();
        if self.is_new(what) {
            tracing::warn!(module = %self.name, "denied: the module {what}");
        }
    }

    /// Tells of what is probably a mistake of the module's, once for each version.
    pub(crate) fn warn_once(&self, warning: &str) {
        if self.is_new(warning) {
            tracing::warn!(module = %self.name, "{warning}");
        }
    }

    /// Whether this has not been logged for it yet.
    pub(crate) fn is_new(&self, text: &str) -> bool {
        self.logged.lock().insert(text.to_owned())
    }

    /// How many commits have failed since the last line about it, if one is due.
    pub(crate) fn commit_failed(&self) -> Option<u64> {
        self.module.failed.due(Instant::now())
    }

    /// The same for requests that it had no room for.
    pub(crate) fn turned_away(&self) -> Option<u64> {
        self.module.turned_away.due(Instant::now())
    }

    /// Charges the quotas with one write of that many bytes.
    pub(crate) fn charge(&self, bytes: usize) -> Result<(), SessionError> {
        if self.ops.is_none() && self.bytes.is_none() {
            return Ok(());
        }
        let now = self.now();
        let over = |quota: Quota, bucket: &Bucket, wait: Duration| {
            self.exceeded(quota);
            let quota = quota.name();
            SessionError::Quota(format!(
                "{quota} = {0}; try again in {1} ms. A single turn that writes more than {0} always fails",
                bucket.per_second(),
                wait.as_millis() + 1
            ))
        };
        if let Some(ops) = &self.ops {
            ops.take(1, now).map_err(|wait| over(Quota::Ops, ops, wait))?;
        }
        if let Some(bucket) = &self.bytes {
            let bytes = u64::try_from(bytes).unwrap_or(u64::MAX);
            bucket.take(bytes, now).map_err(|wait| over(Quota::Bytes, bucket, wait))?;
        }
        Ok(())
    }

    /// Whether a write rate has less than half a second's worth left. Never in a deterministic run, where waiting refills nothing.
    pub(crate) fn is_short_of_writes(&self) -> bool {
        let is_short = |bucket: &Bucket| !bucket.has(bucket.per_second().div_ceil(2), self.now());
        self.deterministic.is_none() && self.ops.iter().chain(&self.bytes).any(is_short)
    }

    /// Gives back what writes have been charged that were rolled back. Else a turn that is refused and tried again soon would use up each
    /// token as it comes, and never pass.
    pub(crate) fn refund(&self, ops: usize, bytes: usize) {
        self.ops.iter().for_each(|bucket| bucket.refund(ops as u64));
        self.bytes.iter().for_each(|bucket| bucket.refund(bytes as u64));
    }

    /// Charges bytes that have been written already: its next writes wait for them.
    pub(crate) fn owe(&self, bytes: usize) {
        self.bytes.iter().for_each(|bucket| bucket.overdraw(bytes as u64, self.now()));
    }

    /// Counts that it has wanted more than a quota gives, and says so now and then.
    pub(crate) fn exceeded(&self, quota: Quota) {
        self.account.count_exceeded(quota);
        // These run out through what others send or take, which says nothing of its calls.
        use Quota::{Changes, Connections, Flows, Instances, Messages, NodeMemory, Open, Sent, Window};
        if !matches!(
            quota,
            Instances | NodeMemory | Open | Connections | Changes | Messages | Window | Sent | Flows
        ) {
            self.module.processors.make_heavy();
        }
        if let Some(warning) = quota.warning()
            && let Some(times) = self.module.quota_warnings[quota as usize].due(Instant::now())
        {
            tracing::warn!(module = %self.name, quota = quota.name(), times, "{warning}");
        }
    }

    pub(crate) fn times_exceeded(&self, quota: Quota) -> u64 {
        self.account.times_exceeded(quota)
    }

    /// What it has used of a rate in the last whole second, and the limit, if it has one.
    pub(crate) fn rate(&self, quota: Quota) -> Option<(u64, u64)> {
        let bucket = match quota {
            Quota::Ops => self.ops.as_ref()?,
            Quota::Bytes => self.bytes.as_ref()?,
            Quota::Sent if self.has_send_quota() => self.sent.bucket(),
            Quota::Log => &self.module.log,
            _ => return None,
        };
        Some((bucket.used(self.now()), bucket.per_second()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_next_version_owes_what_the_last_one_has_used() {
        let grant = |quotas: &str| {
            let policy = Policy::parse(&format!("version = 1\n[quotas]\n{quotas}"), "test").unwrap();
            ModuleGrant::new("test".to_owned(), policy, None)
        };
        let old = grant("bytes_written_per_sec = 1");
        old.charge(1_000_000).unwrap();
        old.charge(1).unwrap_err();
        let new = grant("bytes_written_per_sec = 2").after(&old);
        assert!(new.charge(1).unwrap_err().to_string().contains("bytes_written_per_sec = 2"));
        assert_eq!(new.counters(), old.counters());
        let without = grant("").after(&new);
        without.charge(1).unwrap();
        without.committed();
        assert_eq!(old.counters().commits, 1);
    }

    #[test]
    fn denials_of_long_names_do_not_fill_the_log() {
        let grant = ModuleGrant::new("test".to_owned(), Policy::default_denied(), None);
        for number in 0..MAX_LOGGED_DENIALS {
            grant.deny(Capability::Env, format!("{number:04000}").as_str().into());
        }
        assert_eq!(grant.logged.lock().len(), MAX_LOGGED_BYTES / 4000);
    }
}
