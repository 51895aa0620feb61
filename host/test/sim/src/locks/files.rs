//! The file that one name protects: its upload, the sweep after a turn, and the clean-up after a crash.
//!
//! The crate `numax-blobs` needs an async runtime, so this imitates its rules on the real rows and guards. A version has one chunk,
//! and its manifest is only the upload's id.

use crate::holders::{RuntimeBug, Turn};
use crate::node::Asker;
use crate::what::LockWork;
use crate::world::World;
use bytes::Bytes;
use numax_crdt::{Key, Kind, Range};
use numax_replica::{Core, Draft, DraftError, Request, UploadId, UploadMarker};

/// How often a sweep looks whether its turn is decided, in milliseconds.
const POLL_MS: u64 = 50;

/// The key is reserved, so that the reference model leaves it out.
fn file_key() -> Key {
    Key::new("__nx/file").unwrap_or(Key::EMPTY)
}

fn marker(id: UploadId) -> UploadMarker {
    UploadMarker { id, kind: Kind::BLOB_CHUNKS, key: file_key() }
}

fn chunk_row(id: UploadId) -> Vec<u8> {
    [id.row_prefix(), vec![0]].concat()
}

fn parse_manifest(manifest: &[u8]) -> Option<(UploadId, &[u8])> {
    manifest.split_first_chunk().map(|(id, label)| (UploadId(*id), label))
}

/// The uploads that the stored manifests name.
fn versions(draft: &mut Draft) -> Result<Vec<UploadId>, DraftError> {
    let writes = draft.as_system(|draft| draft.named_writes(Kind::BLOBS, &file_key(), b""))?;
    Ok(writes.iter().filter_map(|write| Some(parse_manifest(&write.value)?.0)).collect())
}

/// The label of the file's manifest. None if there is no file, or its chunk is missing.
pub(super) fn read(draft: &mut Draft) -> Result<Option<Bytes>, DraftError> {
    draft.as_system(|draft| {
        let manifest = draft.named_get(Kind::BLOBS, &file_key(), b"")?;
        let Some((id, label)) = manifest.as_deref().and_then(parse_manifest) else { return Ok(None) };
        let chunk = draft.named_get(Kind::BLOB_CHUNKS, &file_key(), &chunk_row(id))?;
        Ok(chunk.map(|_| Bytes::copy_from_slice(label)))
    })
}

/// Replaces the file by a turn's upload. The manifest carries `label`.
pub(super) fn write(draft: &mut Draft, turn: &mut Turn, label: &[u8]) -> Result<(), DraftError> {
    let Some(&id) = turn.versions.first() else { return Ok(()) };
    turn.versions.extend(versions(draft)?);
    draft
        .as_system(|draft| draft.named_put(Kind::BLOBS, &file_key(), b"", [&id.0[..], label].concat().into()))
}

pub(super) fn markers(draft: &mut Draft) -> Result<Vec<UploadMarker>, DraftError> {
    Ok(draft.upload_markers(&Range::default(), 10_000)?.items)
}

impl World<'_> {
    /// Commits the chunk of a turn, which then goes on to its locks.
    pub(super) fn upload(&mut self, node: usize, number: u64) {
        let upload = self.with_draft(node, |core, draft| {
            let guard = core.reader().begin_upload();
            draft.upload_mark(&marker(guard.id()))?;
            let row = chunk_row(guard.id());
            draft
                .as_system(|draft| draft.named_put(Kind::BLOB_CHUNKS, &file_key(), &row, "content".into()))?;
            Ok((guard, draft.take()))
        });
        let Ok((guard, batch)) = upload else { return self.abort_turn(node, number) };
        let Some(turn) = self.holders.turns.get_mut(&number) else { return };
        turn.versions.push(guard.id());
        turn.upload = Some(guard);
        self.enqueue(node, Asker::Upload(number), Request::Commit(batch));
    }

    /// A turn has ended. Unless its batch has taken the guard of its upload, the sweep runs at once.
    pub(super) fn start_sweep(&mut self, node: usize, number: u64) {
        let Some(turn) = self.holders.turns.get_mut(&number).filter(|turn| !turn.versions.is_empty()) else {
            return;
        };
        turn.upload = None;
        let versions = std::mem::take(&mut turn.versions);
        self.lock_later(node, 0, 3, LockWork::Sweep(versions));
    }

    pub(super) fn sweep(&mut self, node: usize, noted: Vec<UploadId>) {
        let Some(reader) = self.core(node).map(Core::reader) else { return };
        let is_running = |id: &UploadId| reader.lock_upload(*id).is_none();
        if noted.first().is_some_and(is_running) {
            return self.lock_later(node, POLL_MS, POLL_MS, LockWork::Sweep(noted));
        }
        let has_bug = self.holders.has_bug(RuntimeBug::SweepsUndecided);
        let ended: Vec<_> = noted.into_iter().filter(|id| has_bug || !is_running(id)).collect();
        self.remove_unused(node, &ended);
    }

    /// Removes the unused uploads of this node and of retired ones. The node must have all batches that can name one of them.
    pub(super) fn clean_up(&mut self, node: usize) {
        let writers = self.holders.retired.iter().chain([&node]);
        let writers: Vec<_> = writers.filter_map(|node| Some(self.nodes.get(*node)?.id)).collect();
        let session = self.owners.machines.get(node).and_then(|machine| machine.session);
        let has_bug = self.holders.has_bug(RuntimeBug::CleansUpUndecided);
        let leftovers = self.with_draft(node, |core, draft| {
            let mut undecided = draft.proposing_sessions()?;
            undecided.retain(|other| Some(*other) != session && !has_bug);
            let mut leftovers = Vec::new();
            for UploadMarker { id, .. } in markers(draft)? {
                let writer = draft.upload_batch(id)?.map(|batch| batch.origin.node);
                if writer.is_some_and(|writer| writers.contains(&writer))
                    && undecided.iter().all(|session| Some(session.node) != writer)
                    && core.reader().lock_upload(id).is_some()
                {
                    leftovers.push(id);
                }
            }
            Ok(leftovers)
        });
        self.remove_unused(node, &leftovers.unwrap_or_default());
    }

    fn remove_unused(&mut self, node: usize, uploads: &[UploadId]) {
        let batch = self.with_draft(node, |_, draft| {
            let used = versions(draft)?;
            for id in uploads.iter().filter(|id| !used.contains(id)) {
                draft.upload_remove_some(&marker(*id))?;
            }
            Ok(draft.take())
        });
        if let Some(batch) = batch.ok().filter(|batch| !batch.is_empty()) {
            self.enqueue(node, Asker::Sweep, Request::Commit(batch));
        }
    }
}
