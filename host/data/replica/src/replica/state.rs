//! Views of all rows, and what the cluster's protocol asks for.

use std::time::{Duration, Instant};

use bytes::Bytes;

use super::{Replica, keeper, unexpected};
use crate::{
    core::{
        Ask, Health, Ingested, Read, Request, Response, Told, TransferState,
        machine::{Event, FLUSH_CHUNK_BYTES},
        past::Recorded,
    },
    error::{CommitError, LogError},
    rows::state_view::StateView,
};

/// Bytes of file chunks in memory from which their writers wait: those of a running flush, and those of the next.
const MAX_CHUNK_BYTES: usize = 3 * FLUSH_CHUNK_BYTES;

/// How long one writer waits for that at most. An engine that takes no rows must not stop replication.
const MAX_CHUNK_WAIT: Duration = Duration::from_secs(1);

impl Replica {
    /// Waits until the engine has taken most of the file chunks in memory. Call it before committing another chunk.
    pub async fn wait_for_chunk_flush(&self) {
        let is_full = || self.inner.reader.shared.state().chunk_bytes() >= MAX_CHUNK_BYTES;
        let mut began = None;
        while is_full() && began.get_or_insert_with(Instant::now).elapsed() < MAX_CHUNK_WAIT {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
    }

    /// A view of all rows, with everything that was committed before the call. Writes go on. Blocks.
    ///
    /// # Errors
    /// When rows cannot be moved to the engine, or the engine cannot be read.
    pub fn view(&self) -> Result<StateView, CommitError> {
        let wanted = self.inner.machine.lock().core.position();
        loop {
            {
                let core = &self.inner.machine.lock().core;
                if let Some(view) = core.view_at(wanted) {
                    return view.map_err(|error| CommitError::Unavailable(error.to_string()));
                }
                if let Health::ReadOnly(reason) = core.health() {
                    return Err(CommitError::ReadOnly(reason));
                }
                if let Some(failure) = core.flush_failure() {
                    return Err(CommitError::Unavailable(failure.to_string()));
                }
            }
            if self.inner.closed.borrow().is_some() {
                return Err(CommitError::Closed);
            }
            self.inner.flush_and_wait();
        }
    }

    /// A view of the rows that the engine has. It forces no flush, so it lacks up to a flush interval of commits. Blocks.
    ///
    /// # Errors
    /// When the engine cannot be read.
    pub fn flushed_view(&self) -> Result<StateView, numax_store::KvError> {
        StateView::new(self.inner.reader.shared.engine().view()?)
    }

    /// The log with everything that was committed before the call, and the checkpoint. Blocks for a moment.
    ///
    /// # Errors
    /// When the log cannot be written or opened.
    pub fn recorded(&self) -> Result<Recorded, LogError> {
        let open = self.inner.machine.lock().core.begin_recorded();
        open()
    }

    /// The datastore's directory.
    pub fn dir(&self) -> &std::path::Path {
        &self.inner.config.dir
    }

    /// See [`Core::transfer_state`](crate::Core::transfer_state). Blocks for a moment.
    pub fn transfer_state(&self) -> Option<TransferState> {
        self.inner.machine.lock().core.transfer_state()
    }

    /// Does what the protocol asks for.
    ///
    /// # Errors
    /// Why it was not done. Of batches some may have been applied.
    pub async fn ask(&self, ask: Ask) -> Result<Told, CommitError> {
        let arrived = Instant::now();
        let bytes = match &ask {
            Ask::Ingest(batches) => batches.iter().map(Bytes::len).sum(),
            Ask::TakePage(page) => page.len(),
            _ => 0,
        };
        // Only large messages wait, so small writes of other peers do not queue behind a file.
        if matches!(ask, Ask::Ingest(_)) && bytes >= FLUSH_CHUNK_BYTES / 16 {
            self.wait_for_chunk_flush().await;
        }
        let _room = match ask {
            Ask::Ingest(_) => self.inner.queue.room_for_peers(bytes).await,
            _ => None,
        };
        let mut request = Request::Peer(ask);
        if let Request::Peer(Ask::TakePage(page)) = &request {
            // The committer must not wait for the checksum of all rows, nor the caller's thread for the committer's lock.
            // The committer reads the result.
            let inner = self.inner.clone();
            let page = page.clone();
            let prepared = tokio::task::spawn_blocking(move || {
                let (unchecked, prepare) = {
                    let core = &mut inner.machine.lock().core;
                    core.page_moves(inner.now());
                    (core.unchecked(), core.prepare_page(page))
                };
                if let Ok(Some(rows)) = unchecked {
                    let _ = rows.check();
                }
                prepare()
            });
            if let Ok(Some(page)) = prepared.await {
                request = Request::Page(page);
            }
        }
        let mut done = Ingested::default();
        loop {
            match self.inner.queue.submit(request, bytes, |_| ()).await? {
                Response::Partly(part, rest) => {
                    done += part;
                    request = Request::Peer(Ask::Ingest(rest));
                }
                Response::Told(Told::Ingested(part)) => {
                    done += part;
                    self.inner.meters.count_ingested(&done, arrived.elapsed());
                    return Ok(Told::Ingested(done));
                }
                Response::Told(told) => return Ok(told),
                other => return Err(unexpected(&other)),
            }
        }
    }

    /// Reads something for the protocol. Blocks: not for an async worker. The first page of state verifies the checksum of
    /// all rows, which takes long; meanwhile there are no others.
    ///
    /// # Errors
    /// Why it cannot be read.
    pub fn read(&self, read: Read) -> Result<Told, String> {
        let reading = self.inner.step(Event::Read(read)).job;
        keeper::run(&self.inner, reading).unwrap_or_else(|| Err("nothing was read".to_string()))
    }
}
