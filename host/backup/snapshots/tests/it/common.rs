//! A real datastore, and what the tests write into it.

use std::path::Path;

use numax_crdt::{NodeId, Range};
use numax_fixture::run;
use numax_replica::{Draft, Replica, ReplicaConfig};
use numax_snapshots::{CreateOptions, Repository, RestoreOptions, Snapshot, quiet};
use numax_store::Engine;

pub use numax_fixture::key;

pub fn node(node: u8) -> NodeId {
    NodeId([node; 32])
}

/// An open datastore.
pub struct Open {
    pub replica: Replica,
}

impl Open {
    /// With the engine that it was made with, or the default one.
    pub fn new(dir: &Path, of: u8) -> Self {
        Self::with(dir, of, numax_replica::engine_of(dir).unwrap().unwrap_or_default())
    }

    pub fn with(dir: &Path, of: u8, engine: Engine) -> Self {
        Self::with_config(ReplicaConfig { engine, ..ReplicaConfig::new(dir, node(of)) })
    }

    pub fn with_config(config: ReplicaConfig) -> Self {
        Self { replica: Replica::open(config).unwrap() }
    }

    pub fn write(&self, write: impl FnOnce(&mut Draft)) {
        let mut draft = self.draft();
        write(&mut draft);
        run(self.replica.commit(draft.take())).unwrap();
    }

    /// One batch that touches every kind of row: a counter, a set, a register and the node-local store.
    pub fn turn(&self, number: u64) {
        self.write(|draft| {
            draft.counter_increment(&key("turns"), 1).unwrap();
            draft.set_add(&key("set"), format!("element {number}").into()).unwrap();
            if number.is_multiple_of(3) {
                draft.set_remove(&key("set"), format!("element {}", number / 3).as_bytes()).unwrap();
            }
            draft.register_set(&key(&format!("register {}", number % 50)), vec![7; 2000].into()).unwrap();
            draft.kv_set(b"turn", number.to_string().into()).unwrap();
        });
    }

    pub fn turns(&self, numbers: std::ops::Range<u64>) {
        numbers.for_each(|number| self.turn(number));
    }

    pub fn draft(&self) -> Draft {
        numax_fixture::draft(&self.replica, 7)
    }

    /// What the turns left: the counter, the set's size as counted and as listed, the local value.
    pub fn state(&self) -> State {
        let mut draft = self.draft();
        State {
            turns: draft.counter_value(&key("turns")).unwrap(),
            size: draft.set_size(&key("set")).unwrap(),
            listed: draft.set_elements(&key("set"), &Range::default(), 100_000).unwrap().items.len() as u64,
            local: draft.kv_get(b"turn").unwrap().map(|value| String::from_utf8(value.to_vec()).unwrap()),
        }
    }

    /// Takes from another all that this one lacks.
    pub fn pull(&self, from: &Self) {
        // A turn with node-local writes leaves when it is synced.
        while from.replica.vector().iter().map(|(_, seq)| seq).sum::<u64>() < from.state().turns {
            std::thread::sleep(std::time::Duration::from_millis(5));
        }
        numax_fixture::send(&from.replica, &self.replica);
    }

    pub fn close(self) {
        run(self.replica.shutdown()).unwrap();
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct State {
    pub turns: u64,
    pub size: u64,
    pub listed: u64,
    pub local: Option<String>,
}

pub fn create(folder: &Repository, open: &Open) -> Snapshot {
    folder.create(&open.replica, &CreateOptions::default(), &quiet).unwrap()
}

pub fn options(of: u8) -> RestoreOptions {
    RestoreOptions { node: node(of), engine: None, cluster: None, other_cluster: false }
}
