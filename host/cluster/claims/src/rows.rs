//! What is stored for a key: rows of [`Kind::CLAIMS`].
//!
//! ```text
//! name    = attempt id (16 bytes) | 'a', 'm' or 'v'                  an attempt, its mark, or a veto against it
//! attempt = deadline | time | node id (32 bytes) | owner             integers are varints; deadline 0 means none
//! mark    = deadline | 2  or  deadline                               unconfirmed (format 2), or confirmed
//! veto    = deadline
//! ```
//! A confirmed mark has the bytes that every mark had in format 1. Releases that know only that format ignore the last byte.
//!
//! A mark or a veto counts only beside its attempt. So the removal of an attempt also cancels a mark that is written concurrently.

use std::collections::BTreeSet;

use bytes::Bytes;
use numax_crdt::codec::{Reader, put_bytes, put_varint};
use numax_crdt::{Key, Kind, NodeId, Range};
use numax_replica::{Draft, DraftError};

/// The longest owner, in bytes.
pub const MAX_OWNER: usize = 1024;

/// The longest time to live: 3,650 days.
pub const MAX_TTL_MS: u64 = 3_650 * 86_400_000;

/// What the keys of cluster locks begin with.
pub const LOCK_PREFIX: &str = "__nx/locks/";

/// What the keys begin with that say where a session of locks ends. Voters accept no other reserved keys than those of locks.
pub const END_PREFIX: &str = "__nx/locks//end/";

/// The number of rows that are read at once.
const PAGE: usize = 256;

pub(crate) const ATTEMPT: u8 = b'a';
pub(crate) const MARK: u8 = b'm';
pub(crate) const VETO: u8 = b'v';

/// The format number that ends a mark until a majority has confirmed it.
const UNCONFIRMED: u8 = 2;

/// Names one attempt in the whole cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct AttemptId {
    /// The random number of the process that made it.
    pub run: u64,
    /// Its number in that process.
    pub number: u64,
}

impl AttemptId {
    pub(crate) fn row(self, part: u8) -> Vec<u8> {
        [&self.run.to_be_bytes()[..], &self.number.to_be_bytes(), &[part]].concat()
    }

    fn parse(name: &[u8]) -> Option<(Self, u8)> {
        let (run, rest) = name.split_first_chunk()?;
        let (number, &[part]) = rest.split_first_chunk()? else { return None };
        Some((Self { run: u64::from_be_bytes(*run), number: u64::from_be_bytes(*number) }, part))
    }
}

/// An attempt, which is a claim once it is won.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Entry {
    /// Its id.
    pub id: AttemptId,
    /// For whom the key is claimed.
    pub owner: String,
    /// The node that made it.
    pub node: NodeId,
    /// When the call began, in Unix milliseconds by that node's clock.
    pub time_ms: u64,
    /// When it is to be removed, in Unix milliseconds.
    pub expires_ms: Option<u64>,
    /// Whether it has a mark, which may be unconfirmed. It may then have won, so it cannot be evicted.
    pub marked: bool,
    /// Whether its mark is confirmed. Only then does its owner count.
    pub won: bool,
    /// Whether a node has tried to evict it. A voter that holds the veto no longer votes for it.
    pub vetoed: bool,
}

impl Entry {
    /// The value of one of its rows.
    pub(crate) fn value(&self, part: u8) -> Bytes {
        let mut out = Vec::new();
        put_varint(&mut out, self.expires_ms.unwrap_or(0));
        if part == ATTEMPT {
            put_varint(&mut out, self.time_ms);
            out.extend_from_slice(&self.node.0);
            put_bytes(&mut out, self.owner.as_bytes());
        }
        out.into()
    }

    /// The value of its mark before the confirmation.
    pub(crate) fn unconfirmed_mark(&self) -> Bytes {
        [&self.value(MARK)[..], &[UNCONFIRMED]].concat().into()
    }

    pub(crate) fn parse(id: AttemptId, value: &[u8]) -> Option<Self> {
        const WHAT: &str = "claim";
        let mut reader = Reader::borrowing(value);
        let expires_ms = Some(reader.varint(WHAT).ok()?).filter(|ms| *ms > 0);
        let time_ms = reader.varint(WHAT).ok()?;
        let node = NodeId(reader.array(WHAT).ok()?);
        let owner = std::str::from_utf8(reader.bytes(WHAT, MAX_OWNER).ok()?).ok()?.to_owned();
        Some(Self { id, owner, node, time_ms, expires_ms, marked: false, won: false, vetoed: false })
    }
}

/// Whether a key is that of a cluster lock. A draft reads and writes it only [as the system](Draft::as_system).
#[must_use]
pub fn is_lock(key: &Key) -> bool {
    key.as_bytes().starts_with(LOCK_PREFIX.as_bytes())
}

/// Whether a claim of this key is a hold, which has rules of its own in the vote. The end of a session is an ordinary claim.
pub(crate) fn is_hold(key: &Key) -> bool {
    is_lock(key) && !key.as_bytes().starts_with(END_PREFIX.as_bytes())
}

/// Checks the arguments of a claim.
///
/// # Errors
/// Which argument is out of range, in words for the caller.
pub fn check(key: &Key, owner: &str, ttl_ms: Option<u64>) -> Result<(), String> {
    if key.is_reserved() {
        return Err(format!(
            "keys that begin with {:?} belong to the system",
            numax_crdt::limits::RESERVED_PREFIX
        ));
    }
    if !(1..=MAX_OWNER).contains(&owner.len()) {
        return Err(format!(
            "the owner of a claim must have 1 to {MAX_OWNER} bytes, but has {}",
            owner.len()
        ));
    }
    match ttl_ms {
        Some(ms) if !(1..=MAX_TTL_MS).contains(&ms) => {
            Err(format!("the ttl of a claim must be between 1 ms and 3,650 days, but is {ms} ms"))
        }
        _ => Ok(()),
    }
}

/// When a row is to be removed, in Unix milliseconds.
#[must_use]
pub fn deadline(name: &[u8], value: &[u8]) -> Option<u64> {
    AttemptId::parse(name)?;
    Reader::borrowing(value).varint("deadline").ok().filter(|ms| *ms > 0)
}

/// Whether a row is a mark that no majority has confirmed yet.
#[must_use]
pub fn is_unconfirmed_mark(name: &[u8], value: &[u8]) -> bool {
    let mut reader = Reader::borrowing(value);
    name.ends_with(&[MARK])
        && reader.varint("deadline").is_ok()
        && reader.array("format").ok() == Some([UNCONFIRMED])
}

/// Decodes all rows of a key, given as names and values in the order of the names. Rows of an unknown form are skipped.
#[must_use]
pub fn entries(rows: &[(Bytes, Bytes)]) -> Vec<Entry> {
    let mut entries = Vec::<Entry>::new();
    for (name, value) in rows {
        let Some((id, part)) = AttemptId::parse(name) else { continue };
        match (part, entries.last_mut().filter(|entry| entry.id == id)) {
            (ATTEMPT, _) => entries.extend(Entry::parse(id, value)),
            (MARK, Some(entry)) => (entry.marked, entry.won) = (true, !is_unconfirmed_mark(name, value)),
            (VETO, Some(entry)) => entry.vetoed = true,
            _ => {}
        }
    }
    entries
}

/// The won claim among a key's entries. An owner that has claimed its key again can have several; this is the one that lasts longest.
#[must_use]
pub fn won(entries: &[Entry]) -> Option<&Entry> {
    entries.iter().filter(|entry| entry.won).max_by_key(|entry| entry.expires_ms.unwrap_or(u64::MAX))
}

/// The owners that have won a key. There is at most one, unless datastores that voted apart were merged.
#[must_use]
pub fn owners(entries: &[Entry]) -> BTreeSet<&str> {
    entries.iter().filter(|entry| entry.won).map(|entry| entry.owner.as_str()).collect()
}

/// Reads a key's entries.
///
/// # Errors
/// See [`DraftError`].
pub fn read(draft: &Draft, key: &Key) -> Result<Vec<Entry>, DraftError> {
    Ok(entries(&read_rows(draft, key)?))
}

fn read_rows(draft: &Draft, key: &Key) -> Result<Vec<(Bytes, Bytes)>, DraftError> {
    let mut rows = Vec::new();
    let mut range = Range::default();
    loop {
        let page = draft.named_list(Kind::CLAIMS, key, &range, PAGE)?;
        rows.extend(page.items);
        match page.next {
            Some(last) => range = range.behind(&last),
            None => return Ok(rows),
        }
    }
}

/// Writes an attempt with a confirmed mark, without a vote. It is for a key that nobody else can want.
///
/// # Errors
/// See [`DraftError`].
pub fn put_won(draft: &mut Draft, key: &Key, entry: &Entry) -> Result<(), DraftError> {
    let put = |part| draft.named_put(Kind::CLAIMS, key, &entry.id.row(part), entry.value(part));
    [ATTEMPT, MARK].into_iter().try_for_each(put)
}

/// Removes the marked attempts of `owner`, confirmed or not, and returns whether there was one. A call that ends with a miss can be repeated.
///
/// # Errors
/// See [`DraftError`].
pub fn release(draft: &mut Draft, key: &Key, owner: &str) -> Result<bool, DraftError> {
    let owned = read(draft, key)?.into_iter().filter(|entry| entry.marked && entry.owner == owner);
    let ids: Vec<AttemptId> = owned.map(|entry| entry.id).collect();
    remove(draft, key, &ids)?;
    Ok(!ids.is_empty())
}

/// Removes all attempts of `owner`, marked or not, and returns whether there was one. It also removes the marks and vetoes that were
/// written concurrently with the removal of their attempts, so that a free key keeps no rows. The draft must load rows inline.
///
/// # Errors
/// See [`DraftError`].
pub fn purge(draft: &mut Draft, key: &Key, owner: &str) -> Result<bool, DraftError> {
    let rows = read_rows(draft, key)?;
    let entries = entries(&rows);
    let mut ids = Vec::from_iter(entries.iter().filter(|entry| entry.owner == owner).map(|entry| entry.id));
    let has_attempt = !ids.is_empty();
    for (id, _) in rows.iter().filter_map(|(name, _)| AttemptId::parse(name)) {
        // The attempt is read again, because the list may have passed its place just before it arrived.
        if entries.iter().all(|entry| entry.id != id)
            && draft.named_get(Kind::CLAIMS, key, &id.row(ATTEMPT))?.is_none()
        {
            ids.push(id);
        }
    }
    remove(draft, key, &ids)?;
    Ok(has_attempt)
}

/// Removes all rows of these attempts.
pub(crate) fn remove(draft: &mut Draft, key: &Key, ids: &[AttemptId]) -> Result<(), DraftError> {
    let names = || ids.iter().flat_map(|id| [VETO, MARK, ATTEMPT].map(|part| id.row(part)));
    // Everything that the removals read is loaded first, so that a miss leaves the draft unchanged.
    draft.named_count(Kind::CLAIMS, key)?;
    names().try_for_each(|name| draft.named_writes(Kind::CLAIMS, key, &name).map(drop))?;
    names().try_for_each(|name| draft.named_remove(Kind::CLAIMS, key, &name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(number: u64) -> Entry {
        let id = AttemptId { run: 1, number };
        let owner = "ada".to_owned();
        Entry {
            id,
            owner,
            node: NodeId([7; 32]),
            time_ms: 5,
            expires_ms: Some(300),
            marked: false,
            won: false,
            vetoed: false,
        }
    }

    fn row(number: u64, part: u8) -> (Bytes, Bytes) {
        (entry(number).id.row(part).into(), entry(number).value(part))
    }

    #[test]
    fn the_stored_form_never_changes() {
        let (name, value) = row(2, ATTEMPT);
        assert_eq!(name, b"\0\0\0\0\0\0\0\x01\0\0\0\0\0\0\0\x02a"[..]);
        assert_eq!(value, [&b"\xac\x02\x05"[..], &[7; 32], b"\x03ada"].concat());
        assert_eq!(deadline(&name, &value), Some(300));
        assert_eq!(row(2, MARK).1, b"\xac\x02"[..]);
    }

    #[test]
    fn the_marks_of_format_2_keep_their_meaning() {
        let bytes = |hex: &str| {
            Bytes::from_iter(
                (0..hex.len()).step_by(2).map(|at| u8::from_str_radix(&hex[at..at + 2], 16).unwrap()),
            )
        };
        let lines = include_str!("../tests/rows-2.txt").lines().filter_map(|line| line.split_once(' '));
        let rows = Vec::from_iter(lines.map(|(name, value)| (bytes(name), bytes(value))));
        let found = entries(&rows);
        assert_eq!(
            found,
            [Entry { marked: true, ..entry(1) }, Entry { marked: true, won: true, ..entry(2) }]
        );
        assert_eq!(won(&found[..1]), None);
        assert_eq!((&rows[1].1, deadline(&rows[1].0, &rows[1].1)), (&entry(1).unconfirmed_mark(), Some(300)));
    }

    #[test]
    fn a_mark_counts_only_beside_its_attempt() {
        let junk = (Bytes::from_static(b"short"), Bytes::new());
        let rows = [row(1, ATTEMPT), row(1, VETO), row(2, MARK), row(3, ATTEMPT), row(3, MARK), junk];
        let found = entries(&rows);
        assert_eq!(
            found,
            [Entry { vetoed: true, ..entry(1) }, Entry { marked: true, won: true, ..entry(3) }]
        );
        assert_eq!(won(&found).map(|entry| entry.id.number), Some(3));
    }
}
