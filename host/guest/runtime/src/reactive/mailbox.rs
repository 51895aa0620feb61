//! The changes that wait for a handler: bounded, in order, one entry for each value.
//!
//! A handler that is slower than the changes never holds replication up. Several changes of one value become the last
//! of them, at the place of the first; beyond the bound all are dropped and marked as missed, and then the handler
//! gets every value that it watches.

use super::remote_ops::RemoteOps;
use crate::module::MAX_WAITING_CHANGES;
use bytes::Bytes;
use numax_crdt::{Key, Kind, NodeId};
use numax_replica::{Change, WriterId};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque, btree_map::Entry};
use tokio::sync::Notify;

/// Bytes of keys and of their entries' names that they may have together.
const MAX_BYTES: usize = 16 << 20;

/// A change with where it came from.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Letter {
    pub(super) change: Change,
    /// The mark of the instance that wrote it, if it was one of this node, and no other did.
    pub(super) writer: Option<WriterId>,
    /// None when it is delivered because changes were missed: the writer is not known any more.
    pub(super) origin: Option<NodeId>,
    pub(super) remote: bool,
    pub(super) remote_ops: RemoteOps,
}

impl Letter {
    /// Gives its names memory of their own. They share that of their whole batch, which they would keep alive.
    fn detach(&mut self) {
        let Change { key, entries, .. } = &mut self.change;
        *key = key.detached();
        entries.iter_mut().for_each(|entry| *entry = Bytes::copy_from_slice(entry));
    }

    /// Takes in a `later` change of the same value.
    pub(super) fn join(&mut self, later: Letter) {
        self.change.join(later.change);
        self.remote_ops.join(later.remote_ops);
        self.writer = self.writer.filter(|writer| Some(*writer) == later.writer);
        (self.origin, self.remote) = (later.origin, later.remote);
    }

    fn bytes(&self) -> usize {
        let entries = self.change.entries.iter().map(|entry| size_of::<Bytes>() + entry.len());
        self.change.key.as_bytes().len() + entries.sum::<usize>()
    }
}

/// Filled by the replica's feed, emptied by the handler.
#[derive(Debug, Default)]
pub(super) struct Mailbox {
    inner: Mutex<Inner>,
    arrived: Notify,
}

#[derive(Debug, Default)]
struct Inner {
    letters: BTreeMap<(Kind, Key), Letter>,
    /// Their names, by arrival; none where changes were missed.
    order: VecDeque<Option<(Kind, Key)>>,
    /// Of all letters.
    bytes: usize,
}

/// What a handler gets next.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Mail {
    /// Changes in order.
    Letters(Vec<Letter>),
    /// Some were dropped: deliver everything.
    Missed,
}

impl Mailbox {
    /// How many values wait.
    pub(super) fn waiting(&self) -> usize {
        self.inner.lock().letters.len()
    }

    pub(super) fn is_half_full(&self) -> bool {
        let inner = self.inner.lock();
        inner.letters.len() > MAX_WAITING_CHANGES / 2 || inner.bytes > MAX_BYTES / 2
    }

    /// Puts a change in.
    pub(super) fn put(&self, mut letter: Letter) {
        letter.detach();
        self.inner.lock().put(letter);
        self.arrived.notify_one();
    }

    /// Changes were lost before they came here. Those that wait stay, and come first: nothing else would tell of their removals.
    pub(super) fn miss(&self) {
        self.inner.lock().miss();
        self.arrived.notify_one();
    }

    /// Takes up to `max` changes, if any are queued.
    pub(super) fn try_take(&self, max: usize) -> Option<Mail> {
        self.inner.lock().take(max)
    }

    /// Takes up to `max` changes, waiting for the first. Cancel-safe: nothing is taken before it is given.
    pub(super) async fn take(&self, max: usize) -> Mail {
        loop {
            let arrived = self.arrived.notified();
            if let Some(mail) = self.try_take(max) {
                return mail;
            }
            arrived.await;
        }
    }
}

impl Inner {
    fn put(&mut self, letter: Letter) {
        self.bytes += match self.letters.entry((letter.change.kind, letter.change.key.clone())) {
            Entry::Vacant(free) => {
                self.order.push_back(Some(free.key().clone()));
                free.insert(letter).bytes()
            }
            Entry::Occupied(mut earlier) => {
                let earlier = earlier.get_mut();
                self.bytes -= earlier.bytes();
                earlier.join(letter);
                earlier.bytes()
            }
        };
        if self.letters.len() > MAX_WAITING_CHANGES || self.bytes > MAX_BYTES {
            *self = Inner::default();
            self.miss();
        }
    }

    fn miss(&mut self) {
        if self.order.back() != Some(&None) {
            self.order.push_back(None);
        }
    }

    fn take(&mut self, max: usize) -> Option<Mail> {
        if self.order.pop_front_if(|name| name.is_none()).is_some() {
            // One more replay, behind the last of the others, stands for all of them.
            let mut others = self.order.iter().filter(|name| name.is_none()).count();
            self.order.retain(|name| {
                others -= usize::from(name.is_none());
                name.is_some() || others == 0
            });
            return Some(Mail::Missed);
        }
        let mut taken = Vec::new();
        while taken.len() < max
            && let Some(letter) =
                self.order.pop_front_if(|name| name.is_some()).and_then(|name| self.letters.remove(&name?))
        {
            self.bytes -= letter.bytes();
            taken.push(letter);
        }
        (!taken.is_empty()).then_some(Mail::Letters(taken))
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use numax_crdt::OpKind;

    pub(in crate::reactive) fn letter(key: impl Into<String>, op: OpKind) -> Letter {
        let key = Key::new(key.into()).unwrap();
        let (ops, remote_ops) = Default::default();
        let change = Change { kind: Kind::Set, key, op, ops, entries: Vec::new(), removed: false };
        Letter { change, writer: None, origin: Some(NodeId([1; 32])), remote: true, remote_ops }
    }

    fn keys(mail: Mail) -> Vec<(String, OpKind)> {
        let Mail::Letters(letters) = mail else { panic!("missed") };
        letters.into_iter().map(|l| (l.change.key.as_str().unwrap().to_owned(), l.change.op)).collect()
    }

    #[tokio::test]
    async fn changes_of_one_value_become_the_last_at_the_place_of_the_first() {
        let m = Mailbox::default();
        for (key, op) in [("a", OpKind::Add), ("b", OpKind::Add), ("a", OpKind::Remove)] {
            m.put(letter(key, op));
        }
        let got = keys(m.take(10).await);
        assert_eq!(got, [("a".to_owned(), OpKind::Remove), ("b".to_owned(), OpKind::Add)]);
    }

    #[tokio::test]
    async fn too_many_are_missed_and_said_once() {
        let m = Mailbox::default();
        for n in 0..=MAX_WAITING_CHANGES {
            m.put(letter(n.to_string(), OpKind::Add));
        }
        assert_eq!(m.take(10).await, Mail::Missed);
        m.put(letter("later", OpKind::Add));
        assert_eq!(keys(m.take(10).await).len(), 1);
    }

    #[tokio::test]
    async fn what_waits_keeps_no_batch_alive_and_has_a_limit_in_bytes() {
        let m = Mailbox::default();
        let batch = Bytes::from(vec![b'a'; 1 << 20]);
        let of_batch = |number: usize| {
            let mut letter = letter("", OpKind::Add);
            letter.change.key = Key::new(batch.slice(..number)).unwrap();
            letter.change.entries = batch.chunks(1 << 11).map(|entry| batch.slice_ref(entry)).collect();
            letter
        };
        for _ in 0..2 {
            (1..15).for_each(|number| m.put(of_batch(number)));
            assert!(batch.is_unique());
            assert_eq!(keys(m.take(100).await).len(), 14);
        }
        (1..18).for_each(|number| m.put(of_batch(number)));
        assert_eq!(m.take(100).await, Mail::Missed);
    }

    #[test]
    fn merged_changes_keep_no_room_for_entries_that_they_have_lost() {
        let m = Mailbox::default();
        for numbers in [0..600, 600..1200] {
            let mut letter = letter("k", OpKind::Add);
            letter.change.entries = numbers.map(|number| number.to_string().into()).collect();
            m.put(letter);
        }
        assert_eq!(m.inner.lock().letters.pop_first().unwrap().1.change.entries.capacity(), 0);
    }

    #[tokio::test]
    async fn what_waits_comes_before_what_was_missed_later() {
        let m = Mailbox::default();
        m.put(letter("gone", OpKind::Remove));
        m.miss();
        m.miss();
        m.put(letter("later", OpKind::Add));
        assert_eq!(keys(m.take(10).await), [("gone".to_owned(), OpKind::Remove)]);
        assert_eq!(m.take(10).await, Mail::Missed);
        assert_eq!(keys(m.take(10).await).len(), 1);
    }

    #[tokio::test]
    async fn many_misses_between_changes_are_said_twice() {
        let m = Mailbox::default();
        for n in 0..5 {
            m.put(letter(n.to_string(), OpKind::Add));
            m.miss();
        }
        for changes in [1, 4] {
            assert_eq!((keys(m.take(10).await).len(), m.take(10).await), (changes, Mail::Missed));
        }
    }
}
