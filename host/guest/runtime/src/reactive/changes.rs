//! From the replica's notices to a module's mailbox: what it watches, may read, and did not write itself.

use super::mailbox::{Letter, Mailbox};
use super::remote_ops::RemoteOps;
use crate::compat::keyvalue;
use crate::session::stretch::{after, stretch};
use crate::session::{ModuleGrant, Registrations, Watch};
use numax_crdt::limits::RESERVED_PREFIX;
use numax_crdt::{Kind, Range};
use numax_os::process::thread_time;
use numax_policy::KeyPatterns;
use numax_replica::{Applied, Change, Draft, Durable, OpKinds, Replica, WriterId};
use parking_lot::RwLock;
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::sync::watch;

/// Values that are delivered at once after changes were missed.
const PAGE: usize = 256;

/// Who hears of changes: the running instance, and behind it the one that registers to take its place.
#[derive(Debug, Default)]
pub(super) struct Watches(RwLock<Vec<Listener>>);

#[derive(Debug)]
struct Listener {
    grant: Arc<ModuleGrant>,
    /// The mark of its own batches.
    own: WriterId,
    /// None while it registers: then everything that it may read is kept for it, because what its `init` has read may
    /// change before it has said what it watches.
    watch: Option<Watched>,
}

/// The keys of each family that are watched, in order: each change of every module is looked up here, in nobody's time.
#[derive(Debug)]
struct Watched {
    all: Vec<Watch>,
    families: [(Kind, KeyPatterns); Kind::ALL.len()],
    stores: KeyPatterns,
}

impl Watched {
    fn new(all: &[Watch]) -> Watched {
        let keys = |is_meant: &dyn Fn(&&Watch) -> bool| {
            KeyPatterns::new(all.iter().filter(is_meant).map(|watch| watch.keys.clone()).collect())
        };
        let families = Kind::ALL.map(|kind| (kind, keys(&|watch| watch.kind == kind)));
        Watched { all: all.to_vec(), families, stores: keys(&|watch| is_of_store(watch)) }
    }

    fn covers(&self, Change { kind, key, .. }: &Change) -> bool {
        match key.is_reserved() {
            true => self.stores.matches(key.as_bytes()),
            false => {
                self.families.iter().any(|(family, keys)| family == kind && keys.matches(key.as_bytes()))
            }
        }
    }
}

impl Listener {
    fn wants(&self, change: &Change, writer: Option<WriterId>) -> bool {
        writer != Some(self.own)
            && self.watch.as_ref().is_none_or(|watch| watch.covers(change))
            && self.readable(change.kind, change.key.as_bytes())
    }

    /// Whether it may want a change of any of these values.
    fn may_want(&self, kind: Kind, keys: &Range) -> bool {
        let Some(watch) = &self.watch else { return true };
        let meets = |patterns| stretch(patterns, keys).is_some();
        meets(&watch.stores)
            || meets(&self.grant.policy().access(kind).read)
                && watch.families.iter().any(|(family, watched)| *family == kind && meets(watched))
    }

    fn readable(&self, kind: Kind, key: &[u8]) -> bool {
        self.grant.policy().access(kind).can_read(key) && std::str::from_utf8(key).is_ok()
            || keyvalue::is_granted(self.grant.policy(), key)
    }
}

/// Whether the host made a watch, for a key-value store. Guests cannot name reserved keys.
fn is_of_store(watch: &Watch) -> bool {
    watch.keys.start().starts_with(RESERVED_PREFIX)
}

impl Watches {
    /// A new instance, whose batches carry this mark, begins to register. One that did before has come to nothing.
    pub(super) fn registering(&self, grant: &Arc<ModuleGrant>, own: WriterId) {
        let mut listeners = self.0.write();
        listeners.truncate(1);
        listeners.push(Listener { grant: grant.clone(), own, watch: None });
    }

    /// It has registered, and nobody else hears of changes any more.
    pub(super) fn registered(&self, registrations: &Registrations) {
        let mut listeners = self.0.write();
        *listeners = listeners.pop().into_iter().collect();
        if let Some(listener) = listeners.first_mut() {
            listener.watch = Some(Watched::new(&registrations.watch));
        }
    }

    /// Whoever was to take the running instance's place does not.
    pub(super) fn alone(&self) {
        self.0.write().truncate(1);
    }

    /// Whether the instance that runs, or has run last, is of this version of its module.
    pub(super) fn are_of(&self, version: &Arc<ModuleGrant>) -> bool {
        self.0.read().first().is_some_and(|listener| Arc::ptr_eq(&listener.grant, version))
    }

    /// What the running instance watches.
    pub(super) fn list(&self) -> Vec<Watch> {
        self.0
            .read()
            .first()
            .and_then(|listener| Some(listener.watch.as_ref()?.all.clone()))
            .unwrap_or_default()
    }

    /// Whether a change is to be delivered to the running instance.
    pub(super) fn wants(&self, letter: &Letter) -> bool {
        self.0.read().first().is_some_and(|listener| listener.wants(&letter.change, letter.writer))
    }

    /// Queues the changes of a notice that the module wants.
    pub(super) fn pass(&self, applied: &Applied, mailbox: &Mailbox) {
        let listeners = self.0.read();
        if listeners.iter().all(|listener| applied.writer == Some(listener.own)) {
            return;
        }
        let has_missed =
            applied.missed.iter().any(|(kind, keys)| listeners.iter().any(|it| it.may_want(*kind, keys)));
        if has_missed {
            mailbox.miss();
        }
        // Then it is told of all values anyway, but those that are gone are not among them.
        let wanted = |change: &Change| {
            (change.removed || !has_missed) && listeners.iter().any(|it| it.wants(change, applied.writer))
        };
        for change in applied.changes.iter().filter(|change| wanted(change)) {
            let origin = applied.dot.map(|dot| dot.origin.node);
            let remote = applied.remote;
            let put = |change| {
                let remote_ops = RemoteOps::of(applied, &change);
                mailbox.put(Letter { change, writer: applied.writer, origin, remote, remote_ops });
            };
            if !change.key.is_reserved() {
                put(change.clone());
            } else if let Some(keys) = keyvalue::by_key(change) {
                keys.into_iter().for_each(put);
            } else {
                mailbox.miss();
            }
        }
    }

    /// A page of the values that one watch covers, for a module that has missed changes, and the keys that are left. Blocking. The
    /// operation is the one that values of the kind usually see.
    pub(super) fn page(
        &self,
        replica: &Replica,
        watch: &Watch,
        rest: Option<Range>,
    ) -> Result<(Vec<Letter>, Option<Range>), numax_replica::DraftError> {
        let rest = rest.or_else(|| stretch(&KeyPatterns::new(vec![watch.keys.clone()]), &Range::default()));
        let grant = self.0.read().first().map(|listener| listener.grant.clone());
        let (Some(rest), Some(grant), kind) = (rest, grant, watch.kind) else {
            return Ok(Default::default());
        };
        let mut draft = Draft::new(replica.reader(), 0);
        draft.load_inline(true);
        let (page, part) = if is_of_store(watch) {
            // Its values are read too, and each may have a megabyte.
            (keyvalue::page(&mut draft, watch, &rest, PAGE / 16)?, rest.clone())
        } else if let Some(part) = stretch(&grant.policy().access(kind).read, &rest) {
            (draft.keys(kind, &part, PAGE)?, part)
        } else {
            return Ok(Default::default());
        };
        // Whether it may hear of each is asked when that is delivered.
        let letters = page.items.into_iter().filter_map(|key| {
            let key = numax_crdt::Key::new(key).ok()?;
            let op = kind.usual_op();
            let change =
                Change { kind, key, op, ops: OpKinds::default(), entries: Vec::new(), removed: false };
            Some(Letter {
                change,
                writer: None,
                origin: None,
                remote: false,
                remote_ops: RemoteOps::unknown(),
            })
        });
        Ok((letters.collect(), after(&rest, &part, page.next.as_deref())))
    }
}

/// A notice of very many changes can take so long. If so many wait meanwhile, each of which keeps its batch in memory,
/// it is told of all values instead.
const SLOW: Duration = Duration::from_millis(20);
const BEHIND: usize = 32;

/// The same however fast it is, if it has been so many bytes of the log behind for so long. A neighbour's burst puts anybody there for a
/// moment, and a module that is told of all values does not hear of removals.
const FAR: u64 = 64 << 20;
const FAR_FOR: Duration = Duration::from_secs(1);

/// Since when a module has been far behind.
#[derive(Default)]
struct Far(Option<Instant>);

impl Far {
    fn is_for_long(&mut self, bytes: u64, now: Instant) -> bool {
        self.0 = (bytes > numax_os::memory::for_storage(FAR)).then(|| self.0.unwrap_or(now));
        self.0.take_if(|since| now >= *since + FAR_FOR).is_some()
    }
}

/// After a notice that has taken so long, other tasks go first. The runtime would let a hundred pass.
const LONG: Duration = Duration::from_micros(100);

/// Passes notices on until the replica is closed.
pub(super) async fn feed(
    mut applied: Receiver<Arc<Applied>>,
    log: watch::Receiver<Durable>,
    watches: Arc<Watches>,
    mailbox: Arc<Mailbox>,
) {
    let mut far = Far::default();
    loop {
        match applied.recv().await {
            Ok(notice) => {
                let began = (applied.len() > BEHIND).then(thread_time);
                let since = Instant::now();
                watches.pass(&notice, &mailbox);
                let end = if applied.is_empty() { 0 } else { log.borrow().position };
                let is_far = far.is_for_long(end.saturating_sub(notice.position), since);
                if is_far || began.is_some_and(|began| thread_time() > began + SLOW) {
                    applied = applied.resubscribe();
                    mailbox.miss();
                }
                if since.elapsed() > LONG {
                    tokio::task::yield_now().await;
                }
            }
            Err(RecvError::Lagged(_)) => mailbox.miss(),
            Err(RecvError::Closed) => return,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn notices_wait_for_a_module_that_is_far_behind_for_a_moment_only() {
        let mut far = Far::default();
        let start = Instant::now();
        let seen = [2 * FAR, 1000, 1000, 2 * FAR, 2 * FAR, 2 * FAR];
        let cut = (0..).zip(seen).map(|(n, bytes)| far.is_for_long(bytes, start + n * FAR_FOR));
        assert_eq!(cut.collect::<Vec<_>>(), [false, false, false, false, true, false]);
    }

    #[test]
    fn a_module_misses_only_what_it_watches_and_may_read() {
        let policy =
            numax_policy::Policy::parse("[capabilities]\nmaps = ['b:*']\nsets = ['*']", "test").unwrap();
        let watch =
            Some(Watched::new(&[Watch { kind: Kind::Map, keys: numax_policy::KeyPattern::below("") }]));
        let listener =
            Listener { grant: Arc::new(ModuleGrant::new("test".to_owned(), policy, None)), own: 0, watch };
        let misses = |kind, from: &'static str, to: &'static str| {
            listener.may_want(kind, &Range { from: from.into(), to: Some(to.into()), back: false })
        };
        assert!(misses(Kind::Map, "b", "c") && misses(Kind::Map, "b:1", "b:2"));
        assert!(!misses(Kind::Map, "a", "b") && !misses(Kind::Set, "b", "c"));
    }

    #[tokio::test]
    async fn a_module_that_has_missed_changes_hears_of_the_removals_that_are_listed() {
        use super::super::mailbox::{Mail, tests::letter};
        let policy = numax_policy::Policy::parse("[capabilities]\nsets = ['*']", "test").unwrap();
        let watches = Watches::default();
        let mailbox = Mailbox::default();
        watches.registering(&Arc::new(ModuleGrant::new("test".to_owned(), policy, None)), 0);
        let gone = Change { removed: true, ..letter("gone", numax_crdt::OpKind::Remove).change };
        let changes = vec![gone.clone(), letter("new", numax_crdt::OpKind::Add).change];
        let missed = vec![(Kind::Set, Range::default())];
        let bytes = bytes::Bytes::new();
        watches.pass(
            &Applied { position: 0, dot: None, bytes, remote: true, writer: None, changes, missed },
            &mailbox,
        );
        assert_eq!((mailbox.take(9).await, mailbox.waiting()), (Mail::Missed, 1));
        assert!(matches!(mailbox.take(9).await, Mail::Letters(all) if all[0].change == gone));
    }
}
