//! A replica, and what the tests ask of it.

use std::sync::Arc;

use numax_blobs::{Manifest, Upload, read, stat};
use numax_crdt::{Kind, NodeId, Range};
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_store::{Faults, MemDisk, MemGenerations};

pub use numax_fixture::key;

pub struct Node {
    pub replica: Replica,
    pub faults: Faults,
}

/// Bytes that differ between seeds and between chunks.
pub fn content(seed: u8, length: usize) -> Vec<u8> {
    (0..length).map(|at| (at % 251) as u8 ^ seed).collect()
}

impl Node {
    pub fn new(id: u8) -> Self {
        let faults = Faults::default();
        let disk = Arc::new(MemDisk::with_faults(faults.clone()));
        let config = ReplicaConfig::new("", NodeId([id; 32]));
        Self { replica: Replica::open_on(config, disk, Arc::new(MemGenerations::new())).unwrap(), faults }
    }

    pub fn draft(&self) -> Draft {
        numax_fixture::draft(&self.replica, 1)
    }

    /// An upload that has not been finished.
    pub async fn upload(&self, name: &str, bytes: &[u8]) -> Upload {
        let mut upload = Upload::begin(&self.replica, key(name), "").unwrap();
        upload.write(bytes).await.unwrap();
        upload
    }

    pub async fn put(&self, name: &str, bytes: &[u8]) -> Manifest {
        self.upload(name, bytes).await.commit().await.unwrap()
    }

    pub fn get(&self, name: &str) -> Option<Vec<u8>> {
        self.draft().as_system(|draft| {
            let manifest = stat(draft, &key(name)).unwrap()?;
            let mut bytes = Vec::new();
            while (bytes.len() as u64) < manifest.size {
                bytes.extend_from_slice(&read(draft, &key(name), &manifest, bytes.len() as u64).unwrap());
            }
            Some(bytes)
        })
    }

    pub fn chunks(&self, name: &str) -> u64 {
        self.draft().as_system(|draft| draft.named_count(Kind::BLOB_CHUNKS, &key(name)).unwrap())
    }

    pub fn markers(&self) -> usize {
        self.draft().upload_markers(&Range::default(), 1000).unwrap().items.len()
    }

    /// Applies the next batch that the other node has and this one lacks. Returns whether there was one.
    pub async fn pull_one(&self, other: &Self) -> bool {
        let mut cursor = None;
        loop {
            let page = other.replica.batches_after(&self.replica.vector(), cursor, 1).unwrap();
            if let Some(batch) = page.batches.first() {
                assert_eq!(self.replica.ingest(vec![batch.clone()]).await.unwrap().applied, 1);
                return true;
            }
            cursor = page.next;
            if cursor.is_none() {
                return false;
            }
        }
    }

    pub async fn pull(&self, other: &Self) {
        while self.pull_one(other).await {}
    }
}
