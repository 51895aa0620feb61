//! The files of one module's releases, stored in the replica under their hashes.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use numax_blobs::{Upload, read, remove_file, stat};
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError, Reader, Replica};
use tokio::task::JoinSet;

use crate::Hash;

const PREFIX: &str = "__nx/release-files/";

/// Files that are stored or removed at once. Each takes several commits, and the committer groups those that wait together.
const CONCURRENT_FILES: usize = 32;

/// The stored files of one module. Each module has its own, so a clean-up never races with the release of another module.
#[derive(Debug, Clone)]
pub struct Files {
    replica: Replica,
    prefix: String,
}

/// A draft for a thread that may block.
pub(crate) fn draft(reader: Reader) -> Draft {
    let mut draft = Draft::new(reader, 0);
    draft.load_inline(true);
    draft
}

pub(crate) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, DraftError> + Send + 'static,
) -> Result<T, DraftError> {
    tokio::task::spawn_blocking(work).await.map_err(|error| DraftError::Unavailable(error.to_string()))?
}

/// Runs the jobs, [`CONCURRENT_FILES`] at a time. The first error cancels the others.
async fn run_all<F>(jobs: Vec<F>) -> Result<(), DraftError>
where
    F: Future<Output = Result<(), DraftError>> + Send + 'static,
{
    let mut waiting = jobs.into_iter();
    let mut running = JoinSet::new();
    loop {
        for job in waiting.by_ref().take(CONCURRENT_FILES - running.len()) {
            running.spawn(job);
        }
        let Some(ended) = running.join_next().await else { return Ok(()) };
        ended.map_err(|error| DraftError::Unavailable(error.to_string()))??;
    }
}

pub(crate) fn key(text: String) -> Result<Key, DraftError> {
    Key::new(text).map_err(|error| DraftError::Invalid(error.to_string()))
}

impl Files {
    /// The files of a module, whose name must have no `/`.
    #[must_use]
    pub fn of(replica: &Replica, module: &str) -> Self {
        Self { replica: replica.clone(), prefix: format!("{PREFIX}{module}/") }
    }

    /// The key of a file.
    ///
    /// # Errors
    /// The module name is too long.
    pub fn key(&self, hash: Hash) -> Result<Key, DraftError> {
        key(format!("{}{hash}", self.prefix))
    }

    /// Returns `None` if the file is absent, incomplete, larger than `limit`, or has another hash. Blocks.
    pub(crate) fn read_one(&self, hash: Hash, limit: u64) -> Option<Bytes> {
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

    /// Reads files. Those that are absent, incomplete or altered are left out.
    ///
    /// # Errors
    /// The node is shutting down.
    pub async fn read(&self, hashes: BTreeSet<Hash>) -> Result<BTreeMap<Hash, Bytes>, DraftError> {
        let files = self.clone();
        let read = move |hash| Some((hash, files.read_one(hash, numax_blobs::MAX_FILE)?));
        blocking(move || Ok(hashes.into_iter().filter_map(read).collect())).await
    }

    /// Those of the files that are absent, incomplete or altered. It reads all the others.
    ///
    /// # Errors
    /// The node is shutting down.
    pub async fn missing(&self, mut hashes: BTreeSet<Hash>) -> Result<BTreeSet<Hash>, DraftError> {
        let files = self.clone();
        blocking(move || {
            hashes.retain(|hash| files.read_one(*hash, numax_blobs::MAX_FILE).is_none());
            Ok(hashes)
        })
        .await
    }

    /// A hash of the manifests and chunk counts of all files. It changes when a file is stored, replaced or removed, or loses a
    /// chunk. No content is read for it.
    ///
    /// # Errors
    /// Storage cannot be read.
    pub async fn fingerprint(&self) -> Result<Hash, DraftError> {
        let files = self.clone();
        blocking(move || {
            let mut hasher = blake3::Hasher::new();
            let mut draft = draft(files.replica.reader());
            files.replica.reader().scan(Kind::BLOBS, files.prefix.as_bytes(), |key, _, row| {
                let chunks = draft.as_system(|draft| draft.named_count(Kind::BLOB_CHUNKS, key))?;
                hasher.update(key.as_bytes()).update(row).update(&chunks.to_be_bytes());
                Ok::<(), DraftError>(())
            })?;
            Ok(Hash(hasher.finalize().into()))
        })
        .await
    }

    /// Stores the files that are not stored intact yet, and returns their number.
    pub(crate) async fn store(&self, files: &BTreeMap<Hash, Bytes>) -> Result<usize, DraftError> {
        let missing = self.missing(files.keys().copied().collect()).await?;
        let new = files.iter().filter(|(hash, _)| missing.contains(hash));
        let jobs = Vec::from_iter(new.map(|(hash, bytes)| self.clone().store_one(*hash, bytes.clone())));
        run_all(jobs).await.map(|()| missing.len())
    }

    async fn store_one(self, hash: Hash, bytes: Bytes) -> Result<(), DraftError> {
        let mut upload = Upload::begin(&self.replica, self.key(hash)?, "")?;
        upload.write(&bytes).await?;
        upload.commit().await.map(drop)
    }

    async fn remove_one(self, key: Key) -> Result<(), DraftError> {
        remove_file(&self.replica, key).await
    }

    /// Removes all files but these.
    pub(crate) async fn retain(&self, needed: BTreeSet<Hash>) -> Result<(), DraftError> {
        let files = self.clone();
        let unused = blocking(move || {
            let mut unused = BTreeSet::new();
            files.replica.reader().scan(Kind::BLOBS, files.prefix.as_bytes(), |key, _, _| {
                let hash = key.as_str().and_then(|key| key.strip_prefix(&files.prefix)?.parse().ok());
                if hash.is_some_and(|hash: Hash| !needed.contains(&hash)) {
                    unused.insert(key.detached());
                }
                Ok::<(), DraftError>(())
            })?;
            Ok(unused)
        });
        let jobs = Vec::from_iter(unused.await?.into_iter().map(|key| self.clone().remove_one(key)));
        run_all(jobs).await
    }
}
