//! What a node tells all members about its jobs. Membership carries it, after the facts about timers.
//!
//! ```text
//! announcement = 'J' | flags (1 byte) | salt (8 bytes) | count (2 bytes) | count x the first 4 bytes of BLAKE3(salt | MODULE/QUEUE)
//! ```
//!
//! The sender cuts it off where the facts end, and a reader sees that from the count. An older node announces nothing, so it is
//! never a home. The salt keeps anybody from choosing a name with the four bytes of a neighbour's queue.

use bytes::Bytes;

use crate::names::QueueName;

const TAG: u8 = b'J';
const RESTORED: u8 = 1;
const CANNOT_WRITE: u8 = 2;
const BEHIND: u8 = 4;
const NEW: u8 = 8;
const READS_PUBLIC_IDS: u8 = 16;

type Mark = [u8; 4];

/// Which queues a node runs, and what keeps it from that.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Announcement {
    /// It is paused after a restore. Others take its jobs over.
    pub is_restored: bool,
    /// Its datastore refuses writes. Others take its jobs over.
    pub cannot_write: bool,
    /// It is catching up, or lacks a majority. It keeps its jobs, but gets no others.
    pub is_behind: bool,
    /// It is [new to jobs](crate::Facts::is_new).
    pub is_new: bool,
    /// It gives handlers the [public ids](crate::Scope) of jobs. A node of 0.2.2 does not.
    pub reads_public_ids: bool,
    salt: [u8; 8],
    marks: Vec<Mark>,
    /// Whether it has more queues than marks.
    is_cut: bool,
}

impl Announcement {
    /// That of a node that runs these queues, and that nothing keeps from it.
    pub fn new<'a>(salt: u64, queues: impl IntoIterator<Item = &'a QueueName>) -> Self {
        let empty = Self { salt: salt.to_be_bytes(), reads_public_ids: true, ..Self::default() };
        Self { marks: queues.into_iter().map(|queue| empty.mark(queue)).collect(), ..empty }
    }

    /// Its bytes.
    #[must_use]
    pub fn encode(&self) -> Bytes {
        let flags = [
            (self.is_restored, RESTORED),
            (self.cannot_write, CANNOT_WRITE),
            (self.is_behind, BEHIND),
            (self.is_new, NEW),
            (self.reads_public_ids, READS_PUBLIC_IDS),
        ];
        let flags = flags.iter().filter(|(is_set, _)| *is_set).map(|(_, flag)| flag).sum();
        let count = u16::try_from(self.marks.len()).unwrap_or(u16::MAX).to_be_bytes();
        [&[TAG, flags][..], &self.salt, &count, self.marks.as_flattened()].concat().into()
    }

    /// Reads what a node has announced, if it has.
    #[must_use]
    pub fn decode(bytes: &[u8]) -> Option<Self> {
        let [TAG, flags, rest @ ..] = bytes else { return None };
        let (salt, rest) = rest.split_first_chunk()?;
        let (count, rest) = rest.split_first_chunk()?;
        let count = usize::from(u16::from_be_bytes(*count));
        let marks = Vec::from_iter(rest.as_chunks().0.iter().take(count).copied());
        Some(Self {
            is_restored: flags & RESTORED != 0,
            cannot_write: flags & CANNOT_WRITE != 0,
            is_behind: flags & BEHIND != 0,
            is_new: flags & NEW != 0,
            reads_public_ids: flags & READS_PUBLIC_IDS != 0,
            salt: *salt,
            is_cut: marks.len() < count,
            marks,
        })
    }

    fn mark(&self, queue: &QueueName) -> Mark {
        let hash = blake3::Hasher::new().update(&self.salt).update(queue.to_string().as_bytes()).finalize();
        hash.as_bytes().first_chunk().copied().unwrap_or_default()
    }

    /// Whether the node's jobs of a queue stay with it. They do if the queue may have been cut off.
    pub(crate) fn keeps(&self, queue: &QueueName) -> bool {
        !self.is_restored && !self.cannot_write && (self.is_cut || self.marks.contains(&self.mark(queue)))
    }

    /// Whether the node gets new jobs of a queue, and those of missing homes.
    pub(crate) fn takes(&self, queue: &QueueName) -> bool {
        !self.is_restored && !self.cannot_write && !self.is_behind && self.marks.contains(&self.mark(queue))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Nodes of different releases exchange these bytes, so do not change them.
    #[test]
    fn the_first_format_is_read() {
        let read = Announcement::decode(b"J\x05saltsalt\0\x01markmore").unwrap();
        assert!(read.is_restored && read.is_behind && !read.cannot_write && !read.is_cut);
        assert!(!read.reads_public_ids);
        assert_eq!(read.encode(), b"J\x05saltsalt\0\x01mark"[..]);
        assert_eq!((Announcement::decode(b""), Announcement::decode(b"J\0salt")), (None, None));
    }

    #[test]
    fn a_queue_that_was_cut_off_keeps_its_jobs_and_gets_no_others() {
        let [first, second, other] = ["first", "second", "other"].map(|queue| QueueName::new("shop", queue));
        let bytes = Announcement::new(7, [&first, &second]).encode();
        let whole = Announcement::decode(&bytes).unwrap();
        assert!(whole.takes(&second) && !whole.keeps(&other));
        let cut = Announcement::decode(&bytes[..bytes.len() - 1]).unwrap();
        assert!(cut.takes(&first) && cut.keeps(&second) && !cut.takes(&second));
    }
}
