//! Reads the files of one module's releases, which the replica stores under their hashes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_blobs::{MAX_FILE, read, stat};
use numax_crdt::{Key, Kind};
use numax_replica::{DraftError, Replica};

use crate::rows::{self, KIND, blocking, draft, key};
use crate::{Hash, pieces};

/// How a file is stored. Readers accept both layouts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// As compressed pieces, which all files of the module share.
    Pieces,
    /// As one uncompressed blob. Records have this layout, and nodes of 0.2.2 read no other.
    Whole,
}

/// The stored files of one module. Each module has its own, so a clean-up never races with the release of another module.
#[derive(Debug, Clone)]
pub struct Files {
    pub(crate) replica: Replica,
    module: String,
}

impl Files {
    /// The files of a module, whose name must have no `/`.
    #[must_use]
    pub fn of(replica: &Replica, module: &str) -> Self {
        Self { replica: replica.clone(), module: module.to_owned() }
    }

    /// The key of a file that is stored [whole](Layout::Whole).
    ///
    /// # Errors
    /// The module name is too long.
    pub fn key(&self, hash: Hash) -> Result<Key, DraftError> {
        key(format!("{}{hash}", self.whole_prefix()))
    }

    pub(crate) fn whole_prefix(&self) -> String {
        format!("__nx/release-files/{}/", self.module)
    }

    /// The key that has a row for each piece.
    ///
    /// # Errors
    /// The module name is too long.
    pub fn pieces_key(&self) -> Result<Key, DraftError> {
        key(format!("__nx/release-pieces/{}/pieces", self.module))
    }

    /// The key that has the list of each file's pieces, by the file's hash.
    pub(crate) fn lists_key(&self) -> Result<Key, DraftError> {
        key(format!("__nx/release-pieces/{}/lists", self.module))
    }

    /// The key that has a marker for each release that is being stored, by the release's id.
    pub(crate) fn markers_key(&self) -> Result<Key, DraftError> {
        key(format!("__nx/release-pieces/{}/markers", self.module))
    }

    /// Returns `None` if the file is absent, incomplete, larger than `limit`, or has another hash. Blocks.
    pub(crate) fn read_whole(&self, hash: Hash, limit: u64) -> Option<Bytes> {
        let key = self.key(hash).ok()?;
        draft(self.replica.reader()).as_system(|draft| {
            let manifest = stat(draft, &key).ok()?.filter(|manifest| manifest.size <= limit)?;
            let mut bytes = Vec::new();
            while (bytes.len() as u64) < manifest.size {
                bytes.extend_from_slice(&read(draft, &key, &manifest, bytes.len() as u64).ok()?);
            }
            (Hash::of(&bytes) == hash).then(|| bytes.into())
        })
    }

    fn read_pieces(&self, hash: Hash) -> Option<Bytes> {
        let list = rows::get(&self.replica, &self.lists_key().ok()?, &hash.0).ok()??;
        let key = self.pieces_key().ok()?;
        let mut bytes = Vec::new();
        for id in pieces::decode_list(&list)? {
            let row = rows::get(&self.replica, &key, id).ok()??;
            bytes.extend_from_slice(&pieces::decompress(&row)?);
            if bytes.len() as u64 > MAX_FILE {
                return None;
            }
        }
        (Hash::of(&bytes) == hash).then(|| bytes.into())
    }

    /// Reads a file that is stored in this layout, or whole. Blocks.
    pub(crate) fn read_one(&self, hash: Hash, layout: Layout) -> Option<Bytes> {
        let from_pieces = match layout {
            Layout::Pieces => self.read_pieces(hash),
            Layout::Whole => None,
        };
        from_pieces.or_else(|| self.read_whole(hash, MAX_FILE))
    }

    /// Reads files. Those that are absent, incomplete or altered are left out.
    ///
    /// # Errors
    /// The node is shutting down.
    pub async fn read(&self, hashes: BTreeSet<Hash>) -> Result<BTreeMap<Hash, Bytes>, DraftError> {
        let files = self.clone();
        let read = move |hash| Some((hash, files.read_one(hash, Layout::Pieces)?));
        blocking(move || Ok(hashes.into_iter().filter_map(read).collect())).await
    }

    /// Those of the files that are absent, incomplete or altered. With [`Layout::Whole`], pieces do not count.
    /// It reads all the other files.
    ///
    /// # Errors
    /// The node is shutting down.
    pub async fn missing(
        &self,
        mut hashes: BTreeSet<Hash>,
        layout: Layout,
    ) -> Result<BTreeSet<Hash>, DraftError> {
        let files = self.clone();
        blocking(move || {
            hashes.retain(|hash| files.read_one(*hash, layout).is_none());
            Ok(hashes)
        })
        .await
    }

    /// Summarises all files, without reading their content.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub async fn fingerprint(&self) -> Result<Fingerprint, DraftError> {
        let files = self.clone();
        blocking(move || {
            let reader = files.replica.reader();
            let mut hasher = blake3::Hasher::new();
            let mut draft = draft(reader.clone());
            reader.scan(Kind::BLOBS, files.whole_prefix().as_bytes(), |key, _, row| {
                let chunks = draft.as_system(|draft| draft.named_count(Kind::BLOB_CHUNKS, key))?;
                hasher.update(key.as_bytes()).update(row).update(&chunks.to_be_bytes());
                Ok::<(), DraftError>(())
            })?;
            reader.scan(KIND, files.lists_key()?.as_bytes(), |_, name, row| {
                hasher.update(name).update(row);
                Ok::<(), DraftError>(())
            })?;
            let pieces = draft.as_system(|draft| draft.named_count(KIND, &files.pieces_key()?))?;
            Ok(Fingerprint { files: Hash(hasher.finalize().into()), pieces })
        })
        .await
    }
}

/// The state of a module's files at one time.
#[derive(Debug, Clone, Copy)]
pub struct Fingerprint {
    /// A hash of the manifests, chunk counts and lists.
    files: Hash,
    pieces: u64,
}

impl Fingerprint {
    /// Whether a file was stored, replaced or removed, or may have lost a part. Pieces that arrive do not count, because their
    /// list follows them.
    #[must_use]
    pub fn has_changed_since(&self, earlier: &Self) -> bool {
        self.files != earlier.files || self.pieces < earlier.pieces
    }
}
