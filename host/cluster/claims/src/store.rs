//! Carries out the protocol's writes and reads on a [`Draft`] that loads its rows inline.

use std::collections::BTreeMap;

use numax_crdt::codec::Reader;
use numax_crdt::{Dot, Key, Kind, NodeId, Range, VersionVector};
use numax_replica::{Draft, DraftError};

use crate::rows::{self, ATTEMPT, AttemptId, Entry, MARK, VETO};

/// The replicated map from each voter's name to its [`Binding`].
const BINDINGS: &str = "__nx/voters";

/// Which datastore votes under a name.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Binding {
    pub(crate) node: NodeId,
    pub(crate) token: u64,
}

pub(crate) type Bindings = BTreeMap<String, Binding>;

fn bindings_key() -> Result<Key, DraftError> {
    Key::new(BINDINGS).map_err(|error| DraftError::Invalid(error.to_string()))
}

fn read_bindings(draft: &mut Draft) -> Result<Bindings, DraftError> {
    const PAGE: usize = 256;
    let parse = |name: &[u8], value: &[u8]| {
        let mut reader = Reader::borrowing(value);
        let binding =
            Binding { node: NodeId(reader.array("node id").ok()?), token: reader.u64("token").ok()? };
        Some((std::str::from_utf8(name).ok()?.to_owned(), binding))
    };
    let key = bindings_key()?;
    let mut range = Range::default();
    let mut bindings = Bindings::new();
    loop {
        let page = draft.as_system(|draft| draft.map_entries(&key, &range, PAGE))?;
        bindings.extend(page.items.iter().filter_map(|(name, value)| parse(name, value)));
        match page.next {
            Some(last) => range = range.behind(&last),
            None => return Ok(bindings),
        }
    }
}

/// One batch that the protocol wants committed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Adds an attempt.
    Attempt(Key, Entry),
    /// Gives an attempt an unconfirmed mark.
    Mark {
        /// The key.
        key: Key,
        /// The attempt.
        attempt: Entry,
        /// What its voters had applied. The mark must depend on these batches.
        after: VersionVector,
        /// The attempt whose vote this one repeats. Nothing is written if that one was released or confirmed meanwhile.
        repeats: Option<AttemptId>,
    },
    /// Confirms a mark. Nothing is written if the attempt was removed meanwhile.
    Confirm(Key, Entry),
    /// Forbids voters to vote for an attempt.
    Veto(Key, Entry),
    /// Removes an attempt that no caller has won or can still win.
    Discard(Key, AttemptId),
    /// Removes earlier claims of an owner that has won the key again.
    Replace(Key, Vec<AttemptId>),
    /// Binds a voter's name to a datastore.
    Bind {
        /// The name.
        name: String,
        /// The node whose datastore it is.
        node: NodeId,
        /// See [`Seat::token`](crate::Seat::token).
        token: u64,
    },
}

impl Edit {
    /// Writes the edit into an empty draft of `reader`.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn apply(&self, reader: &numax_replica::Reader, draft: &mut Draft) -> Result<(), DraftError> {
        draft.as_system(|draft| self.write(reader, draft))
    }

    fn write(&self, reader: &numax_replica::Reader, draft: &mut Draft) -> Result<(), DraftError> {
        let put = |draft: &mut Draft, key, entry: &Entry, part| {
            draft.named_put(Kind::CLAIMS, key, &entry.id.row(part), entry.value(part))
        };
        let marked = |draft: &Draft, key, id: AttemptId| {
            rows::read(draft, key).map(|all| all.into_iter().find(|it| it.id == id && it.marked))
        };
        match self {
            Self::Attempt(key, entry) => put(draft, key, entry, ATTEMPT),
            // The version vector that the protocol knows is ahead of the rows during a state transfer.
            Self::Mark { after, .. }
                if !after.iter().all(|(&origin, seq)| reader.has(Dot { origin, seq })) =>
            {
                Err(DraftError::Unavailable("this node is still receiving the state of a peer".to_owned()))
            }
            Self::Mark { key, repeats: Some(id), .. } if marked(draft, key, *id)?.is_none_or(|it| it.won) => {
                Ok(())
            }
            Self::Mark { key, attempt, .. } => {
                draft.named_put(Kind::CLAIMS, key, &attempt.id.row(MARK), attempt.unconfirmed_mark())
            }
            Self::Confirm(key, entry) if marked(draft, key, entry.id)?.is_none() => Ok(()),
            Self::Confirm(key, entry) => put(draft, key, entry, MARK),
            Self::Veto(key, entry) => put(draft, key, entry, VETO),
            Self::Discard(key, id) => rows::remove(draft, key, &[*id]),
            Self::Replace(key, ids) => rows::remove(draft, key, ids),
            Self::Bind { name, node, token } => {
                let key = bindings_key()?;
                let value = [&node.0[..], &token.to_be_bytes()].concat();
                draft.map_set(&key, name.as_bytes(), value.into())
            }
        }
    }
}

/// The reads for a group of votes, which share one sync of the log. The caller takes three steps, in this order:
///
/// 1. It asks the datastore for [`Read::Stored`](numax_crdt::Read::Stored) of [`batches`](Self::batches), synced.
/// 2. It calls [`read`](Self::read) with a new draft.
/// 3. It gets the datastore's heads, and gives both to [`Event::Inspected`](crate::Event::Inspected).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspection {
    /// For each question, the batches that must be on disk and the key to read.
    pub(crate) questions: Vec<(VersionVector, Option<Key>)>,
}

/// What an [`Inspection`] has read.
#[derive(Clone, Debug)]
pub struct Findings {
    pub(crate) bindings: Bindings,
    /// For each question, the key's entries. None if its batches are not on disk yet.
    pub(crate) entries: Vec<Option<Vec<Entry>>>,
}

impl Inspection {
    /// The batches that the votes need on disk.
    #[must_use]
    pub fn batches(&self) -> VersionVector {
        let mut batches = VersionVector::new();
        self.questions.iter().for_each(|(after, _)| batches.merge(after));
        batches
    }

    /// Reads the keys of the questions whose batches are `stored`.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn read(&self, stored: &VersionVector, draft: &mut Draft) -> Result<Findings, DraftError> {
        let bindings = read_bindings(draft)?;
        let entries = self.questions.iter().map(|(after, key)| match key {
            _ if !stored.covers_vector(after) => Ok(None),
            Some(key) => draft.as_system(|draft| rows::read(draft, key)).map(Some),
            None => Ok(Some(Vec::new())),
        });
        Ok(Findings { bindings, entries: entries.collect::<Result<_, _>>()? })
    }
}
