//! Circles of turns that wait for each other's locks and documents, in one module or across several.
//!
//! A time limit does not end one: the next turn in the queue takes the place of who gives up, and closes it again.

use numax_crdt::Key;
use numax_jobs::JobName;
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tokio::sync::Notify;

/// For how long after its last circle a document is contested, and how many of a module are at most.
const CONTESTED_FOR: Duration = Duration::from_secs(30);
const MAX_CONTESTED: usize = 256;

/// The identity of no module.
const NO_MODULE: usize = usize::MAX;

/// A lock, a document or a job, by a hash: their names can have kilobytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) enum Exclusive {
    Lock {
        module: usize,
        name: [u8; 32],
    },
    Document([u8; 32]),
    /// The rows of a job that a turn enqueues with a key, or cancels.
    Job([u8; 32]),
    /// The lock of a module's [`Contested`] documents.
    Contested {
        module: usize,
    },
}

impl Exclusive {
    pub(crate) fn lock(module: usize, name: &str) -> Exclusive {
        Exclusive::Lock { module, name: blake3::hash(name.as_bytes()).into() }
    }

    /// The lock of a database, which all modules share.
    pub(crate) fn database(name: &str) -> Exclusive {
        Exclusive::lock(NO_MODULE, name)
    }

    pub(crate) fn is_database(self) -> bool {
        matches!(self, Exclusive::Lock { module: NO_MODULE, .. })
    }

    pub(crate) fn job(name: &JobName) -> Exclusive {
        Exclusive::Job(blake3::hash(name.to_string().as_bytes()).into())
    }

    pub(crate) fn document(key: &Key) -> Exclusive {
        Exclusive::Document(blake3::hash(key.as_bytes()).into())
    }
}

/// For all that waiting turns hold, what its holder waits for. It has no circle.
#[derive(Default)]
pub(crate) struct Waits(Mutex<BTreeMap<Exclusive, Arc<Wait>>>);

struct Wait {
    wants: Exclusive,
    has_document: bool,
    refused: Notify,
}

/// A turn waits until this is dropped.
pub(crate) struct Waiting<'a> {
    all: &'a Waits,
    holds: BTreeSet<Exclusive>,
    wait: Arc<Wait>,
}

impl Waits {
    /// Where that closes a circle, one of its turns is [refused](Waiting::refused). If possible one without a document: that may have to
    /// be loaded anew after a rollback, which gives the next circle time to form.
    pub(crate) fn begin(&self, holds: BTreeSet<Exclusive>, wants: Exclusive) -> Waiting<'_> {
        let has_document = holds.iter().any(|held| matches!(held, Exclusive::Document(_)));
        let wait = Arc::new(Wait { wants, has_document, refused: Notify::new() });
        let mut table = self.0.lock();
        let way = || std::iter::successors(Some(wants), |held| Some(table.get(held)?.wants));
        if way().any(|next| holds.contains(&next)) {
            let cheaper =
                way().find(|held| has_document && table.get(held).is_some_and(|other| !other.has_document));
            let Some(other) = cheaper.and_then(|held| table.remove(&held)) else {
                wait.refused.notify_one();
                return Waiting { all: self, holds, wait };
            };
            other.refused.notify_one();
        }
        table.extend(holds.iter().map(|held| (*held, wait.clone())));
        Waiting { all: self, holds, wait }
    }
}

impl Waiting<'_> {
    /// Returns if the turn has to give up, to end a circle.
    pub(crate) async fn refused(&self) {
        self.wait.refused.notified().await;
    }
}

impl Drop for Waiting<'_> {
    fn drop(&mut self) {
        let mut table = self.all.0.lock();
        for held in &self.holds {
            table.remove(held);
        }
    }
}

/// The documents of a module that have lately been in a circle of documents alone. Turns that begin with one of them go one at a time: such a
/// circle can cost a load, in which the next one forms.
#[derive(Debug, Default)]
pub(crate) struct Contested(Mutex<VecDeque<(Exclusive, Instant)>>);

impl Contested {
    pub(crate) fn add(&self, documents: impl Iterator<Item = Exclusive>, now: Instant) {
        let mut all = self.0.lock();
        documents.for_each(|document| all.push_front((document, now + CONTESTED_FOR)));
        all.truncate(MAX_CONTESTED);
    }

    pub(crate) fn has(&self, document: Exclusive, now: impl FnOnce() -> Instant) -> bool {
        let all = self.0.lock();
        all.iter().find(|(it, _)| *it == document).is_some_and(|(_, until)| now() < *until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::task::{Context, Waker};

    fn is_refused(waiting: &Waiting<'_>) -> bool {
        std::pin::pin!(waiting.refused()).poll(&mut Context::from_waker(Waker::noop())).is_ready()
    }

    #[test]
    fn one_turn_of_a_circle_is_refused_and_none_with_a_document_if_possible() {
        let waits = Waits::default();
        let [one, other] = [1, 2].map(|module| Exclusive::lock(module, "a"));
        let [x, y] = ["x", "y"].map(|name| Exclusive::document(&Key::new(name.to_owned()).unwrap()));
        for (turns, refused) in [
            ([(one, x), (x, other), (other, one)], [false, false, true]),
            ([(y, one), (one, x), (x, y)], [false, true, false]),
            ([(one, x), (x, y), (y, x)], [false, false, true]),
            ([(one, x), (x, other), (y, one)], [false; 3]),
        ] {
            let all = turns.map(|(holds, wants)| waits.begin([holds].into(), wants));
            assert_eq!(all.each_ref().map(is_refused), refused);
        }
    }
}
