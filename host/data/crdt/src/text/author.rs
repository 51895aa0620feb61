//! Chooses the Yjs client id under which a node edits a document.
//!
//! Ids have 32 bits, because older versions of Yrs truncate longer ones. They depend on the document's key, so a copy and
//! its original get different ids. Documents can still contain any id, so an author only continues an id that it remembers.

use sha2::{Digest, Sha256};

use super::ItemId;
use crate::{Key, codec, id::Origin};

/// One writer of one document.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Author {
    seed: u64,
    /// The client id that it tries first. The others are derived from the seed.
    first: u64,
    /// The id that follows its last inserted unit.
    next: Option<ItemId>,
}

impl Author {
    /// An author that prefers this client id.
    pub fn new(client: u64) -> Self {
        Self { seed: client, first: client, next: None }
    }

    /// The author of an origin's edits to the document `key`, before its first insertion.
    pub fn of(origin: &Origin, key: &Key) -> Self {
        let mut bytes = Vec::with_capacity(40 + key.as_bytes().len());
        codec::put_origin(&mut bytes, origin);
        bytes.extend_from_slice(key.as_bytes());
        let seed = hash(&bytes);
        Self { seed, first: seed >> 32, next: None }
    }

    /// Identifies the origin and the document. It does not change with the client id.
    pub fn seed(&self) -> u64 {
        self.seed
    }

    /// Records that its insertions under `client` end before `clock`.
    pub fn advance(&mut self, client: u64, clock: u32) {
        if clock > 0 {
            self.next = Some(ItemId { client, clock });
        }
    }

    /// The client id of its last insertion, unless somebody else has used that id since.
    ///
    /// `next_clock` returns the number of a client's units in the document, or `None` if hidden content refers to the client.
    pub fn current(&self, next_clock: impl Fn(u64) -> Option<u32>) -> Option<u64> {
        self.next.filter(|next| next_clock(next.client) == Some(next.clock)).map(|next| next.client)
    }

    /// The client id for its next insertion: the [`current`](Self::current) one, or one that the document does not contain.
    pub fn choose(&self, next_clock: impl Fn(u64) -> Option<u32>) -> u64 {
        let derived = |n: u64| hash([self.seed, n].map(u64::to_be_bytes).as_flattened()) >> 32;
        let mut candidates = std::iter::once(self.first).chain((1..).map(derived));
        self.current(&next_clock)
            .or_else(|| candidates.find(|client| next_clock(*client) == Some(0)))
            .unwrap_or(self.first)
    }
}

fn hash(bytes: &[u8]) -> u64 {
    let hash: [u8; 32] = Sha256::digest(bytes).into();
    u64::from_be_bytes(hash.first_chunk().copied().unwrap_or_default())
}
