//! A turn's batch on its way to the committer.

use std::collections::BTreeMap;

use bytes::Bytes;
use numax_crdt::{Dot, Hlc, Key, Kind, Origin, Write, family::text::Fold, limits::MAX_VALUE};

use super::{Draft, WriterId};
use crate::{
    error::{CommitError, CoreError},
    log::LocalWrite,
    proposals::{OnPublished, guard_key},
    texts::Holds,
};

/// What a turn wrote, without dots, totals and times: the committer assigns those.
#[derive(Debug, Clone)]
pub struct LocalBatch {
    pub(crate) writer: WriterId,
    pub(crate) ops: Vec<LocalOp>,
    pub(crate) local: Vec<LocalWrite>,
    /// The texts that it edits, until it is visible.
    pub(crate) holds: Holds,
    pub(crate) folds: BTreeMap<Key, Fold>,
    /// The session whose next proposal it is.
    pub(crate) session: Option<Origin>,
    pub(crate) on_published: OnPublished,
    bytes: usize,
    replaces: usize,
    weight: usize,
}

/// One operation of a turn.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct LocalOp {
    pub kind: Kind,
    pub key: Key,
    pub what: What,
}

impl LocalOp {
    /// Replaces or removes all that a row has at the commit.
    pub(crate) fn put(kind: Kind, key: Key, name: Bytes, put: Option<Bytes>) -> Self {
        Self { kind, key, what: What::Row { name, takes: Takes::All, put } }
    }
}

/// What an operation does, relative to what is committed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum What {
    /// A counter goes up and down.
    Count { up: u64, down: u64 },
    /// A row is written or removed.
    Row { name: Bytes, takes: Takes, put: Option<Bytes> },
    /// A text is edited, by a client whose name follows from the origin.
    Text { update: Bytes, writer: Origin },
}

/// What is done to a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct RowWrite {
    pub takes: Takes,
    pub put: Option<Bytes>,
    /// Bytes of the committed row, if it holds a value of the guest's.
    pub replaces: usize,
}

/// Which writes of a row are removed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Takes {
    /// What the guest has seen there.
    Seen(Vec<Dot>),
    /// Everything that is there when the batch is committed.
    All,
    /// The same, but the new write gets half of the batch's time. So it loses to any concurrent write of another kind.
    AllEarly,
    /// None; and if there are some by then, nothing is written either.
    Default,
    /// These, and the write of this process. Unless that write is among these, its [`amount`] is added to the new one.
    Adding(Vec<Dot>),
    /// These, if the row holds exactly them at the commit; otherwise the row stays unchanged. The new write gets this time.
    Exactly(Vec<Dot>, Hlc),
}

/// What a write of a row that counts has added. A value of another length counts as 0.
pub(crate) fn amount(value: &[u8]) -> u64 {
    value.try_into().map_or(0, u64::from_be_bytes)
}

impl Takes {
    /// Resolves [`Takes::Adding`] against the `writes` of the row: the writes to remove, and the new value of `origin`.
    pub(crate) fn add(
        mut removed: Vec<Dot>,
        writes: &[Write],
        origin: Origin,
        by: &[u8],
    ) -> (Vec<Dot>, Bytes) {
        let mut total = amount(by);
        if let Some(own) = writes.iter().find(|write| write.dot.origin == origin)
            && !removed.contains(&own.dot)
        {
            total = total.saturating_add(amount(&own.value));
            removed.push(own.dot);
        }
        (removed, Bytes::copy_from_slice(&total.to_be_bytes()))
    }
}

impl LocalBatch {
    /// Whether nothing of it is replicated.
    pub fn is_local(&self) -> bool {
        self.ops.is_empty()
    }

    /// For the batch of a [session](Draft::set_session): the committer calls `published` when all readers see the batch, and drops
    /// it if they never will. It must not block.
    pub fn on_published(&mut self, published: impl FnOnce() + Send + 'static) {
        self.on_published = OnPublished::new(published);
    }

    /// For the batch of a session: [`Reader::is_guarded`](crate::Reader::is_guarded) is true for this name until the batch is decided,
    /// also after a restart.
    pub fn guard(&mut self, name: &[u8]) {
        self.local.push((guard_key(name), None));
    }

    /// Whether it writes node-local values.
    pub fn has_local_writes(&self) -> bool {
        !self.local.is_empty()
    }

    /// What a draft has written, in order of kind, key and row. `updates` and `holds` are those of its texts.
    pub(super) fn new(draft: &mut Draft, updates: Vec<(Key, Bytes, Origin)>, holds: Holds) -> Self {
        let mut ops = Vec::with_capacity(draft.usage.ops());
        for ((kind, key), (up, down)) in draft.counters.take() {
            ops.push(LocalOp { kind, key, what: What::Count { up, down } });
        }
        for ((kind, key), writes) in draft.values.take() {
            for (name, RowWrite { takes, put, .. }) in writes {
                ops.push(LocalOp { kind, key: key.clone(), what: What::Row { name, takes, put } });
            }
        }
        let text =
            |(key, update, writer)| LocalOp { kind: Kind::Doc, key, what: What::Text { update, writer } };
        let before_segments = ops.partition_point(|op| op.kind < Kind::Doc);
        ops.splice(before_segments..before_segments, updates.into_iter().map(text));
        let local = std::mem::take(&mut draft.local).into_iter().collect();
        Self {
            writer: draft.writer,
            ops,
            local,
            holds,
            folds: BTreeMap::new(),
            session: draft.session,
            on_published: OnPublished::default(),
            bytes: draft.usage.bytes(),
            replaces: draft.usage.replaces(),
            weight: draft.usage.weight(),
        }
    }

    /// One row of a register or a map that was compared before.
    pub(crate) fn compared(
        writer: WriterId,
        kind: Kind,
        key: Key,
        field: Bytes,
        replaces: bool,
        value: Bytes,
    ) -> Result<Self, CoreError> {
        let is_one = kind == Kind::Map || kind == Kind::Register && field.is_empty();
        if !is_one || value.len() > MAX_VALUE {
            let why = format!("a value of {} bytes cannot be written to {kind} {key}", value.len());
            return Err(CoreError::Refused(CommitError::Invalid(why)));
        }
        // A write to an absent value must not overwrite concurrent writes that have not arrived yet.
        let takes = if replaces { Takes::All } else { Takes::Default };
        Ok(Self::row(writer, kind, key, What::Row { name: field, takes, put: Some(value) }))
    }

    /// Removes writes from one row, on behalf of the node.
    pub(crate) fn without(kind: Kind, key: Key, name: Bytes, gone: Vec<Dot>) -> Self {
        Self::row(0, kind, key, What::Row { name, takes: Takes::Seen(gone), put: None })
    }

    fn row(writer: WriterId, kind: Kind, key: Key, what: What) -> Self {
        Self { writer, ..Self::of_node(vec![LocalOp { kind, key, what }], Vec::new()) }
    }

    /// Writes that the committer makes itself.
    pub(crate) fn of_node(ops: Vec<LocalOp>, local: Vec<LocalWrite>) -> Self {
        Self {
            writer: 0,
            ops,
            local,
            holds: Holds::default(),
            folds: BTreeMap::new(),
            session: None,
            on_published: OnPublished::default(),
            bytes: 0,
            replaces: 0,
            weight: 0,
        }
    }

    /// Whether there is nothing to commit.
    pub fn is_empty(&self) -> bool {
        self.ops.is_empty() && self.local.is_empty()
    }

    /// Whether it stores no value, and only removes some.
    pub(crate) fn only_removes(&self) -> bool {
        // A proposal is stored in rows, whatever it does.
        self.session.is_none()
            && self.ops.iter().all(|op| matches!(op.what, What::Row { put: None, .. }))
            && self.local.iter().all(|(_, value)| value.is_none())
    }

    /// How many writes it holds, replicated and node-local ones.
    pub fn len(&self) -> usize {
        self.ops.len() + self.local.len()
    }

    /// Bytes of rows that its commit may read: those that the turn has seen, and some more that others may have written since.
    pub(crate) fn reads(&self) -> usize {
        const GROWTH: usize = MAX_VALUE + (64 << 10);
        self.replaces + self.bytes + GROWTH
    }

    /// About how much work it is for the committer, in bytes.
    pub(crate) fn weight(&self) -> usize {
        /// Finding a row takes far longer than the few bytes of an operation suggest.
        const OP: usize = 256;
        self.weight + OP * self.len()
    }

    /// An upper bound of its bytes in the log.
    pub fn bytes(&self) -> usize {
        self.bytes
    }
}

/// What a turn does to the rows of one value, by their names.
pub(super) type Writes = BTreeMap<Bytes, RowWrite>;
