//! Writes a file: its chunks in batches of their own, then its manifest.

use bytes::{Bytes, BytesMut};
use numax_crdt::{Key, Kind};
use numax_replica::{Draft, DraftError, Replica, UploadId, UploadMarker};

use crate::{
    batches,
    manifest::{MANIFEST_ROW, Manifest, chunk_row},
    sweep::Sweep,
};

/// Bytes of a file. Every node stores every file, and a new node fetches all of them before it serves.
pub const MAX_FILE: u64 = 256 << 20;

/// Bytes of a chunk. Each upload and download holds one in memory. Smaller chunks would cost more reads and batches.
pub const CHUNK_SIZE: usize = 128 << 10;

/// Bytes of a content type.
const MAX_CONTENT_TYPE: usize = 1024;

/// A file that is being written. Dropping it removes its chunks.
///
/// The host calls [`write`](Self::write) and [`commit`](Self::commit). A caller with turns of its own calls [`fill`](Self::fill),
/// commits each [`Chunk`] alone, and then calls [`publish`](Self::publish). After an error the upload must be dropped.
#[derive(Debug)]
pub struct Upload {
    key: Key,
    id: UploadId,
    content_type: String,
    size: u64,
    hasher: Box<blake3::Hasher>,
    /// The beginning of the next chunk.
    buffer: BytesMut,
    /// The number of chunks that were handed out.
    chunks: u64,
    sweep: Sweep,
}

/// A part of an upload that is ready to be stored.
#[derive(Debug)]
pub struct Chunk {
    marker: UploadMarker,
    index: u64,
    bytes: Bytes,
}

impl Chunk {
    /// Its length in bytes.
    pub fn size(&self) -> usize {
        self.bytes.len()
    }

    /// Writes it to a draft. The call can be repeated after a miss.
    ///
    /// # Errors
    /// See [`DraftError`].
    pub fn store(&self, draft: &mut Draft) -> Result<(), DraftError> {
        let UploadMarker { id, kind, key } = &self.marker;
        if self.index == 0 {
            draft.upload_mark(&self.marker)?;
        }
        draft.named_put(*kind, key, &chunk_row(*id, self.index), self.bytes.clone())
    }
}

/// The content type to store. An empty one means `application/octet-stream`.
///
/// # Errors
/// [`DraftError::Invalid`] if it cannot be a header value.
pub fn check_content_type(content_type: &str) -> Result<&str, DraftError> {
    let is_printable = |byte: u8| byte == b'\t' || (b' '..=b'~').contains(&byte);
    if content_type.len() > MAX_CONTENT_TYPE || !content_type.bytes().all(is_printable) {
        return Err(DraftError::Invalid(format!(
            "a content type must be at most {MAX_CONTENT_TYPE} printable ASCII characters, such as image/png"
        )));
    }
    Ok(if content_type.trim().is_empty() { "application/octet-stream" } else { content_type })
}

impl Upload {
    /// Begins an upload.
    ///
    /// # Errors
    /// See [`check_content_type`].
    pub fn begin(replica: &Replica, key: Key, content_type: &str) -> Result<Self, DraftError> {
        let content_type = check_content_type(content_type)?;
        let mut sweep = Sweep::new(replica.clone());
        Ok(Self {
            id: sweep.begin_upload(key.clone()),
            key,
            content_type: content_type.to_owned(),
            size: 0,
            hasher: Box::default(),
            buffer: BytesMut::new(),
            chunks: 0,
            sweep,
        })
    }

    /// The file's key.
    pub fn key(&self) -> &Key {
        &self.key
    }

    /// Takes bytes from the front of `input` until a chunk is full, and returns that chunk. None means that `input` is empty.
    ///
    /// # Errors
    /// [`DraftError::Invalid`] if the file would exceed [`MAX_FILE`].
    pub fn fill(&mut self, input: &mut &[u8]) -> Result<Option<Chunk>, DraftError> {
        if self.size + input.len() as u64 > MAX_FILE {
            return Err(DraftError::Invalid(format!(
                "the file is larger than {} MiB, which is the limit; split it, or use an object store",
                MAX_FILE >> 20
            )));
        }
        let taken;
        (taken, *input) = input.split_at(input.len().min(CHUNK_SIZE - self.buffer.len()));
        self.buffer.extend_from_slice(taken);
        self.size += taken.len() as u64;
        Ok(if self.buffer.len() == CHUNK_SIZE { self.last_chunk() } else { None })
    }

    /// The chunk that is not full, if there is one. No bytes may be added afterwards.
    pub fn last_chunk(&mut self) -> Option<Chunk> {
        let bytes = Some(std::mem::take(&mut self.buffer).freeze()).filter(|bytes| !bytes.is_empty())?;
        self.hasher.update(&bytes);
        self.chunks += 1;
        let marker = UploadMarker { id: self.id, kind: Kind::BLOB_CHUNKS, key: self.key.clone() };
        Some(Chunk { marker, index: self.chunks - 1, bytes })
    }

    /// Writes the manifest in the turn of `draft`, whose `sweep` takes over the upload. All chunks must have been committed.
    ///
    /// # Errors
    /// See [`DraftError`]. The call can be repeated after a miss.
    pub fn publish(&mut self, draft: &mut Draft, sweep: &mut Sweep) -> Result<Manifest, DraftError> {
        let manifest = Manifest {
            upload: self.id,
            size: self.size,
            chunk_size: CHUNK_SIZE as u32,
            hash: self.hasher.finalize().into(),
            content_type: self.content_type.clone(),
        };
        sweep.add_committed(draft, &self.key)?;
        draft.named_put(Kind::BLOBS, &self.key, MANIFEST_ROW, manifest.encode())?;
        sweep.append(&mut self.sweep);
        Ok(manifest)
    }

    /// Adds bytes, and commits the chunks that they fill. The key may be reserved.
    ///
    /// # Errors
    /// The file is too large, or storage cannot be written.
    pub async fn write(&mut self, mut bytes: &[u8]) -> Result<(), DraftError> {
        while let Some(chunk) = self.fill(&mut bytes)? {
            self.commit_chunk(chunk).await?;
        }
        Ok(())
    }

    /// Commits the last chunk and then the manifest, and removes the chunks of the file that was replaced.
    ///
    /// # Errors
    /// Storage cannot be read or written. The old file is unchanged then.
    pub async fn commit(mut self) -> Result<Manifest, DraftError> {
        if let Some(chunk) = self.last_chunk() {
            self.commit_chunk(chunk).await?;
        }
        let replica = self.sweep.replica().clone();
        let mut sweep = Sweep::new(replica.clone());
        let publish = move |draft: &mut Draft| Ok((self.publish(draft, &mut sweep)?, sweep));
        let ((manifest, sweep), batch) = batches::prepare(&replica, publish).await?;
        sweep.commit(batch).await.map(|()| manifest)
    }

    /// Removes its chunks, and returns when they are gone.
    pub async fn abort(self) {
        self.sweep.run().await;
    }

    async fn commit_chunk(&self, chunk: Chunk) -> Result<(), DraftError> {
        self.sweep.replica().wait_for_chunk_flush().await;
        batches::run(self.sweep.replica(), move |draft| chunk.store(draft)).await
    }
}
