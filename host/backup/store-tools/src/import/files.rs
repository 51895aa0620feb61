//! Follows the lines of a file through an import. They can span several requests, and only one request is in memory.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use numax_api_types::Problem;
use numax_blobs::{Manifest, Upload};
use numax_crdt::Key;
use numax_text::escape::escape;
use parking_lot::Mutex;

use super::extended::{FileHeader, FilePiece};

/// How long a node waits for the request that continues a file. It then removes the chunks.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Checks that the lines of a file are complete, in order and undamaged.
pub(super) struct FileCheck {
    key: Key,
    header: FileHeader,
    received: u64,
    hasher: Box<blake3::Hasher>,
}

impl FileCheck {
    /// Adds a piece to the `open` file, or starts a file. Returns the hash of the content after the last piece. After an error, no
    /// file is open.
    pub(super) fn add(
        open: &mut Option<Self>,
        key: &Key,
        piece: &FilePiece,
    ) -> Result<Option<[u8; 32]>, Problem> {
        let mut file = match open.take() {
            Some(file) if (&file.key, &file.header, file.received) == (key, &piece.header, piece.offset) => {
                file
            }
            Some(file) => return Err(file.incomplete()),
            None if piece.offset == 0 => {
                Self { key: key.clone(), header: piece.header.clone(), received: 0, hasher: Box::default() }
            }
            None => {
                return Err(Problem::invalid(format!(
                    "the file \"{}\" lacks its lines before offset {}; keep the lines of a file together and in order",
                    escape(key.as_bytes()),
                    piece.offset
                )));
            }
        };
        file.hasher.update(&piece.data);
        file.received += piece.data.len() as u64;
        if !piece.is_last() {
            *open = Some(file);
            return Ok(None);
        }
        let hash = file.hasher.finalize().into();
        if file.header.etag.is_some_and(|etag| etag != Manifest::etag_of(&hash)) {
            return Err(Problem::invalid(format!(
                "the content of the file \"{}\" does not match its `etag`; export it again, or remove `etag` if you changed it",
                escape(key.as_bytes())
            )));
        }
        Ok(Some(hash))
    }

    /// The error for a file whose next line is missing.
    pub(super) fn incomplete(&self) -> Problem {
        Problem::invalid(format!(
            "the file \"{}\" ends after {} of {} bytes; keep the lines of a file together and in order, or export it again",
            escape(self.key.as_bytes()),
            self.received,
            self.header.size
        ))
    }
}

/// A file at the end of a request.
pub(super) struct OpenFile {
    pub check: FileCheck,
    /// Absent in a dry run. Dropping it removes its chunks.
    pub upload: Option<Upload>,
}

/// The files that wait for their next request.
#[derive(Clone, Default)]
pub struct OpenFiles(Arc<Mutex<BTreeMap<u32, OpenFile>>>);

impl OpenFiles {
    /// Returns the number under which the next request finds the file.
    pub(super) fn keep(&self, file: OpenFile) -> u32 {
        let id = rand::random();
        let files = Arc::downgrade(&self.0);
        self.0.lock().insert(id, file);
        numax_tasks::spawn(async move {
            tokio::time::sleep(TIMEOUT).await;
            drop(files.upgrade().and_then(|files| files.lock().remove(&id)));
        });
        id
    }

    /// `writes` says whether the request that continues the file writes it.
    pub(super) fn take(&self, id: u32, writes: bool) -> Result<OpenFile, Problem> {
        self.0.lock().remove(&id).filter(|file| file.upload.is_some() == writes).ok_or_else(|| {
            Problem::conflict(format!(
                "`open_file` {id} is unknown: the node has restarted, or has waited for more than {} s; import again",
                TIMEOUT.as_secs()
            ))
        })
    }

    /// Removes the chunks of all open files.
    pub async fn abort(&self) {
        let files = std::mem::take(&mut *self.0.lock());
        for upload in files.into_values().filter_map(|file| file.upload) {
            upload.abort().await;
        }
    }
}
