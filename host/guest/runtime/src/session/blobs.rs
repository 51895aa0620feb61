//! A session's uploads, and the files that it has asked the host to send.

use super::{CallMemory, Cost, Session, SessionError};
use crate::error::RunError;
use numax_blobs::{CHUNK_SIZE, Chunk, Manifest, Sweep, TurnGuard, Upload};
use numax_crdt::{Key, Kind};
use numax_limits::Role;
use numax_policy::Capability;
use numax_replica::{Draft, DraftError, Reader};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::Arc;
use tokio::task::JoinHandle;

/// Uploads that one call may have open. Each holds a chunk in memory.
const MAX_UPLOADS: usize = 16;

/// Files that one request may offer. Its response names one of them.
const MAX_OFFERS: usize = 16;

/// The entity tag that guests and clients see. It covers the media type too, because a 304 does not correct a cached type.
pub(crate) fn entity_tag(file: &Manifest) -> String {
    let hash = blake3::Hasher::new().update(&file.hash).update(file.content_type.as_bytes()).finalize();
    Manifest::etag_of(hash.as_bytes())
}

/// What a session holds for `numax:runtime/blobs`.
#[derive(Default)]
pub(crate) struct Blobs {
    /// The last upload id or token.
    last_number: u64,
    uploads: BTreeMap<u64, OpenUpload>,
    /// Present if the open turn has written or removed a file. It outlasts a rollback.
    sweep: Option<Box<Sweep>>,
    pub(crate) offers: Offers,
}

struct OpenUpload {
    upload: Upload,
    _memory: CallMemory,
}

impl Blobs {
    /// Called before a commit. The committer must hold the guard, and the task ends when the unused chunks are gone.
    pub(super) fn start_sweep(&mut self) -> (Option<TurnGuard>, Option<JoinHandle<()>>) {
        let (guard, task) = self.sweep.take().map(|sweep| sweep.start()).unzip();
        (guard, task.flatten())
    }

    fn next_number(&mut self) -> u64 {
        self.last_number += 1;
        self.last_number
    }

    /// The caller puts the upload back if its call succeeds. Otherwise the upload ends.
    fn take_upload(&mut self, id: u64) -> Result<OpenUpload, SessionError> {
        let ended =
            || SessionError::Invalid(format!("upload {id} has ended, or never began; begin a new one"));
        self.uploads.remove(&id).ok_or_else(ended)
    }
}

/// A file that the guest may read, and how it is to be sent.
#[derive(Clone)]
pub(crate) struct Offer {
    pub(crate) reader: Reader,
    pub(crate) key: Key,
    pub(crate) manifest: Manifest,
    pub(crate) inline: bool,
    pub(crate) filename: Option<String>,
}

/// Collects offers by their tokens, from the start of a request until its response begins. A token means nothing anywhere else.
#[derive(Clone, Default)]
pub(crate) struct Offers(Arc<Mutex<Option<BTreeMap<String, Offer>>>>);

impl Offers {
    pub(crate) fn begin_request(&self) {
        *self.0.lock() = Some(BTreeMap::new());
    }

    /// Ends the request, and returns its offers.
    pub(crate) fn finish(&self) -> BTreeMap<String, Offer> {
        self.0.lock().take().unwrap_or_default()
    }

    fn check_room(&self) -> Result<(), SessionError> {
        match self.0.lock().as_ref().map(BTreeMap::len) {
            None => Err(SessionError::Invalid(
                "a file can be served only in a request, before its response begins".to_owned(),
            )),
            Some(MAX_OFFERS..) => {
                Err(SessionError::Invalid(format!("a request can call `serve` at most {MAX_OFFERS} times")))
            }
            Some(_) => Ok(()),
        }
    }
}

impl Session {
    /// See `blobs.begin`.
    pub(crate) async fn begin_upload(&mut self, name: &str, content_type: &str) -> Result<u64, SessionError> {
        let key = Self::key(name)?;
        self.authorise(Capability::Write(Kind::BLOBS.into()), name, Cost::Free)?;
        if self.blobs.uploads.len() >= MAX_UPLOADS {
            return Err(SessionError::Invalid(format!(
                "{MAX_UPLOADS} uploads are open; finish or abort one first"
            )));
        }
        let mut memory = self.hold();
        memory.resize(CHUNK_SIZE)?;
        let upload = Upload::begin(&self.open().await?.replica, key, content_type)?;
        let id = self.blobs.next_number();
        self.blobs.uploads.insert(id, OpenUpload { upload, _memory: memory });
        Ok(id)
    }

    /// See `blobs.append`.
    pub(crate) async fn append_to_upload(&mut self, id: u64, bytes: &[u8]) -> Result<(), SessionError> {
        let mut open = self.blobs.take_upload(id)?;
        let stored = self.store_piece(&mut open.upload, bytes).await;
        match stored {
            Ok(()) => _ = self.blobs.uploads.insert(id, open),
            Err(_) => open.upload.abort().await,
        }
        stored
    }

    async fn store_piece(&mut self, upload: &mut Upload, mut bytes: &[u8]) -> Result<(), SessionError> {
        super::fits("piece of a file", bytes.len(), numax_crdt::limits::MAX_VALUE)?;
        let _held = self.hold_bytes(bytes.len())?;
        while let Some(chunk) = upload.fill(&mut bytes)? {
            self.store_chunk(chunk).await?;
        }
        Ok(())
    }

    /// Commits a chunk as a turn of a second session. So the module's storage quota and flow control apply, and the guest's own turn
    /// stays open.
    async fn store_chunk(&mut self, chunk: Chunk) -> Result<(), SessionError> {
        let grant = self.grant.clone();
        let backend = self.backend.clone();
        let node = self.node.clone();
        let mut writer = Box::new(Session::new(grant, backend, node, self.cpu.clone(), Role::Request));
        writer.pay_for_upload(chunk.size()).await?;
        writer.open().await?.replica.wait_for_chunk_flush().await;
        writer.step(|draft| chunk.store(draft)).await?;
        writer.commit().await.map_err(|error| match error {
            RunError::Commit(why) => SessionError::Unavailable(why),
            error => SessionError::Unavailable(error.to_string()),
        })
    }

    async fn pay_for_upload(&mut self, bytes: usize) -> Result<(), SessionError> {
        self.grant.pace_upload(bytes).await?;
        *self.charged.get_mut() += bytes;
        *self.writes.get_mut() += 1;
        Ok(())
    }

    /// See `blobs.finish`.
    pub(crate) async fn finish_upload(&mut self, id: u64) -> Result<Manifest, SessionError> {
        let mut open = self.blobs.take_upload(id)?;
        let published = self.publish_upload(&mut open.upload).await;
        if published.is_err() {
            open.upload.abort().await;
        }
        published
    }

    async fn publish_upload(&mut self, upload: &mut Upload) -> Result<Manifest, SessionError> {
        if let Some(chunk) = upload.last_chunk() {
            self.store_chunk(chunk).await?;
        }
        self.pay_for_upload(upload.key().as_bytes().len()).await?;
        self.step_with_sweep(|draft, sweep| upload.publish(draft, sweep)).await
    }

    /// See `blobs.abort`.
    pub(crate) async fn abort_upload(&mut self, id: u64) {
        if let Some(open) = self.blobs.uploads.remove(&id) {
            open.upload.abort().await;
        }
    }

    /// Aborts the uploads that a call has left open, and removes the chunks of a turn that was not committed. Dropping the
    /// session does the same in the background.
    pub(crate) async fn end_uploads(&mut self) {
        while let Some((_, open)) = self.blobs.uploads.pop_first() {
            Box::pin(open.upload.abort()).await;
        }
        if let Some(sweep) = self.blobs.sweep.take() {
            // The turn must not be committed once its chunks are gone.
            self.rollback();
            Box::pin(sweep.run()).await;
        }
    }

    /// See `blobs.remove`.
    pub(crate) async fn remove_file(&mut self, name: &str) -> Result<(), SessionError> {
        let key = self.writable(Kind::BLOBS, name, 0)?;
        self.step_with_sweep(|draft, sweep| sweep.remove(draft, &key)).await
    }

    async fn step_with_sweep<R>(
        &mut self,
        mut step: impl FnMut(&mut Draft, &mut Sweep) -> Result<R, DraftError>,
    ) -> Result<R, SessionError> {
        let replica = self.open().await?.replica.clone();
        // A call is cancelled only together with its session, so the turn cannot outlive the sweep.
        let mut sweep = self.blobs.sweep.take().unwrap_or_else(|| Box::new(Sweep::new(replica)));
        let result = self.step(|draft| step(draft, &mut sweep)).await;
        self.blobs.sweep = Some(sweep);
        result
    }

    /// See `blobs.serve`.
    pub(crate) async fn offer_file(
        &mut self,
        name: &str,
        inline: bool,
        filename: Option<String>,
    ) -> Result<Option<String>, SessionError> {
        let key = self.readable(Kind::BLOBS, name)?;
        self.blobs.offers.check_room()?;
        let Some(manifest) = self.step(|draft| numax_blobs::stat(draft, &key)).await? else {
            return Ok(None);
        };
        let offer = Offer { reader: self.open().await?.reader.clone(), key, manifest, inline, filename };
        let token = self.blobs.next_number().to_string();
        if let Some(offers) = &mut *self.blobs.offers.0.lock() {
            offers.insert(token.clone(), offer);
        }
        Ok(Some(token))
    }
}
