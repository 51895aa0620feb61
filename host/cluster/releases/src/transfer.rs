//! Stores the files of a release, as fast as the peers take them.
//!
//! A marker row comes first, and stays until the release is listed or abandoned. A node that sees it deletes none of the module's
//! files, because it cannot know yet which of them the release needs.

use std::collections::BTreeMap;
use std::time::Instant;

use bytes::Bytes;
use numax_blobs::{CHUNK_SIZE, Upload};
use numax_crdt::Dot;
use numax_replica::{DraftError, Replica};

use crate::files::{Files, Layout};
use crate::plan::{Plan, Row};
use crate::rows::{self, KIND, blocking, commit};
use crate::window::Window;
use crate::{Hash, Record};

/// Bytes that need no pacing. They take a quarter of a second at 4 Mbit/s.
const SMALL_TRANSFER: usize = 128 << 10;

/// Rows in one batch. It matters only for thousands of tiny files.
const MAX_BATCH_ROWS: usize = 1_000;

/// How far a transfer is.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Progress {
    /// The batch that was written last.
    pub batch: Dot,
    /// The bytes up to the end of that batch.
    pub bytes: u64,
    /// The bytes of the whole transfer.
    pub total: u64,
}

/// The nodes that set the pace of a transfer.
pub trait Peers: Sync {
    /// Asks them to acknowledge a batch that was just committed.
    fn ask(&self, progress: Progress);

    /// Returns when they have applied that batch. It must not wait for a peer that makes no progress.
    fn acknowledged(&self, batch: Dot) -> impl Future<Output = ()> + Send;
}

/// Writes at the speed of the disk.
pub(crate) struct Unpaced;

impl Peers for Unpaced {
    fn ask(&self, _: Progress) {}

    async fn acknowledged(&self, _: Dot) {}
}

/// Whether storing these files would hold other writes back, unless it is paced. It writes nothing.
///
/// # Errors
/// Storage cannot be read.
pub async fn needs_pacing(
    stored: &Files,
    files: &BTreeMap<Hash, Bytes>,
    layout: Layout,
) -> Result<bool, DraftError> {
    Ok(Plan::new(stored, files, layout, SMALL_TRANSFER).await?.bytes > SMALL_TRANSFER)
}

/// Stores what the replica lacks of a release's files, and returns when the peers have it. The result is the number of bytes.
///
/// Call [`publish`](crate::publish) or [`abandon`] afterwards, also after an error or a cancellation.
///
/// # Errors
/// Storage cannot be read or written.
pub async fn transfer(
    replica: &Replica,
    record: &Record,
    files: &BTreeMap<Hash, Bytes>,
    layout: Layout,
    peers: &impl Peers,
) -> Result<u64, DraftError> {
    let stored = Files::of(replica, &record.statement().module);
    let markers = stored.markers_key()?;
    let id = record.id();
    let mut marker = replica.now_ms().to_be_bytes().to_vec();
    marker.extend_from_slice(&replica.node().0);
    commit(replica, move |draft| draft.named_put(KIND, &markers, &id.0, Bytes::from(marker))).await?;

    let plan = Plan::new(&stored, files, layout, usize::MAX).await?;
    let window = Window::new(Instant::now());
    let mut writer = Writer { stored, peers, window, written: 0, total: plan.bytes as u64 };
    writer.write_rows(plan.rows).await?;
    for (hash, file) in plan.whole_files {
        writer.write_whole(hash, &file).await?;
    }
    while let Some(batch) = writer.window.oldest() {
        writer.wait_for(batch).await;
    }
    Ok(writer.total)
}

/// Ends a [`transfer`] whose release will not be published. Its pieces stay for the next attempt, until a release prunes them.
///
/// # Errors
/// Storage cannot be written. The marker then expires by itself.
pub async fn abandon(replica: &Replica, record: &Record) -> Result<(), DraftError> {
    let markers = Files::of(replica, &record.statement().module).markers_key()?;
    let id = record.id();
    commit(replica, move |draft| draft.named_remove(KIND, &markers, &id.0)).await.map(drop)
}

/// Ends the transfers of a module that this node began before its process started, which a crash has interrupted.
///
/// # Errors
/// Storage cannot be read or written.
pub async fn abandon_interrupted(replica: &Replica, module: &str, started_ms: u64) -> Result<(), DraftError> {
    let stored = Files::of(replica, module);
    let markers = stored.markers_key()?;
    let interrupted = blocking(move || {
        let own = stored.replica.node();
        let mut ids = Vec::new();
        rows::for_each(&stored.replica, &stored.markers_key()?, |id, marker| {
            if let Some((began_ms, node)) = marker.split_first_chunk::<8>()
                && node == own.0.as_slice()
                && u64::from_be_bytes(*began_ms) < started_ms
            {
                ids.push(id.to_vec());
            }
        })?;
        Ok(ids)
    })
    .await?;
    for id in interrupted {
        let markers = markers.clone();
        commit(replica, move |draft| draft.named_remove(KIND, &markers, &id)).await?;
    }
    Ok(())
}

struct Writer<'a, P> {
    stored: Files,
    peers: &'a P,
    window: Window,
    written: u64,
    total: u64,
}

impl<P: Peers> Writer<'_, P> {
    async fn write_rows(&mut self, rows: Vec<Row>) -> Result<(), DraftError> {
        let mut rows = rows.into_iter().peekable();
        while rows.peek().is_some() {
            let mut batch = Vec::new();
            let mut bytes = 0;
            while bytes < self.window.batch_size()
                && batch.len() < MAX_BATCH_ROWS
                && let Some(row) = rows.next()
            {
                bytes += row.bytes();
                batch.push(row);
            }
            self.stored.replica.wait_for_chunk_flush().await;
            let (_, ticket) = commit(&self.stored.replica, move |draft| {
                batch.into_iter().try_for_each(|row| draft.named_put(KIND, &row.key, &row.name, row.value))
            })
            .await?;
            self.pace(ticket.dot, bytes).await;
        }
        Ok(())
    }

    async fn write_whole(&mut self, hash: Hash, file: &[u8]) -> Result<(), DraftError> {
        let mut upload = Upload::begin(&self.stored.replica, self.stored.key(hash)?, "")?;
        let (chunks, rest) = file.as_chunks::<CHUNK_SIZE>();
        for chunk in chunks {
            upload.write(chunk).await?;
            self.pace(self.last_batch(), CHUNK_SIZE).await;
        }
        upload.write(rest).await?;
        upload.commit().await?;
        self.pace(self.last_batch(), rest.len()).await;
        Ok(())
    }

    fn last_batch(&self) -> Option<Dot> {
        let origin = self.stored.replica.origin()?;
        Some(Dot { origin, seq: self.stored.replica.vector().get(&origin) })
    }

    /// Records a batch, and waits until the window has room for the next.
    async fn pace(&mut self, batch: Option<Dot>, bytes: usize) {
        self.written += bytes as u64;
        let Some(batch) = batch else { return };
        self.peers.ask(Progress { batch, bytes: self.written, total: self.total });
        self.window.send(batch, bytes, Instant::now());
        while let Some(batch) = self.window.blocker(Instant::now()) {
            self.wait_for(batch).await;
        }
    }

    async fn wait_for(&mut self, oldest: Dot) {
        self.peers.acknowledged(oldest).await;
        self.window.acknowledge(Instant::now());
    }
}
