//! Carries out the protocol's reads and writes on a [`Draft`] that loads its rows inline.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_claims::Entry;
use numax_claims::rows::{self, LOCK_PREFIX};
use numax_crdt::rows::past;
use numax_crdt::{Dot, Key, Kind, Origin, Range, VersionVector};
use numax_replica::{Draft, DraftError, Reader};

use crate::owner::{Owner, SESSIONS, end_key, session_row};

/// The number of keys that are listed at once.
const PAGE: usize = 256;

/// The owner in a session's row. Nothing reads it.
const SESSION_OWNER: &str = "session";

/// What the protocol reads.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Query {
    /// One lock.
    Lock(Key),
    /// One session, once the rows cover these batches.
    Session(Origin, VersionVector),
    /// All locks that have rows, and all sessions that have a lock or a proposal.
    All,
}

/// The result of a [`Query`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Found {
    /// Locks with their entries, in the order of the keys. A free lock has no entries.
    pub locks: Vec<(Key, Vec<Entry>)>,
    /// Sessions.
    pub sessions: BTreeMap<Origin, SessionRows>,
}

/// What the rows say about a session.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SessionRows {
    /// Whether its row is gone.
    pub is_sealed: bool,
    /// The number of its last proposal.
    pub last: u64,
    /// The number of its last batch that counts, once a takeover has decided that.
    pub end: Option<u64>,
}

impl Query {
    /// Reads with a new draft of `reader`.
    ///
    /// # Errors
    /// The rows lack a batch that the query names, or see [`DraftError`].
    pub fn read(&self, reader: &Reader, draft: &mut Draft) -> Result<Found, DraftError> {
        draft.as_system(|draft| {
            let (locks, sessions) = match self {
                Self::Lock(key) => (vec![(key.clone(), rows::read(draft, key)?)], BTreeSet::new()),
                // The version vector that the protocol knows is ahead of the rows during a state transfer.
                Self::Session(_, after)
                    if !after.iter().all(|(&origin, seq)| reader.has(Dot { origin, seq })) =>
                {
                    return Err(DraftError::Unavailable(
                        "this node is still receiving the state of a peer".to_owned(),
                    ));
                }
                Self::Session(session, _) => (Vec::new(), BTreeSet::from([*session])),
                Self::All => {
                    let locks = read_locks(draft)?;
                    let mut sessions = BTreeSet::from_iter(draft.proposing_sessions()?);
                    sessions.extend(locks.iter().flat_map(|(_, entries)| entries).filter_map(session_of));
                    (locks, sessions)
                }
            };
            // A session's row is older than its locks and proposals, so it must be read after them.
            let sessions = sessions.into_iter().map(|session| Ok((session, read_session(draft, session)?)));
            Ok(Found { locks, sessions: sessions.collect::<Result<_, DraftError>>()? })
        })
    }
}

pub(crate) fn session_of(entry: &Entry) -> Option<Origin> {
    Owner::parse(&entry.owner).map(|owner| owner.session)
}

fn is_sealed(draft: &Draft, session: Origin) -> Result<bool, DraftError> {
    Ok(rows::read(draft, &session_row(session).0)?.is_empty())
}

fn read_session(draft: &mut Draft, session: Origin) -> Result<SessionRows, DraftError> {
    let is_sealed = is_sealed(draft, session)?;
    let last = draft.last_proposal(session)?;
    let ends = rows::read(draft, &end_key(session))?;
    Ok(SessionRows { is_sealed, last, end: rows::won(&ends).and_then(|end| end.owner.parse().ok()) })
}

fn read_locks(draft: &mut Draft) -> Result<Vec<(Key, Vec<Entry>)>, DraftError> {
    // The keys of sessions and their ends stay for ever, so the list skips them.
    let sessions = Bytes::from_static(SESSIONS.as_bytes());
    let before = Range { from: LOCK_PREFIX.into(), to: Some(sessions.clone()), back: false };
    let after =
        Range { from: past(&sessions).unwrap_or_default(), to: past(LOCK_PREFIX.as_bytes()), back: false };
    let mut ranges = vec![after, before];
    let mut locks = Vec::new();
    while let Some(range) = ranges.pop() {
        let page = draft.keys_with_reserved(Kind::CLAIMS, &range, PAGE)?;
        ranges.extend(page.next.map(|last| range.behind(&last)));
        for key in page.items.into_iter().filter_map(|key| Key::new(key).ok()) {
            let entries = rows::read(draft, &key)?;
            locks.push((key, entries));
        }
    }
    Ok(locks)
}

/// One batch that the protocol wants committed. Like every batch, it depends on all that its node has applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Edit {
    /// Writes the row of a new session.
    Open(Origin),
    /// Writes nothing, and fails if the session is sealed.
    Continue(Origin),
    /// Removes one owner's claim of a lock. With an empty owner, it removes only the remains of earlier claims.
    Release(Key, String),
    /// Removes a session's row.
    Seal(Origin),
    /// Removes the claims and proposals of a session that has ended, or as many as fit in a batch.
    Free(Origin),
}

impl Edit {
    /// Whether its [result](crate::Event::Written) must have the datastore's heads.
    #[must_use]
    pub fn needs_heads(&self) -> bool {
        matches!(self, Self::Open(_) | Self::Continue(_) | Self::Seal(_))
    }

    /// Writes the edit into an empty draft.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn apply(&self, draft: &mut Draft) -> Result<(), DraftError> {
        draft.as_system(|draft| match self {
            Self::Open(session) => open(draft, *session),
            Self::Continue(session) if is_sealed(draft, *session)? => {
                Err(DraftError::Unavailable("the session is sealed".to_owned()))
            }
            Self::Continue(_) => Ok(()),
            Self::Release(key, owner) => rows::purge(draft, key, owner).map(drop),
            Self::Seal(session) => rows::purge(draft, &session_row(*session).0, SESSION_OWNER).map(drop),
            Self::Free(session) => free(draft, *session),
        })
    }
}

fn open(draft: &mut Draft, session: Origin) -> Result<(), DraftError> {
    let (key, id) = session_row(session);
    let entry = Entry {
        id,
        owner: SESSION_OWNER.to_owned(),
        node: session.node,
        time_ms: 0,
        expires_ms: None,
        marked: true,
        won: true,
        vetoed: false,
    };
    rows::put_won(draft, &key, &entry)
}

fn free(draft: &mut Draft, session: Origin) -> Result<(), DraftError> {
    draft.remove_proposals(session)?;
    for (key, entries) in read_locks(draft)? {
        for entry in entries.iter().filter(|entry| session_of(entry) == Some(session)) {
            if draft.is_nearly_full() {
                return Ok(());
            }
            rows::purge(draft, &key, &entry.owner)?;
        }
    }
    Ok(())
}
