//! A real datastore, and what the tests write into it.

use std::path::{Path, PathBuf};

use bytes::Bytes;
use numax_crdt::NodeId;
use numax_replica::{Engine, Replica, ReplicaConfig, engine_of};
use numax_store_tools::store::Store;
use tempfile::TempDir;

pub use numax_fixture::{commit, key, run, send};

pub struct Node {
    pub dir: TempDir,
    pub id: NodeId,
    pub config: ReplicaConfig,
}

impl Node {
    pub fn new(id: u8, engine: Engine) -> Self {
        let dir = TempDir::new().unwrap();
        let id = NodeId([id; 32]);
        let mut config = ReplicaConfig { engine, ..ReplicaConfig::new(dir.path(), id) };
        config.core.segment_bytes = 16 << 10;
        Self { dir, id, config }
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    pub fn open(&self) -> Replica {
        let engine = engine_of(self.path()).unwrap().unwrap_or(self.config.engine);
        Replica::open(ReplicaConfig { engine, ..self.config.clone() }).unwrap()
    }

    /// Opens it, writes these numbers, and stops; returns the state's digest.
    pub fn write(&self, numbers: std::ops::Range<u32>) -> [u8; 32] {
        let replica = self.open();
        for n in numbers {
            commit(&replica, |draft| {
                draft.register_set(&key(&format!("r{n}")), Bytes::from(vec![n as u8; 500])).unwrap();
                draft.counter_increment(&key("n"), 1).unwrap();
                draft.set_add(&key("s"), n.to_string().into()).unwrap();
                if n % 3 == 0 {
                    draft.set_remove(&key("s"), (n / 3).to_string().as_bytes()).unwrap();
                }
                draft.kv_set(format!("k{n}").as_bytes(), n.to_string().into()).unwrap();
            });
        }
        let hash = replica.state_hash().unwrap();
        run(replica.shutdown()).unwrap();
        hash
    }

    pub fn local(&self, name: &str) -> Option<Bytes> {
        let replica = self.open();
        let found = numax_fixture::draft(&replica, 1).kv_get(name.as_bytes()).unwrap();
        run(replica.shutdown()).unwrap();
        found
    }

    pub fn store(&self) -> Store {
        Store::open(self.path(), None).unwrap()
    }

    /// The files of the log, in order.
    pub fn segments(&self) -> Vec<PathBuf> {
        files(&self.path().join("log"))
    }
}

pub fn files(dir: &Path) -> Vec<PathBuf> {
    let mut found: Vec<PathBuf> =
        std::fs::read_dir(dir).unwrap().map(|entry| entry.unwrap().path()).collect();
    found.sort();
    found
}
